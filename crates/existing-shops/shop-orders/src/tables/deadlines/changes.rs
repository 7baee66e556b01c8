//! Keeps a change in the shop from cutting a customer's time to pay short. Each result is stored as the order's last
//! deadline, and later readings of the same row reproduce it. Only an operator's request makes an order due sooner.

use order::Deadline;
use shop_types::{OrderTimes, ShopStatus};
use store::orders::remote::KnownOrder;
use time::{Duration, OffsetDateTime};

/// Time that an order gets if the shop reopens it, or shortens its deadline, and that deadline has passed. Staff can
/// correct the deadline meanwhile.
const GRACE: Duration = Duration::minutes(5);

/// Replaces [`GRACE`] if the shop has set a later deadline, which has probably passed only since the change.
const GRACE_AFTER_EXTENSION: Duration = Duration::seconds(30);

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

/// Like [`while_waiting`], for a deadline from a column. `known` is `None` for a new order.
pub(super) fn while_waiting_by_column(
    stated: Deadline,
    times: OrderTimes,
    known: Option<&KnownOrder>,
    now: OffsetDateTime,
) -> Deadline {
    // Unless it replaces a valid deadline, such a value suggests that the two columns have different zones.
    if times.is_due_at_creation() && known.is_none_or(|known| known.deadline.is_none()) {
        return Deadline::NEVER;
    }
    let Some(known) = known.filter(|_| stated.is_past(now)) else {
        return stated;
    };

    let after_grace = Deadline::at(now + GRACE);
    match known.deadline {
        Some(last) if stated > last => Deadline::at(now + GRACE_AFTER_EXTENSION),
        Some(last) if !known.is_inactive => last.min(after_grace),
        _ => after_grace,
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
    fn a_deadline_from_a_column_is_followed_unless_it_has_passed() {
        let never = Deadline::NEVER;
        let half_a_minute = Deadline::at(at(0).instant() + Duration::seconds(30));
        let without_deadline = Some(KnownOrder::default());

        // The order was created at -60, and the change is seen at 0.
        for (case, stated, before, expected) in [
            ("new and overdue", at(-30), None, at(-30)),
            ("unchanged and overdue", at(-30), Some(known(-30, false)), at(-30)),
            ("extended", at(90), Some(known(10, false)), at(90)),
            ("shortened", at(1), Some(known(90, false)), at(1)),
            ("reopened with a new deadline", at(1), Some(known(-30, true)), at(1)),
            ("reopened with the old one", at(-30), Some(known(-30, true)), at(5)),
            (
                "extended, and seen too late",
                at(-1),
                Some(known(-30, true)),
                half_a_minute,
            ),
            ("moved into the past", at(-10), Some(known(90, false)), at(5)),
            ("moved before its creation", at(-90), Some(known(90, false)), at(5)),
            (
                "moved into the past when almost due",
                at(-10),
                Some(known(2, false)),
                at(2),
            ),
            ("removed", never, Some(known(10, false)), never),
            ("added in the past", at(-10), without_deadline, at(5)),
            ("new and before its creation", at(-90), None, never),
        ] {
            let times = OrderTimes {
                created_at: at(-60).instant(),
                repeated_at: None,
                deadline: stated,
            };
            let deadline = while_waiting_by_column(stated, times, before.as_ref(), at(0).instant());
            assert_eq!(deadline, expected, "{case}");

            let stored = KnownOrder {
                deadline: Some(expected).filter(|deadline| !deadline.is_never()),
                ..KnownOrder::default()
            };
            let later = while_waiting_by_column(stated, times, Some(&stored), at(100).instant());
            assert_eq!(later, expected, "{case}, read again");
        }
    }

    #[test]
    fn the_deadline_of_an_order_that_does_not_wait_can_only_be_extended() {
        for (stated, expected) in [(at(5), 30), (at(60), 60), (Deadline::NEVER, 30)] {
            assert_eq!(after_waiting(stated, &known(30, true)), at(expected));
        }
    }
}
