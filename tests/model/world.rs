//! The state of the model: one order, its trades at the gateways, and their rows in the database.

use std::time::Duration;

use order::{
    CloseOutcome, Deadline, Money, OrderFacts, OrderStatus, PaymentFacts, PaymentState, Prepay, Trade, TradeState,
};
use time::OffsetDateTime;

use crate::mistake::Mistake;
use crate::worker::{TradeResponse, Worker};

/// One state of the whole system.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct World {
    pub(crate) status: OrderStatus,
    pub(crate) paid_by: PaidBy,
    /// How often the stock was released.
    pub(crate) released: u8,
    /// Attempts to pay the order, at one gateway each.
    pub(crate) attempts: [Attempt; 2],
    /// Messages in the queues.
    pub(crate) messages: u8,
    /// Whether a recheck of a missing trade is scheduled.
    pub(crate) needs_recheck: bool,
    /// Whether that recheck has become due.
    pub(crate) is_recheck_due: bool,
    /// Whether no trade can appear any more.
    pub(crate) expired: bool,
    /// Whether a payment that was already being refunded was flagged for an operator.
    pub(crate) refund_flagged_for_review: bool,
    pub(crate) workers: [Worker; 2],
    pub(crate) budget: Budget,
}

/// How many more times each event may happen. Bounds the number of states.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Budget {
    pub(crate) duplicates: u8,
    /// Sweeps that run concurrently with other work. An idle system can always sweep.
    pub(crate) sweeps: u8,
    pub(crate) crashes: u8,
    pub(crate) lost_responses: u8,
    pub(crate) lost_messages: u8,
    /// The first trade appears at its gateway.
    pub(crate) appearances: u8,
    /// The shop cancels the order, or has it paid by other means.
    pub(crate) ends: u8,
    /// The shop starts the second attempt, alongside the first or in its place.
    pub(crate) new_attempts: u8,
    /// The shop refunds a payment at its gateway.
    pub(crate) shop_refunds: u8,
    /// The request or response of a refund is lost, in the network or by a crash.
    pub(crate) refund_faults: u8,
}

/// An attempt to pay the order.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Attempt {
    pub(crate) gateway: Gateway,
    /// The row in `payments`.
    pub(crate) row: Option<Row>,
    /// Whether a notification is on its way. It may never come.
    pub(crate) notification: bool,
    pub(crate) refund: Refund,
    /// Whether an operator has retried this refund while it was held.
    pub(crate) is_refund_approved: bool,
    /// Whether the shop has refunded a payment after this refund passed its check. Only the properties read it.
    pub(crate) has_shop_refunded_since_check: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Row {
    pub(crate) prepay: Prepay,
    /// Whether a query has failed to find the trade.
    pub(crate) missed: bool,
    pub(crate) state: PaymentState,
}

/// State of a trade at its gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Gateway {
    Absent,
    NotPaid,
    Paid,
    Closed,
    /// Refunded by Overdue.
    Refunded,
    RefundedByShop,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum PaidBy {
    Nothing,
    Attempt(usize),
    /// Outside the gateways, for example in cash.
    Otherwise,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Refund {
    None,
    Recorded,
    /// The refunder has checked that the payment is surplus, and is about to send the request.
    Checked,
    /// The check has failed, so an operator decides.
    Held,
    Arrived,
    NeedsOperator,
}

pub(crate) fn now() -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_000_000)
}

pub(crate) fn price() -> Money {
    Money {
        minor: 1999,
        currency: "CNY".to_owned(),
    }
}

impl Attempt {
    pub(crate) fn none() -> Self {
        Self {
            gateway: Gateway::Absent,
            row: None,
            notification: false,
            refund: Refund::None,
            is_refund_approved: false,
            has_shop_refunded_since_check: false,
        }
    }

