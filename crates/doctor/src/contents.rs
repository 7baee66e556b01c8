//! Findings about the contents of the database: orders, timers, refunds, parked messages, and processes that have
//! registered there.

use std::time::Duration;

use connector::GatewayName;
use database::{Client, SqlxConnection};
use store::{
    MissingStock, OrderStore, PageRequest, ParkedGroup, ParkedTable, Processes, Sightings, StoppedEndpoint,
    StoppedEndpoints, StoreError,
};
use support::finding::Finding;

use crate::deployment::Deployment;
use crate::error::DoctorError;
use crate::escape::{escape, escaped};

/// Maximum age of a row in the outbox.
const OUTBOX_AGE_MAX: Duration = Duration::from_secs(60);

/// Adds a finding for each fault that the contents of the database show.
pub(crate) async fn examine_contents(
    connection: &mut SqlxConnection,
    deployment: &Deployment<'_>,
    findings: &mut Vec<Finding>,
) -> Result<(), DoctorError> {
    let client = &deployment.client;

    findings.extend(store::missing_indexes(client).await?);
    findings.extend(process_findings(client, deployment).await?);
    findings.extend(overdue_outbox(connection).await?);
    findings.extend(missing_stock(client).await?);
    findings.extend(overdue_work(client).await?);
    findings.extend(stopped_endpoints(client).await?);
    let has_leader = store::has_sweep_leader(client).await?;
    match sweep(&*deployment.orders.store, has_leader).await {
        Ok(finding) => findings.extend(finding),
        // With remote orders, a failed listing is not an error here, because it has two expected causes. The shop may
        // be unreachable, which `shop.rs` reports. Or Overdue is watching, and the database refuses the copies of
        // orders that the listing writes.
        Err(_) if deployment.orders.location.is_remote() => findings.extend(missing_sweep(has_leader)),
        Err(error) => return Err(error.into()),
    }
    findings.extend(parked_messages(client).await?);
    findings.extend(gateway_findings(client, deployment).await?);
    findings.extend(stuck_refunds(client).await?);
    Ok(())
}

/// Findings about the running processes, their circuit breakers and gateways, the setup of the database, the location
/// of the orders, and held orders.
async fn process_findings(client: &Client, deployment: &Deployment<'_>) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();
    if let Some(conflict) = store::order_location_conflict(client, deployment.orders.location.clone()).await? {
        let advice =
            "correct the settings: no process starts with them, because it would query the wrong location for orders";
        findings.push(Finding::new("order store", conflict.to_string(), advice));
    }
    let processes = Processes::new(client.clone()).all().await?;
    let mut of_store = store::process_findings(&processes, deployment.has_endpoints);
    of_store.extend(store::circuit_findings(&processes));
    of_store.extend(store::setup_findings(client).await?);
    if deployment.orders.location.is_remote() {
        of_store.extend(store::remote_order_findings(client).await?);
        of_store.extend(Sightings::new(client.clone()).clock().await?.finding());
    }
    of_store.extend(store::held_orders_finding(client).await?);
    findings.extend(of_store.into_iter().map(escaped));
    for (gateway, orders) in store::unserved_gateways(client, &processes).await? {
        let problem = format!("{orders} orders past their deadline wait for it, but no worker has its settings");
        let advice = "set them for the workers again";
        findings.push(Finding::new(
            format!("payment gateway {}", escape(&gateway)),
            problem,
            advice,
        ));
    }
    Ok(findings)
}

/// Returns a finding if rows wait in the outbox for too long. Events that a queue has refused do not count, because the
/// findings about the broker report them.
async fn overdue_outbox(connection: &mut SqlxConnection) -> Result<Option<Finding>, DoctorError> {
    let (_, backlog) = relay::refused_events(connection).await?;
    let age = Duration::try_from_secs_f64(backlog.oldest_age_s).unwrap_or_default();
    let finding = || {
        let (timeouts, events, age) = (backlog.timeouts, backlog.events, rounded(age));
        let problem = format!("holds {timeouts} timeouts and {events} events, the oldest for {age}");
        Finding::new("outbox", problem, "start a relay; if one runs, its log has the cause")
    };
    Ok((age > OUTBOX_AGE_MAX).then(finding))
}

async fn missing_stock(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let finding = |MissingStock { order, items }: MissingStock| {
        let items = escape(&items);
        let problem = format!("was paid after its stock had been released, and this stock is missing now: {items}");
        let advice = format!(
            "obtain the stock, or refund the payment; then run `delete from missing_stock where order_id = '{}'`",
            order.replace('\'', "''")
        );
        Finding::new(format!("order {}", escape(&order)), problem, advice)
    };
    Ok(store::missing_stock(client).await?.into_iter().map(finding).collect())
}

/// Findings about orders and timers that are past their time.
async fn overdue_work(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();
    let problem = "are pending although their deadline passed at least a minute ago";
    let advice = "start worker and sweep; if they run, their logs name the orders that they cannot settle";
    findings.extend(counted(
        "orders",
        store::orders_past_deadline(client).await?,
        problem,
        advice,
    ));
    let problem =
        "are pending ten minutes after their deadline, because their gateway has not reported the state of the payment";
    let advice =
        "`overdue parked list` shows the orders that were parked; the worker's log has the reason why the others wait";
    findings.extend(counted(
        "orders at a gateway",
        store::orders_unclear_at_gateway(client).await?,
        problem,
        advice,
    ));
    let problem = "are armed although they were due at least a minute ago";
    let advice = "start worker and sweep; if they run, their logs name the timers that they cannot fire";
    findings.extend(counted(
        "timers",
        store::timers_past_due(client).await?,
        problem,
        advice,
    ));
    Ok(findings)
}

