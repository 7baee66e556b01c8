//! Handles the HTTP requests by which a gateway reports a payment or a refund. To *credit* a trade is to record its
//! payment for its order.
//!
//! A notification is verified and its payments are stored. `credit_trade` then finds the orders of each trade, and
//! `credit` checks the trade against one order and records the payment. After an error, the gateway sends the
//! notification again.

use std::time::{Duration, Instant};

use gateway_clients::{Acknowledgement, Notification, NotifiedTrade, Refund};
use http::HeaderMap;
use order::{GatewayAnswer, OrderId, OrderStatus, PaymentFacts, PaymentState, Step, TradeState, Verdict, next_step};
use shop_types::GatewayName;
use store::money::{Refunds, Trades};
use store::monitoring::OrderStep;
use store::orders::{
    Actor, ItemReply, LoadedOrder, Mismatch, Payment, PaymentOutcome, Reply, TradeFinding, TradeNote, UnmatchedPayment,
};
use support::boxed;
use time::OffsetDateTime;

use super::changed_trades::ChangedTrades;
use super::notification_outcome::{NotificationError, NotificationOutcome};
use super::notified_trade::{expected_payment, has_money, is_recorded_before_change, past_payment, received};
use super::parsed_notification::{ParsedNotification, parse_own_notification};
use super::refund_notification::{notified_progress, queried_progress, record_progress};
use crate::gateway::close_protocol::describe_trade;
use crate::gateway::gateway_client::{CallKind, GatewayClient};
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_response::{NO_SUCH_ORDER, mismatch_of, older_payment, payment_of};
use crate::resolve::shared_store::SharedStore;

/// `Notifications` handles the notifications of payment gateways. Payments are recorded in the same way as those that a
/// worker finds with a query.
#[derive(Clone)]
pub struct Notifications {
    gateways: Gateways,
    store: SharedStore,
    trades: Trades,
    refunds: Refunds,
    changed: ChangedTrades,
}

/// Time after a payment during which its notification gets an error if Overdue has no copy of the remote order yet. The
/// gateway then repeats the notification, and in most cases the order falls due and is copied within this time. WeChat
/// Pay repeats a notification for 24 hours and 4 minutes
/// (<https://pay.weixin.qq.com/wiki/doc/apiv3/apis/chapter3_2_5.shtml>), Alipay for about 25 hours.
const REMOTE_ORDER_WAIT: Duration = Duration::from_hours(23);

/// Time after a payment during which its notification is rejected if its order does not exist, because the shop's
/// transaction may still be open. Gateways repeat notifications for a day.
const COMMIT_WAIT: Duration = Duration::from_mins(10);

impl Notifications {
    /// Returns a handler for the notifications of these gateways.
    #[must_use]
    pub fn new(gateways: Gateways, store: SharedStore, trades: Trades, refunds: Refunds) -> Self {
        let changed = ChangedTrades::new(&store, &gateways, trades.clone());
        Self {
            gateways,
            store,
            trades,
            refunds,
            changed,
        }
    }

