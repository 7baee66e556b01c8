//! Findings about the contents of the database: orders, timers, refunds, parked messages, and processes that have
//! registered there.

use std::time::Duration;

use database::{Client, SqlxConnection};
use order::{Deadline, ParkReason};
use shop_types::configured_gateways;
use store::StoreError;
use store::money::gateways::{GatewayConflict, RegisteredGateway};
use store::monitoring::Processes;
use store::orders::remote::{HookCalls, Sightings};
use store::orders::stock_repairs::MissingStock;
use store::orders::{PageRequest, TimeoutRecords};
use store::parked::{ParkedGroup, ParkedTable};
use store::stopped_endpoints::{StoppedEndpoint, StoppedEndpoints};
use support::finding::{Code, Component, Finding};
use support::plural::{counted, counted_as, plural};
use support::text::escape;

use crate::deployment::Deployment;
use crate::duration::rounded;
use crate::error::DoctorError;
use crate::escape::escaped;
use crate::processes::WebhooksRole;

/// Maximum age of a row in the outbox.
const OUTBOX_AGE_MAX: Duration = Duration::from_secs(60);

/// Time for which an order with a trade may be overdue, because a gateway may not close a new trade for some minutes.
const GATEWAY_GRACE: Duration = Duration::from_mins(10);

/// Adds a finding for each problem that the contents of the database show.
pub(crate) async fn examine_contents(
    connection: &mut SqlxConnection,
    deployment: &Deployment<'_>,
    findings: &mut Vec<Finding>,
) -> Result<(), DoctorError> {
    let client = &deployment.client;

    findings.extend(pause(client).await?);
    findings.extend(crate::health::missing_indexes(client).await?);
    findings.extend(process_findings(client, deployment).await?);
    findings.extend(overdue_outbox(connection).await?);
    findings.extend(missing_stock(client).await?);
    findings.extend(overdue_work(client).await?);
    findings.extend(stopped_endpoints(client).await?);

    let has_leader = store::orders::sweep_lock::has_sweep_leader(client).await?;
    match sweep(&*deployment.orders.store, has_leader).await {
        Ok(finding) => findings.extend(finding),
        // With remote orders, a failed listing is not an error here, because it has two expected causes. The shop may
        // be unreachable, which `remote_shop.rs` reports. Or Overdue is watching, and the database rejects copies of
        // orders that the listing writes.
        Err(_) if deployment.orders.location.is_remote() => findings.extend(missing_sweep(has_leader)),
        Err(error) => return Err(error.into()),
    }

    findings.extend(parked_messages(client).await?);
    findings.extend(gateway_findings(client, deployment).await?);
    findings.extend(stuck_refunds(client).await?);
    Ok(())
}

/// Returns a finding if closing is paused.
async fn pause(client: &Client) -> Result<Option<Finding>, DoctorError> {
    let Some(since) = store::pause::current_pause(client).await? else {
        return Ok(None);
    };

    let since = Deadline::at(since.truncate_to_second());
    let problem = format!("has been paused since {since}, so unpaid orders stay pending and keep their stock");
    let advice = "run `overdue resume` once customers can pay again";
    Ok(Some(Finding::new(Code::ClosingPaused, "closing", problem, advice)))
}

/// Findings about the running processes, their circuit breakers and gateways, the setup of the database, the location
/// of the orders, and orders on hold.
async fn process_findings(client: &Client, deployment: &Deployment<'_>) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();
    if let Some(conflict) =
        store::orders::order_location::order_location_conflict(client, deployment.orders.location.clone()).await?
    {
        let advice =
            "correct the settings: no process starts with them, because it would query the wrong location for orders";
        findings.push(Finding::new(
            Code::OrderLocationConflict,
            "order store",
            conflict.to_string(),
            advice,
        ));
    }

    let webhooks = if deployment.has_endpoints {
        WebhooksRole::Required
    } else {
        WebhooksRole::Optional
    };
    let processes = Processes::new(client.clone()).all().await?;
    let mut unescaped = crate::processes::process_findings(&processes, webhooks);
    unescaped.extend(crate::processes::circuit_findings(&processes));
    unescaped.extend(crate::database_setup::setup_findings(client).await?);
    if deployment.orders.location.is_remote() {
        unescaped.extend(crate::database_setup::remote_order_findings(client).await?);
        unescaped.extend(Sightings::new(client.clone()).clock().await?.finding());
        unescaped.extend(HookCalls::new(client.clone()).findings().await?);
    }
    unescaped.extend(store::check::held_orders_finding(client).await?);
    findings.extend(unescaped.into_iter().map(escaped));

    for (gateway, orders) in store::money::gateways::unserved_gateways(client, &processes).await? {
        let orders = counted_as(
            orders,
            "order past its deadline waits",
            "orders past their deadline wait",
        );
        let problem = format!("{orders} for it, but no worker has its settings");
        let advice = "set them for the workers again";
        findings.push(Finding::new(
            Code::GatewayUnserved,
            format!("payment gateway {}", escape(&gateway)),
            problem,
            advice,
        ));
    }

    Ok(findings)
}

