//! Filter, direction and position of the list of orders, as its URL has them:
//! `?show=closed&sort=earliest&after=DEADLINE&after_id=ID`.

use std::time::Duration;

use order::OrderStatus;
use store::orders::PageCursor;
use store::orders::order_list::OrderFilter;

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

struct NamedFilter {
    /// Value of the query parameter `show`.
    name: &'static str,
    filter: OrderFilter,
    label: fn(Texts) -> &'static str,
}

const FILTERS: [NamedFilter; 10] = [
    NamedFilter {
        name: "all",
        filter: OrderFilter::All,
        label: |texts| texts.filter_all(),
    },
    NamedFilter {
        name: "pending",
        filter: OrderFilter::Status(OrderStatus::Pending),
        label: |texts| texts.pending(),
    },
    NamedFilter {
        name: "closed",
        filter: OrderFilter::Status(OrderStatus::Closed),
        label: |texts| texts.order_closed(),
    },
    NamedFilter {
        name: "paid",
        filter: OrderFilter::Status(OrderStatus::Paid),
        label: |texts| texts.paid(),
    },
    NamedFilter {
        name: "cancelled",
        filter: OrderFilter::Status(OrderStatus::Cancelled),
        label: |texts| texts.cancelled(),
    },
    NamedFilter {
        name: "parked",
        filter: OrderFilter::Parked,
        label: |texts| texts.filter_parked(),
    },
    NamedFilter {
        name: "overdue",
        filter: OrderFilter::Overdue,
        label: |texts| texts.filter_overdue(),
    },
    NamedFilter {
        name: "due-5m",
        filter: OrderFilter::DueWithin(Duration::from_mins(5)),
        label: |texts| texts.filter_due_in_minutes(),
    },
    NamedFilter {
        name: "due-1h",
        filter: OrderFilter::DueWithin(Duration::from_hours(1)),
        label: |texts| texts.filter_due_in_an_hour(),
    },
    NamedFilter {
        name: "due-1d",
        filter: OrderFilter::DueWithin(Duration::from_hours(24)),
        label: |texts| texts.filter_due_in_a_day(),
    },
];

/// Returns each filter with the text of its link.
pub(super) fn filters(texts: Texts) -> impl Iterator<Item = (OrderFilter, &'static str)> {
    FILTERS
        .into_iter()
        .map(move |named| (named.filter, (named.label)(texts)))
}

impl Selection {
    pub(super) const OVERDUE: Self = Self {
        filter: OrderFilter::Overdue,
        is_latest_first: false,
        after: None,
    };

    /// Returns the first page of a filter. Pending orders start with those that are due next, others with the latest.
    pub(super) fn of(filter: OrderFilter) -> Self {
        Self {
            filter,
            is_latest_first: !filter.is_pending(),
            after: None,
        }
    }

    /// Parses a query string. Unknown values fall back to the defaults.
    pub(super) fn parse(query: &Parameters) -> Self {
        let named = FILTERS
            .iter()
            .find(|named| named.name.eq_ignore_ascii_case(query.get("show")));
        let default = Self::of(named.map_or(OrderFilter::All, |named| named.filter));

        let is_latest_first = match query.get("sort") {
            "latest" => true,
            "earliest" => false,
            _ => default.is_latest_first,
        };

        let cursor = |id: &str| PageCursor {
            deadline: query.get("after").to_owned(),
            id: id.to_owned(),
        };
        Self {
            is_latest_first,
            after: query.exact("after_id").map(cursor),
            ..default
        }
    }

    /// Returns the path of this page.
    pub(super) fn path(&self) -> String {
        let name = FILTERS
            .iter()
            .find(|named| named.filter == self.filter)
            .map_or("all", |named| named.name);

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
    fn every_selection_round_trips_through_its_path() {
        let cursor = |deadline: &str, id: &str| {
            Some(PageCursor {
                deadline: deadline.to_owned(),
                id: id.to_owned(),
            })
        };

        for NamedFilter { filter, .. } in FILTERS {
            for after in [
                None,
                cursor("2026-12-01T05:58:02.5+08:00", " a&b=订单+"),
                cursor("", ""),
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
    }

    #[test]
    fn unknown_values_fall_back_to_the_defaults() {
        assert_eq!(
            Selection::parse(&Parameters::parse(b"show=x&sort=y")),
            Selection::of(OrderFilter::All)
        );
    }
}