    pub(crate) fn started(gateway: Gateway, prepay: Prepay) -> Self {
        Self {
            gateway,
            row: Some(Row {
                prepay,
                missed: false,
                state: PaymentState::Open,
            }),
            ..Self::none()
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        self.row.as_ref().is_some_and(|row| row.state == PaymentState::Open)
    }
}

impl World {
    /// Loads the order. An order without a payment row is paid at the first gateway, which is the default.
    pub(crate) fn facts(&self) -> OrderFacts {
        let payment = |(number, attempt): (usize, &Attempt)| {
            attempt.row.as_ref().map(|row| PaymentFacts {
                gateway: number.to_string(),
                // Both attempts use the same number, so only the gateway distinguishes them.
                trade_no: "1".to_owned(),
                amount: price(),
                prepay: row.prepay,
                created_at: now() - Duration::from_secs(7200),
                // Long enough ago that the minimum gap between two queries has passed.
                not_found_at: row.missed.then(|| now() - Duration::from_secs(3600)),
                payable_until: Some(if self.expired {
                    now() - Duration::from_secs(1)
                } else {
                    now() + Duration::from_secs(3600)
                }),
                state: row.state,
            })
        };

        let mut payments: Vec<PaymentFacts> = self.attempts.iter().enumerate().filter_map(payment).collect();
        if payments.is_empty() {
            let first = Attempt::started(Gateway::Absent, Prepay::Attempted);
            payments.extend(payment((0, &first)));
        }

        let deadline = Deadline::at(now() - Duration::from_secs(60));
        OrderFacts {
            status: self.status,
            deadline,
            payments,
        }
    }

    pub(crate) fn trade(&self, attempt: usize) -> Trade {
        let state = match self.attempts[attempt].gateway {
            Gateway::Absent => TradeState::NotFound,
            Gateway::NotPaid => TradeState::NotPaid,
            Gateway::Paid => TradeState::Paid,
            Gateway::Closed => TradeState::Closed,
            Gateway::Refunded | Gateway::RefundedByShop => TradeState::Refunded,
        };

        let paid = state == TradeState::Paid;
        let transaction_id = paid.then(|| format!("4200-{attempt}"));
        Trade {
            transaction_id,
            amount: paid.then(price),
            ..Trade::in_state(state)
        }
    }

    pub(crate) fn close_at_gateway(&mut self, attempt: usize) -> CloseOutcome {
        let gateway = &mut self.attempts[attempt].gateway;
        match gateway {
            Gateway::Absent => CloseOutcome::NotFound,
            Gateway::NotPaid => {
                *gateway = Gateway::Closed;
                CloseOutcome::Accepted
            }
            Gateway::Closed => CloseOutcome::AlreadyClosed,
            Gateway::Paid | Gateway::Refunded | Gateway::RefundedByShop => CloseOutcome::AlreadyPaid,
        }
    }

    /// Closes a pending order and releases its stock, unless `responses` misses a payment. Returns true if it closed.
    pub(crate) fn close_order(&mut self, responses: &[TradeResponse], mistake: Mistake) -> bool {
        let is_covered = |number: usize, row: &Row| {
            row.state == PaymentState::Closed
                || responses.iter().any(|response| {
                    let same = response.query.attempt == number || mistake == Mistake::GatewayNotCompared;
                    same && response.query.prepay == row.prepay
                })
        };
        let mut rows = self
            .attempts
            .iter()
            .enumerate()
            .filter_map(|(number, attempt)| Some((number, attempt.row.as_ref()?)));
        let all_covered = match mistake {
            Mistake::LocalFirst | Mistake::DefaultGatewayIgnored => true,
            _ if self.attempts.iter().all(|attempt| attempt.row.is_none()) => {
                responses.iter().any(|response| response.query.attempt == 0)
            }
            _ => rows.all(|(number, row)| is_covered(number, row)),
        };

        let closes = self.status == OrderStatus::Pending && all_covered;
        if closes {
            self.status = OrderStatus::Closed;
            self.released += 1;
        }

        closes
    }

