//! `overdue shop verify`, which tests the shop's order service against its contract, and `overdue shop forget`, which
//! resets the location of orders that is registered in the database.

use clap::Subcommand;
use runtime::servers::migrated_client;
use settings::failure::Failure;
use settings::{DatabaseSettings, ShopSettings};
use signed_http::Environment;
use signed_http::conformance::{Check, Verdict};
use store::orders::order_location::{LocationReset, OrderLocation};
use support::plural::{counted, counted_as, plural};
use terminal::output::{plain_table, print, print_json};

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// Verify that a service implements the contract `orders/1` (docs/reference/order-service.md); exit 1 if it breaks
    /// a rule. The test creates, closes and pays orders, so never run it against a production system
    Verify {
        #[command(flatten)]
        shop: Box<ShopSettings>,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
    /// Reset the registered location of orders, which is the database or a service of the shop. The next process that
    /// starts registers the location in its settings
    Forget {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Reset the location even if orders of the shop's service are pending. Their rows in this database are
        /// cancelled and their open payments are closed at the gateways, but nothing changes at the shop
        #[arg(long)]
        cancel_pending: bool,
    },
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::Verify { shop, json } => verify(&shop, json).await,
        Args::Forget {
            database,
            cancel_pending,
        } => forget(&database, cancel_pending).await,
    }
}

async fn forget(database: &DatabaseSettings, cancel_pending: bool) -> Result<(), Failure> {
    match store::orders::order_location::reset_order_location(&migrated_client(database).await?, cancel_pending).await?
    {
        LocationReset::Pending(count, OrderLocation::Database) => Err(Failure::negative(format!(
            "{} in this database {} pending: wait until all have ended, because Overdue would query the shop for them",
            counted(count, "order"),
            plural(count, "is", "are")
        ))),
        LocationReset::Pending(count, location) => {
            let place = if location == OrderLocation::ShopService {
                "service"
            } else {
                "database"
            };
            Err(Failure::negative(format!(
                "{} of the shop's {place} {} pending: wait until all have ended, or use \
                 --cancel-pending, which cancels their rows in the database and closes their open payments at the \
                 gateways, but changes nothing at the shop",
                counted(count, "order"),
                plural(count, "is", "are")
            )))
        }
        LocationReset::Done(cancelled) => {
            let reset = "the location of orders was reset: the next process that starts registers its own";
            match cancelled {
                0 => print(reset),
                _ => print(format_args!(
                    "{reset}; {} cancelled",
                    counted_as(
                        cancelled,
                        "row about a pending order was",
                        "rows about pending orders were"
                    )
                )),
            }
            Ok(())
        }
    }
}

async fn verify(shop: &ShopSettings, json: bool) -> Result<(), Failure> {
    let missing = || Failure::settings("this command needs --shop-url (OVERDUE_SHOP_URL) and OVERDUE_SHOP_SECRET");
    let settings = shop.service()?.ok_or_else(missing)?;
    let environment = Environment::system(settings.call_timeout).map_err(Failure::settings)?;
    report_checks(&shop_orders::verify(&settings, &environment).await, json)
}

/// Prints the results of `overdue shop verify` or `overdue gateway verify`. Fails if a check failed or was skipped, but
/// not if the service merely lacks an optional call.
pub(super) fn report_checks(checks: &[Check], json: bool) -> Result<(), Failure> {
    if json {
        print_json(&checks)?;
    } else {
        print(plain_table(&["check", "rule", "verdict"], checks.iter().map(row)));
    }

    let count = |matches: fn(&Verdict) -> bool| checks.iter().filter(|check| matches(&check.verdict)).count();
    let failed = count(|verdict| matches!(verdict, Verdict::Failed(_)));
    let skipped = count(|verdict| matches!(verdict, Verdict::Skipped(_)));
    let omitted = count(|verdict| matches!(verdict, Verdict::NotOffered(_)));
    let passed = checks.len() - failed - skipped - omitted;

    let mut summary = format!(
        "{} passed, {failed} failed, {} skipped",
        counted(passed, "check"),
        counted_as(skipped, "was", "were")
    );
    if omitted > 0 {
        summary += &format!(
            ", {omitted} of optional calls {} omitted",
            plural(omitted, "was", "were")
        );
    }

    if failed + skipped > 0 {
        return Err(Failure::negative(summary));
    }
    if !json {
        print(summary);
    }
    Ok(())
}

fn row(Check { name, rule, verdict }: &Check) -> [String; 3] {
    let verdict = match verdict {
        Verdict::Passed => "passed".to_owned(),
        Verdict::Failed(reason) => format!("FAILED: {reason}"),
        Verdict::Skipped(reason) => format!("skipped: {reason}"),
        Verdict::NotOffered(reason) => format!("omitted: {reason}"),
    };
    [name.clone(), rule.to_string(), verdict]
}
