//! Registration of a process's gateways in the database, and the conflicts between its settings and the gateways that
//! other processes have registered.

use database::{Arguments, Client};

use super::{NONE, RegisteredGateway, gateway_of, registered_gateways};
use crate::StoreError;
use crate::deployment_identity::DeploymentIdentity;

/// Gateway in the settings of a process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewayEntry {
    /// Name of the gateway in the table `payments`. A process may also have the settings of a previous account
    /// (`OVERDUE_PREVIOUS_…`). That account has a separate entry, with the name that
    /// [`replaced_gateway`](super::replaced_gateway) returns.
    pub name: String,
    /// Accounts whose trades the gateway reports. The first is registered, and the others count as the same account.
    pub accounts: Vec<String>,
    /// Format of trade numbers, as a regular expression and in words. `None` allows any number.
    pub trade_numbers: Option<(String, String)>,
    /// Accepted currencies, as a regular expression. `None` allows any currency.
    pub currencies: Option<String>,
}

impl GatewayEntry {
    /// Returns true if the entry is for an account that was replaced, or is to be.
    fn is_previous(&self) -> bool {
        gateway_of(&self.name) != self.name
    }
}

/// Difference between the settings of a process and the registered gateways.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GatewayConflict {
    /// The gateway is registered for another account.
    #[error(
        "the gateway {name} is registered for {registered}, but this process is configured for {here}, which has \
         different trades. Correct the settings. Or, if the account has changed, add the settings of the previous \
         one as OVERDUE_PREVIOUS_…, or run `overdue gateway forget {name}`"
    )]
    Account {
        /// Name of the gateway.
        name: String,
        /// Registered account.
        registered: String,
        /// Account in the settings.
        here: String,
    },
    /// Another gateway is registered as the default.
    #[error(
        "orders without a row in `payments` are paid at {registered} for all processes, but the settings here have \
         {here}. Set OVERDUE_GATEWAY={registered} or leave it out, or, for all processes, run \
         `overdue gateway default {here}`"
    )]
    Default {
        /// Registered default.
        registered: String,
        /// Default in the settings.
        here: String,
    },
    /// The database is a copy of the one that registered the accounts.
    #[error(
        "this database is a copy of {owner} and contains its customers' payments, so it must not use the same \
         accounts at payment gateways ({names}). If it has replaced the other database, as after a restore, run \
         `overdue topology claim`. If it is a copy for tests, run `overdue gateway forget NAME --copy` for each \
         gateway"
    )]
    Copy {
        /// Names of the gateways.
        names: String,
        /// Database that registered the accounts.
        owner: String,
    },
}

/// Registers the gateways of a process's settings, unless other accounts are registered for them. Also registers
/// `default` as the gateway for orders without a recorded payment, unless there is one already. Returns the settings
/// that conflict with the registered ones, which stay unchanged.
///
/// An account replaces the registered one if the process has entries for both, or if an operator has allowed it.
pub async fn register_gateways(
    client: &Client,
    entries: &[GatewayEntry],
    default: Option<&str>,
) -> Result<Vec<GatewayConflict>, StoreError> {
    let identity = DeploymentIdentity::of(client).await?;
    let registered = registered_gateways(client).await?;

    for entry in entries {
        let is_owned_elsewhere = registered
            .iter()
            .any(|gateway| gateway.name == entry.name && gateway.foreign_owner(&identity).is_some());
        if entry.is_previous() || is_owned_elsewhere {
            continue;
        }

        register(client, entry, &previous_accounts(entries, &entry.name), &identity).await?;
    }

    if let Some(name) = default.filter(|name| *name != NONE) {
        let set = "update gateways set is_default = true, default_since = clock_timestamp()
                   where name = $1 and not exists (select from gateways where is_default)";

        client.execute(set, &[&name]).await?;
    }

    let registered = registered_gateways(client).await?;
    Ok(conflicts(&registered, &identity, entries, default))
}

