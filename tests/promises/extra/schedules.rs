//! The schedules themselves: how they are drawn, played and compared.

mod random;
mod stripe;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use gateway_sim::Call::{self, Close, Query, Refund, RefundQuery};
use gateway_sim::{MINI_PROGRAM_APPID, Mishap, Simulator, State, TradeEntry, stripe_intent_id};
use order::OrderId;
use shop::PaymentDecision;
use tests::{
    Process, Stock, World, eventually, fast_gateway_command, fast_gateway_settings, gateways_of, simulator,
    wait_for_zero, wechat_v2_gateways,
};
use worker::GatewaySettings;

use self::random::Random;
use self::stripe::Checkout;
use crate::schedules::{Books, books};

/// Ten thousand with `make test-schedules`.
const SCHEDULES: usize = 2_000;

/// Number of schedules with Stripe, which take longer because payments under way are queried rarely.
const STRIPE_SCHEDULES: usize = 600;

/// Time between restarts while Stripe's last orders settle. Only the sweep retries an order after a payment under way,
/// and a restart resets its back-off, which would take minutes.
const RESTART_EVERY: Duration = Duration::from_secs(6);

/// What an order costs.
const PRICE: i64 = 1999;

/// API versions of WeChat Pay for which the merchant has credentials.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Versions {
    V2,
    V3,
    Both,
}

/// The gateways: WeChat Pay, Alipay and Stripe, and a payment service.
struct Simulators {
    wechat: Simulator,
    http: Simulator,
    versions: Versions,
}

impl Simulators {
    /// Returns true if only API v2 finds the trade. With both versions, that applies to every second one.
    fn is_v2(&self, attempt: &Attempt) -> bool {
        let is_even = attempt.trade_no.bytes().map(u32::from).sum::<u32>() % 2 == 0;
        attempt.gateway == "wechat" && (self.versions == Versions::V2 || (self.versions == Versions::Both && is_even))
    }

    fn of(&self, gateway: &str) -> &Simulator {
        if gateway == "http" { &self.http } else { &self.wechat }
    }

    /// `None`: nobody has scanned the code.
    fn trade(&self, attempt: &Attempt) -> Option<TradeEntry> {
        self.of(attempt.gateway).ledger().trade(&attempt.trade_no)
    }
}

/// An attempt to pay an order.
struct Attempt {
    gateway: &'static str,
    trade_no: String,
    /// What goes wrong with which call.
    plan: Vec<(Call, Mishap)>,
    /// How far the shop got with telling the gateway.
    prepay: &'static str,
    /// Whether it is made in the mini program, which has an application of its own.
    in_mini_program: bool,
    /// Whether the customer scans the code, where that makes the trade.
    is_scanned: bool,
    /// Whether the customer pays before the shop does anything else with the order.
    is_paid_first: bool,
    /// What the shop then returns of it in the gateway's console.
    returned_minor: i64,
    notifications: u64,
    /// Customer's behaviour, if the gateway is Stripe.
    checkout: Option<Checkout>,
}

/// What the shop does with an order before it is due.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    None,
    Cancelled,
    /// With the number of the receipt.
    PaidInCash,
    /// Marked as paid, and nobody says by which payment.
    MarkedAsPaid,
    /// A coupon makes it cheaper after its trades were opened.
    Cheaper,
    /// A coupon makes it free.
    Free,
    Deleted,
}

impl End {
    const ALL: [Self; 7] = [
        Self::None,
        Self::Cancelled,
        Self::PaidInCash,
        Self::MarkedAsPaid,
        Self::Cheaper,
        Self::Free,
        Self::Deleted,
    ];
}

/// What happens to one order.
struct Schedule {
    id: String,
    attempts: Vec<Attempt>,
    /// Whether the second attempt was made in the row of the first.
    replaced: bool,
    end: End,
    /// Whether support moves the deadline while a gateway is queried.
    is_extended: bool,
    deliveries: u64,
    late: Option<Late>,
}

/// A customer who opens and pays the trades only after the order has closed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Late {
    /// There is plenty of all items.
    Plenty,
    /// The order also has a cup, and the shop has only as many as were ordered.
    WithCup,
    /// The same, and somebody else buys a cup first.
    CupIsSold,
}

