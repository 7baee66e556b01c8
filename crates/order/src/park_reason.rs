use std::fmt;
use std::str::FromStr;

/// Reason why a message, or one of its orders, was parked for a person. The table in `docs/runbook.md` lists every
/// reason with the same advice; a test compares them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ParkReason {
    /// The body is larger than a message may be.
    TooLarge,
    /// The body is not UTF-8.
    NotUtf8,
    /// The body is not compressed as the message says, or in a way that is not supported.
    NotCompressed,
    /// The body is a serialised Java object instead of a text, a whole number or a UUID.
    JavaSerialized,
    /// The body begins like JSON but is invalid, or is JSON of an unsupported form.
    NotJson,
    /// The body is an object with an unsupported version, or without one.
    UnknownVersion,
    /// The message contains no orders.
    NoOrders,
    /// The message contains more orders than allowed.
    TooManyOrders,
    /// An entry does not have the form `{"id":"…","due":"…"}`.
    MalformedEntry,
    /// An order ID is too long or contains a character that is not allowed.
    IllegalOrderId,
    /// A timer's name does not have the form `<kind>:<subject>`, is too long or contains a character that is not
    /// allowed.
    IllegalTimerId,
    /// A command to arm or cancel a timer has an unsupported form or an invalid value.
    IllegalCommand,
    /// The routing key names a kind of timeout that this version does not support.
    UnknownKind,
    /// No lane or due queue is bound for the routing key.
    Unroutable,
    /// Workers received the message as often as the queue allows and never acknowledged it.
    DeliveryLimit,
    /// The order does not exist, even after several attempts.
    UnknownOrder,
    /// The timer does not exist, even after several attempts.
    UnknownTimer,
    /// The kind of the timer is not in `OVERDUE_TIMER_KINDS`.
    UnexpectedTimer,
    /// The order's row cannot be read.
    UnreadableOrder,
    /// The database rejects the change of the order or timer.
    RefusedByDatabase,
    /// The order, its stock or the timer was locked, or took too long to change, at every attempt.
    StaysLocked,
    /// The order stays pending although the database accepts the change.
    NotClosed,
    /// The gateway gave no conclusive response in any attempt.
    PaymentUnknown,
    /// The payment differs from what was to be paid.
    PaymentMismatch,
    /// The trade was refunded at the gateway, but not by Overdue.
    RefundedAtGateway,
    /// The gateway had confirmed the trade and now reports that it does not exist.
    TradeMissing,
    /// The trade is at an account that an operator has given up.
    AccountGone,
    /// The trade number is not valid at this gateway.
    IllegalTradeNo,
    /// The order costs nothing, and gateways accept no payments of 0.
    NothingToPay,
    /// An event in the outbox has more data than a message may have.
    EventTooLarge,
    /// A webhook endpoint did not accept an event in any attempt.
    WebhookExhausted,
    /// A webhook endpoint rejected an event for good.
    WebhookRefused,
}

/// Error for a reason that this version does not support, such as one of the broker's own.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown reason for parking a message: {0:?}")]
pub struct UnknownReason(pub String);

