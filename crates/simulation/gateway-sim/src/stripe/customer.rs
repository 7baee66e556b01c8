//! Actions of customers and banks that only Stripe simulates. Each returns false, and changes nothing, if the trade is
//! not Stripe's or its state does not allow the action.

use crate::stripe_entry::is_stripe;
use crate::{Ledger, State, StripeStage, TradeEntry};

impl Ledger {
    /// Authorizes the customer's card. [`Ledger::pay`] captures the amount, and [`Ledger::close`] lets it lapse.
    pub fn authorize(&self, trade_no: &str) -> bool {
        self.change_if(trade_no, accepts_payment_method, |trade| {
            trade.stripe.stage = StripeStage::Hold;
            trade.stripe.is_manual_capture = true;
        })
    }

    /// Starts a bank debit, which is `processing` until [`Ledger::pay`] or [`Ledger::decline`].
    pub fn start_debit(&self, trade_no: &str) -> bool {
        self.change_if(trade_no, accepts_payment_method, |trade| {
            trade.stripe.stage = StripeStage::Debit
        })
    }

    /// Issues a boleto, a Brazilian cash voucher. It cannot be cancelled, and waits for [`Ledger::pay`] or
    /// [`Ledger::decline`].
    pub fn issue_voucher(&self, trade_no: &str) -> bool {
        self.change_if(trade_no, accepts_payment_method, |trade| {
            trade.stripe.stage = StripeStage::Voucher
        })
    }

    /// Fails the debit or voucher, or declines a card if there is neither. A session whose debit or voucher has failed
    /// stays `complete` and cannot be paid, so its trade is closed.
    pub fn decline(&self, trade_no: &str) -> bool {
        let can_fail = |trade: &TradeEntry| trade.state == State::NotPaid && trade.stripe.stage != StripeStage::Hold;

        self.change_if(trade_no, can_fail, |trade| {
            let is_delayed = trade.stripe.is_submitted();
            trade.stripe.stage = if is_delayed {
                StripeStage::DelayedFailure
            } else {
                StripeStage::CardDeclined
            };

            if is_delayed && trade.stripe.is_session {
                trade.state = State::Closed;
            }
        })
    }

    /// Disputes a payment, so that it cannot be refunded.
    pub fn dispute(&self, trade_no: &str) -> bool {
        self.change_if(trade_no, TradeEntry::was_paid, |trade| trade.stripe.is_disputed = true)
    }

    /// Makes a trade a destination charge of Stripe Connect, which has `transfer_data`.
    pub fn set_connect(&self, trade_no: &str) -> bool {
        self.change_if(trade_no, |_| true, |trade| trade.stripe.is_connect = true)
    }

    /// Transfers a payment to a connected account. The trade must have been created with a `transfer_group`.
    pub fn transfer(&self, trade_no: &str) -> bool {
        let has_group = |trade: &TradeEntry| trade.stripe.transfer_group.is_some();
        self.change_if(trade_no, has_group, |trade| trade.stripe.is_transferred = true)
    }

    fn change_if(&self, trade_no: &str, is_allowed: fn(&TradeEntry) -> bool, edit: fn(&mut TradeEntry)) -> bool {
        let mut entries = self.entries();
        let Some(trade) = entries.trades.get_mut(trade_no) else {
            return false;
        };
        if !is_stripe(trade_no) || !is_allowed(trade) {
            return false;
        }

        edit(trade);
        true
    }
}

/// Returns true if the customer can still choose how to pay.
pub(super) fn accepts_payment_method(trade: &TradeEntry) -> bool {
    trade.state == State::NotPaid && !trade.stripe.is_submitted()
}
