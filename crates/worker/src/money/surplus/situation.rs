//! The order of a payment as it is now, together with Overdue's records of its other payments.

use order::OrderId;
use store::{CurrentOrder, OtherPayment, PaidWith, PaymentContext, RefundRecord, Refunds, StoreError};

use crate::resolve::shared_store::SharedStore;

/// Facts about the order of a refund or entry.
#[derive(Debug, Clone)]
pub(crate) struct Situation {
    pub(crate) order: CurrentOrder,
    /// Other orders of a joint payment.
    pub(crate) joint_orders: Vec<CurrentOrder>,
    pub(crate) context: PaymentContext,
    /// True if the order names the payment of the refund or entry as its own.
    pub(crate) is_named: bool,
}

impl Situation {
    /// Reads the order first, because that updates the copy of a remote order.
    pub(crate) async fn read(refunds: &Refunds, store: &SharedStore, row: &RefundRecord) -> Result<Self, StoreError> {
        let mut order = read_order(store, &row.order_id).await;
        let number = match &order {
            CurrentOrder::Paid(PaidWith::Number(number)) => Some(number.as_str()),
            _ => None,
        };
        let context = refunds.context(&row.refund_no, number).await?;
        if context.order_id != row.order_id {
            order = CurrentOrder::Unreadable("its ID belongs to a new order".to_owned());
        }

        let mut joint_orders = Vec::new();
        for id in &context.joint_orders {
            joint_orders.push(read_order(store, id).await);
        }

        let names_it = |name: &String| *name == row.trade_no || Some(name) == row.transaction_id.as_ref();
        let is_named = context.paid_with.as_ref().is_some_and(names_it);
        Ok(Self {
            order,
            joint_orders,
            context,
            is_named,
        })
    }

    /// Returns true if this is a joint payment, and another of its orders has not ended.
    pub(crate) fn serves_other_order(&self) -> bool {
        let has_ended = |order: &CurrentOrder| matches!(order, CurrentOrder::Ended | CurrentOrder::Missing);
        !self.joint_orders.iter().all(has_ended)
    }

    /// Returns true if the order names a payment, and it is another one.
    pub(crate) fn names_other(&self) -> bool {
        self.context.paid_with.is_some() && !self.is_named
    }

    /// Returns true if the order names a payment that no gateway has reported, such as cash.
    pub(crate) fn names_unreported(&self) -> bool {
        self.order == CurrentOrder::Paid(PaidWith::Unqueried) || (self.names_other() && self.kept_payments().is_empty())
    }

    /// Returns the other payment that the order names or, if it names none, all that Overdue does not refund.
    pub(crate) fn kept_payments(&self) -> Vec<&OtherPayment> {
        let is_kept = |other: &&OtherPayment| match &self.context.paid_with {
            Some(name) => *name == other.transaction_id || *name == other.trade_no,
            None => !other.has_refund,
        };
        self.context.others.iter().filter(is_kept).collect()
    }
}

/// Reads an order. An entry without an order has a trade number in place of the ID, which may be invalid as an ID.
async fn read_order(store: &SharedStore, id: &str) -> CurrentOrder {
    let Ok(id) = OrderId::new(id) else {
        return CurrentOrder::Missing;
    };

    let order = store.inner.current_order(&id).await;
    order.unwrap_or_else(|error| CurrentOrder::Unreadable(error.to_string()))
}
