//! The command lines for a problem.

use super::actions::AttentionAction;
use super::item::{AttentionItem, AttentionSubject};

impl AttentionItem {
    /// Returns the commands for a POSIX shell, one per action. Words in capitals are for the operator to replace.
    #[must_use]
    pub fn commands(&self) -> Vec<String> {
        match &self.subject {
            AttentionSubject::ParkedMessages(group, _) => {
                vec![format!("overdue parked list --reason={}", word(&group.reason))]
            }
            AttentionSubject::OldOrders {
                is_zone_in_doubt: true, ..
            } => vec!["overdue doctor".to_owned()],
            AttentionSubject::OldOrders { .. } if self.deployment.location.is_remote() => {
                vec!["overdue order close-old".to_owned()]
            }
            AttentionSubject::OldOrders { .. } => vec![
                "overdue order close-old --with-stock".to_owned(),
                "overdue order close-old --without-stock".to_owned(),
            ],
            _ => self
                .actions()
                .into_iter()
                .filter_map(|action| self.command(action))
                .collect(),
        }
    }

    fn command(&self, action: AttentionAction) -> Option<String> {
        let number = self.record().map(|record| record.refund_no.as_str());
        let decision = number.map(|number| format!(" --payment={} --note TEXT", word(number)));

        Some(match action {
            AttentionAction::Check => line("order check", &[self.order_id()?], ""),
            AttentionAction::Accept => {
                let rest = self.rest().map_or("", |_| " --amount-minor REST");
                line("order accept-payment", &[self.order_id()?], &(decision? + rest))
            }
            AttentionAction::Return => line("order return-payment", &[self.order_id()?], &decision?),
            AttentionAction::Retry => line("refunds retry", &[number?], ""),
            AttentionAction::Resolve => line("refunds resolve", &[number?], " --note TEXT"),
            AttentionAction::Assign => line("payments assign", &[self.transaction_id()?, "ORDER"], " --note TEXT"),
            AttentionAction::Dismiss => {
                let day = self.unknown_payment()?.day.to_string();
                line("payments dismiss", &[&day], " --note TEXT")
            }
        })
    }
}

/// Builds a command line. `options` is empty or begins with a space.
fn line(command: &str, operands: &[&str], options: &str) -> String {
    let words = operands.iter().copied().map(word).collect::<Vec<_>>().join(" ");

    if operands.iter().any(|operand| operand.starts_with('-')) {
        format!("overdue {command}{options} -- {words}")
    } else {
        format!("overdue {command} {words}{options}")
    }
}

/// Quotes a value unless a shell would leave it unchanged.
fn word(value: &str) -> String {
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/".contains(&byte);

    if !value.is_empty() && value.bytes().all(is_safe) {
        value.to_owned()
    } else {
        format!("'{}'", value.replace('\'', r"'\''"))
    }
}