impl Schedule {
    fn has_cup(&self) -> bool {
        matches!(self.late, Some(Late::WithCup | Late::CupIsSold))
    }
}

fn draw(random: &mut Random, number: usize) -> Schedule {
    let id = format!("schedule-{number}");
    let end = match random.below(100) {
        0..10 => End::Cancelled,
        10..15 => End::PaidInCash,
        15..20 => End::MarkedAsPaid,
        20..23 => End::Cheaper,
        23..26 => End::Free,
        26..30 => End::Deleted,
        _ => End::None,
    };
    let count = 1 + usize::from(random.in_hundred(35)) + usize::from(random.in_hundred(15));
    let mut attempts: Vec<Attempt> = (0..count).map(|place| draw_attempt(random, &id, place, end)).collect();
    let is_late = end == End::None && random.in_hundred(15);
    let late = is_late.then(|| random.pick(&[Late::Plenty, Late::WithCup, Late::CupIsSold]));
    for attempt in attempts.iter_mut().filter(|_| is_late) {
        attempt
            .plan
            .retain(|(call, _)| matches!(call, Refund(_) | RefundQuery(_)));
        (attempt.is_scanned, attempt.is_paid_first, attempt.returned_minor) = (false, false, 0);
        (attempt.prepay, attempt.in_mini_program) = ("attempted", false);
    }
    let replaced = attempts.len() > 1 && attempts[1].gateway == attempts[0].gateway && random.in_hundred(50);
    let is_extended = end == End::None && random.in_hundred(15);
    Schedule {
        id,
        attempts,
        replaced,
        end,
        is_extended,
        deliveries: 1 + random.below(3),
        late,
    }
}

fn draw_attempt(random: &mut Random, id: &str, place: usize, end: End) -> Attempt {
    let error = |status, code: &str| Mishap::Error(status, code.to_owned());
    let faults = [
        Mishap::LoseRequest,
        Mishap::LoseAnswer,
        Mishap::Html(502),
        Mishap::Empty(404),
        Mishap::Unsigned,
        Mishap::BadSignature,
        Mishap::Probe,
        Mishap::Stale,
        Mishap::OtherTrade,
        Mishap::UserPaying,
        Mishap::StaleRead,
        Mishap::Slow(100),
        error(500, "SYSTEM_ERROR"),
        error(400, "TRADE_ERROR"),
        error(202, "USERPAYING"),
    ];
    let gateway = random.pick(&["wechat", "wechat", "http", "alipay"]);
    let calls = [
        Query(1),
        Query(2),
        Query(3),
        Query(4),
        Query(5),
        Close(1),
        Close(2),
        Refund(1),
        Refund(2),
        RefundQuery(1),
    ];
    let mut plan = Vec::new();
    for call in calls {
        if random.in_hundred(20) {
            let fault = match call {
                Close(_) if random.in_hundred(20) => Mishap::PretendToClose,
                Refund(_) if random.in_hundred(40) => Mishap::NotEnough,
                _ => random.pick(&faults),
            };
            // The payment service takes such errors for wrong settings, of all orders alike.
            let shared = gateway == "http" && matches!(fault, Mishap::Error(..));
            plan.extend((!shared).then_some((call, fault)));
        }
    }
    if random.in_hundred(40) {
        let at = random.pick(&[Query(1), Query(2), Query(3), Close(1), Close(2)]);
        plan.push((at, random.pick(&[Mishap::PayBefore, Mishap::PayAfter])));
    }
    // A proxy answers in the place of the gateway.
    if random.in_hundred(20) {
        let call = random.pick(&[Query(1), Query(2), Query(3)]);
        plan.extend([(call, Mishap::NotExist), (call, Mishap::Unsigned)]);
    }
    let hidden = random.in_hundred(10);
    if hidden {
        // The trade shows only at the second or third look. Not at the third where the order has ended: the looks after the
        // second are far apart.
        plan.retain(|(call, mishap)| {
            !matches!(call, Query(1 | 2)) || matches!(mishap, Mishap::PayBefore | Mishap::PayAfter)
        });
        plan.push((Query(1), Mishap::NotExist));
        if end == End::None && random.in_hundred(50) {
            plan.push((Query(2), Mishap::NotExist));
        }
    }
    let trade_no = if place == 0 {
        id.to_owned()
    } else {
        format!("{id}-{place}")
    };
    let is_scanned = gateway != "alipay" || random.in_hundred(50);
    let is_paid_first = !hidden && random.in_hundred(15);
    // Alipay's answers do not show a partial refund.
    let is_partly_returned = is_paid_first && gateway != "alipay" && random.in_hundred(30);
    Attempt {
        gateway,
        trade_no: if gateway == "alipay" {
            trade_no.replace('-', "_")
        } else {
            trade_no
        },
        plan,
        in_mini_program: gateway == "wechat" && random.in_hundred(30),
        is_scanned,
        is_paid_first: is_paid_first && is_scanned,
        returned_minor: if is_partly_returned { 500 } else { 0 },
        prepay: if hidden || random.in_hundred(20) {
            "attempted"
        } else {
            "created"
        },
        notifications: if random.in_hundred(60) { 1 + random.below(3) } else { 0 },
        checkout: None,
    }
}

