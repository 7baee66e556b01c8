//! Stripe's part of the schedules: sessions, payments under way, and holds.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use gateway_sim::Call::{self, Close, Query};
use gateway_sim::{Ledger, Mishap, State, StripeStage, TradeEntry, stripe_intent_id};
use tests::World;

use super::random::Random;

/// Customer's behaviour at a PaymentIntent or a Checkout Session.
pub(super) struct Checkout {
    pub(super) trade_no: String,
    /// ID of a session's PaymentIntent, if the shop records it as a second trade.
    pub(super) second_id: Option<String>,
    order_id: String,
    /// Step that the customer takes before the deadline.
    stage: StripeStage,
    /// True if a debit, voucher or hold ends with a payment.
    succeeds: bool,
}

impl Checkout {
    /// Draws the checkout for an order's attempt number `place`, and adapts the attempt's mishaps to Stripe.
    pub(super) fn draw(random: &mut Random, order_id: &str, place: usize, plan: &mut Vec<(Call, Mishap)>) -> Self {
        for (_, mishap) in plan
            .iter_mut()
            .filter(|(_, mishap)| matches!(mishap, Mishap::Error(202, _)))
        {
            *mishap = Mishap::Error(429, "lock_timeout".to_owned());
        }

        // A trade that Stripe denies repeatedly is parked, and so would not end by itself.
        let mut is_denied = false;
        plan.retain(|(_, mishap)| *mishap != Mishap::NotExist || !std::mem::replace(&mut is_denied, true));

        if random.in_hundred(20) {
            plan.push((
                random.pick(&[Query(2), Close(1), Close(1), Close(2)]),
                Mishap::AuthorizeBefore,
            ));
        }
        if random.in_hundred(50) {
            plan.push((Call::Refund(2), Mishap::ForgetRefund));
        }

        let stage = match random.below(100) {
            0..20 => StripeStage::CardDeclined,
            20..32 => StripeStage::Debit,
            32..38 => StripeStage::Voucher,
            38..50 => StripeStage::Hold,
            _ => StripeStage::New,
        };
        let is_session = random.in_hundred(50);
        let trade_no = format!(
            "{}_{}_{place}",
            if is_session { "cs" } else { "pi" },
            order_id.replace('-', "_")
        );
        let has_both_ids = is_session && stage != StripeStage::New && random.in_hundred(50);

        Self {
            second_id: has_both_ids.then(|| stripe_intent_id(&trade_no)),
            trade_no,
            order_id: order_id.to_owned(),
            stage,
            succeeds: random.in_hundred(50),
        }
    }

    /// Takes the customer's step at the open trade.
    pub(super) fn begin(&self, ledger: &Ledger) {
        match self.stage {
            StripeStage::CardDeclined => assert!(ledger.decline(&self.trade_no)),
            StripeStage::Debit => assert!(ledger.begin_debit(&self.trade_no)),
            StripeStage::Voucher => assert!(ledger.issue_voucher(&self.trade_no)),
            StripeStage::Hold => assert!(ledger.authorize(&self.trade_no)),
            _ => {}
        }
    }
}

/// Ends debits, vouchers and holds some time after their first query, and checks that their orders have not closed
/// meanwhile. The holds of cancelled orders are left for Overdue to release.
pub(super) async fn finish_payments(world: &World, ledger: &Ledger, checkouts: &[&Checkout], stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        let is_queried = |checkout: &&&Checkout| ledger.trade(&checkout.trade_no).unwrap().calls[0] > 0;
        let queried: Vec<_> = checkouts.iter().filter(is_queried).collect();
        tokio::time::sleep(Duration::from_secs(1)).await;
        let statuses = statuses(world).await;

        for Checkout {
            trade_no,
            order_id,
            succeeds,
            ..
        } in queried
        {
            let Some(trade) = ledger.trade(trade_no).filter(is_under_way) else {
                continue;
            };
            let status = statuses.get(order_id).map(String::as_str);
            assert_ne!(
                status,
                Some("closed"),
                "{order_id} has closed during its payment: {trade:?}"
            );

            match trade.stripe.stage {
                StripeStage::Hold if status == Some("cancelled") => {}
                _ if *succeeds => drop(ledger.pay(trade_no)),
                StripeStage::Hold => drop(ledger.close(trade_no)),
                _ => drop(ledger.decline(trade_no)),
            }
        }
    }
}

/// Checks that Overdue has cancelled the hold of a closed order only in a race, and has reported each such race.
pub(super) async fn check_holds(world: &World, ledger: &Ledger, checkouts: &[&Checkout]) {
    let statuses = statuses(world).await;
    let notices = sqlx::query_scalar("select order_id from refunds where cause = 'authorization_cancelled'");
    let notices: Vec<String> = notices.fetch_all(&world.pool).await.unwrap();

    let mut ended = Vec::new();
    for Checkout {
        trade_no,
        order_id,
        stage,
        ..
    } in checkouts
    {
        let Some(trade) = ledger.trade(trade_no).filter(is_ended_hold) else {
            continue;
        };
        let has_lapsed = trade.stripe.cancellation_reason.as_deref() == Some("automatic");
        if has_lapsed {
            continue;
        }

        ended.push(order_id);
        if statuses.get(order_id).is_some_and(|status| status == "closed") {
            assert_ne!(
                *stage,
                StripeStage::Hold,
                "the hold of pending order {order_id} was cancelled: {trade:?}"
            );
            assert!(
                notices.contains(order_id),
                "{order_id} has no notice of its cancelled hold: {trade:?}"
            );
        }
    }

    println!(
        "Stripe: {} trades, {} holds cancelled, {} notices",
        checkouts.len(),
        ended.len(),
        notices.len()
    );

    for order_id in &notices {
        assert!(
            ended.contains(&order_id),
            "{order_id} has a notice, but none of its holds was cancelled"
        );
    }
}

async fn statuses(world: &World) -> HashMap<String, String> {
    let orders = sqlx::query_as("select id, status from orders")
        .fetch_all(&world.pool)
        .await;
    orders.unwrap().into_iter().collect()
}

fn is_under_way(trade: &TradeEntry) -> bool {
    trade.state == State::NotPaid
        && matches!(
            trade.stripe.stage,
            StripeStage::Debit | StripeStage::Voucher | StripeStage::Hold
        )
}

fn is_ended_hold(trade: &TradeEntry) -> bool {
    trade.state == State::Closed && trade.stripe.stage == StripeStage::Hold
}
