//! `overdue gateway default` and `overdue gateway forget`, which change the gateways that are registered in the
//! database. Both protect one invariant: a trade that a customer can still pay is always queried at the merchant
//! account where it was created.
//!
//! When an account is replaced, its trades are kept under the name `gateway@account`. Each account also stores the
//! identity of the database that registered it. If that is not this database's identity, this database is a copy and
//! must not use the account.

use database::Client;
use settings::env::PREVIOUS_PREFIX;
use settings::failure::Failure;
use shop_types::{GatewayName, Provider};
use store::mode::Mode;
use store::money::gateways::{OpenTrades, RegisteredGateway};
use store::monitoring::Processes;
use terminal::output::print;

/// Treatment of the open payments of an account that is to be forgotten.
#[derive(Debug, Clone, Copy, clap::Args)]
#[group(multiple = false)]
pub(crate) struct OpenTradeFlags {
    /// Leave the orders to an operator, because the account cannot be queried. Pending orders are parked at their
    /// deadline
    #[arg(long)]
    gone: bool,
    /// Never query the payments that were copied with this database, because it is a copy for tests
    #[arg(long)]
    copy: bool,
}

/// Parses the name of a gateway or of a replaced account.
pub(super) fn registered_name(text: &str) -> Result<String, String> {
    if GatewayName(text).is_replaced() {
        return Ok(text.to_owned());
    }
    GatewayName::parse(text)
}

/// Sets the default gateway, which is queried about orders that have no row in `payments`.
pub(super) async fn set_default(client: &Client, name: &str, keep_trades: bool) -> Result<(), Failure> {
    GatewayName(name).check_as_default().map_err(Failure::settings)?;

    let registered = store::money::gateways::registered_gateways(client).await?;
    let previous = registered
        .iter()
        .find(|gateway| gateway.is_default && gateway.name != name);
    if let Some(previous) = previous {
        if let Some(owner) = previous.foreign_owner(&store::deployment_identity::DeploymentIdentity::of(client).await?)
        {
            return Err(copied_database_error(&previous.name, &owner));
        }

        // The trades at the previous gateway are kept, unless Overdue is still watching and has never settled an order.
        // In that case the shop alone handles the trades.
        let period = store::mode::watch_period(client).await?;
        let has_only_watched = period.is_some_and(|period| period.is_first && period.mode() == Mode::Watching);
        if !has_only_watched {
            keep_default_trades(client, &previous.name, name, keep_trades).await?;
        }
    }

    if !store::money::gateways::set_default_gateway(client, name).await? {
        return Err(Failure::negative(format!(
            "the gateway {name} is not registered: first start a process with settings of the gateway"
        )));
    }

    print(match name {
        GatewayName::NONE => "orders without a row in `payments` are settled by their status".to_owned(),
        name => format!("orders without a row in `payments` are paid at {name}"),
    });
    Ok(())
}

/// Adds rows to `payments` for the pending orders that have none, one for the previous default gateway and one for the
/// new gateway `name`, because the customer may pay at either. Fails if there are such orders and `--keep-trades` was
/// not given.
async fn keep_default_trades(client: &Client, previous: &str, name: &str, keep_trades: bool) -> Result<(), Failure> {
    let trades = store::money::gateways::unrecorded_trades(client).await?;
    if trades.count > 0 && !keep_trades {
        return Err(Failure::negative(format!(
            "customers may have begun to pay these orders at {previous}, since they are pending and have no row in \
             `payments`: {trades}. `overdue gateway default {name} --keep-trades` records their payments, so that they \
             are still queried there"
        )));
    }

    let gateways: Vec<&str> = [previous, name]
        .into_iter()
        .filter(|name| *name != GatewayName::NONE)
        .collect();
    store::money::gateways::record_default_trades(client, &gateways).await?;
    Ok(())
}