/// Moves most attempts of a schedule to Stripe. Late customers stay, because a trade at Stripe exists before it is
/// recorded, and cannot be paid after its close.
fn move_to_stripe(random: &mut Random, schedule: &mut Schedule) {
    for (place, attempt) in schedule.attempts.iter_mut().enumerate() {
        if schedule.late.is_some() || random.in_hundred(20) {
            continue;
        }

        let checkout = Checkout::draw(random, &schedule.id, place, &mut attempt.plan);
        (attempt.gateway, attempt.trade_no) = ("stripe", checkout.trade_no.clone());
        (attempt.is_scanned, attempt.in_mini_program) = (true, false);
        attempt.checkout = Some(checkout);
    }

    schedule.replaced = schedule.replaced && schedule.attempts[0].gateway == schedule.attempts[1].gateway;
}

/// All roles but HTTP in a process of its own, so that it can be killed, with waits that suit a test.
fn start(world: &World, simulators: &Simulators) -> Process {
    let mut command = fast_gateway_command(world, &simulators.wechat, "relay,worker,sweep");
    command.envs(simulators.wechat.stripe_settings());
    if simulators.versions != Versions::V3 {
        command.envs(
            simulators
                .wechat
                .wechat_v2_settings()
                .into_iter()
                .filter(|(name, _)| !name.ends_with("APPID")),
        );
    }
    if simulators.versions == Versions::V2 {
        for name in ["API_V3_KEY", "CERTIFICATE_FILES", "SERIAL_NO"] {
            command.env_remove(format!("OVERDUE_WECHAT_{name}"));
        }
    }

    command
        .env("OVERDUE_HTTP_GATEWAY_URL", simulators.http.service_url())
        .args([
            "--log",
            "warn",
            "--gateway-attempts-max",
            "500",
            "--late-payments",
            "accept",
        ]);
    world.start_command(command)
}

/// Skips the two minutes for which refunds stay claimed after their process was killed or stopped.
async fn expire_refund_claims(world: &World) {
    let expire = "update refunds set next_attempt_at = now()
                  where state in ('requested', 'processing') and next_attempt_at > now()";
    world.execute(expire).await;
}

/// Keeps the pause between queries for ended orders at its minimum. It grows with a payment's age, so on a slow machine
/// a few faults in a row would delay a trade for minutes.
async fn shorten_query_pauses(world: &World) {
    let shorten = "create or replace function overdue_next_query(begun_at timestamptz) returns timestamptz
                   language sql as $$ select clock_timestamp() + interval '5 seconds' $$";
    world.execute(shorten).await;
}

