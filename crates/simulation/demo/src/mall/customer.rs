//! Customers of the simulated macrozheng/mall shop. All pay at Alipay, because mall has no other gateway.

use std::sync::Arc;
use std::time::Duration;

use mall_sim::{Mall, NewOrder};

use crate::customer_mix::Behaviour;
use crate::error::DemoError;
use crate::gateway::DemoGateway;
use crate::visits::VisitOutcome;

/// Customer with an order and a plan.
pub(super) struct Customer {
    pub(super) mall: Mall,
    pub(super) gateway: Arc<DemoGateway>,
    /// ID of the order.
    pub(super) id: u64,
    pub(super) order: NewOrder,
    pub(super) behaviour: Behaviour,
    /// Time until the customer pays or cancels.
    pub(super) thinking_time: Duration,
}

/// Time after which a customer who pays late checks again whether the order is closed.
const POLL_EVERY: Duration = Duration::from_millis(300);

impl Customer {
    /// Waits, and then pays, cancels or does nothing.
    pub(super) async fn decide(self) -> Result<VisitOutcome, DemoError> {
        match self.behaviour {
            Behaviour::Nothing => Ok(VisitOutcome::Done),
            Behaviour::IgnoreGateway => {
                self.open_trade();
                Ok(VisitOutcome::Done)
            }
            Behaviour::Cancel => {
                tokio::time::sleep(self.thinking_time).await;
                if self.mall.cancel(self.id).await? {
                    Ok(VisitOutcome::Cancelled)
                } else {
                    Ok(VisitOutcome::TooLate)
                }
            }
            Behaviour::Pay => {
                if !self.pay().await {
                    return Ok(VisitOutcome::TooLate);
                }

                // The shop records the payment, as on Alipay's notification. If the deadline has passed meanwhile,
                // Overdue may have recovered it already.
                if self.mall.record_payment(self.id).await? {
                    Ok(VisitOutcome::PaidInShop)
                } else {
                    Ok(VisitOutcome::Done)
                }
            }
            Behaviour::PayAtGateway => {
                if self.pay().await {
                    Ok(VisitOutcome::Done)
                } else {
                    Ok(VisitOutcome::TooLate)
                }
            }
            // Customers of mall pay late instead of paying twice or after a cancel, which also causes a refund.
            Behaviour::CancelAndPayAtGateway | Behaviour::PayTwice => self.pay_after_close().await,
        }
    }

    fn open_trade(&self) {
        self.gateway.open_at_alipay(&self.order.number, self.order.amount_minor);
    }

    /// Opens the trade, and pays it some time later. Returns false if it was closed before.
    async fn pay(&self) -> bool {
        self.open_trade();
        tokio::time::sleep(self.thinking_time).await;
        self.gateway.ledger().pay(&self.order.number)
    }

    /// Opens Alipay's page only after the order was closed, and pays. The payment succeeds because the trade did not
    /// exist when the order closed, so Overdue could not close the trade.
    async fn pay_after_close(&self) -> Result<VisitOutcome, DemoError> {
        while self.mall.is_waiting(self.id).await? {
            tokio::time::sleep(POLL_EVERY).await;
        }

        self.open_trade();
        self.gateway.ledger().pay(&self.order.number);
        Ok(VisitOutcome::Done)
    }
}
