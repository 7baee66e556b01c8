//! Refunds that a merchant requests through the API.

use time::OffsetDateTime;

use super::{Ledger, RefundEntry, State};
use crate::stripe_entry::is_stripe;

impl Ledger {
    /// Returns the number of the trade that a refund belongs to.
    pub(crate) fn trade_no_of_refund(&self, refund_no: &str) -> Option<String> {
        self.entries()
            .refunds
            .get(refund_no)
            .map(|refund| refund.trade_no.clone())
    }

    /// Sets the state of a refund, as when a bank returns the money after the refund had succeeded.
    pub fn set_refund_status(&self, refund_no: &str, status: &str) {
        let entries = &mut *self.entries();
        let Some(refund) = entries.refunds.get_mut(refund_no) else {
            return;
        };

        let before_minor = refund.effective_minor();
        status.clone_into(&mut refund.status);

        if is_stripe(&refund.trade_no)
            && let Some(trade) = entries.trades.get_mut(&refund.trade_no)
        {
            trade.add_stripe_refund(refund.effective_minor() - before_minor);
        }
    }

    /// Returns the number of the trade with this payment.
    pub(crate) fn trade_no_of_payment(&self, transaction_id: &str) -> Option<String> {
        self.entries()
            .trades
            .iter()
            .find(|(_, trade)| trade.transaction_id.as_deref() == Some(transaction_id))
            .map(|(no, _)| no.clone())
    }

    /// Refunds a paid trade once. A repeated request with the same number returns the same refund. The error is a
    /// message.
    pub(crate) fn refund(
        &self,
        refund_no: &str,
        trade_no: &str,
        amount_minor: i64,
        status: &str,
        reason: &str,
    ) -> Result<RefundEntry, String> {
        let mut entries = self.entries();
        if let Some(refund) = entries.refunds.get_mut(refund_no) {
            refund.requests += 1;
            let is_same_refund = refund.trade_no == trade_no && refund.amount_minor == amount_minor;
            return if is_same_refund {
                Ok(refund.clone())
            } else {
                Err("the number belongs to another refund".to_owned())
            };
        }

        let trade = entries.trades.get_mut(trade_no).ok_or("there is no such trade")?;
        if trade.state != State::Paid || trade.amount_minor - trade.returned_minor != amount_minor {
            return Err(format!(
                "a trade that is {:?} cannot be refunded like this",
                trade.state
            ));
        }

        trade.state = State::Refunded;
        let refund = RefundEntry {
            trade_no: trade_no.to_owned(),
            amount_minor,
            status: status.to_owned(),
            requests: 1,
            reason: reason.to_owned(),
            accepted_at: OffsetDateTime::now_utc(),
        };
        entries.refunds.insert(refund_no.to_owned(), refund.clone());
        Ok(refund)
    }

    /// Returns a refund. A refund in progress is completed by the query.
    pub(crate) fn query_refund(&self, refund_no: &str) -> Option<RefundEntry> {
        let mut entries = self.entries();
        let refund = entries.refunds.get_mut(refund_no)?;
        if refund.status == "PROCESSING" {
            refund.status = "SUCCESS".to_owned();
        }

        Some(refund.clone())
    }
}
