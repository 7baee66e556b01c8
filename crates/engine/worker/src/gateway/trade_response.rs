//! Input and result of the close protocol for one trade, as the resolver keeps them during a batch. The verdict is the
//! protocol's conclusion, such as paid or unpaid. A note is a fact about an unpaid trade that the order store records.

use std::collections::{HashMap, HashSet};

use gateway_clients::refund_no;
use order::{
    Deadline, GatewayReport, OrderFacts, OrderId, OrderStatus, ParkReason, PaymentFacts, PaymentState, Receipt,
    ReportedPayment, TradeState, Verdict,
};
use shop_types::{GatewayName, PayerId};
use store::orders::{
    Creation, LoadedOrder, Mismatch, Payment, ReceivedPayment, RecordedTrade, TradeClose, TradeFinding, TradeNote,
    UnmatchedPayment,
};
use time::OffsetDateTime;

use super::urgency::Urgency;

/// `TradeQuery` names a trade whose state a gateway is to report, with the facts of its order that the response depends
/// on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TradeQuery {
    pub(crate) id: OrderId,
    pub(crate) deadline: Deadline,
    /// Creation of the order, which changes if another order takes its ID.
    pub(crate) creation: Option<Creation>,
    pub(crate) payment: PaymentFacts,
    pub(crate) queried_at: OffsetDateTime,
    /// True if the gateway has reported the trade before.
    pub(crate) is_seen: bool,
    /// True if the gateway has reported another trade of the order before.
    pub(crate) is_other_seen: bool,
    /// True if an unpaid trade is to be closed. It is false while the customer may still pay: the order is not due, is
    /// paused, or is unclassified.
    pub(crate) closes: bool,
    /// True if a transient error is retried immediately.
    pub(crate) retries: bool,
    pub(crate) urgency: Urgency,
    /// True if the order was pending when the query was planned.
    pub(crate) is_pending: bool,
    /// True if all orders of the trade have certainly ended unpaid, so that an authorization is released.
    pub(crate) is_abandoned: bool,
    /// Trades of the order under which a payment was received.
    pub(crate) received: Vec<RecordedTrade>,
}

impl TradeQuery {
    /// Returns a query to close a trade about which the gateway has reported nothing yet.
    pub(crate) fn new(id: OrderId, deadline: Deadline, payment: PaymentFacts, queried_at: OffsetDateTime) -> Self {
        Self {
            id,
            deadline,
            creation: None,
            payment,
            queried_at,
            is_seen: false,
            is_other_seen: false,
            closes: true,
            retries: true,
            urgency: Urgency::Normal,
            is_pending: true,
            is_abandoned: false,
            received: Vec::new(),
        }
    }

    /// Returns the attempt to close the trade, if the order is to close afterwards.
    pub(crate) fn trade_close(&self, is_sent: bool) -> Option<TradeClose> {
        (self.closes && self.is_pending).then(|| TradeClose {
            id: self.id.clone(),
            begun_at: self.queried_at,
            is_sent,
        })
    }
}

/// `TradeResponse` is the result of the close protocol for one trade.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TradeResponse {
    pub(crate) query: TradeQuery,
    pub(crate) verdict: Verdict,
    /// True if the gateway confirmed that the trade exists.
    pub(crate) exists: bool,
    pub(crate) observed: Observations,
}

/// Facts about a trade that its verdict does not carry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Observations {
    /// State in the gateway's last report, if it has sent one.
    pub(crate) state: Option<TradeState>,
    /// True if the gateway has issued the number, so that no other account has such a trade.
    pub(crate) is_number_unique: bool,
    /// True if the gateway had confirmed the trade before this query, and so should find it.
    pub(crate) is_expected: bool,
    /// True if the payment is under way or authorized, which may last for weeks.
    pub(crate) is_under_way: bool,
    /// True if a request of this attempt may have closed the trade.
    pub(crate) has_sent_close: bool,
    /// Description with the gateway's message, if the trade stays open because the gateway rejects closing it.
    pub(crate) close_rejection: Option<String>,
    /// IDs that the shop may store instead of the transaction ID.
    pub(crate) other_ids: Vec<String>,
    /// Customer who has paid, if the gateway reports one.
    pub(crate) payer: Option<PayerId>,
    /// Expiry of the trade, if the gateway reports one.
    pub(crate) expires_at: Option<OffsetDateTime>,
    /// Authorization that the close has cancelled.
    pub(crate) cancelled_authorization: Option<ReportedPayment>,
}

/// Responses of a batch by order. Each trade has one at most.
#[derive(Debug, Default)]
pub(crate) struct TradeResponses {
    by_order: HashMap<OrderId, Vec<TradeResponse>>,
    /// Trades whose payment was recorded in this batch: order, gateway and trade number.
    recorded: HashSet<(OrderId, String, String)>,
}

impl TradeResponses {
    pub(crate) fn of_order(&self, id: &OrderId) -> &[TradeResponse] {
        self.by_order.get(id).map_or(&[], Vec::as_slice)
    }

