//! The simulator's record of trades and refunds. The simulated gateways respond from it, and tests and the demo act on
//! it as customers or merchants.

mod history;
mod refunds;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use tokio::sync::mpsc::UnboundedSender;

use crate::message::{Notification, Recipient, Subject};
use crate::stripe_entry::{StripeEntry, is_stripe, stripe_intent_id};
use crate::{Call, InjectedFault};

/// Trades and refunds of the gateway in their true state, which its responses may hide.
#[derive(Debug, Default)]
pub struct Ledger {
    entries: Mutex<Entries>,
}

/// Contents of the ledger, under one lock.
#[derive(Debug, Default)]
pub(crate) struct Entries {
    pub(crate) trades: HashMap<String, TradeEntry>,
    pub(crate) refunds: BTreeMap<String, RefundEntry>,
    /// Numbers of the trades and refunds that statements lack.
    pub(crate) omitted: HashSet<String>,
    /// Queue of notifications to shops. Without it, none are sent.
    outbox: Option<UnboundedSender<Notification>>,
}

/// Simulated gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Gateway {
    /// WeChat Pay, in either version.
    Wechat,
    /// Alipay.
    Alipay,
    /// Stripe.
    Stripe,
    /// The signed HTTP contract, which has no statements.
    Http,
}

/// Version of WeChat Pay's API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Version {
    V2,
    V3,
}

/// Trade that a merchant creates through a gateway's API.
pub(crate) struct NewTrade<'a> {
    pub(crate) gateway: Gateway,
    pub(crate) amount_minor: i64,
    pub(crate) currency: &'a str,
    pub(crate) application: Option<&'a str>,
    pub(crate) only_version: Option<Version>,
    pub(crate) recipient: Option<Recipient>,
}

/// State of a trade.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// The trade waits for the customer's payment.
    NotPaid,
    /// The trade was paid.
    Paid,
    /// The trade was closed unpaid.
    Closed,
    /// The trade was paid and refunded.
    Refunded,
}

/// Trade in the ledger.
#[derive(Debug, Clone, Serialize)]
pub struct TradeEntry {
    /// Gateway whose statements list the trade. Queries find it at the others too.
    pub gateway: Gateway,
    /// Current state.
    pub state: State,
    /// Amount to be paid, in the smallest unit of the currency.
    pub amount_minor: i64,
    /// Currency of the amount.
    pub currency: String,
    /// App ID under which the trade was created. `None` means the simulator's default app ID.
    pub application: Option<String>,
    /// Number of the payment.
    pub transaction_id: Option<String>,
    /// Time of the payment.
    #[serde(with = "time::serde::rfc3339::option")]
    pub paid_at: Option<OffsetDateTime>,
    /// Amount that the merchant has refunded manually.
    pub returned_minor: i64,
    /// Refunds that the merchant has made manually, oldest first.
    pub manual_refunds: Vec<RefundEntry>,
    /// Number of calls: queries, closes, refunds, and queries of refunds.
    pub calls: [u32; 4],
    /// Planned faults, with the calls that they affect.
    pub plan: Vec<(Call, InjectedFault)>,
    /// Details that only Stripe uses.
    pub stripe: StripeEntry,
    /// The only version of WeChat Pay's API that finds the trade. `None` means both.
    #[serde(skip)]
    pub(crate) only_version: Option<Version>,
    /// Recipient of the notification about the payment.
    #[serde(skip)]
    pub(crate) recipient: Option<Recipient>,
}

/// Refund in the ledger.
#[derive(Debug, Clone, Serialize)]
pub struct RefundEntry {
    /// Number of the trade that was refunded.
    pub trade_no: String,
    /// Amount of the refund, in the smallest unit of the currency.
    pub amount_minor: i64,
    /// State of the refund, under WeChat Pay's name.
    pub status: String,
    /// Number of requests for this refund.
    pub requests: u32,
    /// Reason that the customer sees.
    pub reason: String,
    /// Time at which the gateway accepted the refund.
    #[serde(with = "time::serde::rfc3339")]
    pub accepted_at: OffsetDateTime,
}

impl TradeEntry {
    /// Returns true if the trade was paid, whether or not it was refunded later.
    pub(crate) fn was_paid(&self) -> bool {
        matches!(self.state, State::Paid | State::Refunded)
    }

    /// Returns the amount that was refunded, manually or through the API.
    pub(crate) fn refunded_minor(&self) -> i64 {
        if self.state == State::Refunded {
            self.amount_minor
        } else {
            self.returned_minor + self.stripe.refunded_minor
        }
    }

    pub(crate) fn set_paid(&mut self, trade_no: &str) {
        self.state = State::Paid;
        self.transaction_id = Some(if is_stripe(trade_no) {
            stripe_intent_id(trade_no)
        } else {
            next_transaction_id()
        });
        self.paid_at = Some(OffsetDateTime::now_utc());
    }

