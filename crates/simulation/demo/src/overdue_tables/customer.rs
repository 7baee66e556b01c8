//! Customers of the shop: each places an order, and then pays, cancels or does nothing.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use database::{SqlxConnection, SqlxPool};
use order::{LatePayments, OrderId, OrderStatus};
use shop::{NewOrder, OrderError, OrderOptions};
use tokio::sync::watch;

use crate::customer_mix::Behaviour;
use crate::error::DemoError;
use crate::gateway::DemoGateway;
use crate::visits::VisitOutcome;

const ALIPAY: &str = "alipay";
const STRIPE: &str = "stripe";

/// Trade that the shop opens for an order.
pub(super) struct Trade {
    pub(super) gateway: &'static str,
    pub(super) trade_no: String,
}

/// Returns the trades of the order of customer `number`. Customers take turns at WeChat Pay, a PaymentIntent of Stripe,
/// Alipay and a Checkout Session of Stripe. Every twelfth customer, and each who pays twice, also opens the next one.
pub(super) fn trades(id: &OrderId, number: u32, behaviour: Behaviour) -> Vec<Trade> {
    // The trade numbers of Alipay and Stripe cannot contain hyphens.
    let name = id.as_str().replace('-', "_");
    let trade = |turn: u32| match turn % 4 {
        0 => Trade {
            gateway: "wechat",
            trade_no: id.to_string(),
        },
        1 => Trade {
            gateway: STRIPE,
            trade_no: format!("pi_{name}"),
        },
        2 => Trade {
            gateway: ALIPAY,
            trade_no: name.clone(),
        },
        _ => Trade {
            gateway: STRIPE,
            trade_no: format!("cs_{name}"),
        },
    };

    // Behaviours repeat every 30 customers. The extra turn per round lets each behaviour meet each kind of trade.
    let first = number + number / 30;
    let has_two = behaviour == Behaviour::PayTwice || number.is_multiple_of(12);
    let last = if has_two { first + 1 } else { first };
    (first..=last).map(trade).collect()
}

/// Time until a customer pays or cancels.
pub(super) enum Delay {
    Thinking(Duration),
    /// The customer waits until the order is among those whose reminders have arrived.
    UntilReminder(watch::Receiver<HashSet<String>>),
    /// The customer opens the gateway's page only after the order was closed. The payment succeeds because the trade
    /// did not exist at the close, so Overdue could not close the trade.
    UntilClosed,
}

/// Customer with an order and a plan.
pub(super) struct Customer {
    pub(super) pool: SqlxPool,
    pub(super) gateway: Arc<DemoGateway>,
    pub(super) order: NewOrder,
    pub(super) behaviour: Behaviour,
    pub(super) delay: Delay,
    pub(super) trades: Vec<Trade>,
}

/// Time after which a customer who pays late checks again whether the order is closed.
const POLL_EVERY: Duration = Duration::from_millis(500);