async fn stuck_refunds(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let problem = "have waited for an hour or more for their gateway to accept them";
    let advice = "`overdue refunds list --state requested` shows the reasons; after a day each needs an operator";
    let waiting = counted("refunds", store::refunds_waiting(client).await?, problem, advice);
    let advice = "`overdue refunds list --state needs_person` shows the reasons";
    let blocked = counted(
        "refunds",
        store::refunds_needing_operator(client).await?,
        "need an operator",
        advice,
    );
    Ok(waiting.into_iter().chain(blocked).collect())
}

/// Returns a finding if the count is above zero.
fn counted(object: &str, count: i64, problem: &str, advice: &str) -> Option<Finding> {
    (count > 0).then(|| Finding::new(object, format!("{count} {problem}"), advice))
}

async fn stopped_endpoints(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let finding = |StoppedEndpoint {
                       name,
                       stopped_by,
                       reason,
                       ..
                   }: StoppedEndpoint| {
        let problem = format!("was stopped by {}: {}", escape(&stopped_by), escape(&reason));
        let advice = format!("`overdue webhook resume {name}` resumes the deliveries");
        Finding::new(format!("endpoint {name}"), problem, advice)
    };
    Ok(StoppedEndpoints::new(client.clone())
        .all()
        .await?
        .into_iter()
        .map(finding)
        .collect())
}

/// Returns a finding if the sweep cannot list overdue orders, or if no process leads it (`has_leader`).
async fn sweep(store: &dyn OrderStore, has_leader: bool) -> Result<Option<Finding>, StoreError> {
    let page = PageRequest {
        grace: Duration::ZERO,
        after: None,
        orders_max: 1,
    };
    if store.overdue(&page).await?.is_none() {
        let problem = "is impossible, because this order store cannot list overdue orders";
        let advice = "add such a list to the order store, or monitor the orders past their deadline yourself";
        return Ok(Some(Finding::new("sweep", problem, advice)));
    }
    Ok(missing_sweep(has_leader))
}

fn missing_sweep(has_leader: bool) -> Option<Finding> {
    let advice = "start a process with the role sweep: without it, orders whose messages are lost stay pending";
    (!has_leader).then(|| Finding::new("sweep", "no process sweeps", advice))
}

async fn parked_messages(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let finding = |ParkedGroup {
                       reason,
                       messages,
                       detail,
                       ..
                   }: ParkedGroup| {
        let detail = detail.map_or_else(String::new, |detail| format!(" ({})", escape(&detail)));
        let problem = format!("{messages} messages need an operator: {}{detail}", escape(&reason));
        Finding::new(
            "parked messages",
            problem,
            "`overdue parked groups` prints advice for each reason",
        )
    };
    Ok(ParkedTable::new(client.clone())
        .groups()
        .await?
        .into_iter()
        .map(finding)
        .collect())
}

async fn gateway_findings(client: &Client, deployment: &Deployment<'_>) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();
    let default = deployment.default_gateway.map(GatewayName::as_str);
    for conflict in store::gateway_conflicts(client, &deployment.gateways.entries(), default).await? {
        let advice = "correct the settings: no process starts with them, because it would query fewer or other accounts than the others";
        findings.push(Finding::new("payment gateways", conflict.to_string(), advice));
    }
    for (gateway, orders) in store::unknown_gateways(client).await? {
        let problem =
            format!("{orders} orders past their deadline wait for it, but no process has ever had its settings");
        let advice = "add its settings to the workers, or correct the name of the gateway in the orders' payments";
        findings.push(Finding::new(
            format!("payment gateway {}", escape(&gateway)),
            problem,
            advice,
        ));
    }
    Ok(findings)
}

fn rounded(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3600),
    }
}

#[cfg(test)]
mod tests {
    use async_trait::async_trait;
    use order::OrderId;
    use store::{
        Actor, CloseRequest, ClosedOrder, LoadedOrder, OverduePage, Payment, PaymentOutcome, StoreResult, TradeNote,
        UnmatchedPayment,
    };

    use super::*;

    /// Order store without orders. `has_pages` is true if it can list overdue orders.
    struct EmptyStore {
        has_pages: bool,
    }

    #[async_trait]
    impl OrderStore for EmptyStore {
        async fn load(&self, _: &[OrderId], _: Option<&str>) -> StoreResult<LoadedOrder> {
            Err(StoreError::Unavailable(String::new()))
        }

        async fn settle(
            &self,
            _: &[CloseRequest],
            _: &Actor,
            _: Option<&trace::TraceParent>,
        ) -> StoreResult<ClosedOrder> {
            Err(StoreError::Unavailable(String::new()))
        }

        async fn pay(&self, _: &[Payment], _: &Actor, _: Option<&trace::TraceParent>) -> StoreResult<PaymentOutcome> {
            Err(StoreError::Unavailable(String::new()))
        }

        async fn record_trade_notes(&self, _: &[TradeNote]) -> Result<(), StoreError> {
            Ok(())
        }

        async fn record_unmatched(&self, _: &UnmatchedPayment) -> Result<bool, StoreError> {
            Ok(true)
        }

        async fn overdue(&self, _: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
            Ok(self.has_pages.then(|| OverduePage {
                ids: Vec::new(),
                next: None,
            }))
        }
    }

    #[tokio::test]
    async fn a_store_that_cannot_be_swept_is_a_finding_and_so_is_a_missing_sweep() {
        let problem = async |has_pages, has_leader| {
            sweep(&EmptyStore { has_pages }, has_leader)
                .await
                .unwrap()
                .map(|finding| finding.problem)
        };
        assert!(problem(false, true).await.unwrap().contains("cannot list"));
        assert_eq!(problem(true, false).await.unwrap(), "no process sweeps");
        assert_eq!(problem(true, true).await, None);
    }
}
