//! Pauses between the calls for one order. They grow, because each failing call may repeat a part of its changes.

use std::time::Duration;

use connector::{HookResponse, Reach};
use store::orders::remote::HOLD;

/// Pause after the first failure, and after a postponement that names no time.
const FIRST: Duration = Duration::from_secs(15);

/// Longest pause after a call that has reached the shop's code.
const AFTER_ERROR_MAX: Duration = Duration::from_mins(30);

/// Longest pause after a call that has not. Its retry does no harm, and finds the end of an outage.
const AFTER_OUTAGE_MAX: Duration = Duration::from_mins(2);

/// Limits of the pause that a hook can request.
const REQUESTED_MIN: Duration = Duration::from_secs(1);
const REQUESTED_MAX: Duration = Duration::from_mins(5);

/// Time for which a hook can postpone an order. After that, the order needs an operator.
pub(super) const POSTPONED_MAX: Duration = Duration::from_mins(15);

/// Returns the pause after a call that has not settled its order, and that follows this number of failures.
pub(super) fn after_failure(response: &HookResponse, failures: u32) -> Duration {
    let first = match response {
        HookResponse::Failed(_) | HookResponse::Postponed(_) => FIRST,
        HookResponse::Accepted(_) | HookResponse::Unknown(_) => HOLD,
    };
    let longest = match response {
        HookResponse::Failed(failure) | HookResponse::Unknown(failure) if failure.reach != Reach::Code => {
            AFTER_OUTAGE_MAX
        }
        _ => AFTER_ERROR_MAX,
    };

    first.saturating_mul(2_u32.saturating_pow(failures)).min(longest)
}

/// Returns the pause after a postponement with this `Retry-After`.
pub(super) fn requested(retry_after: Option<Duration>) -> Duration {
    retry_after.unwrap_or(FIRST).clamp(REQUESTED_MIN, REQUESTED_MAX)
}

#[cfg(test)]
mod tests {
    use connector::HookFailure;

    use super::*;

    #[test]
    fn pauses_double_up_to_a_limit_that_is_low_if_the_shops_code_has_not_run() {
        let seconds = |response: HookResponse| [0, 1, 2, 3, 7, 99].map(|n| after_failure(&response, n).as_secs());

        let failed = |reach| {
            HookResponse::Failed(HookFailure {
                cause: String::new(),
                reach,
            })
        };
        assert_eq!(seconds(failed(Reach::Code)), [15, 30, 60, 120, 1800, 1800]);
        assert_eq!(seconds(failed(Reach::Nowhere)), [15, 30, 60, 120, 120, 120]);
        assert_eq!(seconds(HookResponse::Accepted(200)), [60, 120, 240, 480, 1800, 1800]);
        assert_eq!(seconds(HookResponse::timed_out(FIRST)), [60, 120, 240, 480, 1800, 1800]);
    }
}
