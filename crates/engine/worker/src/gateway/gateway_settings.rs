use std::num::NonZeroU32;
use std::time::Duration;

use order::CloseRules;
use support::retry::Policy;

/// Limits, delays and back-off for calls to payment gateways.
#[derive(Debug, Clone)]
pub struct GatewaySettings {
    /// Maximum number of simultaneous calls to one gateway.
    pub calls_in_flight_max: usize,
    /// Maximum number of calls per second to one gateway. `None` means no limit.
    pub calls_per_second_max: Option<NonZeroU32>,
    /// Maximum duration of a call.
    pub call_timeout: Duration,
    /// Maximum number of runs of the close protocol (query, close, query again) in direct succession, if transient
    /// errors interrupt it. Together they count as one attempt of `attempts_max`.
    pub tries: u32,
    /// Times of the close protocol. A gateway may demand a higher minimum age of trades.
    pub rules: CloseRules,
    /// Back-off between attempts at an order.
    pub back_off: Policy,
    /// Number of attempts without a result after which an order is parked. With the default delays, 60 take nine hours.
    pub attempts_max: u32,
    /// Time past its deadline that an order may wait, for example for a paying customer, before waiting uses up
    /// attempts.
    pub later_max: Duration,
    /// Delay of an order while its gateway cannot be called at all.
    pub unavailable_delay: Duration,
    /// Age after which a refund that the gateway has not accepted needs an operator.
    pub refund_age_max: Duration,
    /// Delay after which a trade that the gateway did not find when its order was closed is queried once more.
    pub look_again_after: Duration,
    /// True if trades are only queried. An unpaid one then counts as closed, and stays open at its gateway.
    pub is_watching: bool,
}

impl Default for GatewaySettings {
    fn default() -> Self {
        Self {
            calls_in_flight_max: 64,
            calls_per_second_max: NonZeroU32::new(500),
            call_timeout: Duration::from_secs(5),
            tries: 3,
            rules: CloseRules::default(),
            back_off: Policy {
                initial: Duration::from_secs(2),
                max: Duration::from_secs(600),
            },
            attempts_max: 60,
            later_max: Duration::from_hours(6),
            unavailable_delay: Duration::from_secs(30),
            refund_age_max: Duration::from_hours(24),
            look_again_after: Duration::from_secs(900),
            is_watching: false,
        }
    }
}
