//! Limits and waits of the calls to payment gateways.

use std::num::NonZeroU32;
use std::time::Duration;

use clap::Args;
use order::CloseRules;
use support::retry::Policy;

use crate::duration::{HumanDuration, positive, positive_up_to_a_day};
use crate::env::{self, ArgExt as _};
use crate::failure::Failure;

#[derive(Debug, Clone, Args)]
pub struct CallSettings {
    #[arg(long, variable = env::OVERDUE_GATEWAY_CALLS_IN_FLIGHT_MAX, value_name = "CALLS")]
    #[arg(default_value_t = calls_in_flight_max(), value_parser = clap::value_parser!(u16).range(1..))]
    gateway_calls_in_flight_max: u16,
    #[arg(long, variable = env::OVERDUE_GATEWAY_CALLS_PER_SECOND_MAX, value_name = "CALLS")]
    #[arg(default_value_t = calls_per_second_max())]
    gateway_calls_per_second_max: u32,
    #[arg(long, variable = env::OVERDUE_GATEWAY_CALL_TIMEOUT, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(defaults().call_timeout), value_parser = call_timeout)]
    pub gateway_call_timeout: HumanDuration,
    #[arg(long, variable = env::OVERDUE_GATEWAY_LOOK_AGAIN_AFTER, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(defaults().look_again_after), value_parser = positive_up_to_a_day)]
    gateway_look_again_after: HumanDuration,
    /// Number of unsuccessful attempts at a payment after which its order is parked
    #[arg(long, hide = true, value_parser = clap::value_parser!(u32).range(1..))]
    gateway_attempts_max: Option<u32>,
    /// Time that an order waits after the first unsuccessful attempt; it doubles with each further one
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    gateway_back_off_initial: Option<HumanDuration>,
    /// Maximum time that an order waits between two attempts
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    gateway_back_off_max: Option<HumanDuration>,
    /// Time that an order waits while no call to its gateway is possible
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    gateway_hold: Option<HumanDuration>,
    /// Time that an order waits while its customer is paying; gateways require 5s or more
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    gateway_user_paying_wait: Option<HumanDuration>,
    /// Minimum time between the two `no such trade` responses that confirm that a trade does not exist
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    gateway_not_found_gap: Option<HumanDuration>,
    /// Time for which a gateway must report a previously confirmed trade as missing before the order is parked
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    gateway_denied_for: Option<HumanDuration>,
    /// Time after its creation during which a trade may still appear at a gateway that has not found it
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    gateway_payable_for: Option<HumanDuration>,
    /// Time after the deadline during which waiting for a customer who is paying does not count as an attempt
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    gateway_later_max: Option<HumanDuration>,
    /// Time after which a refund that its gateway has not accepted needs an operator
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    gateway_refund_age_max: Option<HumanDuration>,
}

impl CallSettings {
    /// Returns the settings with which the worker calls the gateways.
    pub fn worker_settings(&self) -> Result<worker::GatewaySettings, Failure> {
        let defaults = defaults();
        let or_default = |value: Option<HumanDuration>, default: Duration| value.map_or(default, |value| value.0);

        let back_off = Policy {
            initial: or_default(self.gateway_back_off_initial, defaults.back_off.initial),
            max: or_default(self.gateway_back_off_max, defaults.back_off.max),
        };
        if back_off.initial > back_off.max {
            let advice = "--gateway-back-off-initial must not exceed --gateway-back-off-max";
            return Err(Failure::settings(advice));
        }

        Ok(worker::GatewaySettings {
            calls_in_flight_max: self.gateway_calls_in_flight_max.into(),
            calls_per_second_max: NonZeroU32::new(self.gateway_calls_per_second_max),
            call_timeout: self.gateway_call_timeout.0,
            rules: CloseRules {
                user_paying_wait: or_default(self.gateway_user_paying_wait, defaults.rules.user_paying_wait),
                not_found_gap: or_default(self.gateway_not_found_gap, defaults.rules.not_found_gap),
                denied_for: or_default(self.gateway_denied_for, defaults.rules.denied_for),
                payable_for: or_default(self.gateway_payable_for, defaults.rules.payable_for),
                ..defaults.rules
            },
            back_off,
            attempts_max: self.gateway_attempts_max.unwrap_or(defaults.attempts_max),
            later_max: or_default(self.gateway_later_max, defaults.later_max),
            unavailable_delay: or_default(self.gateway_hold, defaults.unavailable_delay),
            refund_age_max: or_default(self.gateway_refund_age_max, defaults.refund_age_max),
            look_again_after: self.gateway_look_again_after.0,
            ..defaults
        })
    }
}

fn defaults() -> worker::GatewaySettings {
    worker::GatewaySettings::default()
}

fn calls_in_flight_max() -> u16 {
    defaults().calls_in_flight_max.try_into().unwrap_or(u16::MAX)
}

fn calls_per_second_max() -> u32 {
    defaults().calls_per_second_max.map_or(0, NonZeroU32::get)
}

/// Parses the timeout of a call. The limit is a minute, because a call without a response delays other orders for that
/// long.
pub(crate) fn call_timeout(text: &str) -> Result<HumanDuration, String> {
    let duration = positive(text)?;
    if duration.0 > Duration::from_mins(1) {
        Err("must not exceed a minute".to_owned())
    } else {
        Ok(duration)
    }
}
