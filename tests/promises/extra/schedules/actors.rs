//! The parties that act while Overdue settles the orders: late customers, gateways, support staff and an operator.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use gateway_sim::{State, stripe_intent_id};
use order::OrderId;
use shop::PaymentDecision;
use sqlx::Row;
use tests::{World, fast_gateway_settings, gateways_of, wechat_v2_gateways};
use worker::GatewaySettings;

use super::manual_refunds;
use super::schedule::{Attempt, LatePayer, PRICE, Schedule};
use super::simulators::Simulators;
use super::stripe::was_queried;

/// Lets the late customers pay as soon as their orders have closed, and keeps the number of those who have yet to pay
/// in `remaining`. Returns the number of cups that other customers have bought.
pub(super) async fn pay_late(
    world: &World,
    simulators: &Simulators,
    schedules: &[Schedule],
    remaining: &AtomicUsize,
) -> i64 {
    let mut waiting: Vec<&Schedule> = schedules.iter().filter(|schedule| schedule.late.is_some()).collect();
    let mut cups_sold = 0;

    while !waiting.is_empty() {
        let ids: Vec<&str> = waiting.iter().map(|schedule| schedule.id.as_str()).collect();
        let closed: Vec<String> = sqlx::query_scalar("select id from orders where id = any($1) and status = 'closed'")
            .bind(ids)
            .fetch_all(&world.pool)
            .await
            .unwrap();

        for schedule in waiting.extract_if(.., |schedule| closed.contains(&schedule.id)) {
            if schedule.late == Some(LatePayer::CupIsSold) {
                let buy = "with sold as (update inventory set available = available - 1
                                         where sku_id = 'cup' and available > 0 returning 1)
                           select count(*) from sold";
                cups_sold += world.query_i64(buy).await;
            }

            for attempt in &schedule.attempts {
                open_and_pay(simulators, attempt);
            }
        }

        remaining.store(waiting.len(), Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }

    cups_sold
}

/// Pays an attempt whose trade does not exist yet.
pub(super) fn open_and_pay(simulators: &Simulators, attempt: &Attempt) {
    let ledger = simulators.of(attempt.gateway).ledger();

    ledger.open(&attempt.trade_no, PRICE, "CNY");
    for (call, fault) in &attempt.plan {
        ledger.plan(&attempt.trade_no, *call, fault.clone());
    }
    assert!(ledger.pay(&attempt.trade_no));
}

/// Sends the scheduled number of notifications for each paid trade, until `stop` is set.
pub(super) async fn send_notifications(
    world: &World,
    simulators: &Simulators,
    schedules: &[Schedule],
    stop: &AtomicBool,
) {
    // With this many attempts, no sequence of faults parks an order.
    let settings = GatewaySettings {
        attempts_max: 500,
        ..fast_gateway_settings()
    };
    let notifications = world.notifications(&gateways_of(&simulators.wechat, &simulators.http, settings.clone()));
    let v2_notifications = world.notifications(&wechat_v2_gateways(&simulators.wechat, settings));

    // A notification of v2 cannot show a manual refund. Overdue's own refund would be rejected until its attempts end.
    let mut unsent: Vec<(&Attempt, u64)> = schedules
        .iter()
        .flat_map(|schedule| &schedule.attempts)
        .filter(|attempt| !(simulators.is_v2(attempt) && attempt.returned_minor > 0))
        .map(|attempt| (attempt, attempt.notifications))
        .collect();

    while !stop.load(Ordering::Relaxed) {
        for (attempt, count) in unsent.iter_mut().filter(|(_, count)| *count > 0) {
            let is_paid = simulators
                .trade(attempt)
                .is_some_and(|trade| trade.state == State::Paid);
            if !is_paid {
                continue;
            }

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

            // A rejected notification is sent again in the next round.
            if notifications.handle(attempt.gateway, &headers, &body).await.is_ok() {
                *count -= 1;
            }
        }

        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Extends the deadlines of some orders as soon as their gateway is queried, until `stop` is set.
pub(super) async fn extend_deadlines(
    world: &World,
    simulators: &Simulators,
    schedules: &[Schedule],
    stop: &AtomicBool,
) {
    let mut waiting: Vec<&Schedule> = schedules.iter().filter(|schedule| schedule.is_extended).collect();

    while !stop.load(Ordering::Relaxed) {
        let is_queried = |schedule: &mut &Schedule| {
            schedule
                .attempts
                .iter()
                .filter_map(|attempt| simulators.trade(attempt))
                .any(|trade| was_queried(&trade))
        };
        for schedule in waiting.extract_if(.., is_queried) {
            let extend = format!(
                "update orders set payment_deadline = clock_timestamp() + interval '1 second'
                 where id = '{}' and status = 'pending'",
                schedule.id
            );
            world.execute(&extend).await;
        }

        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Accepts or refunds, as an operator would, the payments whose amount does not match their pending order, unless staff
/// will refund them manually.
pub(super) async fn decide_mismatched_payments(world: &World, schedules: &[Schedule]) {
    let mut connection = world.connection().await;
    let query = "
        select r.order_id, r.refund_no, r.went_back from refunds r join orders o on o.id = r.order_id
        where r.state = 'needs_person' and o.status = 'pending' and r.cause is distinct from 'authorization_cancelled'
          and o.id <> all($1)";
    let rows = sqlx::query(query)
        .bind(manual_refunds::order_ids(schedules))
        .fetch_all(&mut *connection)
        .await
        .unwrap();

    for row in rows {
        let order_id: &str = row.get("order_id");
        let refund_no: String = row.get("refund_no");
        let is_partly_refunded: bool = row.get("went_back");

        // The remainder of a payment can only be accepted. Otherwise, the last character serves as a coin toss.
        let should_accept = is_partly_refunded || refund_no.ends_with(|last: char| last.is_ascii_digit());
        let id = OrderId::new(order_id).unwrap();
        let decision = PaymentDecision {
            payment: Some(refund_no),
            reason: "a coupon".to_owned(),
            operator: None,
        };

        // A decision fails if the order changes concurrently. The next round repeats it.
        let _ = if should_accept {
            shop::accept_payment(&mut connection, &id, &decision).await
        } else {
            shop::return_payment(&mut connection, &id, &decision).await
        };
    }
}

/// Marks the orders that a coupon has made free as paid, once Overdue has dealt with their trades.
pub(super) async fn pay_free_orders(world: &World) {
    let mut connection = world.connection().await;
    let free: Vec<String> = sqlx::query_scalar(
        "select id from orders o where status = 'pending' and amount_minor = 0
         and (not exists (select from payments p where p.order_id = o.id and p.state = 'open')
              or exists (select from parked p where o.id = any (p.orders) and p.reason = 'nothing_to_pay')
              -- A parked message that has several orders keeps its first reason.
              or exists (select from order_trail t
                         where t.subject = o.id and t.detail like 'parked (nothing_to_pay)%'))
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