    /// Verifies the signature of a notification, decrypts it, and records the payment or refund that it reports.
    /// Notifications may arrive repeatedly and in any order, because the order's status decides under a lock. After an
    /// error, the gateway must send the notification again, even if some of its trades were recorded.
    #[boxed]
    pub async fn handle(
        &self,
        gateway: &str,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<NotificationOutcome, NotificationError> {
        let clients = self.gateways.clients_of(gateway);
        if clients.is_empty() {
            return Err(NotificationError::UnknownGateway(gateway.to_owned()));
        }

        let siblings = self.gateways.siblings_of(gateway);
        let parsed = parse_own_notification(&clients, &siblings, headers, body)
            .await
            .map_err(NotificationError::Rejected)?;

        // A query at another account may have found this payment first. It is then decided there.
        if let (client, Notification::Trade { trade_no, trade }) = &parsed[0]
            && let Some(transaction_id) = trade.transaction_id.as_ref().filter(|_| !siblings.is_empty())
            && self
                .trades
                .is_received_elsewhere(&client.name, trade_no, transaction_id)
                .await?
        {
            return Ok(NotificationOutcome::Nothing);
        }
        self.store_payments(&parsed[0]).await?;

        let (client, notification) = self.select_account(parsed).await?;
        let client = client.as_ref();
        match notification {
            Notification::Trade { trade_no, trade } => {
                let notified = NotifiedTrade {
                    trade_no,
                    other_no: None,
                    trade,
                };
                self.credit_trade(client, &notified).await
            }
            Notification::Trades(trades) => self.credit_trades(client, &trades).await,
            Notification::Refund { refund_no, refund } => self.record_refund(client, &refund_no, Some(&refund)).await,
            Notification::RefundChanged { refund_no } => self.record_refund(client, &refund_no, None).await,
            Notification::TradeChanged {
                trade_numbers,
                may_be_paid,
            } => self.changed.settle(client, &trade_numbers, may_be_paid).await,
            Notification::Other(_) => Ok(NotificationOutcome::Nothing),
        }
    }

    /// Returns the response that the gateway expects to a notification that was accepted.
    #[must_use]
    pub fn acknowledgement(&self, gateway: &str, notification: &[u8]) -> Option<Acknowledgement> {
        self.gateways
            .clients_of(gateway)
            .first()
            .map(|client| client.gateway.acknowledgement(notification))
    }

    /// Stores the payments of a notification, before their orders are loaded.
    async fn store_payments(&self, (client, notification): &ParsedNotification) -> Result<(), NotificationError> {
        let trades = match notification.clone() {
            Notification::Trade { trade_no, trade } => vec![NotifiedTrade {
                trade_no,
                other_no: None,
                trade,
            }],
            Notification::Trades(trades) => trades,
            _ => return Ok(()),
        };

        for notified in trades.iter().filter(|notified| has_money(&notified.trade)) {
            let id = self.orders_of(&client.name, notified).await?.pop();
            let wait = match id {
                Some(_) => Duration::ZERO,
                None if self.trades.orders_are_remote().await? => REMOTE_ORDER_WAIT,
                None => COMMIT_WAIT,
            };
            self.store
                .inner
                .receive_payments(&[received(client, id, notified)], wait)
                .await?;

            let refunded_minor = notified.trade.refunded_minor;
            if refunded_minor > 0 {
                let follow_ups = self.refunds.follow_ups();
                follow_ups
                    .note_refunded(&client.name, &notified.trade_no, refunded_minor)
                    .await?;
            }
        }
        Ok(())
    }

    /// Returns the client of the account that sent the notification. Several clients accept the signature if their
    /// payment services share a secret. Each account is then queried, and the first that has the trade is chosen.
    async fn select_account(
        &self,
        mut parsed: Vec<ParsedNotification>,
    ) -> Result<ParsedNotification, NotificationError> {
        if parsed.len() > 1
            && let (_, Notification::Trade { trade_no, .. }) = &parsed[0]
        {
            let trade_no = trade_no.clone();
            for (position, (client, _)) in parsed.iter().enumerate() {
                let trade = client
                    .call(CallKind::Query, &trade_no, client.gateway.query(&trade_no))
                    .await;
                match trade {
                    Ok(trade) if trade.state == TradeState::NotFound => {}
                    Ok(_) => return Ok(parsed.swap_remove(position)),
                    Err(_) => return Err(NotificationError::NotSeenYet(trade_no)),
                }
            }
        }
        Ok(parsed.swap_remove(0))
    }

    /// Records the end of a refund. `refund` is `None` if the notification has no state.
    async fn record_refund(
        &self,
        client: &GatewayClient,
        refund_no: &str,
        refund: Option<&Refund>,
    ) -> Result<NotificationOutcome, NotificationError> {
        let gateway = GatewayName(&client.name).current();
        let record = self.refunds.get(refund_no).await?;
        let Some(record) = record.filter(|record| GatewayName(&record.gateway).current() == gateway) else {
            return Ok(NotificationOutcome::Nothing);
        };

        let progress = match refund {
            Some(refund) => notified_progress(client, &record, refund).await,
            None => queried_progress(client, &record)
                .await
                .map_err(|_| NotificationError::RefundUnclear(refund_no.to_owned()))?,
        };
        let Some(progress) = progress else {
            return Ok(NotificationOutcome::Nothing);
        };

        record_progress(&self.refunds, &self.gateways.metrics, refund_no, &progress).await?;
        Ok(NotificationOutcome::Refund)
    }

    /// Handles every trade of a notification. If one of them fails, the gateway sends all of them again.
    async fn credit_trades(
        &self,
        client: &GatewayClient,
        trades: &[NotifiedTrade],
    ) -> Result<NotificationOutcome, NotificationError> {
        let mut outcomes = Vec::with_capacity(trades.len());
        for notified in trades {
            outcomes.push(self.credit_trade(client, notified).await);
        }
        NotificationOutcome::of_all(outcomes)
    }

    /// Finds the orders of a trade, and credits each.
    async fn credit_trade(
        &self,
        client: &GatewayClient,
        notified: &NotifiedTrade,
    ) -> Result<NotificationOutcome, NotificationError> {
        let arrived = Instant::now();

        let mut outcomes = Vec::new();
        for id in self.orders_of(&client.name, notified).await? {
            outcomes.push(self.credit_order(client, id, notified).await);
        }
        if outcomes.is_empty() {
            outcomes.push(self.credit_unseen_order(client, notified).await);
        }

        for outcome in outcomes.iter().flatten() {
            if let NotificationOutcome::Credited(id, _) | NotificationOutcome::Mismatch(id, _) = outcome {
                let trade = describe_trade(&notified.trade);
                let detail = format!("trade {}: {trade}; {}", notified.trade_no, outcome.describe());
                client.log_step_at(OrderStep::Notified, arrived, id, &detail);
            }
        }
        NotificationOutcome::of_all(outcomes)
    }

    async fn credit_order(
        &self,
        client: &GatewayClient,
        id: OrderId,
        notified: &NotifiedTrade,
    ) -> Result<NotificationOutcome, NotificationError> {
        // Given the gateway's name, `sync` returns a payment at that gateway even if the shop has recorded none.
        let loaded = self
            .store
            .inner
            .sync(std::slice::from_ref(&id), Some(&client.name))
            .await?;

        // If the shop has given the ID to a new order, the load has moved the trade to the earlier one.
        let is_remote = matches!(loaded.items.get(&id), Some(ItemReply::Done(order)) if order.revision.is_some());
        if is_remote && !self.orders_of(&client.name, notified).await?.contains(&id) {
            return Err(NotificationError::Later(id, "its ID belongs to a new order".to_owned()));
        }

        self.credit(client, id, loaded, notified).await
    }

    /// Records the payment of a trade as unmatched, because it cannot be credited.
    async fn reject(
        &self,
        client: &GatewayClient,
        id: Option<OrderId>,
        notified: &NotifiedTrade,
        mismatch: Mismatch,
        problem: &str,
    ) -> Result<NotificationOutcome, NotificationError> {
        let is_refunded = notified.trade.state == TradeState::Refunded || notified.trade.refunded_minor > 0;
        let mismatch = match mismatch {
            Mismatch::Returned | Mismatch::Outdated => mismatch,
            _ if is_refunded => Mismatch::Refunded,
            _ => mismatch,
        };

        let payment = received(client, id.clone(), notified);
        let unmatched = UnmatchedPayment {
            payment,
            mismatch,
            problem: problem.to_owned(),
        };
        if has_money(&notified.trade) && !self.store.record_unmatched(&unmatched).await? {
            return Ok(NotificationOutcome::Nothing);
        }

        match id {
            Some(id) => Ok(NotificationOutcome::Mismatch(id, unmatched.problem)),
            None => Ok(NotificationOutcome::UnknownOrder),
        }
    }

    /// Returns the orders of a trade, by the trade's number or else by its second number `other_no`.
    async fn orders_of(&self, gateway: &str, notified: &NotifiedTrade) -> Result<Vec<OrderId>, NotificationError> {
        let orders = self.trades.orders_of(gateway, &notified.trade_no).await?;

        match &notified.other_no {
            Some(other_no) if orders.is_empty() => Ok(self.trades.orders_of(gateway, other_no).await?),
            _ => Ok(orders),
        }
    }

    /// Credits a trade that is not in the database. If the shop's service has an order whose ID is the trade's number,
    /// the order is loaded from there. It is credited only if the shop confirms the payment, because the trade may
    /// belong to another order.
    async fn credit_unseen_order(
        &self,
        client: &GatewayClient,
        notified: &NotifiedTrade,
    ) -> Result<NotificationOutcome, NotificationError> {
        let NotifiedTrade {
            trade_no,
            other_no,
            trade,
        } = notified;
        if let Ok(id) = OrderId::new(other_no.as_ref().unwrap_or(trade_no)) {
            let loaded = self.store.inner.sync(std::slice::from_ref(&id), None).await?;
            let is_this = |payment: &PaymentFacts| payment.gateway == client.name && payment.trade_no == *trade_no;
            let may_be_its_order = match loaded.items.get(&id) {
                Some(ItemReply::Done(loaded)) => loaded.facts.payments.iter().any(is_this),
                Some(ItemReply::Unknown) => false,
                // If the order cannot be read now, `credit` returns the error that makes the gateway retry.
                _ => true,
            };
            if may_be_its_order {
                return self.credit(client, id, loaded, notified).await;
            }
        }

        let age = trade.paid_at.map(|at| OffsetDateTime::now_utc() - at);
        let may_appear = if self.trades.orders_are_remote().await? {
            // A shop's payment service may omit the time of the payment. Its notification then always gets an error,
            // and the service decides how long to repeat it.
            age.is_none_or(|age| age < REMOTE_ORDER_WAIT)
        } else {
            age.is_some_and(|age| age < COMMIT_WAIT)
        };
        if may_appear {
            return Err(NotificationError::NotSeenYet(trade_no.clone()));
        }

        let mismatch = past_payment(trade, false).unwrap_or(Mismatch::UnknownOrder);
        self.reject(client, None, notified, mismatch, NO_SUCH_ORDER).await
    }

    /// Checks a trade against its loaded order. Records the payment if the trade is paid and matches the order.
    async fn credit(
        &self,
        client: &GatewayClient,
        id: OrderId,
        mut loaded: Reply<LoadedOrder>,
        notified: &NotifiedTrade,
    ) -> Result<NotificationOutcome, NotificationError> {
        let NotifiedTrade { trade_no, trade, .. } = notified;
        let gateway = &client.name;
        let order = match loaded.items.remove(&id) {
            Some(ItemReply::Done(loaded)) => loaded,
            Some(ItemReply::Unknown) => {
                return self
                    .reject(client, None, notified, Mismatch::UnknownOrder, NO_SUCH_ORDER)
                    .await;
            }
            Some(ItemReply::Rejected(detail)) => return Err(NotificationError::Later(id, detail)),
            _ => return Err(NotificationError::Later(id, "it is in use".to_owned())),
        };

        let LoadedOrder { facts, trades, .. } = &order;
        if is_recorded_before_change(&facts.payments, gateway, trade_no) {
            return Ok(NotificationOutcome::Nothing);
        }

        let has_ended = facts.status != OrderStatus::Pending;
        let is_recorded = trades
            .iter()
            .any(|trade| trade.gateway == *gateway && trade.trade_no == *trade_no);
        if has_ended
            && has_money(trade)
            && let Some(mismatch) = past_payment(trade, is_recorded)
        {
            return self.reject(client, Some(id), notified, mismatch, "").await;
        }

        let expected = match expected_payment(&facts.payments, gateway, trade_no) {
            Ok(expected) => expected,
            Err(detail) => {
                return self
                    .reject(client, Some(id), notified, Mismatch::Invalid, &detail)
                    .await;
            }
        };

        // The payment is on record, so Overdue or the shop has made this refund, and no operator is needed.
        if trade.state == TradeState::Refunded && expected.state == PaymentState::Paid {
            return Ok(NotificationOutcome::Nothing);
        }

        // The close protocol validates the notified trade as if it were the response to a query.
        let response = GatewayAnswer::Trade {
            trade,
            after_close: false,
        };
        let receipt = match next_step(&expected, &client.rules, &response, OffsetDateTime::now_utc()) {
            Step::Conclude(Verdict::Paid(receipt)) => receipt,
            Step::Conclude(Verdict::Person { reason, detail, .. }) => {
                let mismatch = mismatch_of(reason, &trade.money(), &expected);
                return self.reject(client, Some(id), notified, mismatch, &detail).await;
            }
            step => {
                if expected.state == PaymentState::Open && facts.payments.contains(&expected) {
                    let note = unpaid_trade_note(id, gateway, trade_no, &step);
                    self.store.inner.record_trade_notes(&[note]).await?;
                }
                return Ok(NotificationOutcome::Nothing);
            }
        };

        if let Some(older) = older_payment(&id, &order, &expected, &receipt, loaded.time.now()) {
            return self
                .reject(client, Some(id), notified, older.mismatch, &older.problem)
                .await;
        }

        let payment = Payment {
            payer: client.payer(trade),
            ..payment_of(&id, gateway, trade_no, receipt)
        };
        self.pay(client, id, payment, notified).await
    }

    /// Records a payment that matches its order.
    async fn pay(
        &self,
        client: &GatewayClient,
        id: OrderId,
        payment: Payment,
        notified: &NotifiedTrade,
    ) -> Result<NotificationOutcome, NotificationError> {
        let actor = Actor::on_timeout("notification");
        let mut paid = self.store.inner.pay(&[payment], &actor, None).await?;

        match paid.items.remove(&id) {
            Some(ItemReply::Done(outcome)) => {
                let metrics = &self.gateways.metrics;
                if matches!(outcome, PaymentOutcome::Paid | PaymentOutcome::Revived) {
                    metrics.paid_by_notification.inc();
                }
                if outcome == PaymentOutcome::Revived {
                    metrics.revived.inc();
                }
                Ok(NotificationOutcome::Credited(id, outcome))
            }
            Some(ItemReply::Unknown) => {
                self.reject(client, None, notified, Mismatch::UnknownOrder, NO_SUCH_ORDER)
                    .await
            }
            Some(ItemReply::Rejected(detail) | ItemReply::Locked(detail)) => Err(NotificationError::Later(id, detail)),
            _ => Err(NotificationError::Later(id, "it cannot be changed yet".to_owned())),
        }
    }
}

/// Returns the note that an unpaid trade exists or has expired, which the shop may not have recorded.
fn unpaid_trade_note(id: OrderId, gateway: &str, trade_no: &str, step: &Step) -> TradeNote {
    let finding = match step {
        Step::Conclude(Verdict::Unpaid) => TradeFinding::Gone,
        _ => TradeFinding::Exists,
    };

    TradeNote {
        id,
        gateway: gateway.to_owned(),
        trade_no: trade_no.to_owned(),
        finding,
        exists: true,
        next_query: None,
    }
}
