//! Payments that a gateway has received for orders in the shop's tables. Normally the shop records a payment itself,
//! because its own code does more than set the status. If the order is still pending, the shop has missed the payment,
//! and `record_missed` uses the first of these ways that is configured:
//!
//! 1. It calls the shop's payment service.
//! 2. It runs the SQL for payments from the shop file.
//! 3. It publishes an event, and the order stays pending until the shop records the payment.

use std::collections::{HashMap, HashSet};

use mysql::{LoadedShopOrder, ShopPayment, ShopTrade};
use order::{OrderId, OrderStatus};
use store::{Actor, ItemReply, OrderStore as _, Payment, StoreError};

use super::{ShopTables, store_error};
use crate::shop::{NoVerdict, Outcome, Settled, Shop as _};

/// Facts that Overdue has recorded about an order before its payment.
struct Recorded {
    /// True if another payment has paid the order.
    is_paid_by_another: bool,
    /// True if Overdue has closed the order.
    is_closed: bool,
}

impl Recorded {
    /// Returns the outcome of a payment, from these facts and from `order`, which is the order's current state at the
    /// shop. `obstacle` is the reason why a missed payment could not be recorded.
    fn outcome(&self, payment: &Payment, order: Option<&LoadedShopOrder>, obstacle: Option<&String>) -> Outcome {
        let Payment { gateway, trade_no, .. } = payment;
        let status = match order {
            Some(LoadedShopOrder::Order(order)) => order.status,
            Some(LoadedShopOrder::Blocked(why)) => return Outcome::Locked(why.clone()),
            Some(LoadedShopOrder::Unusable(mistake)) => return Outcome::Refused(mistake.clone()),
            None => return Outcome::Unknown,
        };
        match status {
            OrderStatus::Paid if self.is_paid_by_another => Outcome::Twice,
            OrderStatus::Pending => {
                Outcome::Locked(obstacle.cloned().unwrap_or_else(|| {
                    format!("payment {trade_no} at {gateway} was recorded, but the order still waits")
                }))
            }
            // A payment for an order that Overdue has closed is late, even if the shop has marked the order as paid
            // since, because its stock was released. In that case the refund waits for an operator
            // (`OrderStore::is_paid_after_close`).
            _ if self.is_closed => Outcome::Late,
            OrderStatus::Paid => Outcome::Done(None),
            // The shop has ended the order itself, so an operator decides. An automatic refund could be wrong: if
            // `paid` in the shop file lacks one of the shop's statuses, a paid order looks cancelled.
            OrderStatus::Cancelled | OrderStatus::Closed => Outcome::Refused(format!(
                "{gateway} has received payment {trade_no}, but the shop has ended the order without it: \
                 refund it at the gateway, or correct `paid` in the shop file"
            )),
        }
    }
}

impl ShopTables {
    /// Returns the outcome of each payment. If an order is still pending, the shop has missed its payment: Overdue then
    /// tries to record it at the shop, and loads the order again.
    pub(super) async fn settle_payments(&self, payments: &[Payment], by: &Actor) -> Result<Settled, StoreError> {
        let ids: Vec<OrderId> = payments.iter().map(|payment| payment.id.clone()).collect();
        let (mut now, mut orders) = self.database.load(&ids).await.map_err(store_error)?;
        let status = |orders: &HashMap<_, _>, id| match orders.get(id) {
            Some(LoadedShopOrder::Order(order)) => Some(order.status),
            _ => None,
        };
        let missed: Vec<&Payment> =
            payments.iter().filter(|payment| status(&orders, &payment.id) == Some(OrderStatus::Pending)).collect();
        let mut obstacles = HashMap::new();
        if !missed.is_empty() {
            obstacles = self.record_missed(&missed, by).await?;
            let ids: Vec<OrderId> = missed.iter().map(|payment| payment.id.clone()).collect();
            let again = self.database.load(&ids).await.map_err(store_error)?;
            now = again.0;
            orders.extend(again.1);
        }
        let closed = self.closed_by_overdue(&ids).await?;
        let paid_by = self.table.paying_transactions(ids.iter()).await?;
        let verdict = |payment: &Payment| {
            let id = &payment.id;
            let recorded = Recorded {
                is_paid_by_another: paid_by.get(id).is_some_and(|paid| *paid != payment.receipt.transaction_id),
                is_closed: closed.contains(id),
            };
            (id.clone(), Ok(recorded.outcome(payment, orders.get(id), obstacles.get(id))))
        };
        Ok(Settled { now, verdicts: payments.iter().map(verdict).collect(), partial_failure: None })
    }

    async fn closed_by_overdue(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
        let kept = self.table.store().load(ids, None).await?.items.into_iter();
        let closed = kept.filter_map(|(id, reply)| match reply {
            ItemReply::Done(order) if order.facts.status == OrderStatus::Closed => Some(id),
            _ => None,
        });
        Ok(closed.collect())
    }

    /// Records payments that the shop has missed, in one of the three ways that the header of this file lists. Returns
    /// the reason for each order whose payment is still not recorded.
    async fn record_missed(&self, payments: &[&Payment], by: &Actor) -> Result<HashMap<OrderId, String>, StoreError> {
        let mut obstacles = HashMap::new();
        if let Some(service) = &self.payment_service {
            let payments: Vec<Payment> = payments.iter().map(|payment| (*payment).clone()).collect();
            let settled = service.pay(&payments, &HashSet::new(), by).await;
            let verdicts = settled.map(|settled| settled.verdicts);
            for Payment { id, trade_no, .. } in &payments {
                let why = match verdicts.as_ref().map(|verdicts| verdicts.get(id)) {
                    Ok(Some(Ok(Outcome::Done(_)))) => continue,
                    Ok(Some(Ok(Outcome::Refused(why) | Outcome::Later(why) | Outcome::Locked(why)))) => why.clone(),
                    Ok(Some(Err(NoVerdict::Garbled(why)))) => why.clone(),
                    Ok(_) => "it does not accept the payment".to_owned(),
                    Err(error) => error.to_string(),
                };
                obstacles.insert(id.clone(), format!("the shop's service has not recorded payment {trade_no}: {why}"));
            }
        } else if self.database.records_payments() {
            for Payment { id, gateway, trade_no, receipt, .. } in payments {
                let trade = ShopTrade { gateway: gateway.clone(), trade_no: trade_no.clone() };
                let payment = ShopPayment {
                    id: id.clone(),
                    trade,
                    transaction_id: receipt.transaction_id.clone(),
                    paid_at: receipt.paid_at,
                    amount_minor: receipt.amount.minor,
                };
                if let Err(error) = self.database.record_payment(&payment).await {
                    obstacles
                        .insert(id.clone(), format!("payment {trade_no} at {gateway} cannot be recorded: {error}"));
                }
            }
        } else {
            self.table.announce_unrecorded(payments).await?;
            obstacles.extend(payments.iter().map(|Payment { id, gateway, trade_no, .. }| {
                let why = format!("{gateway} has received payment {trade_no}, but the shop has not recorded it");
                (id.clone(), why)
            }));
        }
        Ok(obstacles)
    }
}
