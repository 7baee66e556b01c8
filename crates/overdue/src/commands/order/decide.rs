//! `overdue order accept-payment` and `return-payment`. Both also work for remote orders.

use std::time::{Duration, Instant};

use database::Purpose;
use order::{Operator, OrderId, OrderStatus};
use order_actions::{DecisionKind, DecisionRequest, DecisionState, Decisions};
use runtime::gateways::registered_gateways;
use runtime::order_location::OrderLocation;
use runtime::servers;
use settings::GatewaySettings;
use settings::failure::Failure;
use shop::{OrderError, PaymentDecision};
use store::money::{RecordStatus, Refunds};
use terminal::output::{escape, print, print_to_stderr};
use worker::{MoneyGate, SharedStore};

use super::orders::Orders;
use crate::commands::helpdesk_access::open_helpdesk;
use crate::commands::order_lookup::{ORDER_HELP, order_to_change};

/// Time for which the command waits for the gateway or a worker, and again until a worker has passed an accepted
/// payment to the shop.
const WORKER_WAIT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, clap::Args)]
pub(crate) struct DecideArgs {
    #[command(flatten)]
    orders: Orders,
    #[arg(help = ORDER_HELP)]
    order: String,
    /// Transaction ID of the payment, or its number in `overdue refunds list`; required if several payments of the
    /// order need attention
    #[arg(long, value_name = "NUMBER")]
    payment: Option<String>,
    /// Your explanation, which is stored in the history of the order
    #[arg(long = "note", visible_alias = "reason", value_name = "TEXT")]
    reason: String,
    /// Operator who requested the change: role and name, such as `support:alice`
    #[arg(long, value_parser = operator, value_name = "ROLE:NAME")]
    operator: Option<Operator>,
    #[command(flatten)]
    gateways: GatewaySettings,
}

/// Accepts a payment. `remaining_minor` is the amount that is left after a partial refund at the gateway.
pub(super) async fn accept_payment(args: DecideArgs, remaining_minor: Option<i64>) -> Result<(), Failure> {
    let (decisions, id) = args.connect().await?;
    let Some(refund_no) = args
        .decide(&decisions, &id, DecisionKind::Accept, remaining_minor)
        .await?
    else {
        return Ok(());
    };

    if decisions.is_remote().await?
        && let Some(next) = wait_for_worker(&Refunds::new(decisions.client.clone()), &refund_no).await?
    {
        print(format_args!("the payment of order {id} is accepted; {next}"));
    } else if is_paid(&mut *decisions.pool.get().await?, &id).await? {
        print(format_args!("order {id} is paid"));
    } else {
        print(format_args!(
            "the payment is left to the shop; order {id} was not changed there"
        ));
    }
    Ok(())
}

pub(super) async fn return_payment(args: DecideArgs) -> Result<(), Failure> {
    let (decisions, id) = args.connect().await?;

    if args
        .decide(&decisions, &id, DecisionKind::Return, None)
        .await?
        .is_some()
    {
        print(format_args!(
            "the payment of order {id} will be refunded; `overdue refunds list` shows the progress"
        ));
    }
    Ok(())
}

impl DecideArgs {
    /// Connects, and also returns the ID as the table of orders spells it.
    async fn connect(&self) -> Result<(Decisions, OrderId), Failure> {
        let database = &self.orders.database;
        let mut connection = servers::migrated_database(database).await?;
        let pool = servers::pool(database, 1, Purpose::Shop)?;
        let client = servers::client(database, 1, Purpose::Settle)?;

        // A payment without an order is stored under its trade number.
        let helpdesk = open_helpdesk(&self.orders.shop, &client).await;
        let is_known = !helpdesk.attention_of(&self.order).await?.is_empty();
        let id = shop::stored_id(
            &mut connection,
            &order_to_change(&helpdesk, &self.order, is_known).await?,
        )
        .await?;

        let mut decisions = Decisions::for_workers(pool, client, self.orders.remote_location().await?.is_some());

        // A worker has the settings that this process lacks.
        if let Ok(gate) = self.gate(&decisions).await {
            decisions.gate = gate;
        }
        Ok((decisions, id))
    }

    async fn gate(&self, Decisions { client, .. }: &Decisions) -> Result<MoneyGate, Failure> {
        let location = OrderLocation::of(&self.orders.shop)?;
        location.verify(client).await?;

        let gateways = registered_gateways(&self.gateways, client).await?;
        let store = SharedStore::new(location.store_for_requests(client));
        Ok(MoneyGate::new(Refunds::new(client.clone()), store, gateways))
    }

    /// Makes the decision, and returns the number of its entry, or `None` if it is pending.
    async fn decide(
        &self,
        decisions: &Decisions,
        id: &OrderId,
        kind: DecisionKind,
        rest_minor: Option<i64>,
    ) -> Result<Option<String>, Failure> {
        let request = DecisionRequest {
            order: id.clone(),
            kind,
            decision: PaymentDecision {
                payment: self.payment.clone(),
                reason: self.reason.clone(),
                operator: self.operator.clone(),
            },
            rest_minor,
        };

        let decided = decisions.decide(&request, WORKER_WAIT).await?;
        match &decided.state {
            DecisionState::Applied => {}
            DecisionState::Unverified(problem) => {
                print_to_stderr(escape(&format!("warning: the payment was not verified: {problem}")));
            }
            DecisionState::Pending(problem) => {
                print(escape(&format!(
                    "the decision about order {id} is pending until a worker has verified it: {problem}"
                )));
                return Ok(None);
            }
            DecisionState::Rejected(problem) => {
                return Err(Failure::negative(escape(&format!(
                    "nothing was changed, because {problem}; `overdue order show {id}` has the current advice"
                ))));
            }
        }
        Ok(Some(decided.refund_no))
    }
}

async fn is_paid(connection: &mut shop::PgConnection, id: &OrderId) -> Result<bool, OrderError> {
    match shop::show(connection, id).await {
        Err(OrderError::Unknown(_)) => Ok(false),
        order => Ok(order?.status == OrderStatus::Paid.as_str()),
    }
}

/// Returns the step that remains for an accepted payment, if any. Fails if the shop could not record it.
async fn wait_for_worker(refunds: &Refunds, refund_no: &str) -> Result<Option<&'static str>, Failure> {
    let started = Instant::now();
    while refunds.follow_ups().is_acceptance_pending(refund_no).await? {
        if started.elapsed() > WORKER_WAIT {
            return Ok(Some("a worker will pass it to the shop"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }

    match refunds.get(refund_no).await? {
        Some(entry) if entry.entry().is_some_and(|entry| entry.is_accepted) => Ok(Some(
            "its problem stays listed until you mark the order as paid in the shop",
        )),
        Some(entry) if entry.status == RecordStatus::NeedsOperator => {
            let problem = escape(&entry.problem.unwrap_or_default());
            Err(Failure::negative(format!(
                "the payment still needs attention: {problem}"
            )))
        }
        _ => Ok(None),
    }
}

/// Parses the value of `--operator`.
pub(crate) fn operator(text: &str) -> Result<Operator, String> {
    match text.split_once(':') {
        Some((kind, name)) if !kind.trim().is_empty() && !name.trim().is_empty() => Ok(Operator {
            kind: kind.to_owned(),
            name: name.to_owned(),
        }),
        _ => Err(format!(
            "{text:?} does not have the form ROLE:NAME, such as support:alice"
        )),
    }
}
