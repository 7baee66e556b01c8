//! Part of `overdue shop check` that lists the points which it cannot verify.

use shop_file::{CloseMethod, GUESS, PaymentRecord, ShopFile};
use support::finding::{Code, Finding};

use super::examination::Check;

/// Reason why neither a check nor a comparison verifies a section with a hook.
pub(crate) const HOOK_UNTRIED: &str = "no order was sent to the hook, because its changes cannot be rolled back";

/// Returns the way to verify a hook.
pub(crate) fn hook_advice(file: &ShopFile) -> String {
    format!("on a copy of the shop: overdue shop test-hook {} ORDER...", file.name)
}

impl Check<'_> {
    /// Lists what trials cannot show: whether the file agrees with the shop.
    pub(super) fn list_limits(&mut self) {
        let ShopFile { name, guessed_keys, .. } = self.file;
        let limits = &mut self.report.not_verified;

        if !guessed_keys.is_empty() {
            let advice = format!("confirm each value, and delete its `{GUESS}`");
            limits.push(Finding::new(
                Code::GuessesUnconfirmed,
                "guesses of `overdue shop init`",
                guessed_keys.join(", "),
                advice,
            ));
        }

        let (problem, advice) = match self.file.close {
            CloseMethod::Statements(_) => (
                "may differ from the shop's own in status, stock, coupons or points",
                format!("overdue shop compare {name}"),
            ),
            CloseMethod::Hook(_) => (HOOK_UNTRIED, hook_advice(self.file)),
            CloseMethod::Disabled => ("was not read", format!("overdue shop check {name}")),
        };
        limits.push(Finding::new(Code::CloseNotCompared, "the close", problem, advice));

        let payment = match self.file.payment {
            PaymentRecord::Statements(_) => Some((
                "may differ from the shop's own callback in status, stock or points",
                format!("overdue shop compare --payment {name}"),
            )),
            PaymentRecord::Hook(_) => Some((HOOK_UNTRIED, hook_advice(self.file))),
            PaymentRecord::Event | PaymentRecord::Service(_) => None,
        };
        if let Some((problem, advice)) = payment {
            limits.push(Finding::new(Code::PaymentNotCompared, "[payment]", problem, advice));
        }

        let advice = "compare them with real orders: overdue watch start";
        limits.push(Finding::new(
            Code::DeadlineUnverified,
            format!("`waiting`, `paid` and `{}`", self.file.orders.due.key()),
            "may select the wrong orders or deadline",
            advice,
        ));
    }
}
