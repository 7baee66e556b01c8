//! Description of a retry for the step log of an order.

use order::{Attempts, Deadline, RetryReason};

use crate::outcome::RetryTime;

/// Explanations of the reasons that the history of attempts stores as codes.
const EXPLANATIONS: [(RetryReason, &str); 8] = [
    (RetryReason::NotFoundYet, "the gateway does not have the trade yet"),
    (RetryReason::TooEarly, "the trade is too new to be closed"),
    (RetryReason::UserPaying, "the customer is paying"),
    (RetryReason::Authorized, "the payment is authorized, but not captured"),
    (RetryReason::NotClosable, "the trade must expire at the gateway"),
    (RetryReason::Locked, "its data was locked, or the change took too long"),
    (RetryReason::UnknownOrder, "the order was not found"),
    (RetryReason::UnknownTimer, "the timer was not found"),
];

/// Describes the earliest time of a retry, and the result of the last attempt.
pub(super) fn retry_detail(when: &RetryTime, attempts: &Attempts) -> String {
    let earliest = Deadline::at(when.not_before.truncate_to_second());
    let Some((_time, result)) = attempts.history.last().and_then(|line| line.split_once(' ')) else {
        return format!("after {earliest}");
    };

    let known = EXPLANATIONS
        .into_iter()
        .find(|(reason, _)| reason.to_string() == result);
    let result = known.map_or(result, |(_, explanation)| explanation);
    format!("after {earliest}; attempt {}: {result}", attempts.made)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_has_one_time_and_an_explained_reason() {
        let now = "2026-12-31T07:01:28.433547Z".parse::<Deadline>().unwrap().instant();
        let none = Attempts::default();
        let locked = none.clone().plus(now, &RetryReason::Locked);
        let unclear = locked.clone().plus(now, &RetryReason::Unclear("HTTP 502".to_owned()));

        for (attempts, ending) in [
            (none, ""),
            (locked, "; attempt 1: its data was locked, or the change took too long"),
            (unclear, "; attempt 2: HTTP 502"),
        ] {
            assert_eq!(
                retry_detail(&RetryTime::at(now), &attempts),
                format!("after 2026-12-31T07:01:28Z{ending}")
            );
        }
    }
}
