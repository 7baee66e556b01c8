//! Validates the named orders, and assigns them to the tests by their status.

use std::sync::Arc;

use connector::{Hook, HookAction, HookTest, HookTestRequest, KnownTrade};
use order::{Deadline, Money, OrderId, Receipt};
use shop_types::ShopStatus;
use support::finding::{Code, Finding};
use time::{Duration, OffsetDateTime};

use crate::compare::orders::require_order;
use crate::compare::stop::Stop;
use crate::driver::Connection;
use crate::orders::{OrderRow, Schema, excluded, read};

/// Problem of an order that is paid and cancelled, and the fix if ordinary paid orders look like that.
pub(super) const PAID_AND_CANCELLED: &str = "meets `paid`, but also has the status that `cancelled` names";
pub(super) const NAME_SHARED_STATUS: &str = "if payments set that status too, name it in `paid`, as in \
    `status in ('paid', 'closed') and paid_at is not null`, and exclude paid orders from `cancelled`";

/// Tests to run, and those for which no order was named.
pub(super) struct Plan {
    /// Time of the database before the first call.
    pub(super) start: OffsetDateTime,
    pub(super) steps: Vec<Step>,
    /// Tests without which the hook cannot pass.
    pub(super) missing: Vec<Finding>,
    /// Tests that are only recommended.
    pub(super) optional: Vec<Finding>,
}

/// One test with its order.
pub(super) struct Step {
    pub(super) test: HookTest,
    pub(super) order: NamedOrder,
    pub(super) hook: Arc<dyn Hook>,
    pub(super) action: HookAction,
}

/// Order as it was before the first call.
#[derive(Clone)]
pub(super) struct NamedOrder {
    pub(super) id: OrderId,
    pub(super) amount: Money,
    status: ShopStatus,
    trades: Vec<KnownTrade>,
}

impl Plan {
    /// Reads the named orders. Fails if one of them cannot be used.
    pub(super) async fn read(
        connection: &mut Connection,
        schema: Schema<'_>,
        request: HookTestRequest<'_>,
    ) -> Result<Self, Stop> {
        let mut orders: Vec<NamedOrder> = Vec::new();
        for id in request.ids {
            if orders.iter().any(|order| order.id == *id) {
                return Err(unsuitable(id, "is named twice", "name each order once"));
            }
            orders.push(NamedOrder::read(connection, schema, id).await?);
        }

        let mut plan = Self {
            start: connection.read_clock().await?,
            steps: Vec::new(),
            missing: Vec::new(),
            optional: Vec::new(),
        };
        plan.assign(&orders, request)?;

        let is_used = |id: &OrderId| plan.steps.iter().any(|step| step.order.id == *id);
        if let Some(id) = request.ids.iter().find(|id| !is_used(id)) {
            return Err(unsuitable(id, "is not needed for any test", "leave it out"));
        }

        let payments = plan.steps.iter().filter(|step| step.test == HookTest::Payment);
        let to_pay: Vec<_> = payments.map(|step| step.order.id.clone()).collect();
        if let Some(id) = excluded(connection, schema, &to_pay).await?.iter().next() {
            let advice = "for the payment, name an order that meets `only`";
            return Err(unsuitable(id, "is excluded by `only`", advice));
        }

        Ok(plan)
    }

    /// Adds the tests. Those that change an order precede the others of their hook, because they show how long the
    /// shop's jobs take.
    fn assign(&mut self, orders: &[NamedOrder], request: HookTestRequest<'_>) -> Result<(), Stop> {
        let with_status = |status| orders.iter().filter(move |order| order.status == status);
        let mut waiting = with_status(ShopStatus::Pending);
        let mut paid = with_status(ShopStatus::Paid).next();
        let mut cancelled: Vec<_> = with_status(ShopStatus::Closed).collect();
        let hooks = request.hooks;

        if let Some(hook) = &hooks.close {
            let first = waiting.next();
            let second = waiting.next();
            cancelled.extend(first.into_iter().chain(second));

            self.add_close(HookTest::Close, hook, first);
            self.add_close(HookTest::RepeatedClose, hook, first.or(cancelled.first().copied()));
            self.add_close(HookTest::ConcurrentCloses, hook, second);
        }

        if let Some(hook) = &hooks.payment {
            let to_pay = waiting.next();
            paid = paid.or(to_pay);

            if to_pay.is_none() && hooks.close.is_some() {
                self.optional.push(without_order(HookTest::Payment));
            } else {
                self.add_payment(HookTest::Payment, hook, to_pay)?;
                self.add_payment(HookTest::RepeatedPayment, hook, to_pay.or(paid))?;
            }
        }

        if let Some(hook) = &hooks.close {
            self.add_close(HookTest::CloseOfPaid, hook, paid);
        }
        if let Some(hook) = &hooks.payment {
            cancelled.sort_by_key(|order| order.trades.is_empty());
            self.add_payment(HookTest::PaymentOfCancelled, hook, cancelled.first().copied())?;
        }

        Ok(())
    }

