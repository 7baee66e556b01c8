//! The rule for payments that arrive after an order has closed. `env.rs` describes the variables.

use std::time::Duration;

use clap::Args;
use order::LatePayments;
use store::money::LatePaymentRule;

use crate::duration::{HumanDuration, positive};
use crate::env::{self, ArgExt as _};

/// Settings for payments that arrive after the close.
#[derive(Debug, Clone, Copy, Args)]
pub struct LatePaymentSettings {
    #[arg(long, variable = env::OVERDUE_LATE_PAYMENTS, value_name = "refund|accept")]
    #[arg(default_value_t = LatePaymentRule::default().treatment)]
    late_payments: LatePayments,
    #[arg(long, variable = env::OVERDUE_LATE_PAYMENTS_WITHIN, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(LatePaymentRule::default().within), value_parser = grace)]
    late_payments_within: HumanDuration,
}

impl LatePaymentSettings {
    /// Returns the settings that select this rule.
    pub fn of(rule: LatePaymentRule) -> Self {
        Self {
            late_payments: rule.treatment,
            late_payments_within: HumanDuration(rule.within),
        }
    }

    /// Returns the rule as the database stores it.
    pub fn rule(self) -> LatePaymentRule {
        LatePaymentRule {
            treatment: self.late_payments,
            within: self.late_payments_within.0,
        }
    }
}

impl std::fmt::Display for LatePaymentSettings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let treatment = self.late_payments;
        let within = self.late_payments_within.to_string().replace(' ', "");

        write!(
            f,
            "OVERDUE_LATE_PAYMENTS={treatment} OVERDUE_LATE_PAYMENTS_WITHIN={within}"
        )
    }
}

/// Parses the time within which late payments are accepted. It is truncated to milliseconds, so that it equals the
/// value that is read back from the database.
pub fn grace(text: &str) -> Result<HumanDuration, String> {
    let time = positive(text)?.0;
    if time > Duration::from_hours(24 * 366) {
        return Err("must not exceed a year, after which gateways do not refund".to_owned());
    }

    let truncated = Duration::from_secs(time.as_secs()) + Duration::from_millis(time.subsec_millis().into());
    Ok(HumanDuration(truncated))
}
