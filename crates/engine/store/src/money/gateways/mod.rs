//! Gateways that all processes share. If one process queries a gateway before it closes an order, every process must.
//! The database therefore stores the default gateway and the account behind each gateway's name, and processes compare
//! their settings with it (`register`). `change` replaces and removes accounts.
//!
//! A trade belongs to the account where it started. A replaced account therefore becomes a separate gateway,
//! with a name such as `wechat@merchant 1900009191`, and keeps its open trades. A named account, such as
//! `wechat:app`, is a gateway like any other.

mod change;
mod register;

use database::Client;
use postgres_from_row::FromRow;
use serde::Serialize;
use shop_types::GatewayName;
use time::OffsetDateTime;

pub use self::change::{
    OpenTrades, allow_other_account, disown_gateway, forget_gateway, forget_mistaken_account, give_up_gateway,
    open_trades, record_default_trades, set_default_gateway, unrecorded_trades,
};
pub use self::register::{
    GatewayConflict, GatewayEntry, duplicate_among, gateway_conflicts, is_account_of, lasting_gateway_conflicts,
    register_gateways, unregistered_previous_accounts,
};
use crate::StoreError;
use crate::deployment_identity::DeploymentIdentity;
use crate::monitoring::{CircuitTarget, ProcessRow};

/// Registered gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, FromRow)]
pub struct RegisteredGateway {
    /// Name of the gateway in the table `payments`.
    pub name: String,
    /// Account whose trades the gateway reports. `None` means that the next process with settings of the gateway
    /// registers it.
    pub account: Option<String>,
    /// True if orders without a recorded payment are paid at this gateway.
    pub is_default: bool,
    /// Time of the registration.
    #[serde(with = "time::serde::rfc3339")]
    pub registered_at: OffsetDateTime,
    /// Time at which another account replaced this one. It keeps the trades that were open then.
    #[serde(with = "time::serde::rfc3339::option")]
    pub replaced_at: Option<OffsetDateTime>,
    /// True if the account cannot be queried, so that an operator decides about its trades.
    pub is_gone: bool,
    /// Database that registered the account, as the text of a [`crate::deployment_identity::SchemaId`]. `None` if it is
    /// unknown.
    pub owner: Option<String>,
}

impl RegisteredGateway {
    /// Returns true if the gateway has an account that gets new trades.
    #[must_use]
    pub fn is_in_use(&self) -> bool {
        self.account.is_some() && !self.is_gone && !GatewayName(&self.name).is_replaced()
    }

    /// Returns the database that registered the account, unless that is this database. If there is one, this database
    /// is a copy and must not use the account.
    #[must_use]
    pub fn foreign_owner(&self, identity: &DeploymentIdentity) -> Option<String> {
        identity.foreign_owner(self.owner.as_deref()?)
    }
}

/// Returns all registered gateways.
pub async fn registered_gateways(client: &Client) -> Result<Vec<RegisteredGateway>, StoreError> {
    let all =
        "select name, account, is_default, registered_at, replaced_at, is_gone, owner from gateways order by name";
    Ok(client.query_as(all, &[]).await?)
}

/// Returns gateways that orders name but that are not registered, with the number of overdue orders that wait for each.
/// Only the ten gateways with the most such orders are considered, here and in [`unserved_gateways`].
pub async fn unknown_gateways(client: &Client) -> Result<Vec<(String, i64)>, StoreError> {
    Ok(gateway_backlogs(client)
        .await?
        .into_iter()
        .filter(|backlog| !backlog.is_registered)
        .map(|backlog| (backlog.gateway, backlog.order_count))
        .collect())
}

/// Returns registered gateways for which no running worker or sweep has settings, with the number of overdue orders
/// that wait for each. A process has the settings of a gateway if its heartbeat lists a circuit breaker for it.
/// Returns none if no worker or sweep runs at all.
pub async fn unserved_gateways(client: &Client, processes: &[ProcessRow]) -> Result<Vec<(String, i64)>, StoreError> {
    let workers: Vec<&ProcessRow> = processes
        .iter()
        .filter(|process| process.serves("worker") || process.serves("sweep"))
        .collect();
    if workers.is_empty() {
        return Ok(Vec::new());
    }

    let served: Vec<&String> = workers
        .iter()
        .flat_map(|worker| &worker.heartbeat.circuits)
        .filter(|circuit| circuit.target == CircuitTarget::Gateway)
        .map(|circuit| &circuit.name)
        .collect();

    Ok(gateway_backlogs(client)
        .await?
        .into_iter()
        .filter(|backlog| backlog.is_registered && !served.contains(&&backlog.gateway))
        .map(|backlog| (backlog.gateway, backlog.order_count))
        .collect())
}

/// Overdue orders with an open trade at one gateway.
#[derive(FromRow)]
struct GatewayBacklog {
    gateway: String,
    order_count: i64,
    is_registered: bool,
}

/// Returns the ten gateways with the most overdue orders. Accounts that were given up (`is_gone`) are left out.
async fn gateway_backlogs(client: &Client) -> Result<Vec<GatewayBacklog>, StoreError> {
    let waiting = "select p.gateway::text as gateway, count(distinct p.order_id) as order_count,
                          g.name is not null as is_registered
                   from payments p join orders o on o.id collate \"C\" = p.order_id
                   left join gateways g on g.name = p.gateway
                   where p.state = 'open' and p.gateway <> 'none' and o.status = 'pending'
                     and o.payment_deadline < statement_timestamp()
                     and g.is_gone is not true
                   group by 1, 3 order by 2 desc, 1 limit 10";

    Ok(client.query_as(waiting, &[]).await?)
}
