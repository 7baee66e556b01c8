//! One row of the list.

use order::Money;
use serde::{Deserialize, Serialize};
use shop_types::GatewayName;
use store::money::{RecordStatus, RefundRecord};
use store::orders::order_location::OrderLocation;
use store::parked::ParkedGroup;
use store::reconciliation::UnknownPayment;
use time::OffsetDateTime;

use super::cursor::AttentionCursor;
use crate::attention::records::{OpenRecord, UnrecordedPayment};
use crate::{Locale, ParkedAdvice, texts};

/// Number up to which rows, parked messages and old orders are counted.
pub(super) const COUNT_MAX: i64 = 1_000;

/// Problem that needs an operator.
#[derive(Clone)]
pub struct AttentionItem {
    /// Records of the problem.
    pub subject: AttentionSubject,
    /// Number under which the customer knows the order, if the shop has one.
    pub order_number: Option<String>,
    /// Numbers or IDs of the other orders of a joint payment.
    pub(super) joint_labels: Vec<String>,
    pub(super) deployment: Deployment,
}

/// Records behind an [`AttentionItem`].
#[derive(Clone, strum::EnumDiscriminants)]
#[strum_discriminants(
    name(AttentionKind),
    doc = "Type of an [`AttentionSubject`].",
    derive(Serialize, Deserialize),
    serde(rename_all = "snake_case")
)]
pub enum AttentionSubject {
    /// Payment that needs a decision, or a refund that is held or has failed.
    Entry(Box<OpenRecord>),
    /// Refund that workers still follow, but that makes no progress.
    StuckRefund(Box<RefundRecord>),
    /// Payment of a statement whose number no order has.
    UnknownPayment(UnknownPayment),
    /// Payment that the shop has missed during the current dry run.
    MissedPayment(UnrecordedPayment),
    /// Parked messages with one reason.
    ParkedMessages(ParkedGroup, ParkedAdvice),
    /// Orders that were overdue before Overdue became responsible.
    OldOrders {
        /// Number of orders.
        count: i64,
        /// True if a wrong time zone could make recent orders look old.
        is_zone_in_doubt: bool,
    },
}

/// Facts about the deployment on which advice and actions depend.
#[derive(Debug, Clone)]
pub(super) struct Deployment {
    pub(super) location: OrderLocation,
    pub(super) is_watching: bool,
}

impl From<OpenRecord> for AttentionSubject {
    fn from(open: OpenRecord) -> Self {
        match open.record.status {
            RecordStatus::NeedsOperator => Self::Entry(Box::new(open)),
            _ => Self::StuckRefund(Box::new(open.record)),
        }
    }
}

impl AttentionSubject {
    pub(super) fn joint_orders(&self) -> &[String] {
        match self {
            Self::Entry(entry) => &entry.facts.joint_orders,
            _ => &[],
        }
    }

    pub(super) fn cursor(&self) -> AttentionCursor {
        match self {
            Self::Entry(entry) => AttentionCursor::Money(entry.record.times.created_at, entry.record.refund_no.clone()),
            Self::StuckRefund(refund) => AttentionCursor::Money(refund.times.created_at, refund.refund_no.clone()),
            Self::UnknownPayment(payment) => AttentionCursor::Money(
                payment.paid_at,
                format!("{} {} {}", payment.transaction_id, payment.gateway, payment.trade_no),
            ),
            Self::MissedPayment(payment) => AttentionCursor::Money(payment.paid_at, payment.order_id.clone()),
            Self::ParkedMessages(group, _) => AttentionCursor::Other(format!("messages {}", group.reason)),
            Self::OldOrders { .. } => AttentionCursor::Other("orders".to_owned()),
        }
    }
}

impl AttentionItem {
    /// Returns the row of `refunds`, for an entry or a refund.
    #[must_use]
    pub fn record(&self) -> Option<&RefundRecord> {
        match &self.subject {
            AttentionSubject::Entry(entry) => Some(&entry.record),
            AttentionSubject::StuckRefund(refund) => Some(refund),
            _ => None,
        }
    }

    /// Returns the payment, if no order has its number.
    #[must_use]
    pub fn unknown_payment(&self) -> Option<&UnknownPayment> {
        match &self.subject {
            AttentionSubject::UnknownPayment(payment) => Some(payment),
            _ => None,
        }
    }