impl Customer {
    /// Creates the order and its trades.
    pub(super) async fn place_order(&self) -> Result<(), DemoError> {
        let order = &self.order;
        let mut connection = self.pool.get().await?;

        if matches!(self.delay, Delay::UntilClosed) {
            // The order names its gateway, so that Overdue finds the late payment there, and accepts that payment,
            // which revives the order.
            let order = NewOrder {
                gateway: Some("wechat".to_owned()),
                ..order.clone()
            };
            let options = OrderOptions {
                late_payments: Some(LatePayments::Accept),
                ..OrderOptions::default()
            };

            shop::create_with(&mut connection, &order, &options).await?;
            return Ok(());
        }

        shop::create(&mut connection, order).await?;

        for trade in &self.trades {
            match self.open_trade(&mut connection, trade).await {
                Ok(()) => {}
                // The deadline has passed on a slow machine. The attempt to pay will fail.
                Err(OrderError::Overdue { .. } | OrderError::NotPending { .. }) => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Creates a trade at its gateway and records it, in the order that is safe for that gateway.
    async fn open_trade(&self, connection: &mut SqlxConnection, trade: &Trade) -> Result<(), OrderError> {
        let Trade { gateway, trade_no } = trade;
        let order = &self.order;
        let ledger = self.gateway.ledger();

        // Stripe assigns the ID, so the shop creates the trade first, and closes it if the record is rejected.
        if *gateway == STRIPE {
            ledger.open(trade_no, order.amount_minor, &order.currency);
            let recorded = shop::begin_prepay(connection, &order.id, gateway, Some(trade_no)).await;
            if recorded.is_err() {
                ledger.close(trade_no);
            }
            return recorded;
        }

        shop::begin_prepay(connection, &order.id, gateway, Some(trade_no)).await?;
        if *gateway == ALIPAY {
            self.gateway.open_at_alipay(trade_no, order.amount_minor);
        } else {
            ledger.open(trade_no, order.amount_minor, &order.currency);
        }
        shop::prepay_created(connection, &order.id, gateway, Some(trade_no)).await?;
        Ok(())
    }

    /// Waits, and then pays, cancels or does nothing.
    pub(super) async fn decide(mut self) -> Result<VisitOutcome, DemoError> {
        let mut outcome_if_paid = VisitOutcome::PaidInShop;
        match &mut self.delay {
            Delay::Thinking(_) if !self.behaviour.acts() => {}
            Delay::Thinking(time) => tokio::time::sleep(*time).await,
            Delay::UntilReminder(reminded) => {
                let reminder = reminded.wait_for(|ids| ids.contains(self.order.id.as_str()));
                let result = tokio::time::timeout(self.order.payment_timeout, reminder).await;
                if !matches!(result, Ok(Ok(_))) {
                    return Ok(VisitOutcome::TooLate);
                }
                outcome_if_paid = VisitOutcome::PaidAfterReminder;
            }
            Delay::UntilClosed => return self.pay_after_close().await,
        }

        // A customer who does not pay at a gateway has no payments, and passes this check.
        let mut payments = self.trades.iter().take(self.behaviour.payments());
        if !payments.all(|trade| self.gateway.ledger().pay(&trade.trade_no)) {
            return Ok(VisitOutcome::TooLate);
        }
        if !self.behaviour.acts_in_shop() {
            return Ok(VisitOutcome::Done);
        }

        let id = &self.order.id;
        let mut connection = self.pool.get().await?;
        let result = if self.behaviour == Behaviour::Pay {
            let transaction_id = format!("demo-payment-{id}");
            shop::pay(&mut connection, id, Some(&transaction_id))
                .await
                .map(|()| outcome_if_paid)
        } else {
            shop::cancel(&mut connection, id)
                .await
                .map(|()| VisitOutcome::Cancelled)
        };

        match result {
            Ok(outcome) => Ok(outcome),
            Err(OrderError::Overdue { .. } | OrderError::NotPending { .. }) => Ok(VisitOutcome::TooLate),
            Err(error) => Err(error.into()),
        }
    }

    async fn pay_after_close(&self) -> Result<VisitOutcome, DemoError> {
        tokio::time::sleep(self.order.payment_timeout).await;

        let NewOrder {
            id,
            amount_minor,
            currency,
            ..
        } = &self.order;
        while shop::show(&mut *self.pool.get().await?, id).await?.status == OrderStatus::Pending.as_str() {
            tokio::time::sleep(POLL_EVERY).await;
        }

        self.gateway.ledger().open(id.as_str(), *amount_minor, currency);
        self.gateway.ledger().pay(id.as_str());
        Ok(VisitOutcome::PaidLate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::customer_mix::behaviour;

    #[test]
    fn each_behaviour_meets_each_kind_of_trade() {
        let id = OrderId::new("a-1").unwrap();

        for wanted in (0..30).map(behaviour).filter(|behaviour| behaviour.has_trade()) {
            let customers = (0..120).filter(|number| behaviour(*number) == wanted);
            let first: HashSet<String> = customers
                .map(|number| trades(&id, number, wanted).remove(0).trade_no)
                .collect();

            assert_eq!(
                first,
                ["a-1", "a_1", "pi_a_1", "cs_a_1"].map(str::to_owned).into(),
                "{wanted:?}"
            );
        }
    }
}
