//! Customers who order, pay once or twice, cancel, pay after cancelling, or do nothing, and staff that edits orders.

use std::time::Duration;

use fastrand::Rng;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use crate::shop_code::{End, Line, MEMBERS, Order, SKUS, ShopCode, lines_of};
use crate::stage::{SHOP, Stage, TIMEOUT_S};

/// Time between two orders.
const ORDER_EVERY: Duration = Duration::from_millis(50);

/// Time after which the gateway repeats a message that the shop has not answered.
const REPEAT_AFTER: Duration = Duration::from_millis(300);

/// Order, and what its customer knows about it.
#[derive(Debug)]
pub(crate) struct Sale {
    pub(crate) order: Order,
    /// False if the shop has not confirmed an edit.
    pub(crate) has_certain_lines: bool,
    pub(crate) payment: Payment,
    pub(crate) action: Action,
    /// True if the customer has cancelled the order before paying it.
    pub(crate) has_cancelled_first: bool,
}

/// Start of the payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Payment {
    None,
    /// Begun with the order, so the gateway knows the trade before the deadline.
    Early,
    /// Begun at any time, perhaps while the order closes.
    Late,
    /// The shop may have begun it, but has not opened a trade.
    Unclear,
}

/// Last action of a customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Nothing,
    Cancelled,
    /// The shop has not confirmed the cancellation.
    CancelUnclear,
    /// Paid, and the gateway has told the shop.
    Paid,
    /// Paid, but the gateway's message to the shop was lost.
    PaidUnrecorded,
}

/// Result of a transaction of the shop.
enum Outcome<T> {
    Done(T),
    /// The shop has refused.
    Refused,
    /// The database has failed before the commit.
    Failed,
    /// The database has failed during the commit.
    Unclear(T),
}

/// Sells for some time, and returns all sales once the last customer has left.
pub(crate) async fn sell<S: ShopCode>(stage: &Stage, seed: u64, time: Duration) -> Vec<Sale> {
    let (begun, mut ticks) = (Instant::now(), interval(ORDER_EVERY));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut customers, mut sales, mut number) = (FuturesUnordered::new(), Vec::new(), 0_u64);
    while begun.elapsed() < time {
        tokio::select! {
            _ = ticks.tick() => {
                number += 1;
                let dice = Rng::with_seed(seed ^ number.wrapping_mul(0x9E37_79B9_7F4A_7C15));
                customers.push(customer::<S>(stage, number, dice));
            }
            Some(sale) = customers.next() => sales.extend(sale),
        }
    }
    while let Some(sale) = customers.next().await {
        sales.extend(sale);
    }
    sales
}

/// Places an order, and may pay or cancel it. Returns `None` if the shop has refused the order.
async fn customer<S: ShopCode>(stage: &Stage, number: u64, mut dice: Rng) -> Option<Sale> {
    let mut order = new_order(number, &mut dice);
    let held = if dice.u8(..100) < 5 {
        Duration::from_millis(dice.u64(1000..2000))
    } else {
        Duration::ZERO
    };
    let is_rolled_back = dice.u8(..100) < 3;
    let created = transact(stage, async |shop| {
        let id = S::create(shop, &order).await?;
        sleep(held).await;
        if is_rolled_back {
            Err(sqlx::Error::RowNotFound)
        } else {
            Ok(id)
        }
    });
    let (id, is_certain) = match created.await {
        Outcome::Done(id) => (id, true),
        Outcome::Unclear(id) => (id, false),
        Outcome::Refused | Outcome::Failed => return None,
    };
    order.id = Some(id);
    let mut sale = Sale {
        order,
        has_certain_lines: true,
        payment: Payment::None,
        action: Action::Nothing,
        has_cancelled_first: false,
    };
    if !is_certain {
        // The ledger reads whether the order exists.
        return Some(sale);
    }
    if dice.u8(..3) == 0 {
        begin_payment::<S>(stage, &mut sale, Payment::Early, Duration::ZERO).await;
        if dice.bool()
            && let Outcome::Done(()) =
                transact(stage, async |shop| S::begin_second_payment(shop, &sale.order).await).await
        {
            stage
                .gateway
                .ledger()
                .open(&sale.order.second_trade_no(), sale.order.amount_minor, "CNY");
        }
    }
    if dice.u8(..100) < 10 {
        sleep(Duration::from_millis(dice.u64(..2000))).await;
        edit::<S>(stage, &mut sale, &mut dice).await;
    }
    // Some act when the order is about to close, or later.
    sleep(Duration::from_millis(dice.u64(..TIMEOUT_S * 1300))).await;
    match dice.u8(..10) {
        0..3 => {}
        3 => cancel_and_pay::<S>(stage, &mut sale, &mut dice).await,
        4..6 => cancel::<S>(stage, &mut sale).await,
        _ => pay::<S>(stage, &mut sale, &mut dice).await,
    }
    Some(sale)
}

