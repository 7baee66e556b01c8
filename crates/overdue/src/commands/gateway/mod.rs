//! `overdue gateway`: lists and changes the accounts at payment gateways that processes have registered in the
//! database, and tests credentials or a shop's payment service.

mod change;
mod check;

use std::time::Duration;

use clap::Subcommand;
use gateway_clients::ProbeTrades;
use runtime::gateways::signed_http_settings;
use runtime::servers::migrated_client;
use settings::failure::Failure;
use settings::{DatabaseSettings, GatewaySettings, HttpGatewaySettings};
use shop_types::GatewayName;
use signed_http::Environment;
use store::money::gateways::RegisteredGateway;
use terminal::output::{print_list, table};
use time::format_description::well_known::Rfc3339;

use self::change::OpenTradeFlags;
use super::shop_service::report_checks;

/// Timeout of a call in `gateway verify`, which is the worker's default.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// List the payment gateways that the processes have registered
    List {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
    /// Set the payment gateway of orders that have no row in the table `payments`, for all processes
    Default {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Gateway for such orders: none, wechat, alipay, http, or a named account such as wechat:app
        #[arg(value_parser = GatewayName::parse)]
        name: String,
        /// Record the payments of pending orders that have no such row, so that the previous gateway is still queried
        /// about them
        #[arg(long)]
        keep_trades: bool,
    },
    /// Test the credentials at their gateways, without changing anything; exit 1 if a test fails
    Check {
        /// Number (`out_trade_no`, or Stripe's ID) of a paid trade that the credentials must find; may be repeated
        #[arg(long, value_name = "TRADE_NO")]
        paid: Vec<String>,
        #[command(flatten)]
        gateways: Box<GatewaySettings>,
    },
    /// Verify that a payment service implements `docs/payment-service.openapi.json`; exit 1 if it breaks a rule
    Verify {
        #[command(flatten)]
        gateway: Box<HttpGatewaySettings>,
        /// Number of a trade that can still be paid. The test closes it
        #[arg(long, value_name = "TRADE_NO")]
        unpaid: Option<String>,
        /// Number of a trade that was paid. The test leaves it unchanged
        #[arg(long, value_name = "TRADE_NO")]
        paid: Option<String>,
        /// Number of another trade that was paid. The test refunds it
        #[arg(long, value_name = "TRADE_NO")]
        refund: Option<String>,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
    /// Reset the registered account of a gateway. The next process that starts with settings of the gateway registers
    /// its own. An account with open payments is kept until they have ended
    Forget {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Gateway to reset, or a named or replaced account in `overdue gateway list`
        #[arg(value_parser = change::registered_name)]
        name: String,
        #[command(flatten)]
        trades: OpenTradeFlags,
    },
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::List { database, json } => {
            let gateways = store::money::gateways::registered_gateways(&migrated_client(&database).await?).await?;
            let if_empty =
                "no gateway is registered: the first process that starts with settings of a gateway registers it";
            let table = table(&["gateway", "account", "default", "since"], gateways.iter().map(row));
            print_list(&gateways, json, if_empty, table)?;
        }
        Args::Default {
            database,
            name,
            keep_trades,
        } => {
            change::set_default(&migrated_client(&database).await?, &name, keep_trades).await?;
        }
        Args::Check { paid, gateways } => check::run(&gateways, &paid).await?,
        Args::Verify {
            gateway,
            unpaid,
            paid,
            refund,
            json,
        } => {
            let environment = Environment::system(CALL_TIMEOUT).map_err(Failure::settings)?;
            let missing_settings =
                "this command needs --http-gateway-url (OVERDUE_HTTP_GATEWAY_URL) and OVERDUE_HTTP_GATEWAY_SECRET";
            let settings = signed_http_settings(&gateway)?.ok_or_else(|| Failure::settings(missing_settings))?;

            let trades = ProbeTrades {
                unpaid: unpaid.as_deref(),
                paid: paid.as_deref(),
                refund: refund.as_deref(),
            };
            let checks = gateway_clients::verify(&settings, &environment, &trades).await;
            report_checks(&checks, json)?;
        }
        Args::Forget { database, name, trades } => {
            change::forget(&migrated_client(&database).await?, &name, trades).await?;
        }
    }

    Ok(())
}

fn row(gateway: &RegisteredGateway) -> [String; 4] {
    let is_default = if gateway.is_default { "yes" } else { "" };
    let since = gateway.registered_at.format(&Rfc3339).unwrap_or_default();
    let account = if gateway.is_gone {
        "gone: an operator decides about its payments"
    } else if gateway.replaced_at.is_some() {
        "replaced: it keeps its open payments"
    } else {
        gateway.account.as_deref().unwrap_or("registered by the next process")
    };

    [&gateway.name, account, is_default, &since].map(str::to_owned)
}