    fn add_manual_refund(&mut self, trade_no: &str, amount_minor: i64) {
        self.manual_refunds.push(RefundEntry {
            trade_no: trade_no.to_owned(),
            amount_minor,
            status: "SUCCESS".to_owned(),
            requests: 0,
            reason: "requested_by_customer".to_owned(),
            accepted_at: OffsetDateTime::now_utc(),
        });
    }

    /// Adds to the amount that was refunded through Stripe's API. A negative amount reverses a failed refund.
    pub(crate) fn add_stripe_refund(&mut self, amount_minor: i64) {
        // The total is read first, because a full manual refund sets only the state, and not `returned_minor`.
        let total_minor = self.refunded_minor() + amount_minor;

        self.stripe.refunded_minor += amount_minor;
        self.returned_minor = total_minor - self.stripe.refunded_minor;
        self.state = if total_minor < self.amount_minor {
            State::Paid
        } else {
            State::Refunded
        };
    }
}

impl RefundEntry {
    /// Returns the amount of the refund, or 0 if it has failed or was cancelled.
    pub(crate) fn effective_minor(&self) -> i64 {
        if matches!(self.status.as_str(), "ABNORMAL" | "CLOSED") {
            0
        } else {
            self.amount_minor
        }
    }
}

/// Returns a transaction ID that no other payment has, not even one at another gateway or in an earlier run.
fn next_transaction_id() -> String {
    static STARTED_MS: LazyLock<i128> = LazyLock::new(|| OffsetDateTime::now_utc().unix_timestamp_nanos() / 1_000_000);
    static PAYMENTS: AtomicU64 = AtomicU64::new(1);

    format!(
        "4200{:014}{:010}",
        *STARTED_MS,
        PAYMENTS.fetch_add(1, Ordering::Relaxed)
    )
}

impl Ledger {
    /// Opens a trade that waits for its payment. An existing trade stays unchanged. A number that starts with `pi_` or
    /// `cs_` makes it a PaymentIntent or a Checkout Session of Stripe. Other trades are in WeChat Pay's statements.
    pub fn open(&self, trade_no: &str, amount_minor: i64, currency: &str) {
        let new = NewTrade {
            gateway: if is_stripe(trade_no) {
                Gateway::Stripe
            } else {
                Gateway::Wechat
            },
            amount_minor,
            currency,
            application: None,
            only_version: None,
            recipient: None,
        };
        self.create(trade_no, new);
    }

    /// Creates a trade unless it exists, and returns its entry.
    pub(crate) fn create(&self, trade_no: &str, new: NewTrade<'_>) -> TradeEntry {
        let trade = TradeEntry {
            gateway: new.gateway,
            state: State::NotPaid,
            amount_minor: new.amount_minor,
            currency: new.currency.to_owned(),
            application: new.application.map(str::to_owned),
            transaction_id: None,
            paid_at: None,
            returned_minor: 0,
            manual_refunds: Vec::new(),
            calls: [0; 4],
            plan: Vec::new(),
            stripe: StripeEntry::new(trade_no),
            only_version: new.only_version,
            recipient: new.recipient,
        };

        self.entries()
            .trades
            .entry(trade_no.to_owned())
            .or_insert(trade)
            .clone()
    }

    /// Hides a trade from WeChat Pay v3, as if v2 had created it.
    pub fn set_v2_only(&self, trade_no: &str) {
        self.change(trade_no, |trade| trade.only_version = Some(Version::V2));
    }

    /// Removes the `notify_url` of a trade, so that its notifications are lost.
    pub(crate) fn remove_recipient(&self, trade_no: &str) {
        self.change(trade_no, |trade| trade.recipient = None);
    }

    /// Sets the queue for all further notifications.
    pub(crate) fn set_outbox(&self, outbox: UnboundedSender<Notification>) {
        self.entries().outbox = Some(outbox);
    }

    /// Queues a notification, if it has a recipient and notifications are enabled.
    pub(crate) fn notify(&self, subject: Subject, recipient: Option<Recipient>) {
        if let Some(outbox) = &self.entries().outbox
            && let Some(recipient) = recipient
        {
            // The queue is closed only while the simulator stops.
            let _ = outbox.send(Notification { subject, recipient });
        }
    }

    /// Plans a fault for a call about an existing trade.
    pub fn plan(&self, trade_no: &str, call: Call, fault: InjectedFault) {
        self.change(trade_no, |trade| trade.plan.push((call, fault)));
    }

    /// Removes the planned faults of a trade.
    pub fn clear_plan(&self, trade_no: &str) {
        self.change(trade_no, |trade| trade.plan.clear());
    }

    /// Moves a trade to another application.
    pub fn set_application(&self, trade_no: &str, application: &str) {
        self.change(trade_no, |trade| trade.application = Some(application.to_owned()));
    }

