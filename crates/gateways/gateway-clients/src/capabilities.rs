//! Differences between gateways that the worker must take into account.

use std::num::NonZeroU32;
use std::time::Duration;

/// Properties of a gateway that change how the worker uses it. The default fits a gateway without any of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Capabilities {
    /// Prefix of a trade number if the gateway creates the numbers; `None` if the shop chooses them.
    pub issued_number_prefix: Option<&'static str>,
    /// Limit for this gateway, in addition to the limit for all gateways.
    pub calls_per_second_max: Option<NonZeroU32>,
    /// Time for which a refund that has succeeded is still queried, because it may fail.
    pub refunds_reversible_for: Option<Duration>,
}

impl Capabilities {
    /// Returns true if the gateway creates the trade numbers. Each recorded trade then exists at exactly one account,
    /// so "not found" means wrong credentials or a wrong number, and never "unpaid".
    #[must_use]
    pub fn issues_trade_numbers(&self) -> bool {
        self.issued_number_prefix.is_some()
    }
}