/// Returns a finding if rows wait in the outbox for too long. Events that a queue rejected do not count, because the
/// findings about the broker report them.
async fn overdue_outbox(connection: &mut SqlxConnection) -> Result<Option<Finding>, DoctorError> {
    let backlog = relay::rejected_events(connection).await?.other_rows;
    let age = Duration::try_from_secs_f64(backlog.oldest_age_s).unwrap_or_default();
    if age <= OUTBOX_AGE_MAX {
        return Ok(None);
    }

    let problem = format!(
        "holds {} and {}, the oldest for {}",
        counted(backlog.timeouts, "timeout"),
        counted(backlog.events, "event"),
        rounded(age)
    );
    let advice = "start a relay; if one runs, its log has the cause";
    Ok(Some(Finding::new(Code::OutboxBacklog, "outbox", problem, advice)))
}

async fn missing_stock(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();

    for MissingStock { order, items } in store::orders::stock_repairs::missing_stock(client).await? {
        let items = escape(&items);
        let problem = format!("was paid after its stock had been released, and this stock is missing now: {items}");
        let advice = format!(
            "obtain the stock, or refund the payment; then run `delete from missing_stock where order_id = '{}'`",
            order.replace('\'', "''")
        );
        findings.push(Finding::new(
            Code::StockMissing,
            format!("order {}", escape(&order)),
            problem,
            advice,
        ));
    }
    Ok(findings)
}

/// Findings about orders and timers that are past their time.
async fn overdue_work(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();

    let count = crate::health::overdue_counts(client, store::sql::REPORTING_GRACE)
        .await?
        .without_trade;
    let problem = plural(
        count,
        "is pending although its deadline passed at least a minute ago",
        "are pending although their deadline passed at least a minute ago",
    );
    let advice = "the logs of worker and sweep name the orders that they cannot settle";
    findings.extend(if_any(Code::OrdersOverdue, "orders", count, problem, advice));

    let count = crate::health::overdue_counts(client, GATEWAY_GRACE).await?.at_gateway;
    let problem = plural(
        count,
        "is pending ten minutes after its deadline",
        "are pending ten minutes after their deadline",
    );
    let advice = "`overdue attention` lists those that need attention; `overdue order show ID` explains any other";
    findings.extend(if_any(
        Code::OrdersOverdueAtGateway,
        "orders at a gateway",
        count,
        problem,
        advice,
    ));

    let count = crate::health::timers_past_due(client).await?;
    let problem = plural(
        count,
        "is armed although it was due at least a minute ago",
        "are armed although they were due at least a minute ago",
    );
    let advice = "the logs of worker and sweep name the timers that they cannot fire";
    findings.extend(if_any(Code::TimersOverdue, "timers", count, problem, advice));

    Ok(findings)
}

async fn stuck_refunds(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();

    let count = crate::health::refunds_waiting(client).await?;
    let problem = plural(
        count,
        "has waited for an hour or more for its gateway to accept it",
        "have waited for an hour or more for their gateway to accept them",
    );
    let advice = "`overdue attention` shows the reasons; after a day each needs attention";
    findings.extend(if_any(Code::RefundsWaiting, "refunds", count, problem, advice));

    let count = crate::health::refunds_needing_operator(client).await?;
    let advice = "`overdue attention` lists them, with advice";
    findings.extend(if_any(
        Code::RefundsNeedOperator,
        "payments and refunds",
        count,
        plural(count, "needs attention", "need attention"),
        advice,
    ));

    Ok(findings)
}

/// Returns a finding if the count is above zero.
fn if_any(code: Code, object: &str, count: i64, problem: &str, advice: &str) -> Option<Finding> {
    (count > 0).then(|| Finding::new(code, object, format!("{count} {problem}"), advice))
}

async fn stopped_endpoints(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();

    for endpoint in StoppedEndpoints::new(client.clone()).all().await? {
        let StoppedEndpoint {
            name,
            stopped_by,
            reason,
            ..
        } = endpoint;
        let problem = format!("was stopped by {}: {}", escape(&stopped_by), escape(&reason));
        let advice = format!("`overdue webhook resume {name}` resumes the deliveries");
        findings.push(
            Finding::new(Code::EndpointStopped, format!("endpoint {name}"), problem, advice)
                .at(Component::Endpoint(name)),
        );
    }
    Ok(findings)
}