impl ParkReason {
    /// Second name of [`Self::codes_cleared_when_settled`], which shops may have written.
    #[doc(hidden)]
    pub fn codes_that_end_with_their_orders() -> impl Iterator<Item = &'static str> {
        Self::codes_cleared_when_settled()
    }

    /// All reasons.
    pub const ALL: [Self; 32] = [
        Self::TooLarge,
        Self::NotUtf8,
        Self::NotCompressed,
        Self::JavaSerialized,
        Self::NotJson,
        Self::UnknownVersion,
        Self::NoOrders,
        Self::TooManyOrders,
        Self::MalformedEntry,
        Self::IllegalOrderId,
        Self::IllegalTimerId,
        Self::IllegalCommand,
        Self::UnknownKind,
        Self::Unroutable,
        Self::DeliveryLimit,
        Self::UnknownOrder,
        Self::UnknownTimer,
        Self::UnexpectedTimer,
        Self::UnreadableOrder,
        Self::RefusedByDatabase,
        Self::StaysLocked,
        Self::NotClosed,
        Self::PaymentUnknown,
        Self::PaymentMismatch,
        Self::RefundedAtGateway,
        Self::TradeMissing,
        Self::AccountGone,
        Self::IllegalTradeNo,
        Self::NothingToPay,
        Self::EventTooLarge,
        Self::WebhookExhausted,
        Self::WebhookRefused,
    ];

    /// Returns a short, stable name for headers, counters and scripts.
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::TooLarge => "too_large",
            Self::NotUtf8 => "not_utf8",
            Self::NotCompressed => "not_compressed",
            Self::JavaSerialized => "java_serialized",
            Self::NotJson => "not_json",
            Self::UnknownVersion => "unknown_version",
            Self::NoOrders => "no_orders",
            Self::TooManyOrders => "too_many_orders",
            Self::MalformedEntry => "malformed_entry",
            Self::IllegalOrderId => "illegal_order_id",
            Self::IllegalTimerId => "illegal_timer_id",
            Self::IllegalCommand => "illegal_command",
            Self::UnknownKind => "unknown_kind",
            Self::Unroutable => "unroutable",
            Self::DeliveryLimit => "delivery_limit",
            Self::UnknownOrder => "unknown_order",
            Self::UnknownTimer => "unknown_timer",
            Self::UnexpectedTimer => "unexpected_timer",
            Self::UnreadableOrder => "unreadable_order",
            Self::RefusedByDatabase => "refused_by_database",
            Self::StaysLocked => "stays_locked",
            Self::NotClosed => "not_closed",
            Self::PaymentUnknown => "payment_unknown",
            Self::PaymentMismatch => "payment_mismatch",
            Self::RefundedAtGateway => "refunded_at_gateway",
            Self::TradeMissing => "trade_missing",
            Self::AccountGone => "account_gone",
            Self::IllegalTradeNo => "illegal_trade_no",
            Self::NothingToPay => "nothing_to_pay",
            Self::EventTooLarge => "event_too_large",
            Self::WebhookExhausted => "webhook_exhausted",
            Self::WebhookRefused => "webhook_refused",
        }
    }

    /// Returns true if the reason disappears when the orders or timers of the message are settled in another way.
    fn ends_with_its_orders(self) -> bool {
        matches!(
            self,
            Self::UnknownOrder
                | Self::UnknownTimer
                | Self::UnexpectedTimer
                | Self::UnreadableOrder
                | Self::RefusedByDatabase
                | Self::StaysLocked
                | Self::NotClosed
                | Self::PaymentUnknown
                | Self::PaymentMismatch
                | Self::RefundedAtGateway
                | Self::TradeMissing
                | Self::AccountGone
                | Self::IllegalTradeNo
                | Self::NothingToPay
        )
    }

    /// Returns the codes of the reasons that disappear when the orders or timers of the message are settled in another
    /// way.
    pub fn codes_cleared_when_settled() -> impl Iterator<Item = &'static str> {
        Self::ALL.into_iter().filter(|reason| reason.ends_with_its_orders()).map(Self::code)
    }

    /// Returns the advice for the operator, in the imperative.
    #[must_use]
    pub fn advice(self) -> &'static str {
        match self {
            Self::TooLarge
            | Self::NotUtf8
            | Self::NotCompressed
            | Self::NotJson
            | Self::NoOrders
            | Self::TooManyOrders
            | Self::IllegalOrderId
            | Self::IllegalTimerId
            | Self::IllegalCommand => "Correct the publisher, have it publish again, then drop the message.",
            Self::UnknownVersion | Self::MalformedEntry => {
                "If the message is an object of the shop's own, name the field that holds the ID in `OVERDUE_ORDER_ID_FIELD` of the workers, then requeue. Otherwise correct the publisher, have it publish again, then drop the message."
            }
            Self::JavaSerialized => {
                "Have the publisher send the ID as text (in Spring: `convertAndSend(exchange, key, id.toString())`) and publish again, then drop the message."
            }
            Self::UnknownKind => {
                "Deploy a version that supports this kind, then requeue. If the kind is a typing error, correct the publisher, have it publish again, then drop the message."
            }
            Self::Unroutable => {
                "Run `overdue topology declare`, or correct the lane in the publisher's routing key, then requeue."
            }
            Self::DeliveryLimit => "Find the error in the workers' logs, correct its cause, then requeue.",
            Self::UnknownOrder => "Check if the order was ever committed. If so, requeue; otherwise drop the message.",
            Self::UnknownTimer => {
                "Check if the timer was ever armed (`overdue timer show`). If it is armed, requeue; otherwise drop the message."
            }
            Self::UnexpectedTimer => {
                "Add the kind to OVERDUE_TIMER_KINDS of every process, then requeue. If it is a typing error, arm the right timer, cancel this one (`overdue timer cancel`), then drop the message."
            }
            Self::UnreadableOrder | Self::RefusedByDatabase => "Correct the row that the detail names, then requeue.",
            Self::StaysLocked => {
                "Find the session that locks the row or its stock, or the trigger that is slow, and correct it. Then requeue."
            }
            Self::NotClosed => {
                "Find the trigger or policy that prevents the change of the row, correct it, then requeue."
            }
            Self::PaymentUnknown => "Check the trade at the gateway and the message's attempts, then requeue.",
            Self::PaymentMismatch => {
                "If the payment was made through an application that is not configured, add it to OVERDUE_WECHAT_APPID of every process, then requeue. Otherwise run `overdue order accept-payment` or `overdue order return-payment`; if orders are in your own service, settle the order there."
            }
            Self::RefundedAtGateway => {
                "If the shop keeps the remaining amount, run `overdue order accept-payment`. Otherwise cancel the order (`overdue order cancel`), then run `overdue refunds resolve` for its row in `overdue refunds list --state needs_person`."
            }
            Self::AccountGone => {
                "Look the payment up in the records of the account. If it was made, extend the order's deadline and mark the order as paid; otherwise cancel it (`overdue order cancel`)."
            }
            Self::TradeMissing | Self::IllegalTradeNo => {
                "Set `state = 'closed'` of the wrong row in `payments`, insert the right one, then requeue."
            }
            Self::NothingToPay => {
                "Mark the order as paid or cancel it, then drop the message. Or correct its amount or its gateway, then requeue."
            }
            Self::WebhookExhausted => {
                "Make sure that the endpoint works, then requeue: `overdue parked requeue --endpoint NAME`."
            }
            Self::WebhookRefused => {
                "Find the reason in the endpoint's log. Correct it and requeue, or drop the message."
            }
            Self::EventTooLarge => {
                "Shorten the data of such events, inform the subscribers by hand, then drop the message."
            }
        }
    }
}

impl FromStr for ParkReason {
    type Err = UnknownReason;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::ALL.into_iter().find(|reason| reason.code() == text).ok_or_else(|| UnknownReason(text.to_owned()))
    }
}

impl fmt::Display for ParkReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}
