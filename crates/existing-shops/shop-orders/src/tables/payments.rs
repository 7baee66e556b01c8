//! Payments that a gateway has received for orders in the shop's tables. Normally the shop records a payment itself,
//! because its own code does more than set the status. If the order is still pending, the shop has missed the payment,
//! and `record_missed` calls the shop's hook or payment service, or else runs the SQL of the shop file. If the
//! order is pending even then, an event asks the shop to record the payment.
//!
//! Nothing is decided here: the result is the shop's view of each payment, an input of the decision table.

use std::collections::{HashMap, HashSet};

use connector::{Lookup, OrderError, PayResult};
use order::OrderId;
use shop_types::{MissedPayment, Recording, ShopRecord, ShopStatus, ShopView, Trade};
use store::StoreError;
use store::orders::{Actor, PaidWith, Payment};

use super::hooks::{HookSession, PaymentAttempts, hold_back};
use super::reading::{Orders, Reading};
use super::{TableBackend, store_error};
use crate::ShopService;
use crate::backend::{OrderBackend as _, ShopReply};

impl TableBackend {
    /// Returns the shop's view of each payment. If an order is still pending, Overdue first tries to record its payment
    /// at the shop.
    pub(super) async fn observe_payments(
        &self,
        payments: &[Payment],
        by: &Actor,
    ) -> Result<ShopReply<PayResult>, StoreError> {
        let ids: Vec<OrderId> = payments.iter().map(|payment| payment.id.clone()).collect();
        let Reading {
            mut now, mut orders, ..
        } = self.read(&ids).await?;

        let is_missed = |payment: &&Payment| has_status(&orders, &payment.id, ShopStatus::Pending);
        let mut missed: Vec<&Payment> = payments.iter().filter(is_missed).collect();
        let mut attempts = PaymentAttempts::default();
        if !missed.is_empty() {
            attempts = self.record_missed(&missed, &orders, by).await?;
            Reading { now, orders, .. } = self.read(&ids).await?;

            missed.retain(|payment| has_status(&orders, &payment.id, ShopStatus::Pending));
            missed.retain(|payment| attempts.get(&payment.id).is_none_or(Result::is_ok));
            self.table.announce_unrecorded(&missed).await?;
        }

        let paid: Vec<OrderId> = ids
            .into_iter()
            .filter(|id| has_status(&orders, id, ShopStatus::Paid))
            .collect();
        let paid_with = self.connector.paid_with(&paid).await.map_err(store_error)?;

        let mut results = HashMap::new();
        for payment @ Payment { id, .. } in payments {
            let result = self.shop_view(payment, orders.get(id), attempts.remove(id), paid_with.get(id));
            results.insert(id.clone(), result);
        }

        Ok(ShopReply {
            now,
            results,
            partial_failure: None,
        })
    }

    /// Returns the payment that the row of a paid order names.
    pub(super) async fn read_paid_with(&self, id: &OrderId) -> Result<PaidWith, StoreError> {
        let ids = std::slice::from_ref(id);
        let Some(number) = self.connector.paid_with(ids).await.map_err(store_error)?.remove(id) else {
            return Ok(PaidWith::Unnamed);
        };

        let mut named = self.connector.trades(ids).await.map_err(store_error)?;
        named.retain(|(_, trade)| trade.trade_no == number);

        let unqueried = &self.connector.profile().unqueried_gateways;
        if !named.is_empty() && named.iter().all(|(_, trade)| unqueried.contains(&trade.gateway)) {
            return Ok(PaidWith::Unqueried);
        }
        Ok(PaidWith::Number(number))
    }