    /// Returns the trades of a combined payment, with which a customer pays several WeChat Pay trades together. Their
    /// numbers have the form `combined:COMBINED_NUMBER:NUMBER`.
    pub(crate) fn parts_of(&self, combined: &str) -> BTreeMap<String, TradeEntry> {
        let prefix = format!("combined:{combined}:");

        self.entries()
            .trades
            .iter()
            .filter(|(number, _)| number.starts_with(&prefix))
            .map(|(number, trade)| (number.clone(), trade.clone()))
            .collect()
    }

    /// Pays a trade as its customer, or all trades of a combined payment. Returns true if they were still unpaid.
    pub fn pay(&self, trade_no: &str) -> bool {
        let combined = trade_no
            .strip_prefix("combined:")
            .and_then(|parts| parts.split(':').next());
        match combined {
            // Each trade has a separate transaction.
            Some(combined) => self.parts_of(combined).keys().all(|part| self.pay_one(part)),
            None => self.pay_one(trade_no),
        }
    }

    fn pay_one(&self, trade_no: &str) -> bool {
        let mut entries = self.entries();
        let Some(trade) = entries.trades.get_mut(trade_no) else {
            return false;
        };
        if trade.state != State::NotPaid {
            return false;
        }

        trade.set_paid(trade_no);
        let recipient = trade.recipient.clone();
        drop(entries);

        self.notify(Subject::Trade(trade_no.to_owned()), recipient);
        true
    }

    /// Refunds a part of a payment, as a merchant does manually in the gateway's console. The result is false, and
    /// nothing changes, unless the trade is paid and more than this amount is left.
    pub fn refund_part_manually(&self, trade_no: &str, amount_minor: i64) -> bool {
        let mut entries = self.entries();
        let Some(trade) = entries.trades.get_mut(trade_no) else {
            return false;
        };
        if trade.state != State::Paid || !(1..trade.amount_minor - trade.refunded_minor()).contains(&amount_minor) {
            return false;
        }

        trade.returned_minor += amount_minor;
        trade.add_manual_refund(trade_no, amount_minor);
        true
    }

    /// Refunds a whole payment, as a merchant does manually in the gateway's console.
    pub fn refund_manually(&self, trade_no: &str) {
        if let Some(trade) = self.entries().trades.get_mut(trade_no)
            && trade.state == State::Paid
        {
            trade.add_manual_refund(trade_no, trade.amount_minor - trade.refunded_minor());
            trade.state = State::Refunded;
        }
    }

    /// Pays a trade although it is closed, which no gateway should allow, but some do.
    pub fn pay_closed(&self, trade_no: &str) {
        self.change(trade_no, |trade| trade.state = State::NotPaid);
        self.pay(trade_no);
    }

    /// Returns a trade in its current state.
    #[must_use]
    pub fn trade(&self, trade_no: &str) -> Option<TradeEntry> {
        self.entries().trades.get(trade_no).cloned()
    }

    /// Returns all trades by number.
    #[must_use]
    pub fn trades(&self) -> BTreeMap<String, TradeEntry> {
        self.entries().trades.clone().into_iter().collect()
    }

    /// Returns all refunds by number.
    #[must_use]
    pub fn refunds(&self) -> BTreeMap<String, RefundEntry> {
        self.entries().refunds.clone()
    }

    /// Counts a call about a trade, and returns the faults that are planned for it. `kind` is a variant of `Call`,
    /// such as `Call::Query`, whose argument is the number of the call.
    pub(crate) fn record_call(&self, trade_no: &str, kind: fn(u32) -> Call) -> Vec<InjectedFault> {
        let mut entries = self.entries();
        let Some(trade) = entries.trades.get_mut(trade_no) else {
            return Vec::new();
        };

        // `kind(0)` only reveals the variant, which selects the counter.
        let index = match kind(0) {
            Call::Query(_) => 0,
            Call::Close(_) => 1,
            Call::Refund(_) => 2,
            Call::RefundQuery(_) => 3,
        };
        trade.calls[index] += 1;
        let call = kind(trade.calls[index]);

        trade
            .plan
            .iter()
            .filter(|(planned, _)| *planned == call)
            .map(|(_, fault)| fault.clone())
            .collect()
    }

    /// Closes an unpaid trade. Returns the state before, or `None` if the trade does not exist.
    pub fn close(&self, trade_no: &str) -> Option<State> {
        let mut entries = self.entries();
        let trade = entries.trades.get_mut(trade_no)?;

        let before = trade.state;
        if before == State::NotPaid {
            trade.state = State::Closed;
            trade.stripe.cancellation_reason = is_stripe(trade_no).then(|| "automatic".to_owned());
        }

        Some(before)
    }

    /// Changes a trade, if it exists.
    pub(crate) fn change<T>(&self, trade_no: &str, edit: impl FnOnce(&mut TradeEntry) -> T) -> Option<T> {
        self.entries().trades.get_mut(trade_no).map(edit)
    }

    pub(crate) fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock()
    }
}
