//! Payments whose notifications were lost. Overdue's record of their recovery is compared with the gateways' ledger.

use std::time::Duration;

use database::Client;
use gateway_sim::{State, TradeEntry};
use support::plural::{counted, counted_as};

use crate::error::DemoError;
use crate::gateway::DemoGateway;
use crate::recovered_payments::RecoveredPayment;

/// Recoveries that the ledger confirms, each as its time since the payment.
#[derive(Debug, Default)]
pub(crate) struct Recoveries {
    pub(crate) before_deadline: Vec<Duration>,
    pub(crate) at_deadline: Vec<Duration>,
    /// Number of recoveries for which the ledger has no such payment.
    pub(crate) unconfirmed: usize,
}

impl Recoveries {
    /// Reads the recoveries of the simulator's trades from Overdue's database.
    pub(crate) async fn read(client: &Client, gateway: &DemoGateway) -> Result<Self, DemoError> {
        let trades = gateway.ledger().trades();
        let trade_nos: Vec<&str> = trades.keys().map(String::as_str).collect();

        let mut recoveries = Self::default();
        for payment in crate::recovered_payments::recovered_payments(client, &trade_nos).await? {
            match trades.get(&payment.trade_no).and_then(|trade| delay(&payment, trade)) {
                Some(delay) if payment.is_early => recoveries.before_deadline.push(delay),
                Some(delay) => recoveries.at_deadline.push(delay),
                None => recoveries.unconfirmed += 1,
            }
        }

        Ok(recoveries)
    }

    /// Returns the line of the summary. `lost` is the number of payments that only Overdue could record.
    pub(crate) fn line(&self, lost: i64) -> String {
        let mut parts = vec![format!("Lost notifications: {} of {lost} recovered", self.count())];

        for (delays, when) in [(&self.before_deadline, "before"), (&self.at_deadline, "at")] {
            if let Some(longest) = delays.iter().max() {
                let seconds = longest.as_secs_f64().ceil();
                parts.push(format!(
                    "{} {when} the deadline, within {seconds} s of paying",
                    delays.len()
                ));
            }
        }
        parts.join("; ")
    }

    /// Returns a sentence unless exactly the `lost` payments were recovered.
    pub(crate) fn problem(&self, lost: i64) -> Option<String> {
        if self.unconfirmed > 0 {
            return Some(format!(
                "the gateways do not confirm {}",
                counted(self.unconfirmed, "recovered payment")
            ));
        }

        let count = self.count();
        (count != lost).then(|| {
            format!(
                "{} lost, and {} as recovered",
                counted_as(lost, "notification was", "notifications were"),
                counted_as(count, "payment counts", "payments count")
            )
        })
    }

    fn count(&self) -> i64 {
        (self.before_deadline.len() + self.at_deadline.len()) as i64
    }
}

/// Returns the time from a payment to its recovery, or `None` if the gateway does not hold this amount.
fn delay(payment: &RecoveredPayment, trade: &TradeEntry) -> Option<Duration> {
    let is_confirmed = trade.state == State::Paid && trade.amount_minor == payment.amount_minor;
    let paid_at = trade.paid_at.filter(|_| is_confirmed)?;
    Some(Duration::try_from(payment.recovered_at - paid_at).unwrap_or_default())
}
