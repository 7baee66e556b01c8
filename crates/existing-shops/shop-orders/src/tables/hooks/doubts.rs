//! Decides whether a call may have left its order half changed.
//!
//! A later call that succeeds settles nothing: a hook returns 200 for an order that has its status already, and repeats
//! all its changes for one that has not. Only a shop file with `atomic` rules out a half-done change.

use connector::{HookResponse, Reach};
use store::orders::remote::ReportIf;

/// Returns the state of the order in which this response needs an operator. `None` means that it never does.
pub(super) fn report_if(response: &HookResponse, is_atomic: bool) -> Option<ReportIf> {
    let failure = match response {
        HookResponse::Postponed(_) => return None,
        // The hook may have swallowed an error, or its job may have failed.
        HookResponse::Accepted(_) => return (!is_atomic).then_some(ReportIf::Waiting),
        HookResponse::Unknown(_) if is_atomic => return None,
        HookResponse::Failed(failure) | HookResponse::Unknown(failure) => failure,
    };

    match failure.reach {
        Reach::Nowhere => None,
        Reach::Code if !is_atomic => Some(ReportIf::Always),
        // A rejected request, or an error of an atomic hook, should have left the order unchanged.
        Reach::Code | Reach::Server => Some(ReportIf::Ended),
    }
}

#[cfg(test)]
mod tests {
    use connector::HookFailure;
    use connector::HookResponse::{Accepted, Failed, Postponed, Unknown};
    use store::orders::remote::ReportIf::{Always, Ended, Waiting};

    use super::*;

    #[test]
    fn an_atomic_hook_is_in_doubt_only_if_it_fails_after_its_commit() {
        let failure = |reach| HookFailure {
            cause: String::new(),
            reach,
        };

        for (response, ordinary, atomic) in [
            (Accepted(200), Some(Waiting), None),
            (Postponed(None), None, None),
            (Failed(failure(Reach::Nowhere)), None, None),
            (Failed(failure(Reach::Server)), Some(Ended), Some(Ended)),
            (Failed(failure(Reach::Code)), Some(Always), Some(Ended)),
            (Unknown(failure(Reach::Server)), Some(Ended), None),
            (Unknown(failure(Reach::Code)), Some(Always), None),
        ] {
            let conditions = [false, true].map(|is_atomic| report_if(&response, is_atomic));
            assert_eq!(conditions, [ordinary, atomic], "{response:?}");
        }
    }
}