    /// Adds a response, and removes the previous one about the same trade. Payments are decided in the order in
    /// which they were made.
    pub(crate) fn add(&mut self, response: TradeResponse) {
        let responses = self.by_order.entry(response.query.id.clone()).or_default();
        responses.retain(|other| !other.query.payment.is_of_trade(&response.query.payment));
        responses.push(response);

        responses.sort_by_key(|response| match &response.verdict {
            Verdict::Paid(receipt) => receipt.paid_at,
            _ => None,
        });
    }

    /// Removes the response about a payment that has been recorded. Returns true if responses about other trades of the
    /// order are left, so that it must be settled by them, too.
    ///
    /// Returns false if this batch has recorded the same payment before. The order has then stayed pending in spite of
    /// the payment, and further rounds would repeat that forever.
    pub(crate) fn remove_recorded(&mut self, payment: &Payment) -> bool {
        let Payment {
            id, gateway, trade_no, ..
        } = payment;
        let Some(responses) = self.by_order.get_mut(id) else {
            return false;
        };

        responses.retain(|TradeResponse { query, .. }| {
            query.payment.gateway != *gateway || query.payment.trade_no != *trade_no
        });

        let is_first_time = self.recorded.insert((id.clone(), gateway.clone(), trade_no.clone()));
        is_first_time && !responses.is_empty()
    }
}

impl TradeResponse {
    /// Returns a response in which the gateway has reported nothing about the trade.
    pub(crate) fn new(query: TradeQuery, verdict: Verdict) -> Self {
        Self {
            query,
            verdict,
            exists: false,
            observed: Observations::default(),
        }
    }

    /// Returns the response for a query that has run out of time.
    pub(crate) fn too_slow(query: TradeQuery) -> Self {
        let reason = "the gateway was too slow to be queried about this order in time";
        Self::new(query, Verdict::Held(reason.to_owned()))
    }

    /// Returns true if the response still applies to the order. The order is not locked during the query, which may
    /// take minutes, so it may have changed:
    ///
    /// - A response about one trade does not apply to another.
    /// - A response from before an extension of the deadline does not apply to the time after it.
    /// - If the order has ended, no response applies to a recorded payment, because its refund may be under way.
    /// - The verdict `Paid` always applies.
    pub(crate) fn applies_to(&self, order: Option<&OrderFacts>) -> bool {
        if matches!(self.verdict, Verdict::Paid(_)) {
            return true;
        }
        let Some(order) = order else { return true };

        let is_pending = order.status == OrderStatus::Pending;
        if is_pending && order.deadline != self.query.deadline {
            return false;
        }

        let queried = &self.query.payment;
        order.payments.iter().any(|trade| {
            let can_change = is_pending || trade.state != PaymentState::Paid;
            trade.is_of_trade(queried) && trade.prepay == queried.prepay && can_change
        })
    }

    /// Returns true if another order has taken the ID during the query. The trade has then moved to the record of the
    /// earlier order, where the sweep queries it again.
    pub(crate) fn is_of_replaced_order(&self, order: &LoadedOrder) -> bool {
        let is_other_order = self
            .query
            .creation
            .zip(order.creation)
            .is_some_and(|(then, now)| then.at != now.at);
        let has_trade = order
            .trades
            .iter()
            .any(|trade| trade.trade_no == self.query.payment.trade_no);

        is_other_order && !has_trade
    }

