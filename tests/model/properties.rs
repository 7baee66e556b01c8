//! The invariants of the close protocol, and the outcomes that must be reachable.

use order::OrderStatus;
use stateright::Property;

use crate::protocol::Protocol;
use crate::world::{Gateway, PaidBy, Refund, World};

pub(crate) const NO_PAYMENT_LOST: &str = "in the end no payment is lost, and no trade is payable";
pub(crate) const NO_FALSE_REVIEW: &str = "an automatically refunded payment is not flagged for an operator";
pub(crate) const REFUND_ARRIVES: &str = "a refund arrives";

pub(crate) fn all() -> Vec<Property<Protocol>> {
    vec![
        Property::always(
            "stock is released at most once, and never for a paid order",
            |_, world: &World| {
                let ended_unpaid = matches!(world.status, OrderStatus::Closed | OrderStatus::Cancelled);
                world.released <= 1 && (world.released == 0 || ended_unpaid)
            },
        ),
        Property::always("a paid order is paid at its gateway", |_, world: &World| {
            match world.paid_by {
                PaidBy::Attempt(attempt) => world.attempts[attempt].gateway == Gateway::Paid,
                PaidBy::Otherwise | PaidBy::Nothing => true,
            }
        }),
        Property::always("the order's payment is not refunded", |_, world: &World| {
            match world.paid_by {
                PaidBy::Attempt(attempt) => world.attempts[attempt].refund == Refund::None,
                PaidBy::Otherwise | PaidBy::Nothing => true,
            }
        }),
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