    /// Returns the shop's view of one payment. `attempt` is the result of `record_missed`, and `paid_with` the number
    /// that the shop has recorded.
    fn shop_view(
        &self,
        payment: &Payment,
        order: Option<&Lookup>,
        attempt: Option<Result<ShopRecord, OrderError>>,
        paid_with: Option<&String>,
    ) -> PayResult {
        let order = match order {
            Some(Ok(order)) => order,
            Some(Err(OrderError::Invalid(mistake))) => return Err(OrderError::Rejected(mistake.clone())),
            Some(Err(error)) => return Err(error.clone()),
            None => return Err(OrderError::NotFound),
        };

        // A delay does not matter if the order has ended meanwhile.
        let attempt = match order.status {
            ShopStatus::Pending | ShopStatus::Unclassified => attempt.transpose()?,
            _ => attempt.and_then(Result::ok),
        };

        let named = identify_payment(
            paid_with.map(String::as_str),
            payment,
            &order.trades().cloned().collect::<Vec<_>>(),
            &self.connector.profile().unqueried_gateways,
        );
        // A hook also returns 200 if another payment came first.
        let may_be_other = self.hooks.payment.is_some() && !matches!(named, ShopRecord::This | ShopRecord::Unknown);

        let record = match (order.status, attempt) {
            (ShopStatus::Pending, Some(ShopRecord::Accepted) | None) => {
                ShopRecord::Failed("it was recorded, but the order still waits".to_owned())
            }
            (ShopStatus::Pending, Some(failure)) => failure,
            (ShopStatus::Paid, Some(ShopRecord::Accepted)) if !may_be_other => ShopRecord::Accepted,
            (ShopStatus::Paid, _) if named == ShopRecord::Unknown && self.connector.profile().names_payments => {
                ShopRecord::Unnamed
            }
            (ShopStatus::Paid, _) => named,
            _ => ShopRecord::Unknown,
        };

        Ok(ShopView {
            status: order.status,
            record,
        })
    }

    /// Records payments that the shop has missed, if it offers a way. An order that has ended in the meantime
    /// may have no result.
    async fn record_missed(
        &self,
        payments: &[&Payment],
        orders: &Orders,
        by: &Actor,
    ) -> Result<PaymentAttempts, StoreError> {
        if let Some(hook) = &self.hooks.payment {
            let session = HookSession::new(hook, &*self.connector, &self.hook_calls);
            return session.pay(payments, orders).await;
        }

        let mut payments = payments.to_vec();
        let mut attempts = match self.hooks.close {
            Some(_) => hold_back(&self.hook_calls, &mut payments).await?,
            None => PaymentAttempts::default(),
        };

        let records = self.record_without_hook(&payments, by).await;
        attempts.extend(records.into_iter().map(|(id, record)| (id, Ok(record))));
        Ok(attempts)
    }

    async fn record_without_hook(&self, payments: &[&Payment], by: &Actor) -> HashMap<OrderId, ShopRecord> {
        if let Some(service) = &self.payment_service {
            return record_by_service(service, payments, by).await;
        }
        if self.connector.profile().records_payments {
            return self.record_by_statements(payments).await;
        }

        payments
            .iter()
            .map(|payment| (payment.id.clone(), ShopRecord::Unsupported))
            .collect()
    }

    async fn record_by_statements(&self, payments: &[&Payment]) -> HashMap<OrderId, ShopRecord> {
        let mut results = HashMap::new();
        for payment in payments {
            let Payment { id, receipt, .. } = payment;
            let missed = MissedPayment {
                id: id.clone(),
                trade: Trade {
                    gateway: payment.gateway.clone(),
                    trade_no: payment.trade_no.clone(),
                },
                transaction_id: receipt.transaction_id.clone(),
                paid_at: receipt.paid_at,
                amount_minor: receipt.amount.minor,
            };

            let result = match self.connector.record_payment(&missed).await {
                Ok(Recording::Paid(paid)) if paid.contains(id) => ShopRecord::Accepted,
                Ok(Recording::Paid(_)) => continue,
                Ok(Recording::Excluded) => ShopRecord::Excluded,
                Err(error) => ShopRecord::Failed(format!("it cannot be recorded: {error}")),
            };
            results.insert(id.clone(), result);
        }
        results
    }
}