    /// Returns the response in the form that [`order::decide`] takes.
    pub(crate) fn report(&self) -> GatewayReport<'_> {
        GatewayReport {
            payment: &self.query.payment,
            verdict: &self.verdict,
        }
    }

    /// Returns the note to record if the deadline of the order was moved during the query. A new deadline does not
    /// change whether the trade is closed or exists, so that is recorded, unless the shop has started the payment
    /// again.
    pub(crate) fn note_after_extension(&self, order: &OrderFacts) -> Option<TradeNote> {
        let queried = &self.query.payment;
        let is_same = |row: &PaymentFacts| row.is_of_trade(queried) && row.created_at == queried.created_at;
        let finding = match self.verdict {
            Verdict::Unpaid => TradeFinding::Gone,
            // The trade was only queried, and its existence is already on record, so a note would add nothing.
            _ if !self.query.closes && self.query.is_seen => return None,
            _ if self.exists => TradeFinding::Exists,
            _ => return None,
        };

        order.payments.iter().any(is_same).then(|| self.note_finding(finding))
    }

    /// Returns the note to record if the order stays open after this response.
    pub(crate) fn note(&self) -> Option<TradeNote> {
        match self.verdict {
            Verdict::NotFoundYet(_) if !self.exists => Some(self.note_finding(TradeFinding::NotFound)),
            Verdict::Unpaid => Some(self.note_finding(TradeFinding::Gone)),
            _ if self.observed.is_under_way => Some(self.note_finding(TradeFinding::UnderWay)),
            _ => self.exists.then(|| self.note_finding(TradeFinding::Exists)),
        }
    }

    pub(crate) fn note_finding(&self, finding: TradeFinding) -> TradeNote {
        let TradeQuery { id, payment, .. } = &self.query;
        TradeNote {
            id: id.clone(),
            gateway: payment.gateway.clone(),
            trade_no: payment.trade_no.clone(),
            finding,
            exists: self.exists,
            next_query: None,
        }
    }

    /// Returns the payment that the gateway reports, whether or not it fits the order.
    pub(crate) fn received_payment(&self) -> Option<ReceivedPayment> {
        let money = match &self.verdict {
            Verdict::Paid(receipt) => money_of(receipt),
            Verdict::Person { money: Some(money), .. } => (**money).clone(),
            _ => return None,
        };

        let other_ids = self.observed.other_ids.clone();
        Some(ReceivedPayment {
            other_ids,
            ..received(&self.query.id, &self.query.payment, money)
        })
    }

    /// Returns the entry for an operator if the close has cancelled an authorization.
    pub(crate) fn cancelled_authorization(&self) -> Option<UnmatchedPayment> {
        let money = self.observed.cancelled_authorization.clone()?;

        Some(UnmatchedPayment {
            payment: received(&self.query.id, &self.query.payment, money),
            mismatch: Mismatch::AuthorizationCancelled,
            problem: "the customer authorized the payment while its trade was being closed".to_owned(),
        })
    }

    /// Returns the payment that the gateway reports if it cannot be credited to the order.
    pub(crate) fn unmatched_payment(&self, order: Option<&OrderFacts>) -> Option<UnmatchedPayment> {
        let payment = self.received_payment()?;
        let is_pending = order.is_some_and(|order| order.status == OrderStatus::Pending);

        let (mismatch, problem) = match &self.verdict {
            Verdict::Person { detail, .. } if payment.money.is_returned() && !is_pending => {
                (Mismatch::Returned, detail.as_str())
            }
            Verdict::Person { reason, detail, .. } => (
                mismatch_of(*reason, &payment.money, &self.query.payment),
                detail.as_str(),
            ),
            _ if order.is_none() => (Mismatch::UnknownOrder, NO_SUCH_ORDER),
            _ => return None,
        };
        Some(UnmatchedPayment {
            payment,
            mismatch,
            problem: problem.to_owned(),
        })
    }
}

/// Problem of a payment with [`Mismatch::UnknownOrder`].
pub(crate) const NO_SUCH_ORDER: &str = "the order that it pays does not exist";

/// Returns the type of the problem for which the close protocol has rejected a payment.
pub(crate) fn mismatch_of(reason: ParkReason, money: &ReportedPayment, expected: &PaymentFacts) -> Mismatch {
    if reason == ParkReason::RefundedAtGateway {
        Mismatch::Refunded
    } else if expected.amount.currency.is_empty() {
        // The expected amount has no currency if the order was deleted.
        Mismatch::UnknownOrder
    } else if money.amount.as_ref().is_some_and(|amount| *amount != expected.amount) {
        Mismatch::WrongAmount
    } else {
        Mismatch::Invalid
    }
}

/// Returns the payment of an order's trade.
pub(crate) fn received(id: &OrderId, trade: &PaymentFacts, money: ReportedPayment) -> ReceivedPayment {
    ReceivedPayment {
        id: Some(id.clone()),
        gateway: trade.gateway.clone(),
        trade_no: trade.trade_no.clone(),
        money,
        other_ids: Vec::new(),
    }
}

fn money_of(receipt: &Receipt) -> ReportedPayment {
    ReportedPayment {
        transaction_id: Some(receipt.transaction_id.clone()),
        paid_at: receipt.paid_at,
        amount: Some(receipt.amount.clone()),
        said: Vec::new(),
    }
}

/// Returns a payment as unmatched if it is older than the pending order that it would pay. For an order that has ended,
/// the order store makes this decision.
pub(crate) fn older_payment(
    id: &OrderId,
    order: &LoadedOrder,
    trade: &PaymentFacts,
    receipt: &Receipt,
    now: OffsetDateTime,
) -> Option<UnmatchedPayment> {
    let is_older = order.facts.status == OrderStatus::Pending && order.creation?.is_after_payment(trade, receipt, now);

    is_older.then(|| UnmatchedPayment {
        payment: received(id, trade, money_of(receipt)),
        mismatch: Mismatch::Older,
        problem: "the payment is older than the order, so it may belong to an earlier order with this number"
            .to_owned(),
    })
}

/// Returns the payment to record for a gateway's receipt, with the refund number that the order store uses if the
/// payment is late.
pub(crate) fn payment_of(id: &OrderId, gateway: &str, trade_no: &str, receipt: Receipt) -> Payment {
    Payment {
        id: id.clone(),
        gateway: gateway.to_owned(),
        trade_no: trade_no.to_owned(),
        refund_no: refund_no(id, GatewayName(gateway).plain(), &receipt.transaction_id),
        receipt,
        payer: None,
        is_accepted: false,
    }
}