/// Writes the orders as a shop would, and opens their trades.
async fn play(world: &World, simulators: &Simulators, schedules: &[Schedule]) {
    let count = schedules.len();
    world
        .execute(&format!(
            "insert into orders (id, amount_minor, currency, payment_deadline) select 'schedule-' || g, {PRICE}, 'CNY', clock_timestamp() from generate_series(0, {count} - 1) g;
             insert into order_items select 'schedule-' || g, 'tea', 1 from generate_series(0, {count} - 1) g;
             update inventory set available = available - {count}, reserved = {count}"
        ))
        .await;
    let mut statements = Vec::new();
    for Schedule {
        id, attempts, replaced, ..
    } in schedules
    {
        for (place, attempt) in attempts.iter().enumerate() {
            let Attempt {
                gateway,
                trade_no,
                plan,
                prepay,
                in_mini_program,
                is_paid_first,
                ..
            } = attempt;
            let ledger = simulators.of(gateway).ledger();
            if attempt.is_scanned {
                ledger.open(trade_no, PRICE, "CNY");
            }
            if simulators.is_v2(attempt) {
                ledger.set_v2_only(trade_no);
            }
            if *in_mini_program {
                ledger.set_application(trade_no, MINI_PROGRAM_APPID);
            }
            if let Some(checkout) = &attempt.checkout {
                checkout.begin(ledger);
            }
            if *is_paid_first {
                assert!(ledger.pay(trade_no));
            }
            if attempt.returned_minor > 0 {
                assert!(ledger.return_part(trade_no, attempt.returned_minor));
            }
            for (call, mishap) in plan {
                ledger.plan(trade_no, *call, mishap.clone());
            }
            statements.push(if place == 1 && *replaced {
                format!("update payments set trade_no = '{trade_no}', prepay = '{prepay}' where order_id = '{id}'")
            } else {
                format!(
                    "insert into payments (order_id, gateway, trade_no, prepay) values ('{id}', '{gateway}', '{trade_no}', '{prepay}')"
                )
            });
        }

        for intent in attempts
            .iter()
            .filter_map(|attempt| attempt.checkout.as_ref()?.second_id.as_ref())
        {
            statements.push(format!(
                "insert into payments (order_id, gateway, trade_no) values ('{id}', 'stripe', '{intent}')"
            ));
        }
    }
    let of = |end: End| {
        let ids: Vec<&str> = schedules
            .iter()
            .filter(|schedule| schedule.end == end)
            .map(|schedule| schedule.id.as_str())
            .collect();
        ids.join("','")
    };
    let [_, cancelled, in_cash, marked, cheaper, free, deleted] = End::ALL.map(of);
    // Nobody waits here until it is certain that no commit is to come.
    statements.push(format!(
        "update orders set status = 'cancelled' where id in ('{cancelled}');
         update orders set status = 'paid', paid_at = clock_timestamp(), transaction_id = 'cash-' || id where id in ('{in_cash}');
         update orders set status = 'paid', paid_at = clock_timestamp() where id in ('{marked}');
         update orders set amount_minor = amount_minor - 500 where id in ('{cheaper}');
         update orders set amount_minor = 0 where id in ('{free}');
         delete from order_items where order_id in ('{deleted}');
         delete from orders where id in ('{deleted}');
         update payments set created_at = created_at - interval '1 minute' where order_id in ('{deleted}');
         update inventory set available = available + {count} - p - r, reserved = r
         from (select count(*) filter (where status = 'paid') as p, count(*) filter (where status = 'pending') as r from orders) counted"
    ));
    let with_cup = schedules
        .iter()
        .filter(|schedule| schedule.has_cup())
        .map(|schedule| schedule.id.as_str());
    let with_cup: Vec<&str> = with_cup.collect();
    statements.push(format!(
        "insert into inventory values ('cup', 0, {});
         insert into order_items select id, 'cup', 1 from orders where id in ('{}')",
        with_cup.len(),
        with_cup.join("','")
    ));
    world
        .execute(&format!("begin; {}; commit", statements.join("; ")))
        .await;
}

