//! A check has three steps:
//!
//! 1. It syncs the order, and creates its timeout. Every request does this itself, before any limit applies, because a
//!    shop may announce a change in no other way.
//! 2. It queries the open trades without closing them, unless another check has just done so.
//! 3. It stores a payment, or passes a due order to the passive close.
//!
//! Checks share only the money that they find, because "unpaid" may be outdated by the time of the next request.

use std::sync::Arc;
use std::time::Duration;

use database::ServerTime;
use order::{OrderId, OrderStatus, PaymentState, Verdict};
use shop_types::ShopStatus;
use store::StoreError;
use store::orders::order_checks::{CheckedPayment, OrderChecks, OrderPreview, QueryClaim};
use store::orders::{ItemReply, LoadedOrder};
use support::boxed;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use tracing::Instrument as _;

use super::finding::Finding;
use super::report::{CheckError, CheckReport, ReadOnly};
use crate::early::trade_search::{Priority, TradeSearch};
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_response::TradeResponse;
use crate::resolve::passive_close::PassiveClose;
use crate::resolve::shared_store::SharedStore;

/// `OrderChecker` queries the gateway about an order on request, and settles the order if it is paid or due.
#[derive(Clone)]
pub struct OrderChecker {
    passive: PassiveClose,
    store: SharedStore,
    gateways: Gateways,
    preview: Arc<dyn OrderPreview>,
    checks: OrderChecks,
    query_permits: Arc<Semaphore>,
    /// False if workers must sync and settle the orders.
    settles: bool,
}

/// An order as a check has read it.
#[derive(Clone)]
struct Reading {
    id: OrderId,
    order: LoadedOrder,
    time: ServerTime,
    read_only: Option<ReadOnly>,
}

/// Maximum number of orders whose trades are queried at the same time. It leaves most of a gateway's simultaneous calls
/// to closes.
const QUERIES_MAX: usize = 16;

/// Time limit for the queries of one order.
const QUERY_TIME_MAX: Duration = Duration::from_secs(30);

/// Number of reads of an order that changes while it is read, and the pause between them.
const READS_MAX: u32 = 4;
const READ_PAUSE: Duration = Duration::from_millis(200);

impl OrderChecker {
    /// Returns a checker that settles orders through `passive`, which must use the same store and gateways.
    #[must_use]
    pub fn new(
        passive: &PassiveClose,
        store: &SharedStore,
        gateways: &Gateways,
        preview: Arc<dyn OrderPreview>,
        checks: OrderChecks,
    ) -> Self {
        Self {
            passive: passive.clone(),
            store: store.clone(),
            gateways: gateways.clone(),
            preview,
            checks,
            query_permits: Arc::new(Semaphore::new(QUERIES_MAX)),
            settles: true,
        }
    }

    /// Returns a checker that changes no order, for a process without the privileges. It stores the payments that it
    /// finds, and a worker records them.
    #[must_use]
    pub fn without_settling(self) -> Self {
        Self { settles: false, ..self }
    }

    /// Checks an order. Waits at most `wait` for gateways and for the close, which then continue in the background.
    ///
    /// # Errors
    /// If the order cannot be read, or the database fails. The order may then have no timeout.
    #[boxed]
    pub async fn check(&self, id: &OrderId, wait: Duration) -> Result<CheckReport, CheckError> {
        let mut reading = self.read_and_schedule(id).await?;
        if reading.read_only.is_none() && (reading.order.shop_status() == ShopStatus::Paid || reading.is_overdue()) {
            self.checks.request_review(id).await?;
        }

        let until = Instant::now() + wait;
        let fresh = match Finding::without_query(&reading.order) {
            Some(finding) => {
                self.close_if_due(&reading, until).await;
                Some(finding)
            }
            None => self.query_unless_throttled(&reading, until).await?,
        };

        let is_throttled = fresh.is_none();
        let mut finding = fresh.unwrap_or_else(|| Finding::unknown("the gateway was queried a moment ago"));
        if finding.payment == CheckedPayment::Unknown
            && let Some(found) = self.checks.found_payment(id, reading.order.facts.deadline).await?
        {
            finding = found.into();
        }

        // If the second read fails, the first still gives a valid report.
        if !is_throttled && reading.may_be_settled(&finding) {
            reading = self.read(id).await.unwrap_or(reading);
        }

        let Finding { payment, problem } = self.with_records(finding, &reading).await?;
        let is_paused = reading.order.is_paused;
        let has_time_left = is_paused && self.checks.is_payable(id, reading.order.facts.deadline).await?;
        Ok(CheckReport {
            id: id.clone(),
            status: reading.order.shop_status(),
            deadline: reading.order.facts.deadline,
            is_overdue: reading.is_overdue() && !has_time_left,
            is_paused,
            payment,
            is_throttled,
            problem,
            read_only: reading.read_only,
        })
    }

