//! Changes to the past of trades and refunds, with which tests and trials arrange a statement.

use time::OffsetDateTime;

use super::{Gateway, Ledger, State};
use crate::stripe_entry::is_stripe;

impl Ledger {
    /// Moves a trade to the statements of another gateway.
    pub fn set_gateway(&self, trade_no: &str, gateway: Gateway) {
        self.change(trade_no, |trade| trade.gateway = gateway);
    }

    /// Sets the time of the payment that the gateway reports. `None` means that it reports none.
    pub fn set_paid_at(&self, trade_no: &str, at: Option<OffsetDateTime>) {
        self.change(trade_no, |trade| {
            trade.paid_at = at;

            if let Some(at) = at {
                trade.stripe.created = trade.stripe.created.min(at.unix_timestamp());
            }
        });
    }

    /// Sets the time of all refunds of a trade, including the manual ones.
    pub fn set_refunded_at(&self, trade_no: &str, at: OffsetDateTime) {
        let entries = &mut *self.entries();
        let Some(trade) = entries.trades.get_mut(trade_no) else {
            return;
        };

        let requested = entries
            .refunds
            .values_mut()
            .filter(|refund| refund.trade_no == trade_no);
        for refund in requested.chain(&mut trade.manual_refunds) {
            refund.accepted_at = at;
        }
    }

    /// Names the shop's order in the metadata of a trade at Stripe, and as the `client_reference_id` of a session.
    pub fn set_order_reference(&self, trade_no: &str, order_id: &str) {
        self.change(trade_no, |trade| {
            trade.stripe.metadata.insert("order_id".to_owned(), order_id.to_owned());
            trade.stripe.client_reference_id = Some(order_id.to_owned());
        });
    }

    /// Omits the payment with this trade number, or the refund with this number, from statements. Queries still find
    /// it.
    pub fn omit_from_statements(&self, number: &str) {
        self.entries().omitted.insert(number.to_owned());
    }

    /// Deletes a refund as if it had never been requested. Returns false if it does not exist.
    pub fn forget_refund(&self, refund_no: &str) -> bool {
        let Some(refund) = self.entries().refunds.remove(refund_no) else {
            return false;
        };

        self.change(&refund.trade_no, |trade| {
            if is_stripe(&refund.trade_no) {
                trade.add_stripe_refund(-refund.effective_minor());
                trade.stripe.refunds.retain(|details| details.refund_no != refund_no);
            } else {
                trade.state = State::Paid;
            }
        });
        true
    }
}