/// Lets the late customers pay as soon as their orders have closed. Returns the number of cups that others have bought.
async fn pay_late(world: &World, simulators: &Simulators, schedules: &[Schedule], left: &AtomicUsize) -> i64 {
    let mut waiting: Vec<&Schedule> = schedules.iter().filter(|schedule| schedule.late.is_some()).collect();
    let mut sold = 0;
    while !waiting.is_empty() {
        let ids: Vec<&str> = waiting.iter().map(|schedule| schedule.id.as_str()).collect();
        let closed = sqlx::query_scalar("select id from orders where id = any($1) and status = 'closed'").bind(ids);
        let closed: Vec<String> = closed.fetch_all(&world.pool).await.unwrap();
        for schedule in waiting.extract_if(.., |schedule| closed.contains(&schedule.id)) {
            if schedule.late == Some(Late::CupIsSold) {
                let buy = "with sold as (update inventory set available = available - 1 where sku_id = 'cup' and available > 0 returning 1)
                           select count(*) from sold";
                sold += world.query_i64(buy).await;
            }
            for Attempt {
                gateway,
                trade_no,
                plan,
                ..
            } in &schedule.attempts
            {
                let ledger = simulators.of(gateway).ledger();
                ledger.open(trade_no, PRICE, "CNY");
                plan.iter()
                    .for_each(|(call, mishap)| ledger.plan(trade_no, *call, mishap.clone()));
                assert!(ledger.pay(trade_no));
            }
        }
        left.store(waiting.len(), Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    sold
}

/// Checks the stock of cups, and that late payments have revived their orders unless a cup was missing.
async fn check_revivals(world: &World, schedules: &[Schedule], cups_sold: i64) {
    let books = books(world).await;
    let is_paid = |schedule: &&Schedule| books[&schedule.id].status.as_deref() == Some("paid");
    let (revived, refunded): (Vec<&Schedule>, Vec<&Schedule>) = schedules
        .iter()
        .filter(|schedule| schedule.late.is_some())
        .partition(is_paid);
    let all = shop::revived(&mut *world.connection().await, "").await.unwrap();
    println!(
        "{all} orders were revived; {} late ones were not, because their cup was sold",
        refunded.len()
    );
    assert!(refunded.iter().all(|schedule| schedule.has_cup()));
    let cups_left = i64::try_from(refunded.len()).unwrap() - cups_sold;
    assert_eq!(world.stock_levels("cup").await, Stock::available(cups_left));
    assert!(schedules.len() < SCHEDULES || !(revived.is_empty() || refunded.is_empty()));
}

/// Sends the notifications that come, as often as they come, until told to stop.
async fn notify(
    world: &World,
    simulators: &Simulators,
    schedules: &[Schedule],
    settings: GatewaySettings,
    stop: &AtomicBool,
) {
    let notifications = world.notifications(&gateways_of(&simulators.wechat, &simulators.http, settings.clone()));
    let v2_notifications = world.notifications(&wechat_v2_gateways(&simulators.wechat, settings));
    let attempts = schedules.iter().flat_map(|schedule| &schedule.attempts);
    // A notification of v2 cannot show a manual refund. Overdue's own refund would be rejected until its attempts end.
    let attempts = attempts.filter(|attempt| !(simulators.is_v2(attempt) && attempt.returned_minor > 0));
    let mut left: Vec<(&Attempt, u64)> = attempts.map(|attempt| (attempt, attempt.notifications)).collect();
    while !stop.load(Ordering::Relaxed) {
        for (attempt, count) in left.iter_mut().filter(|(_, count)| *count > 0) {
            if simulators
                .trade(attempt)
                .is_some_and(|trade| trade.state == State::Paid)
            {
                let simulator = simulators.of(attempt.gateway);
                let (headers, body) = match attempt.gateway {
                    "wechat" if simulators.is_v2(attempt) => simulator.v2_notification(&attempt.trade_no),
                    "wechat" => simulator.notification(&attempt.trade_no),
                    "alipay" => simulator.alipay_notification(&attempt.trade_no),
                    // Stripe reports the payment of a session under both IDs.
                    "stripe" if *count == 2 => simulator.stripe_notification(&stripe_intent_id(&attempt.trade_no)),
                    "stripe" => simulator.stripe_notification(&attempt.trade_no),
                    _ => simulator.service_notification(&attempt.trade_no),
                };
                let notifications = if simulators.is_v2(attempt) {
                    &v2_notifications
                } else {
                    &notifications
                };
                // What cannot be taken now comes again.
                if notifications.take(attempt.gateway, &headers, &body).await.is_ok() {
                    *count -= 1;
                }
            }
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Moves the deadlines of some orders as soon as their gateway is queried, until told to stop.
async fn extend(world: &World, simulators: &Simulators, schedules: &[Schedule], stop: &AtomicBool) {
    let mut left: Vec<&Schedule> = schedules.iter().filter(|schedule| schedule.is_extended).collect();
    while !stop.load(Ordering::Relaxed) {
        let is_queried = |schedule: &&Schedule| {
            schedule
                .attempts
                .iter()
                .filter_map(|attempt| simulators.trade(attempt))
                .any(|trade| trade.calls[0] > 0)
        };
        for schedule in left.extract_if(.., |schedule| is_queried(&&**schedule)) {
            let extend = "update orders set payment_deadline = clock_timestamp() + interval '1 second'";
            world
                .execute(&format!("{extend} where id = '{}' and status = 'pending'", schedule.id))
                .await;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Payments that neither pay an order, nor go back, nor wait for a person; orders that are open still; and orders that keep two.
async fn disagreements(world: &World, simulators: &Simulators, schedules: &[Schedule]) -> Vec<String> {
    let books = books(world).await;
    let mut wrong = Vec::new();
    for schedule in schedules {
        let nothing = Books::default();
        let Books {
            status,
            transaction_id,
            refunds,
            kept,
        } = books.get(&schedule.id).unwrap_or(&nothing);
        let ended = status.as_deref() != Some("pending") && status.is_none() == (schedule.end == End::Deleted);
        let mut left = refunds.len();
        for attempt in &schedule.attempts {
            let Some(trade) = simulators.trade(attempt) else {
                if !ended {
                    wrong.push(format!(
                        "{} is {status:?}, and nobody has scanned its code",
                        schedule.id
                    ));
                }
                continue;
            };
            let transaction = trade.transaction_id.clone().unwrap_or_default();
            let refund = refunds.get(&transaction).map(String::as_str);
            left -= usize::from(refund.is_some());
            // By its number; or the order was marked as paid without one.
            let pays = transaction_id.as_ref().is_none_or(|id| *id == transaction) && kept.contains(&transaction);
            let agree = match trade.state {
                State::NotPaid => false,
                State::Closed => refund.is_none(),
                State::Paid => match refund {
                    Some("needs_person") => true,
                    None | Some("accepted") => pays && status.as_deref() == Some("paid"),
                    Some(_) => false,
                },
                State::Refunded => refund == Some("succeeded") && transaction_id.as_ref() != Some(&transaction),
            };
            if !(agree && ended && kept.len() <= 1) {
                wrong.push(format!(
                    "{} is {status:?} here (refund {refund:?}, kept {kept:?}) and {:?} at {}, plan {:?}",
                    schedule.id, trade.state, attempt.gateway, trade.plan
                ));
            }
        }
        if left > 0 {
            wrong.push(format!("{} has a refund of no trade: {refunds:?}", schedule.id));
        }
    }
    wrong
}

/// Somebody decides about orders that a coupon made cheaper or free: payments of the old price are accepted or returned in turn, and
/// free orders are marked as paid.
async fn decide(world: &World) {
    let mut connection = world.connection().await;
    let waiting: Vec<(String, String, bool)> = sqlx::query_as(
        "select r.order_id, r.refund_no, r.went_back from refunds r join orders o on o.id = r.order_id
         where r.state = 'needs_person' and o.status = 'pending' and r.cause is distinct from 'authorization_cancelled'",
    )
    .fetch_all(&mut *connection)
    .await
    .unwrap();
    for (id, refund_no, went_back) in waiting {
        // What is left of a payment can only be accepted.
        let accepts = went_back || refund_no.ends_with(|digit: char| digit.is_ascii_digit());
        let id = OrderId::new(&id).unwrap();
        let decision = PaymentDecision {
            payment: Some(refund_no),
            reason: "a coupon".to_owned(),
            operator: None,
        };
        // What changes meanwhile is decided in the next round.
        let _ = if accepts {
            shop::accept_payment(&mut connection, &id, &decision).await
        } else {
            shop::return_payment(&mut connection, &id, &decision).await
        };
    }
    let free: Vec<String> = sqlx::query_scalar(
        "select id from orders o where status = 'pending' and amount_minor = 0
         and (not exists (select from payments p where p.order_id = o.id and p.state = 'open')
              or exists (select from parked p where o.id = any (p.orders) and p.reason = 'nothing_to_pay')
              -- A parked message that has several orders keeps its first reason.
              or exists (select from order_trail t where t.subject = o.id and t.detail like 'parked (nothing_to_pay)%'))
         and not exists (select from refunds r where r.order_id = o.id and r.state = 'needs_person'
                         and r.cause is distinct from 'authorization_cancelled')",
    )
    .fetch_all(&mut *connection)
    .await
    .unwrap();
    for id in free {
        let _ = shop::pay(&mut connection, &OrderId::new(&id).unwrap(), Some("coupon")).await;
    }
}

/// Every cent that the gateways took, by what became of it; and the same by the books.
async fn cents(world: &World, simulators: &Simulators, schedules: &[Schedule]) -> [BTreeMap<&'static str, i64>; 2] {
    let mut there = BTreeMap::from([("kept", 0), ("back", 0)]);
    for attempt in schedules.iter().flat_map(|schedule| &schedule.attempts) {
        let Some(trade) = simulators.trade(attempt) else {
            continue;
        };
        // WeChat Pay does not report how much was returned.
        let returned = if matches!(attempt.gateway, "http" | "stripe") {
            trade.returned_minor
        } else {
            0
        };
        match trade.state {
            State::Paid => *there.entry("kept").or_default() += trade.amount_minor - returned,
            State::Refunded => *there.entry("back").or_default() += trade.amount_minor,
            State::NotPaid | State::Closed => {}
        }
    }
    let sum = async |query: &str| {
        world
            .query_i64(&format!("select coalesce(sum(amount_minor), 0)::bigint from {query}"))
            .await
    };
    let accepted = "coalesce(problem, '') like '%accepted by hand%'";
    // What was accepted pays its order, whatever the order costs.
    let paid = sum(
        "orders o where status = 'paid' and exists (select from payments p where p.order_id = o.id and p.state = 'paid'
             and not exists (select from refunds r where r.order_id = p.order_id and r.transaction_id = p.transaction_id))",
    )
    .await;
    let waiting = "state = 'needs_person' and cause is distinct from 'authorization_cancelled'";
    let kept = paid + sum(&format!("refunds where {waiting} or {accepted}")).await;
    let returned = "coalesce(problem, '') like '%returned by hand%'";
    let back = sum(&format!(
        "refunds where state = 'succeeded' and not {accepted} and not {returned}"
    ))
    .await;
    [there, BTreeMap::from([("kept", kept), ("back", back)])]
}

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_end_with_ledgers_and_books_agreeing_to_the_cent() {
    for versions in [Versions::V3, Versions::V2, Versions::Both] {
        println!("WeChat Pay: {versions:?}");
        run_schedules(versions, false).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_with_stripe_end_with_ledgers_and_books_agreeing_to_the_cent() {
    run_schedules(Versions::V3, true).await;
}

async fn run_schedules(versions: Versions, has_stripe: bool) {
    let number = |name: &str| {
        std::env::var(name)
            .ok()
            .map(|text| text.parse::<u64>().expect("a whole number"))
    };
    let seed = tests::seed();
    let default = if has_stripe { STRIPE_SCHEDULES } else { SCHEDULES };
    let count = number("OVERDUE_TEST_SCHEDULES").map_or(default, |count| usize::try_from(count).unwrap());
    let mut random = Random(seed);
    let mut schedules: Vec<Schedule> = (0..count).map(|number| draw(&mut random, number)).collect();
    if has_stripe {
        schedules
            .iter_mut()
            .for_each(|schedule| move_to_stripe(&mut random, schedule));
    }
    let attempts = schedules.iter().flat_map(|schedule| &schedule.attempts);
    let checkouts: Vec<&Checkout> = attempts.filter_map(|attempt| attempt.checkout.as_ref()).collect();

    let simulators = Arc::new(Simulators {
        wechat: simulator().await,
        http: simulator().await,
        versions,
    });
    let world = Arc::new(World::new().await);
    world.add_stock("tea", 1_000_000).await;
    shorten_query_pauses(&world).await;
    play(&world, &simulators, &schedules).await;
    assert!(world.run_cli(&["late-payments", "accept"]).await.status.success());
    // Nothing is to be parked: whatever is drawn comes to an end by itself.
    let settings = GatewaySettings {
        attempts_max: 500,
        ..fast_gateway_settings()
    };
    let process = || start(&world, &simulators);
    let mut processes = vec![process(), process()];

    let mut deliveries: Vec<&str> = schedules
        .iter()
        .flat_map(|schedule| std::iter::repeat_n(schedule.id.as_str(), usize::try_from(schedule.deliveries).unwrap()))
        .collect();
    for place in (1..deliveries.len()).rev() {
        deliveries.swap(place, usize::try_from(random.below(place as u64 + 1)).unwrap());
    }
    let stop = AtomicBool::new(false);
    let notifying = notify(&world, &simulators, &schedules, settings, &stop);
    let extending = extend(&world, &simulators, &schedules, &stop);
    let finishing = stripe::finish_payments(&world, simulators.of("stripe").ledger(), &checkouts, &stop);
    let late_left = AtomicUsize::new(schedules.iter().filter(|schedule| schedule.late.is_some()).count());
    let paying_late = pay_late(&world, &simulators, &schedules, &late_left);
    let driving = async {
        let foreign = world.amqp_client().await;
        let mut crashes = 0;
        for chunk in deliveries.chunks(40) {
            let entries: Vec<String> = chunk.iter().map(|id| format!(r#"{{"id":"{id}"}}"#)).collect();
            foreign
                .publish_due(format!(r#"{{"v":1,"orders":[{}]}}"#, entries.join(",")).as_bytes())
                .await;
            if random.in_hundred(10) && crashes < 8 {
                crashes += 1;
                let victim = usize::try_from(random.below(2)).unwrap();
                let fresh = process();
                std::mem::replace(&mut processes[victim], fresh).kill().await;
                expire_refund_claims(&world).await;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let agree = format!("ledgers and books agree (OVERDUE_TEST_SEED={seed} OVERDUE_TEST_SCHEDULES={count})");
        let mut restarted_at = Instant::now();
        wait_for_zero(&agree, async || {
            tokio::time::sleep(Duration::from_millis(200)).await;
            decide(&world).await;
            let late_left = late_left.load(Ordering::Relaxed);
            let wrong = disagreements(&world, &simulators, &schedules).await;
            println!(
                "{} payments do not agree yet, such as: {:?}",
                wrong.len(),
                wrong.first()
            );

            if has_stripe && (1..=count / 20).contains(&wrong.len()) && restarted_at.elapsed() > RESTART_EVERY {
                processes.remove(0).stop().await;
                expire_refund_claims(&world).await;
                processes.push(process());
                restarted_at = Instant::now();
            }

            (wrong.len() + late_left) as u64
        })
        .await;
        stop.store(true, Ordering::Relaxed);
        crashes
    };
    let ((), (), (), cups_sold, crashes) = tokio::join!(notifying, extending, finishing, paying_late, driving);

    let paid = world
        .query_i64("select count(*) from orders where status = 'paid'")
        .await;
    let [there, here] = cents(&world, &simulators, &schedules).await;
    let attempts: usize = schedules.iter().map(|schedule| schedule.attempts.len()).sum();
    println!("{count} schedules, {attempts} attempts to pay, {crashes} crashes: {paid} paid; cents: {here:?}");
    assert_eq!(there, here, "to the cent (OVERDUE_TEST_SEED={seed})");
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(1_000_000 - paid),
        "OVERDUE_TEST_SEED={seed}"
    );
    check_revivals(&world, &schedules, cups_sold).await;
    stripe::check_holds(&world, simulators.of("stripe").ledger(), &checkouts).await;
    // Orders that were cheaper or free had their messages parked. They have settled since.
    eventually("nothing is parked", async || {
        world
            .query_i64("select count(*) from parked where state = 'held'")
            .await
            == 0
    })
    .await;
    for mut process in processes {
        process.terminate().await;
        assert!(process.wait_for_exit().await.success());
    }
    world
        .amqp_client()
        .await
        .wait_for_message_count("overdue.v1.parked", 0)
        .await;
    // Orders that were paid twice, once of it in cash, are all that is left for a person.
    let audit = world.audit_report().await;
    let broken = audit
        .checks
        .iter()
        .filter(|check| check.violations > 0 && check.name != "refunds_arrive");
    assert_eq!(broken.count(), 0, "{audit:#?}");
    Arc::into_inner(world).expect("nobody else has it").close().await;
}
