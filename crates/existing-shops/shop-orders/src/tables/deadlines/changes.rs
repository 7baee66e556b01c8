//! Keeps a change in the shop from cutting a customer's time to pay short. Each result is stored as the order's last
//! deadline, and later readings of the same row reproduce it. Only an operator's request makes an order due sooner.

use order::Deadline;
use shop_types::{OrderTimes, ShopStatus};
use store::orders::remote::KnownOrder;
use time::OffsetDateTime;

/// Returns the deadline of a waiting order whose row gives the deadline `stated`.
pub(super) fn while_waiting(stated: Deadline, times: OrderTimes, known: &KnownOrder, now: OffsetDateTime) -> Deadline {
    let period = times.deadline.instant() - times.created_at;
    let full_period = Deadline::at(now.saturating_add(period));

    match known.deadline {
        _ if known.is_inactive => stated.max(full_period),
        Some(last) => stated.max(last.min(full_period)),
        None => stated,
    }
}

/// Returns the deadline of an order that does not wait. Its trades may still close then, so it does not move earlier.
pub(super) fn after_waiting(stated: Deadline, known: &KnownOrder) -> Deadline {
    match known.deadline {
        Some(last) if stated.is_never() || stated < last => last,
        _ => stated,
    }
}

/// Returns the deadline after an extension, which the shop's row can lengthen but not shorten.
pub(super) fn extended(deadline: Deadline, known: &KnownOrder) -> Deadline {
    match known.changed_deadline {
        Some(changed) if known.closes_order_of.is_none() => deadline.max(changed),
        _ => deadline,
    }
}

/// Returns the time at which an operator has requested the close of a row. The request lapses if the shop reopens the
/// order, renews it, or gives its ID to another.
pub(super) fn requested_close(status: ShopStatus, times: OrderTimes, known: &KnownOrder) -> Option<Deadline> {
    let is_reopened = known.is_inactive && status == ShopStatus::Pending;
    let is_same_order = known.closes_order_of == Some(times.created_at);
    known.changed_deadline.filter(|_| is_same_order && !is_reopened)
}

#[cfg(test)]
mod tests {
    use time::Duration;

    use super::*;

    fn at(minute: i64) -> Deadline {
        Deadline::at(OffsetDateTime::UNIX_EPOCH + Duration::minutes(minute))
    }

    fn known(last: i64, is_inactive: bool) -> KnownOrder {
        KnownOrder {
            is_inactive,
            deadline: Some(at(last)),
            ..KnownOrder::default()
        }
    }

    #[test]
    fn a_change_leaves_the_old_deadline_or_a_full_period() {
        // All times are minutes since the change was seen.
        for (case, created, period, before, expected) in [
            ("unchanged and overdue", -40, 30, known(-10, false), -10),
            ("extended", -20, 90, known(10, false), 70),
            ("from transfer to card", -500, 30, known(9000, false), 30),
            ("shortened just before the deadline", -25, 15, known(5, false), 5),
            ("dated back", -900, 30, known(20, false), 20),
            ("reopened", -900, 30, known(-870, true), 30),
            ("back from a hold", -10, 30, known(20, true), 30),
        ] {
            let stated = at(created + period);
            let times = OrderTimes {
                created_at: at(created).instant(),
                repeated_at: None,
                deadline: stated,
            };
            assert_eq!(
                while_waiting(stated, times, &before, at(0).instant()),
                at(expected),
                "{case}"
            );

            let later = while_waiting(stated, times, &known(expected, false), at(100).instant());
            assert_eq!(later, at(expected), "{case}, read again");
        }
    }

    #[test]
    fn the_deadline_of_an_order_that_does_not_wait_can_only_be_extended() {
        for (stated, expected) in [(at(5), 30), (at(60), 60), (Deadline::NEVER, 30)] {
            assert_eq!(after_waiting(stated, &known(30, true)), at(expected));
        }
    }
}
