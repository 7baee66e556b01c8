use std::fmt;
use std::str::FromStr;

/// Defines [`ParkReason`] from a table. A row has the variant, its code, whether it is [`CLEARED`] or [`KEPT`], and the
/// advice.
macro_rules! park_reasons {
    ($($(#[$doc:meta])* $reason:ident: $code:literal, $is_cleared:ident, $advice:expr;)*) => {
        /// Reason why a message, or one of its orders, was parked for an operator. The table in `docs/runbook.md` lists
        /// every reason with the same advice; a test compares them.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum ParkReason {
            $($(#[$doc])* $reason,)*
        }

        impl ParkReason {
            /// All reasons.
            pub const ALL: [Self; ROWS.len()] = [$(Self::$reason),*];
        }

        /// Rows in the order of the variants.
        const ROWS: &[Row] = &[$(Row { code: $code, is_cleared: $is_cleared, advice: $advice }),*];
    };
}

struct Row {
    code: &'static str,
    is_cleared: bool,
    advice: &'static str,
}

/// The reason disappears when the orders or timers of the message are settled in another way.
const CLEARED: bool = true;
/// The message waits for an operator, whatever happens to its orders.
const KEPT: bool = false;

park_reasons! {
    /// The body is larger than a message may be.
    TooLarge: "too_large", KEPT, CORRECT_PUBLISHER;
    /// The body is not UTF-8.
    NotUtf8: "not_utf8", KEPT, CORRECT_PUBLISHER;
    /// The body is not compressed as its `content-encoding` states, or in a way that is not supported.
    NotCompressed: "not_compressed", KEPT, CORRECT_PUBLISHER;
    /// The body is a serialised Java object instead of a string, a whole number or a UUID.
    JavaSerialized: "java_serialized", KEPT,
        "Have the publisher send the ID as text (in Spring: `convertAndSend(exchange, key, id.toString())`) and \
         publish again, then drop the message.";
    /// The body starts like JSON but is invalid, or is JSON of an unsupported form.
    NotJson: "not_json", KEPT, CORRECT_PUBLISHER;
    /// The body is an object with an unsupported version, or without one.
    UnknownVersion: "unknown_version", KEPT, NAME_ID_FIELD;
    /// The message contains no orders.
    NoOrders: "no_orders", KEPT, CORRECT_PUBLISHER;
    /// The message contains more orders than allowed.
    TooManyOrders: "too_many_orders", KEPT, CORRECT_PUBLISHER;
    /// An entry does not have the form `{"id":"…","due":"…"}`.
    MalformedEntry: "malformed_entry", KEPT, NAME_ID_FIELD;
    /// An order ID is too long or contains a character that is not allowed.
    IllegalOrderId: "illegal_order_id", KEPT, CORRECT_PUBLISHER;
    /// A timer's name does not have the form `<kind>:<subject>`, is too long or contains a character that is not
    /// allowed.
    IllegalTimerId: "illegal_timer_id", KEPT, CORRECT_PUBLISHER;
    /// A command to arm or cancel a timer has an unsupported form or an invalid value.
    IllegalCommand: "illegal_command", KEPT, CORRECT_PUBLISHER;
    /// The routing key names a kind of timeout that this version does not support.
    UnknownKind: "unknown_kind", KEPT,
        "Send payment timeouts with your own routing key to the exchange `overdue.timeouts`, or correct the key. Then \
         publish the order again, and drop the message. If a later version supports the kind, deploy it and requeue.";
    /// No lane or due queue is bound for the routing key.
    Unroutable: "unroutable", KEPT,
        "Run `overdue topology declare`, or correct the lane in the publisher's routing key, then requeue.";
    /// Workers received the message as often as the queue allows and never acknowledged it.
    DeliveryLimit: "delivery_limit", KEPT, "Find the error in the workers' logs, correct its cause, then requeue.";
    /// The order does not exist, even after several attempts.
    UnknownOrder: "unknown_order", CLEARED,
        "Check if the order was ever committed. If so, requeue; otherwise drop the message.";
    /// The timer does not exist, even after several attempts.
    UnknownTimer: "unknown_timer", CLEARED,
        "Check if the timer was ever armed (`overdue timer show`). If it is armed, requeue; otherwise drop the \
         message.";
    /// The kind of the timer is not in `OVERDUE_TIMER_KINDS`.
    UnexpectedTimer: "unexpected_timer", CLEARED,
        "Add the kind to OVERDUE_TIMER_KINDS of every process, then requeue. If it is a typing error, arm the right \
         timer, cancel this one (`overdue timer cancel`), then drop the message.";
    /// The order's row cannot be read.
    UnreadableOrder: "unreadable_order", CLEARED, CORRECT_ROW;
    /// The database rejects the change of the order or timer.
    RefusedByDatabase: "refused_by_database", CLEARED, CORRECT_ROW;
    /// The order, its stock or the timer was locked, or took too long to change, at every attempt.
    StaysLocked: "stays_locked", CLEARED,
        "Find the session that locks the row or its stock, or the trigger that is slow, and correct it. Then \
         requeue.";
    /// The order stays pending although the database accepts the change.
    NotClosed: "not_closed", CLEARED,
        "Find the trigger or policy that prevents the change of the row, correct it, then requeue.";
    /// The gateway gave no conclusive response in any attempt, or rejects closing the trade.
    PaymentUnknown: "payment_unknown", CLEARED,
        "Check the trade at the gateway and the message's attempts. If the gateway rejects the close, end the trade \
         there; the detail has its reason. Then requeue.";
    /// The payment differs from what was to be paid.
    PaymentMismatch: "payment_mismatch", CLEARED,
        "`overdue order show` has the reason and advice; decide with `overdue order accept-payment` or `overdue order \
         return-payment`. If the payment was made through an application that is not configured, add it to \
         OVERDUE_WECHAT_APPID of every process, then requeue.";
    /// The trade was refunded at the gateway, but not by Overdue.
    RefundedAtGateway: "refunded_at_gateway", CLEARED,
        "If the shop keeps the remaining amount, run `overdue order accept-payment`. Otherwise cancel the order \
         (`overdue order cancel`), then run `overdue refunds resolve` for its row in `overdue refunds list --state \
         needs_person`.";
    /// The gateway had confirmed the trade and now reports that it does not exist.
    TradeMissing: "trade_missing", CLEARED,
        "Run `overdue doctor`: the credentials may be those of another account or mode. If the trade number is wrong, \
         set `state = 'closed'` of its row in `payments`, and insert the right one. Then requeue.";
    /// The trade is at an account that an operator has given up.
    AccountGone: "account_gone", CLEARED,
        "Look the payment up in the records of the account. If it was made, extend the order's deadline and mark the \
         order as paid; otherwise cancel it (`overdue order cancel`).";
    /// The trade number is not valid at this gateway.
    IllegalTradeNo: "illegal_trade_no", CLEARED,
        "Set `state = 'closed'` of the wrong row in `payments`, insert the right one, then requeue.";
    /// The order costs nothing, and gateways accept no payments of 0.
    NothingToPay: "nothing_to_pay", CLEARED,
        "Mark the order as paid or cancel it, then drop the message. Or correct its amount or its gateway, then \
         requeue.";
    /// An event in the outbox has more data than a message may have.
    EventTooLarge: "event_too_large", KEPT,
        "Shorten the data of such events, inform the subscribers by hand, then drop the message.";
    /// A webhook endpoint did not accept an event in any attempt.
    WebhookExhausted: "webhook_exhausted", KEPT,
        "Make sure that the endpoint works, then requeue: `overdue parked requeue --endpoint NAME`.";
    /// A webhook endpoint rejected an event permanently.
    WebhookRefused: "webhook_refused", KEPT,
        "Find the reason in the endpoint's log. Correct it and requeue, or drop the message.";
}

// Advice that several reasons share.
const CORRECT_PUBLISHER: &str = "Correct the publisher, have it publish again, then drop the message.";
const NAME_ID_FIELD: &str = "If the message is an object of the shop's own, name the field that holds the ID in \
    `OVERDUE_ORDER_ID_FIELD` of the workers, then requeue. Otherwise correct the publisher, have it publish again, \
    then drop the message.";
const CORRECT_ROW: &str = "Correct the row that the detail names, then requeue.";

/// Error for a reason that this version does not support, such as one of the broker's own.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown reason for parking a message: {0:?}")]
pub struct UnknownReason(pub String);

impl ParkReason {
    /// Returns a short, stable name for headers, counters and scripts.
    #[must_use]
    pub fn code(self) -> &'static str {
        ROWS[self as usize].code
    }

    /// Returns the advice for the operator, in the imperative.
    #[must_use]
    pub fn advice(self) -> &'static str {
        ROWS[self as usize].advice
    }

    /// Returns the codes of the reasons that disappear when the orders or timers of the message are settled in another
    /// way.
    pub fn codes_cleared_when_settled() -> impl Iterator<Item = &'static str> {
        ROWS.iter().filter(|row| row.is_cleared).map(|row| row.code)
    }

    /// Alias of `codes_cleared_when_settled`, kept because downstream code may use it.
    #[doc(hidden)]
    pub fn codes_that_end_with_their_orders() -> impl Iterator<Item = &'static str> {
        Self::codes_cleared_when_settled()
    }
}

impl FromStr for ParkReason {
    type Err = UnknownReason;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::ALL
            .into_iter()
            .find(|reason| reason.code() == text)
            .ok_or_else(|| UnknownReason(text.to_owned()))
    }
}

impl fmt::Display for ParkReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_are_parsed_from_their_codes() {
        for reason in ParkReason::ALL {
            assert_eq!(reason.code().parse::<ParkReason>().unwrap(), reason);
        }

        assert!("bad_luck".parse::<ParkReason>().is_err());
    }
}