    /// Returns the group, for parked messages.
    #[must_use]
    pub fn parked(&self) -> Option<&ParkedGroup> {
        match &self.subject {
            AttentionSubject::ParkedMessages(group, _) => Some(group),
            _ => None,
        }
    }

    /// Returns the ID of the order.
    #[must_use]
    pub fn order_id(&self) -> Option<&str> {
        match &self.subject {
            AttentionSubject::MissedPayment(payment) => Some(&payment.order_id),
            _ => Some(&self.record()?.order_id),
        }
    }

    /// Returns the customer's number of the order, or else its ID.
    #[must_use]
    pub fn order_label(&self) -> Option<&str> {
        self.order_number.as_deref().or(self.order_id())
    }

    /// Returns the amount that is at stake, if it is known.
    #[must_use]
    pub fn amount(&self) -> Option<Money> {
        match &self.subject {
            AttentionSubject::UnknownPayment(payment) => Some(payment.amount()),
            AttentionSubject::MissedPayment(payment) => payment.amount(),
            _ => self.record()?.amount(),
        }
    }

    /// Returns the most that can be left of a partly refunded payment. An operator who accepts it may correct this.
    #[must_use]
    pub fn rest(&self) -> Option<Money> {
        self.record().filter(|record| record.went_back())?.amount()
    }

    /// Returns the gateway and the number of the trade.
    #[must_use]
    pub fn trade(&self) -> Option<(&str, &str)> {
        match &self.subject {
            AttentionSubject::UnknownPayment(payment) => Some((&payment.gateway, &payment.trade_no)),
            AttentionSubject::MissedPayment(payment) => Some((&payment.gateway, &payment.trade_no)),
            _ => {
                // A notice that concerns only the order has no gateway.
                let record = self.record().filter(|record| record.gateway != GatewayName::NONE)?;
                Some((&record.gateway, &record.trade_no))
            }
        }
    }

    /// Returns the gateway's own number of the payment.
    #[must_use]
    pub fn transaction_id(&self) -> Option<&str> {
        match &self.subject {
            AttentionSubject::UnknownPayment(payment) => Some(&payment.transaction_id),
            AttentionSubject::MissedPayment(payment) => Some(&payment.transaction_id),
            _ => self.record()?.transaction_id.as_deref(),
        }
    }

    /// Returns the time at which the problem began, if it is known.
    #[must_use]
    pub fn since(&self) -> Option<OffsetDateTime> {
        match self.subject.cursor() {
            AttentionCursor::Money(at, _) => Some(at),
            AttentionCursor::Other(_) => Some(self.parked()?.first_at),
        }
    }

    /// Returns a text that identifies the problem.
    #[must_use]
    pub fn key(&self) -> String {
        self.subject.cursor().into_key()
    }

    /// Returns the code under which the runbook lists the problem.
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        match &self.subject {
            AttentionSubject::Entry(entry) => Some(&entry.record.cause),
            _ => Some(&self.parked()?.reason),
        }
    }

    /// Returns the stored technical description, which is English and may quote a gateway or a database.
    #[must_use]
    pub fn detail(&self) -> Option<&str> {
        match self.record() {
            Some(record) => record.problem.as_deref(),
            None => self.parked()?.detail.as_deref(),
        }
    }

    /// Returns a value that changes with the facts on which an operator decides.
    #[must_use]
    pub fn revision(&self) -> String {
        let mut facts = Vec::from_iter(self.amount().map(|amount| amount.readable()));

        if let AttentionSubject::Entry(entry) = &self.subject {
            facts.push(entry.record.cause.clone());
            facts.extend(entry.facts.order_status.clone());

            // A retried refund can fail again for the same reason.
            if entry.record.refund().is_some() {
                facts.push(entry.record.times.updated_at.unix_timestamp_nanos().to_string());
            }
        }
        facts.join(" ")
    }

    /// Returns the name of the gateway for a sentence.
    pub(super) fn gateway(&self, locale: &Locale) -> String {
        match self.trade() {
            Some((gateway, _)) => locale.gateway(gateway),
            None => Texts::of(locale.language).any_gateway().to_owned(),
        }
    }
}

texts! {
    any_gateway: "the gateway", "支付网关";
}