    fn add_close(&mut self, test: HookTest, hook: &Arc<dyn Hook>, order: Option<&NamedOrder>) {
        let Some(order) = order else {
            self.missing.push(without_order(test));
            return;
        };

        // Each test has another deadline, and thus another request ID, so that it tests the check of the status even
        // if the hook drops duplicates.
        let deadline = Deadline::at(self.start + Duration::SECOND * test as u8);
        self.add(test, hook, order, HookAction::Close(deadline, order.trades.clone()));
    }

    fn add_payment(&mut self, test: HookTest, hook: &Arc<dyn Hook>, order: Option<&NamedOrder>) -> Result<(), Stop> {
        let Some(order) = order else {
            self.missing.push(without_order(test));
            return Ok(());
        };

        // A hook may ignore an unknown trade, so a made-up one would prove nothing.
        let Some(KnownTrade { trade, .. }) = order.trades.iter().max_by_key(|known| known.is_checked).cloned() else {
            let advice = "start its payment in the shop without completing it, and check `trades` under [orders]";
            return Err(unsuitable(&order.id, "has no trade to test a payment with", advice));
        };

        // Each test has another transaction, because a unique index or an equal value would hide a missing check.
        let number = test as u8;
        let receipt = Receipt {
            transaction_id: format!("overdue-test-{}-{number}", self.start.unix_timestamp()),
            paid_at: Some(self.start),
            amount: order.amount.clone(),
            combined: false,
        };

        self.add(test, hook, order, HookAction::Pay(trade, receipt, None));
        Ok(())
    }

    fn add(&mut self, test: HookTest, hook: &Arc<dyn Hook>, order: &NamedOrder, action: HookAction) {
        self.steps.push(Step {
            test,
            order: order.clone(),
            hook: Arc::clone(hook),
            action,
        });
    }
}

impl Step {
    /// Returns true if the hook must change the order.
    pub(super) fn settles(&self) -> bool {
        matches!(
            self.test,
            HookTest::Close | HookTest::ConcurrentCloses | HookTest::Payment
        )
    }

    /// Returns the status that the order must have before the call.
    pub(super) fn status_before(&self) -> ShopStatus {
        if self.settles() {
            ShopStatus::Pending
        } else {
            self.status_after()
        }
    }

    /// Returns the status that the order must have after the call.
    pub(super) fn status_after(&self) -> ShopStatus {
        match self.test {
            HookTest::Payment | HookTest::RepeatedPayment | HookTest::CloseOfPaid => ShopStatus::Paid,
            HookTest::Close | HookTest::RepeatedClose | HookTest::ConcurrentCloses | HookTest::PaymentOfCancelled => {
                ShopStatus::Closed
            }
        }
    }

    /// Returns a finding about this test.
    pub(super) fn finding(&self, code: Code, problem: impl Into<String>, advice: impl Into<String>) -> Finding {
        Finding::new(code, self.test.name(), problem, advice)
    }
}

impl NamedOrder {
    async fn read(connection: &mut Connection, schema: Schema<'_>, id: &OrderId) -> Result<Self, Stop> {
        let snapshot = read(connection, schema, std::slice::from_ref(id)).await?;
        let found = snapshot.orders();
        let order = require_order(id, found.get(id))?;

        if order.row.is_paid_and_cancelled {
            let advice = format!("name another order; {NAME_SHARED_STATUS}");
            return Err(unsuitable(id, PAID_AND_CANCELLED, &advice));
        }
        if order.status == ShopStatus::Unclassified {
            let problem = "must meet exactly one of `waiting`, `paid` and `cancelled`";
            return Err(unsuitable(id, problem, "name another order, or correct the file"));
        }

        let may_wait = |other: &OrderId| snapshot.valid_row(other).is_none_or(OrderRow::is_waiting);
        if let Some(other) = snapshot.rows.keys().find(|other| *other != id && may_wait(other)) {
            let problem = format!("shares a trade with order {other}, which the hook might change with it");
            return Err(unsuitable(id, &problem, "name orders that each have their own payment"));
        }

        Ok(Self {
            id: id.clone(),
            amount: order.amount.clone(),
            status: order.status,
            trades: KnownTrade::all_of(order, &snapshot.unqueried_gateways),
        })
    }
}

fn unsuitable(id: &OrderId, problem: &str, advice: &str) -> Stop {
    Stop::not_verified(format!("order {id} {problem}"), advice)
}

fn without_order(test: HookTest) -> Finding {
    let advice = match test {
        HookTest::Close | HookTest::RepeatedClose => "name a pending order",
        HookTest::ConcurrentCloses => "name two pending orders with the same customer and items",
        HookTest::Payment | HookTest::RepeatedPayment => "name one more pending order, whose payment was started",
        HookTest::CloseOfPaid => "name a paid order",
        HookTest::PaymentOfCancelled => "name a cancelled order",
    };

    Finding::new(Code::HookNotTested, test.name(), "no order was named for it", advice)
}
