use std::time::Duration;

use time::OffsetDateTime;

use crate::Deadline;

/// Default for the maximum difference between the deadlines of orders that share a message. It makes no order late,
/// because the worker buffers each order until its own deadline.
pub const COALESCE_WINDOW: Duration = Duration::from_secs(1);

/// Groups items that can share a message: due within `window` of each other, and at most `group_max` per group. Items
/// past their deadline count as due now. Groups and their members are sorted by deadline, so the last member of a group
/// is the one due latest.
#[must_use]
pub fn coalesce<T>(
    mut items: Vec<T>,
    due: impl Fn(&T) -> Deadline,
    now: OffsetDateTime,
    window: Duration,
    group_max: usize,
) -> Vec<Vec<T>> {
    items.sort_by_key(&due);
    let effective = |item: &T| due(item).instant().max(now);

    let mut groups: Vec<Vec<T>> = Vec::new();
    for item in items {
        match groups.last_mut() {
            Some(group) if group.len() < group_max && effective(&item) - effective(&group[0]) <= window => {
                group.push(item)
            }
            _ => groups.push(vec![item]),
        }
    }

    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups(due_in_ms: impl IntoIterator<Item = i64>) -> Vec<Vec<i64>> {
        let now = "2026-11-22T08:00:00Z".parse::<Deadline>().unwrap().instant();
        let due = |ms: &i64| Deadline::at(now + time::Duration::milliseconds(*ms));

        coalesce(
            due_in_ms.into_iter().collect(),
            due,
            now,
            Duration::from_millis(50),
            256,
        )
    }

    #[test]
    fn items_due_within_the_window_share_a_group() {
        assert_eq!(
            groups([1_000, 5_000, 1_050, 1_051, 1_020]),
            [vec![1_000, 1_020, 1_050], vec![1_051], vec![5_000]]
        );
    }

    #[test]
    fn items_past_their_deadline_are_due_now() {
        assert_eq!(groups([-60_000, -5, 50, 51]), [vec![-60_000, -5, 50], vec![51]]);
    }

    #[test]
    fn a_full_group_starts_a_new_one() {
        assert_eq!(
            groups([1_000; 600]).iter().map(Vec::len).collect::<Vec<_>>(),
            [256, 256, 88]
        );
    }
}