/// Removes the account of a gateway. If it has open trades, the command fails unless a flag selects their handling:
/// `--copy` marks them as closed, and `--gone` leaves them to an operator.
pub(super) async fn forget(client: &Client, name: &str, flags: OpenTradeFlags) -> Result<(), Failure> {
    let registered = store::money::gateways::registered_gateways(client).await?;
    let Some(gateway) = registered.iter().find(|gateway| gateway.name == name) else {
        return Err(Failure::negative(format!("the gateway {name} is not registered")));
    };

    let foreign_owner = gateway.foreign_owner(&store::deployment_identity::DeploymentIdentity::of(client).await?);
    if flags.copy {
        // A snapshot of a whole server has the identity of the original, so `--copy` is also accepted for a database
        // that seems to be the original, unless processes are running on it.
        if foreign_owner.is_none() {
            ensure_no_running_processes(client).await?;
        }

        store::money::gateways::disown_gateway(client, GatewayName(name).current()).await?;
        print(format_args!(
            "the payments at {name} that were copied with this database are never queried; the next process that \
             starts with settings of the gateway registers its own account"
        ));
        return Ok(());
    }

    if let Some(owner) = foreign_owner {
        return Err(copied_database_error(name, &owner));
    }

    if flags.gone {
        let account_name = store::money::gateways::give_up_gateway(client, name).await?;
        print(format_args!(
            "an operator decides about the payments at {account_name}: pending orders are parked at their deadline, \
             and `overdue refunds list` shows the refunds"
        ));
        return Ok(());
    }

    remove_account(client, gateway).await
}

async fn ensure_no_running_processes(client: &Client) -> Result<(), Failure> {
    let processes = Processes::new(client.clone()).all().await?;
    if processes.iter().all(|process| process.is_silent()) {
        return Ok(());
    }

    Err(Failure::negative(
        "processes are using this database, so it does not seem to be a copy for tests. If it is, \
         stop them, and try again after a minute",
    ))
}

/// Deletes a replaced or named account, or resets the current one. Fails if open trades still need the account.
async fn remove_account(client: &Client, gateway: &RegisteredGateway) -> Result<(), Failure> {
    let name = gateway.name.as_str();

    // At a gateway that issues the trade numbers, an account can also be removed if it was registered by mistake.
    let issues_trade_numbers = GatewayName(name).provider().is_some_and(Provider::issues_trade_numbers);
    let is_named = GatewayName(name).account().is_some();
    let is_forgotten = store::money::gateways::forget_gateway(client, name).await?
        || (issues_trade_numbers && store::money::gateways::forget_mistaken_account(client, name).await?);

    if !is_forgotten {
        let trades = store::money::gateways::open_trades(client, name).await?;
        if is_named {
            return Err(Failure::negative(format!(
                "customers can still pay these orders at {name}, so the account is kept: {trades}. Keep its settings \
                 until these payments have ended. If it cannot be queried, `overdue gateway forget {name} --gone` \
                 leaves the orders to an operator"
            )));
        }
        if gateway.replaced_at.is_none() {
            // Although the command fails, a process with another account may start within the next 24 hours. The open
            // trades then stay with the old account.
            store::money::gateways::allow_other_account(client, name).await?;
        }
        return Err(open_trades_error(gateway, &trades));
    }

    print(match gateway.replaced_at {
        Some(_) => format!("the account {name} was deleted"),
        None if is_named => {
            format!(
                "the account {name} was forgotten: the next process that starts with its settings registers it again"
            )
        }
        None => format!(
            "the account of {name} was reset: the next process that starts with settings of the gateway registers its \
             own"
        ),
    });
    Ok(())
}

/// Returns the error for changing a gateway whose account another database has registered.
fn copied_database_error(name: &str, owner: &str) -> Failure {
    Failure::negative(format!(
        "this database is a copy of {owner}, which has registered the account of {name}. If it is a copy for tests, \
         first run `overdue gateway forget {name} --copy`. If it has replaced the other one, run `overdue topology \
         claim`"
    ))
}

/// Returns the error for deleting an account with open trades.
fn open_trades_error(gateway: &RegisteredGateway, trades: &OpenTrades) -> Failure {
    let name = &gateway.name;
    let settings = match GatewayName(name).current() {
        "http" => format!("{PREVIOUS_PREFIX}HTTP_GATEWAY_…"),
        gateway => format!("{PREVIOUS_PREFIX}{}_…", gateway.to_uppercase()),
    };
    let account = gateway.account.as_deref().unwrap_or(name);

    let mut message = format!("customers can still pay these orders at {account}, so the account is kept: {trades}. ");
    if gateway.replaced_at.is_none() {
        message += &format!("A process with another account of {name} may start within 24 hours. ");
    }
    message += &format!(
        "Only {account} is queried about these payments, so add its settings to the processes, as {settings}. If it \
         cannot be queried, `overdue gateway forget '{name}' --gone` leaves the orders to an operator"
    );
    Failure::negative(message)
}