/// Determines which payment has paid an order, given the number that the shop has recorded (`paid_with`). Without a
/// number, a trade at an unqueried gateway, such as the shop's wallet, may have paid it.
fn identify_payment(paid_with: Option<&str>, payment: &Payment, trades: &[Trade], unqueried: &[String]) -> ShopRecord {
    let mut internal = trades
        .iter()
        .filter(|trade| trade.gateway != payment.gateway && unqueried.contains(&trade.gateway))
        .map(|trade| &trade.trade_no)
        .filter(|number| **number != payment.trade_no);

    match paid_with {
        Some(number) if number == payment.trade_no || number == payment.receipt.transaction_id => ShopRecord::This,
        Some(number) if internal.any(|other| other == number) => ShopRecord::Internal(number.to_owned()),
        Some(number) => ShopRecord::Other(Some(number.to_owned())),
        None => internal
            .next()
            .map_or(ShopRecord::Unknown, |number| ShopRecord::Other(Some(number.clone()))),
    }
}

async fn record_by_service(service: &ShopService, payments: &[&Payment], by: &Actor) -> HashMap<OrderId, ShopRecord> {
    let payments: Vec<Payment> = payments.iter().copied().cloned().collect();
    let reply = service.pay(&payments, &HashSet::new(), by).await;

    payments
        .iter()
        .map(|payment| (payment.id.clone(), service_result(&reply, &payment.id)))
        .collect()
}

/// Returns whether the service has recorded the payment of one order, or why it has not.
fn service_result(reply: &Result<ShopReply<PayResult>, StoreError>, id: &OrderId) -> ShopRecord {
    let reason = match reply {
        Ok(reply) => match reply.results.get(id) {
            Some(Ok(view)) if view.record == ShopRecord::Accepted => return ShopRecord::Accepted,
            Some(Err(
                OrderError::Rejected(reason)
                | OrderError::Later(reason)
                | OrderError::Blocked(reason)
                | OrderError::Malformed(reason),
            )) => reason.clone(),
            _ => "it does not accept the payment".to_owned(),
        },
        Err(error) => error.to_string(),
    };

    ShopRecord::Failed(format!("the shop's service has not recorded it: {reason}"))
}

fn has_status(orders: &Orders, id: &OrderId, status: ShopStatus) -> bool {
    matches!(orders.get(id), Some(Ok(order)) if order.status == status)
}

#[cfg(test)]
mod tests {
    use order::{Money, Receipt};
    use shop_types::ShopRecord::{Internal, Other, This, Unknown};

    use super::*;

    #[test]
    fn a_wallet_payment_is_certain_only_if_the_shop_names_it() {
        let amount = Money {
            minor: 1999,
            currency: "CNY".into(),
        };
        let receipt = Receipt {
            transaction_id: "4200".into(),
            paid_at: None,
            amount,
            combined: false,
        };
        let payment = Payment {
            id: OrderId::new("1").unwrap(),
            gateway: "wechat".into(),
            trade_no: "A".into(),
            receipt,
            refund_no: String::new(),
            payer: None,
            is_accepted: false,
        };

        for (paid_with, (gateway, trade_no), expected) in [
            (Some("A"), ("wallet", "B"), This),
            (Some("4200"), ("wallet", "B"), This),
            (Some("B"), ("wallet", "B"), Internal("B".into())),
            (Some("B"), ("alipay", "B"), Other(Some("B".into()))),
            (Some("typo"), ("wallet", "B"), Other(Some("typo".into()))),
            (None, ("wallet", "B"), Other(Some("B".into()))),
            (None, ("wallet", "A"), Unknown),
            (None, ("alipay", "B"), Unknown),
        ] {
            let other = [Trade {
                gateway: gateway.into(),
                trade_no: trade_no.into(),
            }];
            assert_eq!(
                identify_payment(paid_with, &payment, &other, &["wallet".into()]),
                expected,
                "{paid_with:?} {other:?}"
            );
        }
    }
}
