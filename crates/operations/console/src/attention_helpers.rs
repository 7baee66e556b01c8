//! Functions for the templates that show problems.

use std::fmt::Display;

use helpdesk::{AttentionItem, AttentionSubject, park_reason_name};

use crate::format::{encode, messages, money, plain};
use crate::layout::Layout;
use crate::parameters::Parameters;
use crate::text::attention::Texts;

impl Layout {
    pub(crate) fn attention_texts(&self) -> Texts {
        Texts::of(self.language())
    }

    /// Returns the order of a problem, or another subject.
    pub(crate) fn attention_title(&self, item: &AttentionItem) -> String {
        let texts = self.attention_texts();

        plain(&match &item.subject {
            AttentionSubject::ParkedMessages(group, _) => {
                let count = messages(group.messages, self.texts);
                format!("{} ({count})", park_reason_name(&group.reason, self.language()))
            }
            AttentionSubject::OldOrders { .. } => texts.old_orders().to_owned(),
            AttentionSubject::UnknownPayment(payment) => texts.trade(&payment.trade_no),
            _ => texts.order(item.order_label().unwrap_or_default()),
        })
    }

    /// Returns the link to the page of a problem, which keeps the filter of the list.
    pub(crate) fn problem_link(&self, item: &AttentionItem) -> String {
        if let AttentionSubject::MissedPayment(payment) = &item.subject {
            return self.order(&payment.order_id);
        }

        let mut query = self.list_query();
        query.set("problem", &item.key());
        query.set(
            "transaction",
            item.unknown_payment().map_or("", |payment| &payment.transaction_id),
        );
        self.request.link_to(&format!("/console/attention?{}", query.encoded()))
    }

    /// Returns the link to this list with another value in its query.
    pub(crate) fn list_link(&self, name: &str, value: impl Display) -> String {
        format!("?{}", self.list_query().with(name, &value.to_string()))
    }

    fn list_query(&self) -> Parameters {
        let mut query = self.request.query.clone();
        for name in ["problem", "transaction", "done"] {
            query.set(name, "");
        }
        query
    }

    pub(crate) fn attention_amount(&self, item: &AttentionItem) -> Option<String> {
        item.amount().map(|amount| money(amount.minor, &amount.currency))
    }

    /// Returns the codes and stored messages with which an engineer can look a problem up.
    pub(crate) fn attention_detail(&self, item: &AttentionItem) -> Option<String> {
        let number = item.record().map(|record| record.refund_no.as_str());
        let parts: Vec<&str> = [item.reason(), number, item.detail()].into_iter().flatten().collect();

        (!parts.is_empty()).then(|| parts.join(" · "))
    }

    /// Returns the commands for a problem that the console cannot fix.
    pub(crate) fn attention_commands(&self, item: &AttentionItem) -> Vec<String> {
        match item.subject {
            AttentionSubject::OldOrders { .. } => item.commands(),
            _ => Vec::new(),
        }
    }

    /// Returns the link to the parked messages of a problem.
    pub(crate) fn attention_messages(&self, item: &AttentionItem) -> Option<String> {
        let reason = encode(&item.parked()?.reason);
        Some(self.link(&format!("/console/parked/list?reason={reason}")))
    }

    /// Returns the hidden fields that identify a problem as the operator sees it, and the page to return to.
    pub(crate) fn attention_fields(&self, item: &AttentionItem) -> Vec<(&'static str, String)> {
        let mut fields = vec![
            ("revision", item.revision()),
            ("back", self.request.path_with("done", "")),
        ];

        if let Some(record) = item.record() {
            fields.push(("refund_no", record.refund_no.clone()));
        }
        if let Some(payment) = item.unknown_payment() {
            fields.push(("transaction_id", payment.transaction_id.clone()));
            fields.push(("trade_no", payment.trade_no.clone()));
        }
        fields
    }
}