fn new_order(number: u64, dice: &mut Rng) -> Order {
    let mut lines: Vec<Line> = Vec::new();
    for _ in 0..dice.u8(1..=3) {
        let line = Line {
            sku: dice.u64(1..=SKUS),
            quantity: dice.i64(1..5),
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
        amount_minor: dice.i64(2..100_000),
        lines,
        coupon: (dice.u8(..3) == 0).then_some(number),
        points: if dice.u8(..3) == 0 { dice.u64(1..50) } else { 0 },
    }
}

/// Adds pieces to a line of the order, as staff does.
async fn edit<S: ShopCode>(stage: &Stage, sale: &mut Sale, dice: &mut Rng) {
    let place = dice.usize(..sale.order.lines.len());
    let more = Line {
        quantity: dice.i64(1..4),
        ..sale.order.lines[place]
    };
    match transact(stage, async |shop| S::edit(shop, &sale.order, more).await).await {
        Outcome::Done(()) => sale.order.lines[place].quantity += more.quantity,
        Outcome::Unclear(()) => sale.has_certain_lines = false,
        Outcome::Refused | Outcome::Failed => {}
    }
}

async fn cancel<S: ShopCode>(stage: &Stage, sale: &mut Sale) {
    let cancelled = transact(stage, async |shop| {
        let lines = lines_of::<S>(shop, &sale.order).await?;
        S::end(shop, &sale.order, End::Cancelled, &lines).await
    });
    sale.action = match cancelled.await {
        Outcome::Done(()) => Action::Cancelled,
        Outcome::Unclear(()) => Action::CancelUnclear,
        Outcome::Refused | Outcome::Failed => Action::Nothing,
    };
}

/// Cancels the order while its QR code is on the screen, and scans the code later.
async fn cancel_and_pay<S: ShopCode>(stage: &Stage, sale: &mut Sale, dice: &mut Rng) {
    if sale.payment == Payment::None {
        sale.payment = match transact(stage, async |shop| S::begin_payment(shop, &sale.order).await).await {
            Outcome::Done(()) => Payment::Late,
            Outcome::Unclear(()) => Payment::Unclear,
            Outcome::Refused | Outcome::Failed => return,
        };
    }

    cancel::<S>(stage, sale).await;
    if sale.action != Action::Cancelled {
        return;
    }
    sale.has_cancelled_first = true;

    sleep(Duration::from_millis(dice.u64(..TIMEOUT_S * 1500))).await;
    if sale.payment == Payment::Late {
        stage
            .gateway
            .ledger()
            .open(&S::trade_no(&sale.order), sale.order.amount_minor, "CNY");
    }
    pay::<S>(stage, sale, dice).await;
}

/// Opens the trade if the order still waits. The call to the gateway takes some time.
async fn begin_payment<S: ShopCode>(stage: &Stage, sale: &mut Sale, payment: Payment, call: Duration) {
    match transact(stage, async |shop| S::begin_payment(shop, &sale.order).await).await {
        Outcome::Done(()) => {
            sleep(call).await;
            stage
                .gateway
                .ledger()
                .open(&S::trade_no(&sale.order), sale.order.amount_minor, "CNY");
            sale.payment = payment;
        }
        Outcome::Unclear(()) => sale.payment = Payment::Unclear,
        Outcome::Refused | Outcome::Failed => {}
    }
}

async fn pay<S: ShopCode>(stage: &Stage, sale: &mut Sale, dice: &mut Rng) {
    if sale.payment == Payment::None {
        begin_payment::<S>(stage, sale, Payment::Late, Duration::from_millis(dice.u64(..4000))).await;
        sleep(Duration::from_millis(dice.u64(..1000))).await;
    }
    if !stage.gateway.ledger().pay(&S::trade_no(&sale.order)) {
        return;
    }
    // The shop rejects the callback of a second payment.
    stage.gateway.ledger().pay(&sale.order.second_trade_no());

    let after_ms = match dice.u8(..10) {
        0 => {
            sale.action = Action::PaidUnrecorded;
            return;
        }
        1 | 2 => dice.u64(1000..8000),
        _ => dice.u64(..300),
    };
    sale.action = Action::Paid;
    sleep(Duration::from_millis(after_ms)).await;
    call_back::<S>(stage, sale).await;

    if dice.u8(..5) == 0 {
        sleep(Duration::from_millis(dice.u64(..3000))).await;
        call_back::<S>(stage, sale).await;
    }
}

/// Delivers the gateway's notification to the shop.
async fn call_back<S: ShopCode>(stage: &Stage, sale: &Sale) {
    for step in 0..S::PAYMENT_STEPS {
        let record = async || transact(stage, async |shop| S::record_payment(shop, &sale.order, step).await).await;
        while matches!(record().await, Outcome::Failed | Outcome::Unclear(())) {
            sleep(REPEAT_AFTER).await;
        }
    }
}

/// Runs statements of the shop in a transaction.
async fn transact<T>(stage: &Stage, work: impl AsyncFnOnce(&mut MySqlConnection) -> sqlx::Result<T>) -> Outcome<T> {
    let Ok(mut connection) = stage.connect(SHOP).await else {
        return Outcome::Failed;
    };
    let Ok(mut transaction) = connection.begin().await else {
        return Outcome::Failed;
    };
    match work(&mut transaction).await {
        Ok(done) => match transaction.commit().await {
            Ok(()) => Outcome::Done(done),
            Err(_) => Outcome::Unclear(done),
        },
        Err(error) => {
            // Without an answer, the connection has ended, and the transaction with it.
            let _ = transaction.rollback().await;
            if matches!(error, sqlx::Error::RowNotFound) {
                Outcome::Refused
            } else {
                Outcome::Failed
            }
        }
    }
}
