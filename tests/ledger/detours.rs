//! Customers whose orders do not simply wait: drafts, holds, reopened orders and changed payment methods. Each lasts
//! until Overdue has seen it, because a state between two polls is invisible.

use std::time::Duration;

use gateway_sim::State;
use sqlx::mysql::MySqlConnection;
use time::OffsetDateTime;
use tokio::time::{Instant, sleep, sleep_until};

use crate::ledger::history;
use crate::sale::{Action, Detour, Payment, Sale};
use crate::shop_code::{Order, OrderTable, ShopCode, lines_of, must_change};
use crate::stage::{Stage, TIMEOUT_S};
use crate::transaction::{TransactionOutcome, in_transaction, until_answered};

/// Status that none of the shop files lists.
const UNKNOWN: u16 = 99;

const TIMEOUT: Duration = Duration::from_secs(TIMEOUT_S);

/// Returns the detour of a customer. They occur at the start of each half minute, so that they do not prolong a run.
pub(crate) fn of_customer(number: u64) -> Option<Detour> {
    let all = [
        Detour::Draft,
        Detour::Hold,
        Detour::Voucher,
        Detour::Reopened,
        Detour::ChangedMethod,
    ];
    all.get((number % 20) as usize).copied().filter(|_| number % 700 < 160)
}

/// Places an order and takes its detour. Also returns whether the customer has a trade left to pay.
pub(crate) async fn take<S: ShopCode>(stage: &Stage, order: Order, detour: Detour) -> Option<(Sale, bool)> {
    let started = Instant::now();
    let order = place::<S>(
        stage,
        Order {
            coupon: None,
            points: 0,
            ..order
        },
        detour,
    )
    .await?;
    let mut sale = Sale {
        payment: Payment::Late,
        detour: Some(detour),
        ..Sale::new(order.clone())
    };

    let trade_no = S::trade_no(&order);
    let ledger = stage.gateway.ledger();
    if detour != Detour::Reopened {
        ledger.open(&trade_no, order.amount_minor, "CNY");
    }

    let mut is_in_time = true;
    if matches!(detour, Detour::Hold | Detour::Voucher) {
        sleep(Duration::from_secs(1)).await;
        until_answered(stage, async |shop| {
            set_status::<S>(shop, &order, S::TABLE.unpaid, UNKNOWN).await
        })
        .await;
        // An outage may have delayed the hold beyond the deadline, which counts from a whole second.
        is_in_time = started.elapsed() + Duration::from_secs(1) < TIMEOUT;
    }

    let seen = "(overdue_shop_status(id, status) in ('unclassified', 'closed') or payment_deadline > now() + '1 day')";
    wait_for_copy(stage, &order, seen).await;
    sleep_until(started + TIMEOUT + Duration::from_secs(2)).await;

    let resumed_at = OffsetDateTime::now_utc();
    if !is_in_time {
        until_answered(stage, async |shop| resume::<S>(shop, &order, Detour::Hold).await).await;
        return Some((sale, false));
    }
    assert!(
        ledger
            .trade(&trade_no)
            .is_none_or(|trade| trade.state == State::NotPaid),
        "the trade was closed: {sale:?}"
    );

    if detour == Detour::Voucher {
        assert!(ledger.pay(&trade_no));
        sale.payment = Payment::Early;
        sale.action = Action::Paid;
    }
    until_answered(stage, async |shop| resume::<S>(shop, &order, detour).await).await;
    if detour == Detour::Voucher {
        return Some((sale, false));
    }

    let earliest = (resumed_at + TIMEOUT).unix_timestamp();
    let full_time =
        format!("status <> 'cancelled' and payment_deadline between to_timestamp({earliest}) and now() + '1 hour'");
    wait_for_copy(stage, &order, &full_time).await;
    if detour == Detour::Reopened {
        let logged = "exists (select from order_log where order_id = orders.id and from_status = 'closed')";
        wait_for_copy(stage, &order, logged).await;
        ledger.open(&trade_no, order.amount_minor, "CNY");
    }
    Some((sale, true))
}

/// Creates the order with its trade number. Returns `None` if the transaction did not commit.
async fn place<S: ShopCode>(stage: &Stage, mut order: Order, detour: Detour) -> Option<Order> {
    let created = in_transaction(stage, async |shop| {
        order.id = Some(S::create(shop, &order).await?);
        S::start_payment(shop, &order).await?;

        match detour {
            Detour::Draft => set_status::<S>(shop, &order, S::TABLE.unpaid, UNKNOWN).await,
            Detour::ChangedMethod => update::<S>(shop, &order, S::TABLE.unpaid, "by_transfer = true").await,
            _ => Ok(()),
        }
    });

    let exists = match created.await {
        TransactionOutcome::Done(()) => true,
        TransactionOutcome::Unconfirmed(()) => !until_answered(stage, async |shop| lines_of::<S>(shop, &order).await)
            .await?
            .is_empty(),
        TransactionOutcome::Rejected | TransactionOutcome::Failed => false,
    };
    exists.then_some(order)
}

/// Ends the detour.
async fn resume<S: ShopCode>(shop: &mut MySqlConnection, order: &Order, detour: Detour) -> sqlx::Result<()> {
    match detour {
        Detour::Reopened => S::reopen(shop, order).await,
        Detour::ChangedMethod => update::<S>(shop, order, S::TABLE.unpaid, "by_transfer = false").await,
        Detour::Draft | Detour::Hold => set_status::<S>(shop, order, UNKNOWN, S::TABLE.unpaid).await,
        Detour::Voucher => {
            set_status::<S>(shop, order, UNKNOWN, S::TABLE.unpaid).await?;
            for step in 0..S::PAYMENT_STEPS {
                S::record_payment(shop, order, step).await?;
            }
            Ok(())
        }
    }
}

async fn set_status<S: ShopCode>(shop: &mut MySqlConnection, order: &Order, from: u16, to: u16) -> sqlx::Result<()> {
    update::<S>(shop, order, from, &format!("{} = {to}", S::TABLE.status)).await
}

/// Changes the rows of an order if they have the status `from`.
async fn update<S: ShopCode>(shop: &mut MySqlConnection, order: &Order, from: u16, change: &str) -> sqlx::Result<()> {
    let OrderTable {
        name, number, status, ..
    } = S::TABLE;
    let update = format!(
        "update {name} set {change} where {number} like '{}%' and {status} = {from}",
        order.number
    );
    must_change(shop, &update).await
}

/// Polls rarely, because dozens of customers wait at the same time.
async fn wait_for_copy(stage: &Stage, order: &Order, condition: &str) {
    let id = order.id.unwrap();
    let query = format!("select count(*) from orders where id = '{id}' and {condition}");
    let started = Instant::now();

    while stage.world.query_i64(&query).await == 0 {
        assert!(
            started.elapsed() < Duration::from_mins(3),
            "order {} timed out: {query}\n    {}",
            order.number,
            history(stage, id).await
        );
        sleep(Duration::from_secs(1)).await;
    }
}
