//! Simulated customers, who order and then pay once or twice, cancel, pay after cancelling, or do nothing. Staff edit
//! some of the orders in the meantime.
//!
//! The shop's database can be killed at any moment, so each [`Sale`] also records which commits were not confirmed.

use std::time::Duration;

use fastrand::Rng;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use crate::detours;
use crate::sale::{Action, Payment, Sale};
use crate::shop_code::{End, Line, MEMBERS, Order, SKUS, ShopCode, lines_of};
use crate::staff;
use crate::stage::{Stage, TIMEOUT_S};
use crate::transaction::{TransactionOutcome, in_transaction, until_answered};

/// Time between two orders.
const ORDER_EVERY: Duration = Duration::from_millis(50);

/// Multiplier that turns consecutive order numbers into unrelated seeds.
const SEED_SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// Sells for some time, and returns all sales once the last customer has left.
pub(crate) async fn sell<S: ShopCode>(stage: &Stage, seed: u64, duration: Duration) -> Vec<Sale> {
    let started_at = Instant::now();
    let mut ticks = interval(ORDER_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut customers = FuturesUnordered::new();
    let mut sales = Vec::new();
    let mut number = 0_u64;
    while started_at.elapsed() < duration {
        tokio::select! {
            _ = ticks.tick() => {
                number += 1;
                let rng = Rng::with_seed(seed ^ number.wrapping_mul(SEED_SPREAD));
                customers.push(run_customer::<S>(stage, number, rng));
            }
            Some(sale) = customers.next() => sales.extend(sale),
        }
    }

    while let Some(sale) = customers.next().await {
        sales.extend(sale);
    }
    sales
}

/// Places an order, and may pay or cancel it. Returns `None` if the order was not created.
async fn run_customer<S: ShopCode>(stage: &Stage, number: u64, mut rng: Rng) -> Option<Sale> {
    let mut order = random_order(number, &mut rng);
    if let Some(intervention) = staff::of_customer(number) {
        return Some(staff::intervene::<S>(stage, order, intervention).await);
    }
    if let Some(detour) = detours::of_customer(number) {
        let (mut sale, can_pay) = detours::take::<S>(stage, order, detour).await?;
        if can_pay && rng.bool() {
            pay::<S>(stage, &mut sale, &mut rng).await;
        }
        return Some(sale);
    }

    // Slow commits and rollbacks leave gaps between the IDs, which the search for new orders must handle.
    let commit_delay = if percent_chance(&mut rng, 5) {
        Duration::from_millis(rng.u64(1000..2000))
    } else {
        Duration::ZERO
    };
    let is_rolled_back = percent_chance(&mut rng, 3);
    let created = in_transaction(stage, async |shop| {
        let id = S::create(shop, &order).await?;
        sleep(commit_delay).await;
        if is_rolled_back {
            Err(sqlx::Error::RowNotFound)
        } else {
            Ok(id)
        }
    });
    let (id, is_certain) = match created.await {
        TransactionOutcome::Done(id) => (id, true),
        TransactionOutcome::Unconfirmed(id) => (id, false),
        TransactionOutcome::Rejected | TransactionOutcome::Failed => return None,
    };

    order.id = Some(id);
    let mut sale = Sale::new(order);
    if !is_certain {
        // The replay checks in the shop's tables whether the order exists.
        return Some(sale);
    }

    if one_in(&mut rng, 3) {
        start_payment::<S>(stage, &mut sale, Payment::Early, Duration::ZERO).await;
        if rng.bool() {
            start_second_payment::<S>(stage, &sale.order).await;
        }
    }

    if percent_chance(&mut rng, 10) {
        sleep(Duration::from_millis(rng.u64(..2000))).await;
        edit::<S>(stage, &mut sale, &mut rng).await;
    }

    // Waits for up to 1.3 timeouts, so that some customers act during or after the close.
    sleep(Duration::from_millis(rng.u64(..TIMEOUT_S * 1300))).await;
    match rng.u8(..10) {
        0..3 => {}
        3 => cancel_and_pay::<S>(stage, &mut sale, &mut rng).await,
        4..6 => cancel::<S>(stage, &mut sale).await,
        _ => pay::<S>(stage, &mut sale, &mut rng).await,
    }
    Some(sale)
}

fn percent_chance(rng: &mut Rng, percent: u8) -> bool {
    rng.u8(..100) < percent
}

fn one_in(rng: &mut Rng, count: u8) -> bool {
    rng.u8(..count) == 0
}

fn random_order(number: u64, rng: &mut Rng) -> Order {
    let mut lines: Vec<Line> = Vec::new();
    for _ in 0..rng.u8(1..=3) {
        let line = Line {
            sku: rng.u64(1..=SKUS),
            quantity: rng.i64(1..5),
        };
        if lines.iter().all(|other| other.sku != line.sku) {
            lines.push(line);
        }
    }

    Order {
        number: format!("2026{number:08}"),
        id: None,
        // The owner of the coupon.
        member: number % MEMBERS + 1,
        amount_minor: rng.i64(2..100_000),
        lines,
        coupon: one_in(rng, 3).then_some(number),
        points: if one_in(rng, 3) { rng.u64(1..50) } else { 0 },
    }
}

/// Increases the quantity of one order line, as staff would.
async fn edit<S: ShopCode>(stage: &Stage, sale: &mut Sale, rng: &mut Rng) {
    let index = rng.usize(..sale.order.lines.len());
    let addition = Line {
        quantity: rng.i64(1..4),
        ..sale.order.lines[index]
    };

    match in_transaction(stage, async |shop| S::edit(shop, &sale.order, addition).await).await {
        TransactionOutcome::Done(()) => sale.order.lines[index].quantity += addition.quantity,
        TransactionOutcome::Unconfirmed(()) => sale.has_certain_lines = false,
        TransactionOutcome::Rejected | TransactionOutcome::Failed => {}
    }
}

async fn cancel<S: ShopCode>(stage: &Stage, sale: &mut Sale) {
    let cancelled = in_transaction(stage, async |shop| {
        let lines = lines_of::<S>(shop, &sale.order).await?;
        S::end(shop, &sale.order, End::Cancelled, &lines).await
    });

    sale.action = match cancelled.await {
        TransactionOutcome::Done(()) => Action::Cancelled,
        TransactionOutcome::Unconfirmed(()) => Action::CancelUnconfirmed,
        TransactionOutcome::Rejected | TransactionOutcome::Failed => Action::Nothing,
    };
}

/// Cancels the order while its QR code is on the screen, and scans the code later.
async fn cancel_and_pay<S: ShopCode>(stage: &Stage, sale: &mut Sale, rng: &mut Rng) {
    if sale.payment == Payment::None {
        sale.payment = match in_transaction(stage, async |shop| S::start_payment(shop, &sale.order).await).await {
            TransactionOutcome::Done(()) => Payment::Late,
            TransactionOutcome::Unconfirmed(()) => Payment::Unconfirmed,
            TransactionOutcome::Rejected | TransactionOutcome::Failed => return,
        };
    }

    cancel::<S>(stage, sale).await;
    if sale.action != Action::Cancelled {
        return;
    }
    sale.has_cancelled_first = true;

    sleep(Duration::from_millis(rng.u64(..TIMEOUT_S * 1500))).await;
    if sale.payment == Payment::Late {
        open_trade(stage, &S::trade_no(&sale.order), &sale.order);
    }
    pay::<S>(stage, sale, rng).await;
}

/// Opens the trade if the order is still pending. The gateway call takes `latency`.
async fn start_payment<S: ShopCode>(stage: &Stage, sale: &mut Sale, payment: Payment, latency: Duration) {
    match in_transaction(stage, async |shop| S::start_payment(shop, &sale.order).await).await {
        TransactionOutcome::Done(()) => {
            sleep(latency).await;
            open_trade(stage, &S::trade_no(&sale.order), &sale.order);
            sale.payment = payment;
        }
        TransactionOutcome::Unconfirmed(()) => sale.payment = Payment::Unconfirmed,
        TransactionOutcome::Rejected | TransactionOutcome::Failed => {}
    }
}

async fn start_second_payment<S: ShopCode>(stage: &Stage, order: &Order) {
    let outcome = in_transaction(stage, async |shop| S::start_second_payment(shop, order).await).await;
    if let TransactionOutcome::Done(()) = outcome {
        open_trade(stage, &order.second_trade_no(), order);
    }
}

fn open_trade(stage: &Stage, trade_no: &str, order: &Order) {
    stage.gateway.ledger().open(trade_no, order.amount_minor, "CNY");
}

/// Pays the order's open trades. The gateway's notification may be lost, delayed or duplicated.
async fn pay<S: ShopCode>(stage: &Stage, sale: &mut Sale, rng: &mut Rng) {
    if sale.payment == Payment::None {
        start_payment::<S>(stage, sale, Payment::Late, Duration::from_millis(rng.u64(..4000))).await;
        sleep(Duration::from_millis(rng.u64(..1000))).await;
    }

    if !stage.gateway.ledger().pay(&S::trade_no(&sale.order)) {
        return;
    }
    // The shop rejects the callback of a second payment.
    stage.gateway.ledger().pay(&sale.order.second_trade_no());

    let notification_delay_ms = match rng.u8(..10) {
        0 => {
            sale.action = Action::PaidUnrecorded;
            return;
        }
        1 | 2 => rng.u64(1000..8000),
        _ => rng.u64(..300),
    };
    sale.action = Action::Paid;
    sleep(Duration::from_millis(notification_delay_ms)).await;
    notify_shop::<S>(stage, sale).await;

    if one_in(rng, 5) {
        sleep(Duration::from_millis(rng.u64(..3000))).await;
        notify_shop::<S>(stage, sale).await;
    }
}

/// Delivers the gateway's notification to the shop.
async fn notify_shop<S: ShopCode>(stage: &Stage, sale: &Sale) {
    for step in 0..S::PAYMENT_STEPS {
        until_answered(stage, async |shop| S::record_payment(shop, &sale.order, step).await).await;
    }
}
