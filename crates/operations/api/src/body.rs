//! JSON bodies of requests and responses. `docs/api.openapi.json` is generated from them, including their comments.

use std::time::Duration;

use order::{Deadline, LatePayments, OrderId, ReminderTimes};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use shop::{Item, OrderView, TimelineEntry};
use time::OffsetDateTime;

/// Order to be created.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct CreateOrder {
    /// ID of the order: 1 to 128 bytes of UTF-8 on one line, without a space at either end. It must not be `.` or `..`.
    #[cfg_attr(test, schema(max_length = 128))]
    pub(crate) id: String,
    /// Ordered items; at least one.
    #[cfg_attr(test, schema(min_items = 1))]
    pub(crate) items: Vec<Item>,
    /// Amount to be paid, in the smallest unit of the currency.
    #[cfg_attr(test, schema(minimum = 0))]
    pub(crate) amount_minor: i64,
    /// ISO 4217 code of the currency: three capital letters.
    #[cfg_attr(test, schema(pattern = "^[A-Z]{3}$"))]
    pub(crate) currency: String,
    /// Payment gateway of the order, such as `wechat`. If it is missing, Overdue queries the default gateway, if any.
    pub(crate) gateway: Option<String>,
    /// Time until the payment deadline, in seconds: at most ten years, and 30 minutes by default.
    #[cfg_attr(test, schema(minimum = 1, maximum = 315619200))]
    pub(crate) payment_timeout_s: Option<u64>,
    /// Seconds before the deadline at which the order gets the event `order.expiring`: a number, or a list of up to
    /// eight. With null, it gets none. Default: `OVERDUE_REMIND_BEFORE`.
    #[serde(default, deserialize_with = "null_as_no_reminders")]
    pub(crate) remind_before_s: Option<RemindBefore>,
    /// Treatment of a payment that arrives after the order has closed. Default: `OVERDUE_LATE_PAYMENTS`.
    #[cfg_attr(test, schema(pattern = "^(refund|accept)$"))]
    pub(crate) late_payments: Option<String>,
}

/// Reminder times, in seconds before the deadline.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(
    untagged,
    expecting = "remind_before_s must be null, a number of seconds, or a list of such numbers"
)]
pub(crate) enum RemindBefore {
    /// One reminder.
    Once(u64),
    /// Several reminders, or none.
    Several(Vec<u64>),
}

/// Reads a null as an empty list, which means no reminders. It must differ from a missing field, which means the
/// default reminders.
fn null_as_no_reminders<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<RemindBefore>, D::Error> {
    let reminders = Option::deserialize(deserializer)?.unwrap_or(RemindBefore::Several(Vec::new()));
    Ok(Some(reminders))
}

/// Attempt to pay an order.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct BeginPayment {
    /// Payment gateway, such as `stripe`.
    pub(crate) gateway: String,
    /// Number of the trade there, such as the ID of a Checkout Session.
    #[cfg_attr(test, schema(pattern = "^[^\\u0000-\\u001f\\u007f-\\u009f]{1,255}$"))]
    pub(crate) trade_no: String,
}

/// Payment of an order.
#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Pay {
    /// ID of the payment at the gateway: at most 255 bytes.
    #[cfg_attr(test, schema(pattern = "^[^\\u0000-\\u001f\\u007f-\\u009f]{1,255}$"))]
    pub(crate) transaction_id: Option<String>,
}

/// Request to close an order now.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Close {
    /// Role of the operator, such as `merchant`, `customer` or `support`.
    pub(crate) operator_type: String,
    /// Operator who closes the order.
    pub(crate) operator: String,
    /// Reason, which is kept in the order's log.
    pub(crate) reason: String,
}

/// Decision of an operator about a payment.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct DecidePayment {
    /// Transaction ID or refund number of the payment. Required if several payments of the order need a decision.
    pub(crate) payment: Option<String>,
    /// Amount that is left of a payment of which a part was refunded at the gateway, in the smallest unit of the
    /// currency. Only for `accept-payment`. Default: the amount that the gateway has reported.
    pub(crate) amount_minor: Option<i64>,
    /// Reason, which is kept in the order's log or with the refund.
    pub(crate) reason: String,
    /// Role of the operator, such as `merchant` or `support`.
    pub(crate) operator_type: String,
    /// Operator who decides.
    pub(crate) operator: String,
}

/// Request to move a payment deadline to a later time.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Extend {
    /// New deadline in RFC 3339 form.
    #[cfg_attr(test, schema(format = DateTime))]
    pub(crate) payment_deadline: String,
    /// Reason, which is kept in the order's log.
    pub(crate) reason: Option<String>,
    /// Role of the operator who extends the deadline.
    pub(crate) operator_type: Option<String>,
    /// Operator who extends the deadline.
    pub(crate) operator: Option<String>,
}

