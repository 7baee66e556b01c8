//! Gathers the current facts about a group of orders and payments, and applies the rules of `store::money::group` to
//! them.

use std::collections::HashMap;

use gateway_clients::RefundState;
use order::OrderId;
use store::StoreError;
use store::money::group::{Clearance, Decision, Funds, Group, GroupChange, GroupPayment, Row, RowState, Shown};
use store::money::{EntryChange, RefundProgress, Refunds};
use store::orders::CurrentOrder;
use support::boxed;

use super::funds::query_funds;
use super::refund_notification::{query_recorded, record_progress};
use crate::gateway::gateways::Gateways;
use crate::resolve::shared_store::SharedStore;

/// `MoneyGate` checks every refund and every decision of an operator against the shop and the gateways.
#[derive(Clone)]
pub struct MoneyGate {
    refunds: Refunds,
    store: SharedStore,
    gateways: Gateways,
}

impl MoneyGate {
    /// Returns a gate that reads orders from `store`. Without the settings of a payment's gateway, it can only wait.
    #[must_use]
    pub fn new(refunds: Refunds, store: SharedStore, gateways: Gateways) -> Self {
        Self {
            refunds,
            store,
            gateways,
        }
    }

    /// Checks an operator's decision. If the facts have changed, the entry gets its new advice.
    #[boxed]
    pub async fn check_decision(
        &self,
        order_id: &str,
        decision: Decision,
        shown: &Shown,
    ) -> Result<Clearance, StoreError> {
        let mut group = self.read(order_id).await?;
        self.query(&mut group).await?;
        let clearance = group.check_decision(decision, shown);

        let row = group.payment_with(&shown.number).and_then(GroupPayment::open_row);
        match (&clearance, row) {
            (Clearance::Doubt(reason, problem), Some(row)) => {
                let advice = EntryChange::Advise(*reason, Some(problem.clone()));
                self.apply(GroupChange::Update(row, advice)).await?;
            }
            (Clearance::Changed(_), _) => self.apply_review(&group).await?,
            _ => {}
        }
        Ok(clearance)
    }

    /// Checks a refund before its request.
    #[boxed]
    pub(super) async fn check_refund(&self, order_id: &str, refund_no: &str) -> Result<Clearance, StoreError> {
        let mut group = self.read(order_id).await?;
        self.query(&mut group).await?;
        Ok(group.check_refund(refund_no))
    }

    /// Updates the entries of an order's group. Returns false if that must be repeated, because a fact is missing.
    #[boxed]
    pub(super) async fn review(&self, order_id: &str) -> Result<bool, StoreError> {
        let mut group = self.read(order_id).await?;
        if group.needs_queries() {
            self.query(&mut group).await?;
        }

        self.apply_review(&group).await?;
        Ok(group.is_known() && !group.is_settling())
    }

    /// Returns the group with the current states of its orders.
    async fn read(&self, order_id: &str) -> Result<Group, StoreError> {
        let groups = self.refunds.groups();

        let mut states = HashMap::new();
        for order in groups.load(order_id).await?.orders {
            let state = self.read_order(&order.id).await;
            states.insert(order.id, state);
        }

        // Reading a remote order updates its copy, adds its new trades, and may move its records to another ID.
        let mut group = groups.load(order_id).await?;
        for order in &mut group.orders {
            let state = match states.remove(&order.id) {
                Some(state) => state,
                None => self.read_order(&order.id).await,
            };

            if std::mem::replace(&mut order.state, state) != order.state {
                groups.note_name(order).await?;
            }
        }
        Ok(group)
    }

    /// Reads an order. An entry without an order has a trade number in place of the ID, which may be invalid as an ID.
    async fn read_order(&self, id: &str) -> CurrentOrder {
        let Ok(id) = OrderId::new(id) else {
            return CurrentOrder::Missing;
        };

        let order = self.store.inner.current_order(&id).await;
        order.unwrap_or_else(|error| CurrentOrder::Unreadable(error.to_string()))
    }

    /// Replaces the stored funds of the payments with those that their gateways report.
    async fn query(&self, group: &mut Group) -> Result<(), StoreError> {
        for payment in group.payments.iter_mut().filter(|payment| !payment.is_refunded()) {
            let refund = payment.refund.as_ref().map(|refund| &refund.row);
            let of_refund = match refund.filter(|row| row.state == RowState::Open) {
                Some(row) => self.query_open_refund(row).await?,
                None => None,
            };

            let stored = payment.funds.clone();
            payment.funds = match of_refund {
                Some(funds) => funds,
                None => query_funds(&self.gateways, payment).await,
            };
            if payment.funds != stored {
                self.refunds.groups().note_funds(payment).await?;
            }
        }
        Ok(())
    }

    /// Returns the funds of a payment whose held or failed refund the gateway has. Its trade would show such a refund
    /// as one by the shop.
    async fn query_open_refund(&self, row: &Row) -> Result<Option<Funds>, StoreError> {
        let record = self.refunds.get(&row.number).await?;
        let client = record.as_ref().and_then(|record| self.gateways.client(&record.gateway));
        let Some((client, record)) = client.zip(record) else {
            return Ok(None);
        };

        Ok(match query_recorded(&client, &record).await {
            Ok(Some(refund)) => match refund.state {
                RefundState::NotFound => None,
                RefundState::Succeeded => Some(Funds::Returned),
                _ => Some(Funds::Contested(
                    "the gateway has an unfinished refund of it".to_owned(),
                )),
            },
            Ok(None) => None,
            Err(_) => Some(Funds::Unknown("its refund cannot be queried".to_owned())),
        })
    }

    async fn apply_review(&self, group: &Group) -> Result<(), StoreError> {
        for change in group.review() {
            self.apply(change).await?;
        }
        Ok(())
    }

    async fn apply(&self, change: GroupChange<'_>) -> Result<(), StoreError> {
        match change {
            GroupChange::List(difference) => {
                let (order, payment) = difference.parts();
                if self.refunds.groups().list(difference).await? {
                    tracing::error!(
                        order = order.id,
                        trade = payment.trade_no,
                        "an order does not match its payments; an operator must decide"
                    );
                }
            }
            GroupChange::Update(row, change) => {
                if self
                    .refunds
                    .entries()
                    .apply(&row.number, &row.revision, &change)
                    .await?
                {
                    let (order, entry) = (&row.order_id, &row.number);
                    tracing::info!(order, entry, ?change, "an entry for an operator has changed");
                }
            }
            GroupChange::PaidBack(row) => self.refunds.groups().note_paid_back(row).await?,
            GroupChange::Decide(order, payment) => self.refunds.groups().request_decision(order, payment).await?,
            GroupChange::Refunded(row) => {
                let success = RefundProgress::Succeeded(None);
                record_progress(&self.refunds, &self.gateways.metrics, &row.number, &success).await?;
            }
        }
        Ok(())
    }
}