    /// Runs only the first step of a check, and returns the order's status. `None` means that the order is pending but
    /// must not change, as when it is on hold.
    #[boxed]
    pub async fn sync(&self, id: &OrderId) -> Result<Option<ShopStatus>, CheckError> {
        let reading = self.read_and_schedule(id).await?;
        let status = reading.order.shop_status();

        Ok((status != ShopStatus::Pending || reading.read_only.is_none()).then_some(status))
    }

    /// Queries the started trades for at most `wait`, and updates their state and expiry in `order`. Nothing is stored.
    #[boxed]
    pub async fn refresh_trades(&self, id: &OrderId, order: &mut LoadedOrder, wait: Duration) {
        let search = TradeSearch {
            gateways: &self.gateways,
            priority: Priority::Spare,
            until: Instant::now() + wait,
        };
        let responses = search.query(id, order, |_| true).await;

        for trade in &mut order.facts.payments {
            let Some(response) = responses
                .iter()
                .find(|response| response.query.payment.is_of_trade(trade))
            else {
                continue;
            };

            trade.payable_until = response.observed.expires_at.or(trade.payable_until);
            if response.verdict == Verdict::Unpaid {
                trade.state = PaymentState::Closed;
            }
        }
    }

    /// Returns the passive close through which this checker settles orders.
    #[must_use]
    pub fn passive(&self) -> &PassiveClose {
        &self.passive
    }

    /// Corrects a finding by the order's records, and by its entries.
    async fn with_records(&self, finding: Finding, reading: &Reading) -> Result<Finding, StoreError> {
        let finding = finding.with_records(&reading.order);

        let seems_unpaid = matches!(finding.payment, CheckedPayment::Unpaid | CheckedPayment::NoTrade);
        if seems_unpaid && self.checks.has_payment_entry(&reading.id, &reading.order).await? {
            return Ok(Finding::not_credited("see `overdue order show`"));
        }

        let seems_paid = finding.payment == CheckedPayment::Paid && reading.order.shop_status() != ShopStatus::Paid;
        if seems_paid && self.checks.has_only_resolved_payments(&reading.id).await? {
            return Ok(Finding::not_credited("an operator has resolved its problem"));
        }
        Ok(finding)
    }

    async fn read_and_schedule(&self, id: &OrderId) -> Result<Reading, CheckError> {
        let reading = self.read(id).await?;
        if reading.needs_timeout() {
            self.checks.create_timeout(id).await?;
        }
        Ok(reading)
    }

    async fn read(&self, id: &OrderId) -> Result<Reading, CheckError> {
        for _ in 0..READS_MAX {
            if let Some(reading) = self.try_read(id).await? {
                return Ok(reading);
            }
            tokio::time::sleep(READ_PAUSE).await;
        }

        Err(CheckError::Busy(id.clone(), "it is in use; try again".to_owned()))
    }

    /// Syncs the order, or only reads it if it must not change. Returns `None` if it is being changed.
    async fn try_read(&self, id: &OrderId) -> Result<Option<Reading>, CheckError> {
        // The store of a dry run would return the status that the order would have without the dry run.
        let (mut reply, read_only) = if self.gateways.settings.is_watching {
            (self.preview.preview(id).await?, Some(ReadOnly::DryRun))
        } else if let Some(reply) = self.preview.preview_if_old(id).await? {
            (reply, Some(ReadOnly::OldOrder))
        } else if !self.settles {
            (self.preview.preview(id).await?, None)
        } else {
            (self.store.inner.sync(std::slice::from_ref(id), None).await?, None)
        };

        match reply.items.remove(id) {
            Some(ItemReply::Done(order)) => Ok(Some(Reading {
                id: id.clone(),
                time: reply.time,
                read_only: read_only.or(order.hold.map(|_| ReadOnly::OldOrder)),
                order,
            })),
            Some(ItemReply::Unknown) => Err(CheckError::UnknownOrder(id.clone())),
            Some(ItemReply::Locked(reason)) => Err(CheckError::Busy(id.clone(), reason)),
            Some(ItemReply::Rejected(reason)) => Err(CheckError::Invalid(id.clone(), reason)),
            Some(ItemReply::Changed | ItemReply::Later(_)) | None => Ok(None),
        }
    }

