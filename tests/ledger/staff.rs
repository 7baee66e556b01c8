//! Sales in which the shop's staff intervene: they refund a payment in the gateway's dashboard, or decide about it as
//! Overdue's operator.

use std::time::{Duration, Instant};

use sqlx::MySqlConnection;
use tokio::time::sleep;

use crate::ledger::history;
use crate::sale::{Action, Extent, Intervention, Payment, STAFF_PREFIX, Sale};
use crate::shop_code::{End, Order, ShopCode, lines_of};
use crate::stage::{ENTRY_AGE_S, Stage};
use crate::transaction::{REPEAT_AFTER, TransactionOutcome, in_transaction, until_answered};

pub(crate) const INTERVENTIONS: [Intervention; 6] = [
    Intervention::RefundKept(Extent::Whole),
    Intervention::RefundKept(Extent::Part),
    Intervention::RefundMissed(Extent::Whole),
    Intervention::RefundMissed(Extent::Part),
    Intervention::AcceptMissed,
    Intervention::ResolveMissed,
];

/// Returns the intervention in a customer's sale. They occur at the start of each half minute, between the detours, so
/// that they do not prolong a run.
pub(crate) fn of_customer(number: u64) -> Option<Intervention> {
    let index = (number % 20).checked_sub(5)?;
    INTERVENTIONS.get(index as usize).copied().filter(|_| number % 700 < 60)
}

/// Places a paid order, and intervenes as soon as Overdue has processed its payment.
pub(crate) async fn intervene<S: ShopCode>(stage: &Stage, mut order: Order, intervention: Intervention) -> Sale {
    order.number.replace_range(..STAFF_PREFIX.len(), STAFF_PREFIX);

    // The payment comes first, so that no outage lets the order close unpaid.
    let trade_no = S::trade_no(&order);
    open_and_pay(stage, &trade_no, &order);
    let order = place::<S>(stage, order, intervention).await;

    let action = match intervention {
        Intervention::RefundKept(extent) => {
            wait_until_applied::<S>(stage, &order).await;
            refund(stage, &trade_no, &order, extent);
            // The refund precedes the second payment, so it cannot fall between Overdue's check and its request.
            if S::HAS_SECOND_PAYMENTS {
                open_and_pay(stage, &order.second_trade_no(), &order);
            }
            Action::Paid
        }
        Intervention::RefundMissed(extent) => {
            wait_for_entry::<S>(stage, &order).await;
            refund(stage, &trade_no, &order, extent);
            cancel::<S>(stage, &order).await;
            Action::Cancelled
        }
        Intervention::AcceptMissed => {
            let (order_id, _) = wait_for_entry::<S>(stage, &order).await;
            accept_payment(stage, &order, &order_id).await;
            until_answered(stage, async |shop| record_payment::<S>(shop, &order).await).await;
            Action::Paid
        }
        Intervention::ResolveMissed => {
            let (_, refund_no) = wait_for_entry::<S>(stage, &order).await;
            stage
                .run_cli(&["refunds", "resolve", &refund_no, "--note", "store credit"])
                .await;
            cancel::<S>(stage, &order).await;
            Action::Cancelled
        }
    };

    Sale {
        payment: Payment::Early,
        action,
        intervention: Some(intervention),
        ..Sale::new(order)
    }
}

fn open_and_pay(stage: &Stage, trade_no: &str, order: &Order) {
    stage.gateway.ledger().open(trade_no, order.amount_minor, "CNY");
    assert!(stage.gateway.ledger().pay(trade_no));
}

/// Creates the order with its trade numbers, and repeats that until the order exists.
async fn place<S: ShopCode>(stage: &Stage, mut order: Order, intervention: Intervention) -> Order {
    loop {
        order.id = None;
        let created = in_transaction(stage, async |shop| {
            order.id = Some(S::create(shop, &order).await?);
            S::start_payment(shop, &order).await?;

            if let Intervention::RefundKept(_) = intervention {
                if S::HAS_SECOND_PAYMENTS {
                    S::start_second_payment(shop, &order).await?;
                }
                record_payment::<S>(shop, &order).await?;
            }
            Ok(())
        });

        let exists = match created.await {
            TransactionOutcome::Done(()) => true,
            TransactionOutcome::Unconfirmed(()) => {
                until_answered(stage, async |shop| lines_of::<S>(shop, &order).await)
                    .await
                    .is_some_and(|lines| !lines.is_empty())
            }
            TransactionOutcome::Rejected | TransactionOutcome::Failed => false,
        };
        if exists {
            return order;
        }
        sleep(REPEAT_AFTER).await;
    }
}

/// Runs all steps with which the shop records a payment.
pub(crate) async fn record_payment<S: ShopCode>(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
    for step in 0..S::PAYMENT_STEPS {
        S::record_payment(shop, order, step).await?;
    }
    Ok(())
}

async fn wait_until_applied<S: ShopCode>(stage: &Stage, order: &Order) {
    let applied = format!(
        "select count(*) from received_payments where trade_no = '{}' and outcome = 'applied'",
        S::trade_no(order)
    );
    poll(stage, order, "is not applied", async || {
        (stage.world.query_i64(&applied).await > 0).then_some(())
    })
    .await;
}

/// Waits until the missed payment is listed for an operator, and returns the order ID and number of the entry.
async fn wait_for_entry<S: ShopCode>(stage: &Stage, order: &Order) -> (String, String) {
    let entry = "select order_id, refund_no from refunds
                 where trade_no = $1 and state = 'needs_person' and cause = 'missed_by_shop'";

    poll(stage, order, "is not listed", async || {
        stage.skip_wait_for_callbacks(&[S::trade_no(order)], ENTRY_AGE_S).await;
        sqlx::query_as(entry)
            .bind(S::trade_no(order))
            .fetch_optional(&stage.world.pool)
            .await
            .unwrap()
    })
    .await
}

/// Accepts a payment, and repeats that if a lock or an outage at the shop makes `[payment]` fail.
async fn accept_payment(stage: &Stage, order: &Order, order_id: &str) {
    let arguments = ["order", "accept-payment", order_id, "--reason", "agreed"];

    poll(stage, order, "is not accepted", async || {
        let output = stage.world.run_cli(&arguments).await;
        let has_failed_at_shop = String::from_utf8_lossy(&output.stderr).contains("it cannot be recorded");

        assert!(output.status.success() || has_failed_at_shop, "{output:?}");
        output.status.success().then_some(())
    })
    .await;
}

async fn poll<T>(stage: &Stage, order: &Order, problem: &str, find: impl AsyncFn() -> Option<T>) -> T {
    let started = Instant::now();

    loop {
        if let Some(found) = find().await {
            return found;
        }

        assert!(
            started.elapsed() < Duration::from_mins(3),
            "the payment of order {} {problem}\n    {}",
            order.number,
            history(stage, order.id.unwrap()).await
        );
        sleep(Duration::from_secs(1)).await;
    }
}

fn refund(stage: &Stage, trade_no: &str, order: &Order, extent: Extent) {
    let ledger = stage.gateway.ledger();
    match extent {
        Extent::Whole => ledger.refund_manually(trade_no),
        Extent::Part => assert!(ledger.refund_part_manually(trade_no, order.amount_minor / 2)),
    }
}

async fn cancel<S: ShopCode>(stage: &Stage, order: &Order) {
    until_answered(stage, async |shop| {
        S::end(shop, order, End::Cancelled, &order.lines).await
    })
    .await;
}