/// Order after an extension or a close.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ChangedOrder {
    #[serde(flatten)]
    pub(crate) order: OrderView,
    /// Warnings about the order's trades; omitted if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) warnings: Vec<Warning>,
}

/// Warning about a trade.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Warning {
    /// Stable name of the warning, such as `trade_expires`.
    pub(crate) code: &'static str,
    /// Explanation for operators. Its wording may change.
    pub(crate) detail: String,
}

/// History of an order.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Timeline {
    pub(crate) order_id: String,
    /// Entries, oldest first.
    pub(crate) entries: Vec<TimelineEntry>,
}

/// Timer to be armed. Either `due_at` or `after_s` is required.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ArmTimer {
    /// Time at which the timer fires, in RFC 3339 form, between the years 2000 and 9000. A past time fires it
    /// immediately.
    #[cfg_attr(test, schema(format = DateTime))]
    pub(crate) due_at: Option<String>,
    /// Delay until the timer fires, in seconds; 0 fires it immediately.
    #[cfg_attr(test, schema(minimum = 0, maximum = 315619200))]
    pub(crate) after_s: Option<f64>,
    /// Any JSON of at most 8,192 bytes, which is sent unchanged with the timer's event.
    #[cfg_attr(test, schema(value_type = Option<serde_json::Value>))]
    pub(crate) data: Option<Box<RawValue>>,
}

/// A timer and its state.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TimerView {
    /// Kind of the timer.
    pub kind: String,
    /// Subject of the timer, such as an order ID.
    pub subject: String,
    /// State: `armed`, `fired` or `cancelled`.
    pub state: String,
    /// Time at which the timer fires, or would have fired if it was cancelled.
    pub due_at: String,
    /// Counter that rises whenever the timer is armed again, moved or given other data.
    pub revision: i64,
    /// Data that is sent with the timer's event.
    #[cfg_attr(test, schema(value_type = Option<serde_json::Value>))]
    pub data: Option<Box<RawValue>>,
    /// Time at which the timer fired.
    pub fired_at: Option<String>,
    /// Time at which the timer was first armed.
    pub created_at: String,
    /// Time at which the timer was last armed, moved, fired or cancelled.
    pub changed_at: String,
}

/// List of timers, earliest due time first.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TimerList {
    /// At most 1,000 timers.
    pub timers: Vec<TimerView>,
}

/// Default time for the payment of an order.
const DEFAULT_PAYMENT_TIMEOUT: Duration = Duration::from_mins(30);

impl CreateOrder {
    /// Returns the settings in which the request overrides the defaults: reminders and the treatment of late payments.
    /// The error names the invalid value.
    pub(crate) fn options(&self) -> Result<shop::OrderOptions, String> {
        let times = self.remind_before_s.as_ref().map(|times| match times {
            RemindBefore::Once(seconds) => ReminderTimes::new([Duration::from_secs(*seconds)]),
            RemindBefore::Several(seconds) => ReminderTimes::new(seconds.iter().copied().map(Duration::from_secs)),
        });
        let treatment = self.late_payments.as_deref().map(str::parse::<LatePayments>);

        Ok(shop::OrderOptions {
            remind_before: times.transpose().map_err(|error| format!("remind_before_s: {error}"))?,
            late_payments: treatment.transpose().map_err(|error| error.to_string())?,
        })
    }

    /// Converts the request into the new order that the crate `shop` stores. `id` is the validated form of `self.id`.
    pub(crate) fn into_new_order(self, id: OrderId) -> shop::NewOrder {
        shop::NewOrder {
            id,
            amount_minor: self.amount_minor,
            currency: self.currency,
            items: self.items,
            gateway: self.gateway,
            payment_timeout: self
                .payment_timeout_s
                .map_or(DEFAULT_PAYMENT_TIMEOUT, Duration::from_secs),
        }
    }
}

impl From<outbox::Timer> for TimerView {
    fn from(timer: outbox::Timer) -> Self {
        Self {
            kind: timer.id.kind().to_owned(),
            subject: timer.id.subject().to_owned(),
            state: timer.state.to_string(),
            due_at: rfc3339(timer.due_at),
            revision: timer.revision,
            // The column has the type JSON, so the text is always valid.
            data: timer.data.and_then(|data| RawValue::from_string(data).ok()),
            fired_at: timer.fired_at.map(rfc3339),
            created_at: rfc3339(timer.created_at),
            changed_at: rfc3339(timer.changed_at),
        }
    }
}

/// Formats a time as RFC 3339, in UTC.
fn rfc3339(at: OffsetDateTime) -> String {
    Deadline::at(at).to_string()
}