    /// Queries and settles the order in a task, and returns what that has found by the time `until`. Returns `None` if
    /// the last query is too recent.
    async fn query_unless_throttled(&self, reading: &Reading, until: Instant) -> Result<Option<Finding>, StoreError> {
        let Some(claim) = self.checks.claim_query(&reading.id).await? else {
            return Ok(None);
        };

        let permit = Arc::clone(&self.query_permits).acquire_owned();
        let Ok(Ok(permit)) = tokio::time::timeout_at(until, permit).await else {
            return Ok(Some(Finding::unknown("too many orders are being checked")));
        };

        let (sender, found) = watch::channel(Finding::unknown("the gateway has not responded yet"));
        let checker = self.clone();
        let reading = reading.clone();
        let work = async move {
            let responses = checker.query_trades(&reading).await;
            drop(permit);

            let finding = Finding::of_responses(&reading.order, &responses);
            let payment = finding.payment;
            sender.send_replace(finding);

            let settled = checker.settle(&reading, &responses, payment, claim, until).await;
            settled
                .inspect_err(|error| tracing::warn!(%error, order = %reading.id, "cannot store the result of a check"))
        };

        if let Ok(Ok(settled)) = tokio::time::timeout_at(until, tokio::spawn(work.in_current_span())).await {
            settled?;
        }
        Ok(Some(found.borrow().clone()))
    }

    async fn query_trades(&self, reading: &Reading) -> Vec<TradeResponse> {
        let search = TradeSearch {
            gateways: &self.gateways,
            priority: Priority::Normal,
            until: Instant::now() + QUERY_TIME_MAX,
        };
        search.query_payable(&reading.id, &reading.order).await
    }

    /// Stores the result of a query, and acts on it.
    async fn settle(
        &self,
        reading: &Reading,
        responses: &[TradeResponse],
        payment: CheckedPayment,
        claim: QueryClaim,
        until: Instant,
    ) -> Result<(), StoreError> {
        let Reading { id, order, .. } = reading;
        if payment == CheckedPayment::Unknown {
            return Ok(());
        }

        // The shop's own callback gets some time to record each payment first.
        let mut time_left = None;
        if reading.read_only.is_none() {
            for received in responses.iter().filter_map(TradeResponse::received_payment) {
                time_left = time_left.max(Some(self.store.inner.store_found_payment(&received).await?));
            }
        }
        self.checks
            .record_payment(id, order.facts.deadline, claim, payment)
            .await?;

        if self.settles && time_left == Some(Duration::ZERO) {
            self.passive.record_found_payment(id, until - Instant::now()).await;
        } else if payment == CheckedPayment::Unpaid {
            self.close_if_due(reading, until).await;
        }
        Ok(())
    }

    async fn close_if_due(&self, reading: &Reading, until: Instant) {
        if self.settles && reading.read_only.is_none() && reading.is_overdue() && !reading.order.is_paused {
            self.passive
                .settle_if_due(&reading.id, None, until - Instant::now())
                .await;
        }
    }
}

impl Reading {
    fn is_overdue(&self) -> bool {
        self.order.facts.status == OrderStatus::Pending && self.order.facts.deadline.is_past(self.time.now())
    }

    /// Returns true if a worker has to close the order, or the trades that it has left open.
    fn needs_timeout(&self) -> bool {
        let facts = &self.order.facts;
        let has_work = match facts.status {
            OrderStatus::Pending => !facts.deadline.is_never(),
            _ => facts.payable().next().is_some(),
        };

        has_work && self.read_only.is_none()
    }

    /// Returns true if a check with this finding may have changed the order's status.
    fn may_be_settled(&self, finding: &Finding) -> bool {
        let has_new_money = finding.payment.has_money() && self.order.facts.status != OrderStatus::Paid;
        self.read_only.is_none() && (has_new_money || self.is_overdue())
    }
}