async fn register(
    client: &Client,
    entry: &GatewayEntry,
    previous: &[&String],
    identity: &DeploymentIdentity,
) -> Result<(), StoreError> {
    let GatewayEntry {
        name,
        accounts,
        trade_numbers,
        currencies,
    } = entry;
    let (pattern, rule) = trade_numbers.clone().unzip();
    let owner = identity.as_owner();

    let register = "select overdue_register_account($1, $2, $3, $4, $5, $6, $7)";
    let arguments: Arguments<'_> = &[name, accounts, &previous, &owner, &pattern, &rule, currencies];
    client
        .long_transaction(async |transaction| transaction.execute(register, arguments).await)
        .await?;
    Ok(())
}

/// Returns the conflicts between a process's settings and the registered gateways. Changes nothing.
pub async fn gateway_conflicts(
    client: &Client,
    entries: &[GatewayEntry],
    default: Option<&str>,
) -> Result<Vec<GatewayConflict>, StoreError> {
    let registered = registered_gateways(client).await?;
    let identity = DeploymentIdentity::of(client).await?;

    Ok(conflicts(&registered, &identity, entries, default))
}

/// Returns the conflicts that [`register_gateways`] would leave, so that a process could not start. Changes nothing.
pub async fn lasting_gateway_conflicts(
    client: &Client,
    entries: &[GatewayEntry],
    default: Option<&str>,
) -> Result<Vec<GatewayConflict>, StoreError> {
    let query = "select name from gateways where may_change_until > clock_timestamp()";
    let rows = client.query(query, &[]).await?;
    let replaceable: Vec<String> = rows.iter().map(|row| row.try_get("name")).collect::<Result<_, _>>()?;

    // Registration resolves two conflicts: it replaces an account if an operator has allowed that or the settings list
    // it as a previous one, and it sets the default gateway if there is none.
    let mut conflicts = gateway_conflicts(client, entries, default).await?;
    conflicts.retain(|conflict| match conflict {
        GatewayConflict::Account { name, registered, .. } => {
            !replaceable.contains(name) && !previous_accounts(entries, name).contains(&registered)
        }
        GatewayConflict::Default { registered, .. } => registered != NONE,
        GatewayConflict::Copy { .. } => true,
    });

    Ok(conflicts)
}

fn previous_accounts<'a>(entries: &'a [GatewayEntry], gateway: &str) -> Vec<&'a String> {
    entries
        .iter()
        .filter(|entry| entry.is_previous() && gateway_of(&entry.name) == gateway)
        .flat_map(|entry| &entry.accounts)
        .collect()
}

fn conflicts(
    registered: &[RegisteredGateway],
    identity: &DeploymentIdentity,
    entries: &[GatewayEntry],
    default: Option<&str>,
) -> Vec<GatewayConflict> {
    let mut conflicts = Vec::new();
    // Gateways that another database has registered are collected, so that they become a single conflict.
    let mut copied_names = Vec::new();
    let mut copied_from = None;

    for gateway in registered {
        let Some(account) = &gateway.account else { continue };
        let Some(here) = entries.iter().find(|entry| entry.name == gateway.name) else {
            continue;
        };

        if let Some(owner) = gateway.foreign_owner(identity) {
            copied_names.push(gateway.name.as_str());
            copied_from = Some(owner);
        } else if !here.accounts.contains(account) {
            conflicts.push(GatewayConflict::Account {
                name: gateway.name.clone(),
                registered: account.clone(),
                here: here.accounts.join(" or "),
            });
        }
    }

    if let Some(owner) = copied_from {
        conflicts.push(GatewayConflict::Copy {
            names: copied_names.join(", "),
            owner,
        });
    }

    let registered_default = registered
        .iter()
        .find(|gateway| gateway.is_default)
        .map_or(NONE, |gateway| &gateway.name);
    if let Some(here) = default
        && here != registered_default
    {
        conflicts.push(GatewayConflict::Default {
            registered: registered_default.to_owned(),
            here: here.to_owned(),
        });
    }

    conflicts
}
