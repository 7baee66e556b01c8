//! Customers of the shop: each places an order, and then pays, cancels or does nothing.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use database::SqlxPool;
use order::{LatePayments, OrderId, OrderStatus};
use shop::{NewOrder, OrderError, OrderOptions};
use tokio::sync::watch;

use crate::demo::customer_mix::Behaviour;
use crate::demo::gateway::DemoGateway;
use crate::demo::visits::VisitOutcome;
use crate::failure::Failure;

/// Trade that the shop opens for an order.
pub(super) struct Trade {
    pub(super) gateway: &'static str,
    pub(super) trade_no: String,
}

/// Returns the trades of the order of customer `number`: at WeChat Pay for even numbers, and at Alipay for odd ones.
/// Every twelfth customer, and each who pays twice, opens a trade at both.
pub(super) fn trades(id: &OrderId, number: u32, behaviour: Behaviour) -> Vec<Trade> {
    let wechat = Trade { gateway: "wechat", trade_no: id.to_string() };
    // Alipay refuses hyphens in trade numbers.
    let alipay = Trade { gateway: "alipay", trade_no: id.as_str().replace('-', "_") };
    match number % 4 {
        _ if behaviour == Behaviour::PayTwice => vec![wechat, alipay],
        0 if number.is_multiple_of(12) => vec![wechat, alipay],
        1 | 3 => vec![alipay],
        _ => vec![wechat],
    }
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
    pub(super) async fn place_order(&self) -> Result<(), Failure> {
        let order = &self.order;
        let mut connection = self.pool.get().await?;
        if matches!(self.delay, Delay::UntilClosed) {
            // The order names its gateway, so that Overdue finds the late payment there, and accepts that payment,
            // which revives the order.
            let order = NewOrder { gateway: Some("wechat".to_owned()), ..order.clone() };
            let options = OrderOptions { late_payments: Some(LatePayments::Accept), ..OrderOptions::default() };
            shop::create_with(&mut connection, &order, &options).await?;
            return Ok(());
        }
        shop::create(&mut connection, order).await?;
        for Trade { gateway, trade_no } in &self.trades {
            match shop::begin_prepay(&mut connection, &order.id, gateway, Some(trade_no)).await {
                Ok(()) => {}
                // The deadline has passed on a slow machine. The attempt to pay will fail.
                Err(OrderError::Overdue { .. } | OrderError::NotPending { .. }) => return Ok(()),
                Err(error) => return Err(error.into()),
            }
            self.gateway.ledger().open(trade_no, order.amount_minor, &order.currency);
            shop::prepay_created(&mut connection, &order.id, gateway, Some(trade_no)).await?;
        }
        Ok(())
    }

    /// Waits, and then pays, cancels or does nothing.
    pub(super) async fn decide(mut self) -> Result<VisitOutcome, Failure> {
        let mut outcome_if_paid = VisitOutcome::PaidInShop;
        match &mut self.delay {
            Delay::Thinking(_) if !self.behaviour.acts() => {}
            Delay::Thinking(time) => tokio::time::sleep(*time).await,
            Delay::UntilReminder(reminded) => {
                let reminder = reminded.wait_for(|ids| ids.contains(self.order.id.as_str()));
                if !matches!(tokio::time::timeout(self.order.payment_timeout, reminder).await, Ok(Ok(_))) {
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
        let (id, mut connection) = (&self.order.id, self.pool.get().await?);
        let (changed, visit) = if self.behaviour == Behaviour::Pay {
            (shop::pay(&mut connection, id, Some(&format!("demo-payment-{id}"))).await, outcome_if_paid)
        } else {
            (shop::cancel(&mut connection, id).await, VisitOutcome::Cancelled)
        };
        match changed {
            Ok(()) => Ok(visit),
            Err(OrderError::Overdue { .. } | OrderError::NotPending { .. }) => Ok(VisitOutcome::TooLate),
            Err(error) => Err(error.into()),
        }
    }

    async fn pay_after_close(&self) -> Result<VisitOutcome, Failure> {
        tokio::time::sleep(self.order.payment_timeout).await;
        let NewOrder { id, amount_minor, currency, .. } = &self.order;
        while shop::show(&mut *self.pool.get().await?, id).await?.status == OrderStatus::Pending.as_str() {
            tokio::time::sleep(POLL_EVERY).await;
        }
        self.gateway.ledger().open(id.as_str(), *amount_minor, currency);
        self.gateway.ledger().pay(id.as_str());
        Ok(VisitOutcome::PaidLate)
    }
}
