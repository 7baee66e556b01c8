//! The invariants of the close protocol, and the outcomes that must be reachable.

use order::OrderStatus;
use stateright::Property;

use crate::protocol::Protocol;
use crate::world::{Attempt, Gateway, PaidBy, Refund, World};

pub(crate) const NO_PAYMENT_LOST: &str = "in the end no payment is lost, and no trade is payable";
pub(crate) const NO_FALSE_REVIEW: &str = "an automatically refunded payment is not flagged for an operator";
pub(crate) const REFUND_ARRIVES: &str = "a refund arrives";

/// No gateway makes a refund conditional on another payment, so a refund by the shop after the check goes unnoticed.
pub(crate) const ONLY_SURPLUS_REFUNDED: &str =
    "a paid order loses both payments only if an operator approves, or the shop refunds after the last check";

/// Returns the properties of every scenario.
pub(crate) fn common() -> Vec<Property<Protocol>> {
    vec![
        Property::always(
            "stock is released at most once, and never for a paid order",
            |_, world: &World| {
                let ended_unpaid = matches!(world.status, OrderStatus::Closed | OrderStatus::Cancelled);
                world.released <= 1 && (world.released == 0 || ended_unpaid)
            },
        ),
        Property::always("a paid order was paid at its gateway", |_, world: &World| {
            match world.paid_by {
                PaidBy::Attempt(attempt) => {
                    matches!(world.attempts[attempt].gateway, Gateway::Paid | Gateway::RefundedByShop)
                }
                PaidBy::Otherwise | PaidBy::Nothing => true,
            }
        }),
        Property::always(
            "Overdue does not refund the order's payment",
            |_, world: &World| match world.paid_by {
                PaidBy::Attempt(attempt) => world.attempts[attempt].refund == Refund::None,
                PaidBy::Otherwise | PaidBy::Nothing => true,
            },
        ),
        Property::always(NO_FALSE_REVIEW, |_, world: &World| !world.refund_flagged_for_review),
        Property::always(NO_PAYMENT_LOST, |protocol: &Protocol, world: &World| {
            let has_notification = world.attempts.iter().any(|attempt| attempt.notification);
            let is_final = world.is_quiet() && !world.needs_sweep(protocol.mistake) && !has_notification;
            !is_final || world.is_consistent()
        }),
        Property::sometimes("an order is closed", |_, world: &World| {
            world.status == OrderStatus::Closed && world.is_quiet()
        }),
        Property::sometimes("an order is paid", |_, world: &World| {
            world.status == OrderStatus::Paid && world.is_quiet()
        }),
        Property::sometimes(REFUND_ARRIVES, |_, world: &World| {
            world.attempts.iter().any(|attempt| attempt.refund == Refund::Arrived)
        }),
        Property::sometimes("a final state is reached", |protocol: &Protocol, world: &World| {
            world.is_quiet() && !world.needs_sweep(protocol.mistake) && world.is_consistent()
        }),
    ]
}

/// Returns the further properties of scenarios in which the shop refunds.
pub(crate) fn with_shop_refunds() -> Vec<Property<Protocol>> {
    vec![
        Property::always(ONLY_SURPLUS_REFUNDED, |_, world: &World| {
            refund_of_last_payment(world)
                .is_none_or(|last| last.is_refund_approved || last.has_shop_refunded_since_check)
        }),
        Property::always(
            "a refund is held only if the kept payment is refunded",
            |_, world: &World| {
                world.is_kept_payment_refunded() || world.attempts.iter().all(|attempt| attempt.refund != Refund::Held)
            },
        ),
        Property::sometimes("a held refund arrives after its retry", |_, world: &World| {
            refund_of_last_payment(world).is_some_and(|last| last.is_refund_approved)
        }),
        Property::sometimes("the shop refunds between check and request", |_, world: &World| {
            let is_about_to_be_sent =
                |attempt: &Attempt| attempt.refund == Refund::Checked && !attempt.is_refund_approved;
            world.is_kept_payment_refunded() && world.attempts.iter().any(is_about_to_be_sent)
        }),
    ]
}

/// Returns the attempt that Overdue has refunded, if the shop has refunded the order's own payment too.
fn refund_of_last_payment(world: &World) -> Option<&Attempt> {
    let refunded = world
        .attempts
        .iter()
        .find(|attempt| attempt.gateway == Gateway::Refunded);

    refunded.filter(|_| world.is_kept_payment_refunded())
}