/// Returns a finding if the sweep cannot list overdue orders, or if no process leads it (`has_leader`).
async fn sweep(store: &dyn TimeoutRecords, has_leader: bool) -> Result<Option<Finding>, StoreError> {
    let page = PageRequest {
        grace: Duration::ZERO,
        after: None,
        orders_max: 1,
    };

    let can_list = store.overdue(&page).await?.is_some();
    Ok(sweep_problem(can_list, has_leader))
}

fn sweep_problem(can_list: bool, has_leader: bool) -> Option<Finding> {
    if !can_list {
        let problem = "is impossible, because this order store cannot list overdue orders";
        let advice = "add such a list to the order store, or monitor the orders past their deadline yourself";
        return Some(Finding::new(Code::OrderListUnsupported, "sweep", problem, advice));
    }

    missing_sweep(has_leader)
}

fn missing_sweep(has_leader: bool) -> Option<Finding> {
    let advice = "start a process with the role sweep: without it, orders whose messages are lost stay pending";
    (!has_leader).then(|| Finding::new(Code::SweepMissing, "sweep", "no process sweeps", advice))
}

async fn parked_messages(client: &Client) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();

    for group in ParkedTable::new(client.clone()).groups().await? {
        let ParkedGroup {
            reason,
            messages,
            detail,
            ..
        } = group;
        let detail = detail.map_or_else(String::new, |detail| format!(" (latest: {})", escape(&detail)));
        let problem = format!(
            "{} attention: {}{detail}",
            counted_as(messages, "message needs", "messages need"),
            escape(&reason)
        );
        let advice = "`overdue parked groups` prints advice for each reason";
        let component = match reason.parse() {
            Ok(ParkReason::PaymentMismatch | ParkReason::RefundedAtGateway) => Component::Payments,
            _ => Component::Other,
        };
        findings.push(
            Finding::new(Code::MessagesParked, "parked messages", problem, advice)
                .with_part(reason)
                .at(component),
        );
    }
    Ok(findings)
}

async fn gateway_findings(client: &Client, deployment: &Deployment<'_>) -> Result<Vec<Finding>, DoctorError> {
    let mut findings = Vec::new();
    let entries = deployment.gateways.entries();
    for conflict in store::money::gateways::gateway_conflicts(client, &entries, deployment.default_gateway).await? {
        let part = match &conflict {
            GatewayConflict::Account { name, .. } | GatewayConflict::Duplicate { name, .. } => name,
            GatewayConflict::Default { .. } => "default",
            GatewayConflict::Copy { .. } => "copy",
        };
        let advice = "correct the settings: no process starts with them, because it would query fewer or other \
                      accounts than the others";
        findings.push(
            Finding::new(Code::GatewayConflict, "payment gateways", conflict.to_string(), advice).with_part(part),
        );
    }

    let registered = store::money::gateways::registered_gateways(client).await?;
    for name in store::money::gateways::unregistered_previous_accounts(&registered, &entries) {
        findings.push(Finding::new(
            Code::SettingIgnored,
            format!("previous account {name}"),
            "is not registered, so no worker queries it",
            "remove its settings OVERDUE_PREVIOUS_…; if customers still pay there, make it a named account \
             (docs/guides/accounts.md)",
        ));
    }

    let in_use = registered.into_iter().filter(RegisteredGateway::is_in_use);
    let configured = configured_gateways(&Vec::from_iter(in_use.map(|gateway| gateway.name)));
    for (gateway, orders) in store::money::gateways::unknown_gateways(client).await? {
        let orders = counted_as(
            orders,
            "order past its deadline waits",
            "orders past their deadline wait",
        );
        let problem = format!("{orders} for it, but no process has ever had its settings ({configured})");
        let advice = "add its settings to the workers, or correct the name of the gateway in the orders' payments";
        findings.push(Finding::new(
            Code::GatewayUnknown,
            format!("payment gateway {}", escape(&gateway)),
            problem,
            advice,
        ));
    }

    Ok(findings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn store_that_cannot_list_overdue_orders_is_reported() {
        let can_list = false;
        let has_leader = true;

        let finding = sweep_problem(can_list, has_leader).unwrap();

        assert!(finding.problem.contains("cannot list"));
    }

    #[test]
    fn sweep_is_reported_only_without_a_leader() {
        let can_list = true;

        let without_leader = sweep_problem(can_list, false);
        let with_leader = sweep_problem(can_list, true);

        assert_eq!(without_leader.unwrap().problem, "no process sweeps");
        assert_eq!(with_leader, None);
    }
}
