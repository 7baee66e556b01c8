//! The steps of an automatic refund, and the refunds by the shop that race with them.

use crate::mistake::Mistake;
use crate::protocol::Protocol;
use crate::transitions::Action;
use crate::world::{Gateway, Refund, World};

impl Protocol {
    /// Adds the refund events that can happen in this state.
    pub(crate) fn refund_actions(&self, world: &World, actions: &mut Vec<Action>) {
        for (number, attempt) in world.attempts.iter().enumerate() {
            if attempt.gateway == Gateway::Paid && world.budget.shop_refunds > 0 {
                actions.push(Action::ShopRefunds(number));
            }

            match attempt.refund {
                // In a scenario without refunds by the shop, every check passes. Skipping it saves states.
                Refund::Recorded if self.budget.shop_refunds == 0 => actions.push(Action::Refund(number)),
                Refund::Recorded => actions.push(Action::CheckRefund(number)),
                Refund::Checked => {
                    actions.push(Action::Refund(number));
                    if world.budget.refund_faults > 0 {
                        actions.extend([Action::LoseRefundRequest(number), Action::LoseRefundResponse(number)]);
                    }
                }
                Refund::Held => actions.push(Action::RetryRefund(number)),
                Refund::None | Refund::Arrived | Refund::NeedsOperator => {}
            }
        }
    }

    /// Follows up a refund that the gateway has, and otherwise checks that the payment is still surplus. Reading the
    /// order and querying its payment are one step, because an order of the model does not change after its end.
    pub(crate) fn check_refund(&self, world: &mut World, number: usize) {
        let is_surplus = !world.is_kept_payment_refunded() || self.mistake == Mistake::RefundNotChecked;
        let attempt = &mut world.attempts[number];

        attempt.refund = if attempt.gateway == Gateway::Refunded && self.mistake != Mistake::SentRefundHeld {
            Refund::Arrived
        } else if is_surplus || attempt.is_refund_approved {
            Refund::Checked
        } else {
            Refund::Held
        };
    }

    /// Ends a try before the gateway has the request. The next try can notice every refund by the shop so far.
    pub(crate) fn lose_refund_request(&self, world: &mut World, number: usize) {
        world.budget.refund_faults -= 1;

        let attempt = &mut world.attempts[number];
        attempt.has_shop_refunded_since_check = false;
        if self.mistake != Mistake::RefundCheckedOnce {
            attempt.refund = Refund::Recorded;
        }
    }
}

impl World {
    /// Requests a refund, and records the response. Retries use the same number, so the trade is refunded only once.
    pub(crate) fn request_refund(&mut self, number: usize) {
        let attempt = &mut self.attempts[number];

        if attempt.gateway == Gateway::RefundedByShop {
            attempt.refund = Refund::NeedsOperator;
        } else {
            attempt.gateway = Gateway::Refunded;
            attempt.refund = Refund::Arrived;
        }
    }

    /// Requests a refund without recording the response.
    pub(crate) fn lose_refund_response(&mut self, number: usize) {
        self.budget.refund_faults -= 1;
        self.request_refund(number);
        self.attempts[number].refund = Refund::Recorded;
    }

    /// Overrides the hold of one refund.
    pub(crate) fn retry_refund(&mut self, number: usize) {
        self.attempts[number].is_refund_approved = true;
        self.attempts[number].refund = Refund::Recorded;
    }

    /// Refunds a payment at its gateway, without a notification or a change of the order.
    pub(crate) fn refund_by_shop(&mut self, number: usize) {
        self.budget.shop_refunds -= 1;
        self.attempts[number].gateway = Gateway::RefundedByShop;

        for attempt in &mut self.attempts {
            attempt.has_shop_refunded_since_check =
                attempt.refund == Refund::Checked || attempt.gateway == Gateway::Refunded;
        }
    }
}
