//! Registration of a process's gateways in the database, and the conflicts between its settings and the gateways that
//! other processes have registered.

use database::{Arguments, Client};
use shop_types::GatewayName;

use super::{RegisteredGateway, registered_gateways};
use crate::StoreError;
use crate::deployment_identity::DeploymentIdentity;

/// Gateway in the settings of a process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewayEntry {
    /// Name of the gateway in the table `payments`. A process may also have the settings of a previous account
    /// (`OVERDUE_PREVIOUS_…`). That account has a separate entry, with the name that
    /// [`GatewayName::replaced`] returns.
    pub name: String,
    /// Accounts whose trades the gateway reports. The first is registered, and the others count as the same account.
    pub accounts: Vec<String>,
    /// Merchants or applications of the account, none of which may have a second gateway name.
    pub merchants: Vec<String>,
    /// Format of trade numbers, as a regular expression and in words. `None` allows any number.
    pub trade_numbers: Option<(String, String)>,
    /// Accepted currencies, as a regular expression. `None` allows any currency.
    pub currencies: Option<String>,
}

impl GatewayEntry {
    /// Returns true if the entry is for an account that was replaced, or is to be.
    fn is_previous(&self) -> bool {
        GatewayName(&self.name).is_replaced()
    }

    /// Returns the conflict if another gateway has an account of one of this entry's merchants.
    fn duplicate_of(&self, other: &str, account: &str) -> Option<GatewayConflict> {
        let merchant = self
            .merchants
            .iter()
            .find(|merchant| is_account_of(account, merchant))?;

        GatewayName(&self.name)
            .is_sibling(other)
            .then(|| GatewayConflict::Duplicate {
                name: self.name.clone(),
                other: other.to_owned(),
                merchant: merchant.clone(),
            })
    }

    fn registered_duplicate(&self, registered: &[RegisteredGateway]) -> Option<GatewayConflict> {
        registered
            .iter()
            .find_map(|gateway| self.duplicate_of(&gateway.name, gateway.account.as_ref()?))
    }
}

/// Returns true if an account, such as `merchant 1, application wx1`, belongs to this merchant.
#[must_use]
pub fn is_account_of(account: &str, merchant: &str) -> bool {
    account
        .strip_prefix(merchant)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with([',', ' ']))
}

/// Returns the conflict if the settings of one process give a merchant two names.
#[must_use]
pub fn duplicate_among(entries: &[GatewayEntry]) -> Option<GatewayConflict> {
    entries.iter().find_map(|entry| {
        let mut others = entries
            .iter()
            .flat_map(|other| other.merchants.iter().map(|merchant| (&other.name, merchant)));
        others.find_map(|(other, merchant)| entry.duplicate_of(other, merchant))
    })
}

/// Returns advice for an account that differs from the registered one.
fn replacement_advice(name: &str) -> String {
    match GatewayName(name).account() {
        Some(_) => format!("give the new one another name, or run `overdue gateway forget {name}`"),
        None => format!(
            "add the settings of the previous one as OVERDUE_PREVIOUS_…, or run `overdue gateway forget {name}`"
        ),
    }
}

/// Difference between the settings of a process and the registered gateways.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GatewayConflict {
    /// The gateway is registered for another account.
    #[error(
        "the gateway {name} is registered for {registered}, but this process is configured for {here}, which has \
         different trades. Correct the settings. Or, if the account has changed, {}",
        replacement_advice(name)
    )]
    Account {
        /// Name of the gateway.
        name: String,
        /// Registered account.
        registered: String,
        /// Account in the settings.
        here: String,
    },
    /// Two gateways have the same merchant or application.
    #[error(
        "the gateways {name} and {other} both name {merchant}, whose payments would count twice. Remove it from the \
         settings of one; if that one is registered, also run `overdue gateway forget` for it"
    )]
    Duplicate {
        /// Name of the gateway in the settings.
        name: String,
        /// Other name, in the settings or in the database.
        other: String,
        /// Merchant or application that they share.
        merchant: String,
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
        if entry.is_previous() || is_owned_elsewhere || entry.registered_duplicate(&registered).is_some() {
            continue;
        }

        register(client, entry, &previous_accounts(entries, &entry.name), &identity).await?;
    }

    if let Some(name) = default.filter(|name| *name != GatewayName::NONE) {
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
        ..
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
        GatewayConflict::Default { registered, .. } => registered != GatewayName::NONE,
        GatewayConflict::Duplicate { .. } | GatewayConflict::Copy { .. } => true,
    });

    Ok(conflicts)
}

/// Returns the previous accounts in a process's settings that are not registered, and so get no query.
#[must_use]
pub fn unregistered_previous_accounts(registered: &[RegisteredGateway], entries: &[GatewayEntry]) -> Vec<String> {
    let is_registered = |entry: &GatewayEntry| {
        let mut accounts = registered.iter().filter_map(|gateway| gateway.account.as_ref());
        accounts.any(|account| entry.accounts.contains(account))
    };

    entries
        .iter()
        .filter(|entry| entry.is_previous() && !is_registered(entry))
        .map(|entry| entry.name.clone())
        .collect()
}

fn previous_accounts<'a>(entries: &'a [GatewayEntry], gateway: &str) -> Vec<&'a String> {
    entries
        .iter()
        .filter(|entry| entry.is_previous() && GatewayName(&entry.name).current() == gateway)
        .flat_map(|entry| &entry.accounts)
        .collect()
}

fn conflicts(
    registered: &[RegisteredGateway],
    identity: &DeploymentIdentity,
    entries: &[GatewayEntry],
    default: Option<&str>,
) -> Vec<GatewayConflict> {
    let mut conflicts = Vec::from_iter(
        entries
            .iter()
            .filter_map(|entry| entry.registered_duplicate(registered)),
    );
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
        .map_or(GatewayName::NONE, |gateway| &gateway.name);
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
