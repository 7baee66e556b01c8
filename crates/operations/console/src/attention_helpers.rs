//! Functions for `attention_item.html` and `attention_actions.html`, which several pages include.

use helpdesk::{AttentionItem, AttentionSubject, park_reason_name};

use crate::format::{encode, money, plain};
use crate::layout::Layout;
use crate::text::attention::Texts;

impl Layout {
    pub(crate) fn attention_texts(&self) -> Texts {
        Texts::of(self.language())
    }

    /// Returns the heading of a problem that concerns no single order.
    pub(crate) fn attention_title(&self, item: &AttentionItem) -> String {
        plain(match &item.subject {
            AttentionSubject::ParkedMessages(group, _) => park_reason_name(&group.reason, self.language()),
            AttentionSubject::OldOrders { .. } => self.attention_texts().old_orders(),
            _ => self.attention_texts().unknown_payment(),
        })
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