    /// Records a payment. A pending order becomes paid, and a late or second payment is refunded once. If the order was
    /// paid outside the gateways, an operator decides.
    pub(crate) fn record_payment(&mut self, number: usize, mistake: Mistake) {
        let attempt = &mut self.attempts[number];
        let set_once = |refund: &mut Refund, next: Refund| {
            if *refund == Refund::None {
                *refund = next;
            }
        };

        match (self.status, self.paid_by) {
            (OrderStatus::Pending, _) => {
                self.status = OrderStatus::Paid;
                self.paid_by = PaidBy::Attempt(number);
            }
            (OrderStatus::Closed | OrderStatus::Cancelled, _) => set_once(&mut attempt.refund, Refund::Recorded),
            (OrderStatus::Paid, PaidBy::Attempt(other)) if other != number => {
                set_once(&mut attempt.refund, Refund::Recorded);
            }
            (OrderStatus::Paid, PaidBy::Otherwise) => set_once(&mut attempt.refund, Refund::NeedsOperator),
            (OrderStatus::Paid, _) => {}
        }

        let prepay = attempt.row.as_ref().map_or(Prepay::Attempted, |row| row.prepay);
        let was_pending = self.paid_by == PaidBy::Attempt(number)
            && attempt.row.as_ref().is_none_or(|row| row.state == PaymentState::Open);
        attempt.row = Some(Row {
            prepay,
            missed: false,
            state: PaymentState::Paid,
        });

        if was_pending {
            self.on_order_ended(mistake);
        }
    }

    /// Publishes a message to close the open trades of a paid or cancelled order, like `overdue_order_ended`.
    pub(crate) fn on_order_ended(&mut self, mistake: Mistake) {
        if mistake.queries_ended_orders() && self.attempts.iter().any(Attempt::is_open) {
            self.messages += 1;
        }
    }

    /// Updates or creates a payment's row, unless it is paid.
    pub(crate) fn note(&mut self, attempt: usize, change: impl FnOnce(&mut Row)) {
        let row = self.attempts[attempt].row.get_or_insert(Row {
            prepay: Prepay::None,
            missed: false,
            state: PaymentState::Open,
        });

        if row.state != PaymentState::Paid {
            change(row);
        }
    }

    /// Whether the shop has refunded the payment that pays the order.
    pub(crate) fn is_kept_payment_refunded(&self) -> bool {
        matches!(self.paid_by, PaidBy::Attempt(kept) if self.attempts[kept].gateway == Gateway::RefundedByShop)
    }

    /// Whether the sweep finds the order: it is pending, or has ended with a trade that is still payable.
    pub(crate) fn needs_sweep(&self, mistake: Mistake) -> bool {
        let ended = mistake.queries_ended_orders() && self.attempts.iter().any(Attempt::is_open);
        self.status == OrderStatus::Pending || ended
    }

    /// Whether all workers are idle, and no message or refund is in flight.
    pub(crate) fn is_quiet(&self) -> bool {
        self.messages == 0
            && !self.needs_recheck
            && self
                .attempts
                .iter()
                .all(|attempt| !matches!(attempt.refund, Refund::Recorded | Refund::Checked))
            && self.workers.iter().all(Worker::is_idle)
    }

    /// Whether no trade is payable, and every payment has paid the order, was refunded or waits for an operator.
    pub(crate) fn is_consistent(&self) -> bool {
        let is_consistent = |(number, attempt): (usize, &Attempt)| match attempt.gateway {
            Gateway::Paid => {
                matches!(attempt.refund, Refund::NeedsOperator | Refund::Held)
                    || (self.status == OrderStatus::Paid && self.paid_by == PaidBy::Attempt(number))
            }
            Gateway::Refunded => attempt.refund == Refund::Arrived,
            Gateway::NotPaid => false,
            // The state is not final while the first trade can still appear.
            Gateway::Absent => number == 1 || self.budget.appearances == 0,
            Gateway::Closed | Gateway::RefundedByShop => true,
        };

        self.attempts.iter().enumerate().all(is_consistent)
    }
}
