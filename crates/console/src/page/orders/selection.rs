//! Filter, direction and position of the list of orders, as its URL has them:
//! `?show=closed&sort=earliest&after=DEADLINE&after_id=ID`.

use std::time::Duration;

use order::OrderStatus;
use store::{OrderFilter, PageCursor};

use crate::format::encode;
use crate::parameters::Parameters;
use crate::text::Texts;

/// Part of the orders that a page shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Selection {
    pub(super) filter: OrderFilter,
    pub(super) is_latest_first: bool,
    /// Last order of the previous page.
    pub(super) after: Option<PageCursor>,
}

/// Value of the parameter `show`, its filter, and the text of its link.
type NamedFilter = (&'static str, OrderFilter, fn(&Texts) -> &'static str);

const FILTERS: [NamedFilter; 10] = [
    ("all", OrderFilter::All, |t| t.filter_all),
    ("pending", OrderFilter::Status(OrderStatus::Pending), |t| t.pending),
    ("closed", OrderFilter::Status(OrderStatus::Closed), |t| t.order_closed),
    ("paid", OrderFilter::Status(OrderStatus::Paid), |t| t.paid),
    ("cancelled", OrderFilter::Status(OrderStatus::Cancelled), |t| {
        t.cancelled
    }),
    ("parked", OrderFilter::Parked, |t| t.filter_parked),
    ("overdue", OrderFilter::Overdue, |t| t.filter_overdue),
    ("due-5m", OrderFilter::DueWithin(Duration::from_mins(5)), |t| {
        t.filter_due_in_minutes
    }),
    ("due-1h", OrderFilter::DueWithin(Duration::from_hours(1)), |t| {
        t.filter_due_in_an_hour
    }),
    ("due-1d", OrderFilter::DueWithin(Duration::from_hours(24)), |t| {
        t.filter_due_in_a_day
    }),
];

/// Returns each filter with the text of its link.
pub(super) fn filters(t: &'static Texts) -> impl Iterator<Item = (OrderFilter, &'static str)> {
    FILTERS.into_iter().map(|(_, filter, text)| (filter, text(t)))
}

impl Selection {
    pub(super) const OVERDUE: Self = Self {
        filter: OrderFilter::Overdue,
        is_latest_first: false,
        after: None,
    };

    /// Returns the first page of a filter. Pending orders begin with those that are due next, others with the latest.
    pub(super) fn of(filter: OrderFilter) -> Self {
        Self {
            filter,
            is_latest_first: !filter.is_pending(),
            after: None,
        }
    }

    /// Reads a query. Unknown values stand for the defaults, which the page then marks as chosen.
    pub(super) fn parse(query: &Parameters) -> Self {
        let named = FILTERS
            .iter()
            .find(|(name, ..)| name.eq_ignore_ascii_case(query.get("show")));
        let default = Self::of(named.map_or(OrderFilter::All, |(_, filter, _)| *filter));
        let is_latest_first = match query.get("sort") {
            "latest" => true,
            "earliest" => false,
            _ => default.is_latest_first,
        };
        let position = |id: &str| PageCursor {
            deadline: query.get("after").to_owned(),
            id: id.to_owned(),
        };
        Self {
            is_latest_first,
            after: query.exact("after_id").map(position),
            ..default
        }
    }

    /// Returns the path of this page.
    pub(super) fn path(&self) -> String {
        let name = FILTERS
            .iter()
            .find(|(_, filter, _)| *filter == self.filter)
            .map_or("all", |(name, ..)| name);
        let mut path = format!("/console/orders?show={name}");
        if self.is_latest_first != Self::of(self.filter).is_latest_first {
            path += if self.is_latest_first {
                "&sort=latest"
            } else {
                "&sort=earliest"
            };
        }
        if let Some(PageCursor { deadline, id }) = &self.after {
            path += &format!("&after={}&after_id={}", encode(deadline), encode(id));
        }
        path
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_selection_is_read_from_its_own_path() {
        let position = |deadline: &str, id: &str| {
            Some(PageCursor {
                deadline: deadline.to_owned(),
                id: id.to_owned(),
            })
        };
        for (_, filter, _) in FILTERS {
            for after in [
                None,
                position("2026-12-01T05:58:02.5+08:00", " a&b=订单+"),
                position("", ""),
            ] {
                for is_latest_first in [true, false] {
                    let selection = Selection {
                        filter,
                        is_latest_first,
                        after: after.clone(),
                    };
                    let query = Parameters::parse(selection.path().split_once('?').unwrap().1.as_bytes());
                    assert_eq!(Selection::parse(&query), selection);
                }
            }
        }
        assert_eq!(
            Selection::parse(&Parameters::parse(b"show=x&sort=y")),
            Selection::of(OrderFilter::All)
        );
    }
}
