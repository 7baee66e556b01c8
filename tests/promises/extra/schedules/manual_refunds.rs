//! Schedules in which the shop's staff refund a payment in the gateway's dashboard. [`super::staff`] plays them.
//!
//! Staff always refund before Overdue can know of a second payment, because Overdue cannot notice a refund between its
//! check and its request.

use gateway_sim::{InjectedFault, Ledger};
use tests::Random;

use super::schedule::{Attempt, Schedule, ShopAction, draw_faults};

/// One in this many schedules has a manual refund.
const EVERY: usize = 20;

/// Amount of a partial refund. The remainder differs from the price of every order, also with a coupon.
const PART_MINOR: i64 = 300;

/// Refund by staff of the payment of a schedule's first attempt.
#[derive(Debug, Clone, Copy)]
pub(super) struct ManualRefund {
    pub(super) occasion: Occasion,
    pub(super) is_whole: bool,
    pub(super) decision: Decision,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Occasion {
    /// Overdue has applied the payment. The customer pays again after the refund.
    BeforeSecondIsMade,
    /// The customer has paid twice, and the shop has recorded the first payment. Overdue starts after the refund.
    BeforeSecondIsFound,
    /// The only payment has the wrong amount, and waits for an operator. Staff also cancel the order.
    WhileWaiting,
}

/// Operator's decision about the second payment, if there is one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    None,
    Accept,
    Resolve,
    Retry,
    Return,
}

impl ManualRefund {
    pub(super) fn make(self, ledger: &Ledger, trade_no: &str) {
        if self.is_whole {
            ledger.refund_manually(trade_no);
        } else {
            assert!(ledger.refund_part_manually(trade_no, PART_MINOR));
        }
    }
}

/// Replaces some schedules by ones with a manual refund. The variants take turns, so that 600 schedules contain all of
/// them with any seed.
pub(super) fn mix_in(random: &mut Random, schedules: &mut [Schedule], gateways: &[&'static str]) {
    let occasions = [
        Occasion::BeforeSecondIsMade,
        Occasion::BeforeSecondIsFound,
        Occasion::WhileWaiting,
    ];
    let decisions = [
        Decision::None,
        Decision::Accept,
        Decision::Resolve,
        Decision::Retry,
        Decision::Return,
    ];

    for (turn, schedule) in schedules.iter_mut().step_by(EVERY).enumerate() {
        let refund = ManualRefund {
            occasion: occasions[turn % occasions.len()],
            is_whole: turn % 2 == 0,
            decision: decisions[turn % decisions.len()],
        };

        *schedule = Schedule {
            id: schedule.id.clone(),
            attempts: draw_attempts(random, &schedule.id, refund, gateways),
            is_trade_replaced: false,
            shop_action: match refund.occasion {
                Occasion::BeforeSecondIsMade => ShopAction::None,
                Occasion::BeforeSecondIsFound => ShopAction::PaidOnline,
                Occasion::WhileWaiting => ShopAction::Cheaper,
            },
            is_extended: false,
            deliveries: schedule.deliveries,
            late: None,
            manual_refund: Some(refund),
        };
    }
}

fn draw_attempts(random: &mut Random, id: &str, refund: ManualRefund, gateways: &[&'static str]) -> Vec<Attempt> {
    let without = |name| -> Vec<_> { gateways.iter().copied().filter(|gateway| *gateway != name).collect() };

    // Alipay's responses do not show a partial refund.
    let first = if refund.is_whole {
        draw_paid_attempt(random, id, 0, gateways)
    } else {
        draw_paid_attempt(random, id, 0, &without("alipay"))
    };

    match refund.occasion {
        Occasion::WhileWaiting => vec![first],
        Occasion::BeforeSecondIsFound => vec![first, draw_paid_attempt(random, id, 1, gateways)],
        Occasion::BeforeSecondIsMade => {
            // Overdue cannot close a trade that does not exist yet. At Stripe, every recorded trade exists.
            let second = Attempt {
                prepay: "attempted",
                is_scanned: false,
                is_paid_first: false,
                ..draw_paid_attempt(random, id, 1, &without("stripe"))
            };
            vec![first, second]
        }
    }
}

fn draw_paid_attempt(random: &mut Random, id: &str, index: usize, gateways: &[&'static str]) -> Attempt {
    let gateway = random.pick(gateways);
    let prefix = if gateway == "stripe" { "pi_" } else { "" };

    // Stripe would report a missing trade or a debit in progress, and neither is queried again soon.
    let mut plan = draw_faults(random, gateway);
    if gateway == "stripe" {
        plan.retain(|(_, fault)| {
            !matches!(
                fault,
                InjectedFault::NotExist | InjectedFault::UserPaying | InjectedFault::Error(202, _)
            )
        });
    }

    Attempt {
        gateway,
        trade_no: format!("{prefix}{}_{index}", id.replace('-', "_")),
        plan,
        prepay: "created",
        in_mini_program: false,
        is_scanned: true,
        is_paid_first: true,
        returned_minor: 0,
        notifications: random.below(3),
        checkout: None,
    }
}

/// Returns the IDs of the orders with a manual refund.
pub(super) fn order_ids(schedules: &[Schedule]) -> Vec<&str> {
    schedules
        .iter()
        .filter(|schedule| schedule.manual_refund.is_some())
        .map(|schedule| schedule.id.as_str())
        .collect()
}
