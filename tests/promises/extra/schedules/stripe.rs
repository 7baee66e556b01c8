//! Stripe's part of the schedules: Checkout Sessions, and payments that are in progress at the deadline (bank debits,
//! vouchers and card authorizations).

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use gateway_sim::Call::{self, Close, Query};
use gateway_sim::{InjectedFault, Ledger, State, StripeStage, TradeEntry, stripe_intent_id};
use tests::{Random, World};

/// Customer's behaviour at a PaymentIntent or a Checkout Session.
pub(super) struct Checkout {
    pub(super) trade_no: String,
    /// ID of a session's PaymentIntent, if the shop records it as a second trade.
    pub(super) second_id: Option<String>,
    order_id: String,
    /// Step that the customer takes before the deadline.
    stage: StripeStage,
    /// True if a debit, voucher or authorization ends with a payment.
    succeeds: bool,
}

impl Checkout {
    /// Draws the checkout for an order's attempt number `index`, and adapts the attempt's faults to Stripe.
    pub(super) fn draw(
        random: &mut Random,
        order_id: &str,
        index: usize,
        plan: &mut Vec<(Call, InjectedFault)>,
    ) -> Self {
        for (_, fault) in plan.iter_mut() {
            if matches!(fault, InjectedFault::Error(202, _)) {
                *fault = InjectedFault::Error(429, "lock_timeout".to_owned());
            }
        }

        // Keep only the first "not found". A trade that is missing repeatedly is parked, and would never settle.
        let mut not_found_count = 0;
        plan.retain(|(_, fault)| {
            if *fault != InjectedFault::NotExist {
                return true;
            }
            not_found_count += 1;
            not_found_count == 1
        });

        if random.percent_chance(20) {
            plan.push((
                random.pick(&[Query(2), Close(1), Close(1), Close(2)]),
                InjectedFault::AuthorizeBefore,
            ));
        }
        if random.percent_chance(50) {
            plan.push((Call::Refund(2), InjectedFault::ForgetRefund));
        }

        let stage = match random.below(100) {
            0..20 => StripeStage::CardDeclined,
            20..32 => StripeStage::Debit,
            32..38 => StripeStage::Voucher,
            38..50 => StripeStage::Hold,
            _ => StripeStage::New,
        };
        let is_session = random.percent_chance(50);
        let trade_no = format!(
            "{}_{}_{index}",
            if is_session { "cs" } else { "pi" },
            order_id.replace('-', "_")
        );
        let has_both_ids = is_session && stage != StripeStage::New && random.percent_chance(50);

        Self {
            second_id: has_both_ids.then(|| stripe_intent_id(&trade_no)),
            trade_no,
            order_id: order_id.to_owned(),
            stage,
            succeeds: random.percent_chance(50),
        }
    }

    /// Takes the customer's step at the open trade.
    pub(super) fn start(&self, ledger: &Ledger) {
        match self.stage {
            StripeStage::CardDeclined => assert!(ledger.decline(&self.trade_no)),
            StripeStage::Debit => assert!(ledger.start_debit(&self.trade_no)),
            StripeStage::Voucher => assert!(ledger.issue_voucher(&self.trade_no)),
            StripeStage::Hold => assert!(ledger.authorize(&self.trade_no)),
            _ => {}
        }
    }
}

/// Ends the payments in progress some time after their first query, and asserts that their orders have not closed
/// before. The authorizations of cancelled orders are left for Overdue to release.
pub(super) async fn finish_payments(world: &World, ledger: &Ledger, checkouts: &[&Checkout], stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        let queried: Vec<_> = checkouts
            .iter()
            .filter(|checkout| was_queried(&ledger.trade(&checkout.trade_no).unwrap()))
            .collect();
        tokio::time::sleep(Duration::from_secs(1)).await;
        let statuses = statuses(world).await;

        for checkout in queried {
            let Checkout { trade_no, order_id, .. } = checkout;
            let Some(trade) = ledger.trade(trade_no).filter(is_in_progress) else {
                continue;
            };
            let status = statuses.get(order_id).map(String::as_str);
            assert_ne!(
                status,
                Some("closed"),
                "{order_id} has closed during its payment: {trade:?}"
            );

            let is_authorization = trade.stripe.stage == StripeStage::Hold;
            if is_authorization && status == Some("cancelled") {
                continue;
            }

            if checkout.succeeds {
                ledger.pay(trade_no);
            } else if is_authorization {
                ledger.close(trade_no);
            } else {
                ledger.decline(trade_no);
            }
        }
    }
}

/// Asserts that Overdue has cancelled a closed order's authorization only in a race, and has reported each such race.
pub(super) async fn assert_cancelled_authorizations(world: &World, ledger: &Ledger, checkouts: &[&Checkout]) {
    let statuses = statuses(world).await;
    let query = "select order_id from refunds where cause = 'authorization_cancelled'";
    let notices: Vec<String> = sqlx::query_scalar(query).fetch_all(&world.pool).await.unwrap();

    let mut cancelled = Vec::new();
    for checkout in checkouts {
        let Checkout { trade_no, order_id, .. } = checkout;
        let Some(trade) = ledger.trade(trade_no).filter(is_cancelled_authorization) else {
            continue;
        };
        let has_lapsed = trade.stripe.cancellation_reason.as_deref() == Some("automatic");
        if has_lapsed {
            continue;
        }

        cancelled.push(order_id);
        if statuses.get(order_id).is_some_and(|status| status == "closed") {
            assert_ne!(
                checkout.stage,
                StripeStage::Hold,
                "the authorization of pending order {order_id} was cancelled: {trade:?}"
            );
            assert!(
                notices.contains(order_id),
                "{order_id} has no notice of its cancelled authorization: {trade:?}"
            );
        }
    }

    println!(
        "Stripe: {} trades, {} authorizations cancelled, {} notices",
        checkouts.len(),
        cancelled.len(),
        notices.len()
    );

    for order_id in &notices {
        assert!(
            cancelled.contains(&order_id),
            "{order_id} has a notice, but none of its authorizations was cancelled"
        );
    }
}

async fn statuses(world: &World) -> HashMap<String, String> {
    let orders = sqlx::query_as("select id, status from orders")
        .fetch_all(&world.pool)
        .await;
    orders.unwrap().into_iter().collect()
}

pub(super) fn was_queried(trade: &TradeEntry) -> bool {
    let [queries, ..] = trade.calls;
    queries > 0
}

fn is_in_progress(trade: &TradeEntry) -> bool {
    trade.state == State::NotPaid
        && matches!(
            trade.stripe.stage,
            StripeStage::Debit | StripeStage::Voucher | StripeStage::Hold
        )
}

fn is_cancelled_authorization(trade: &TradeEntry) -> bool {
    trade.state == State::Closed && trade.stripe.stage == StripeStage::Hold
}
