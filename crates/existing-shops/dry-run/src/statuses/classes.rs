//! Tests whether the rows of each class are plausible. A mistake that would close or refund the wrong orders is a
//! failure. Anything that a correct file can also cause is listed as not verified.

use std::collections::{BTreeSet, HashSet};

use connector::{Profile, Sample, SampledOrder, StatusColumn, is_unset};
use shop_types::ShopStatus::{self, Closed, Paid, Pending, Unclassified};
use support::finding::{Code, Evidence, Finding};

use super::listing::summary;
use super::meaning::{Meaning, meaning};

/// Number of orders from which the amount 0 in all of them is a mistake.
const FREE_ORDERS_MIN: usize = 5;

pub(super) fn examine(sample: &Sample, profile: &Profile) -> Evidence {
    let mut evidence = Evidence {
        failed: overlaps(sample),
        ..Evidence::default()
    };
    if evidence.failed.is_empty() && !sample.orders.is_empty() {
        evidence.verified.push(format!(
            "no recent order meets two conditions (orders read: {})",
            sample.orders.len()
        ));
    }

    evidence.merge(waiting_orders(sample));
    evidence.merge(other_orders(sample));
    evidence.merge(amounts(sample));

    if !profile.defines_cancelled {
        let problem = "is missing, so a cancellation is recognized only if it has the status of `close.set`";
        let advice = "add the condition under [orders] (docs/reference/shop-statuses.md)";
        evidence.not_verified.push(Finding::new(
            Code::CancelledConditionMissing,
            "`cancelled`",
            problem,
            advice,
        ));
    }
    evidence
}

fn overlaps(sample: &Sample) -> Vec<Finding> {
    let pairs: BTreeSet<[ShopStatus; 2]> = sample.orders.iter().filter_map(|order| order.overlap).collect();

    let finding = |pair @ [one, other]: [ShopStatus; 2]| {
        let orders = summary(sample, sample.orders.iter().filter(|order| order.overlap == Some(pair)))?;
        let object = format!("`{}` and `{}`", one.class(), other.class());
        let advice = "let each order meet one condition at most; an order that was paid and cancelled later is paid";
        Some(Finding::new(
            Code::ConditionsOverlap,
            object,
            format!("overlap: {orders}"),
            advice,
        ))
    };
    pairs.into_iter().filter_map(finding).collect()
}

fn waiting_orders(sample: &Sample) -> Evidence {
    let mut evidence = Evidence::default();
    let exclude = "exclude them, or they close again and their stock returns twice";

    let is_cancelled = |order: &SampledOrder| {
        main_meaning(sample, order) == Some(Meaning::Cancelled)
            || has_closed_status(sample, order)
            // A reopened order may keep the time of its close.
            || sample.values(order).any(|(column, value)| !column.is_set_by_close && is_cancel_mark(column, value))
    };
    evidence.failed.extend(finding(
        Code::OrdersLookCancelled,
        sample,
        Pending,
        is_cancelled,
        "look cancelled",
        exclude,
    ));

    let is_paid = |order: &SampledOrder| main_meaning(sample, order) == Some(Meaning::Paid);
    evidence.failed.extend(finding(
        Code::OrdersLookPaid,
        sample,
        Pending,
        is_paid,
        "look paid or shipped",
        "exclude them, or they close",
    ));

    if evidence.failed.is_empty() {
        let advice = format!("if some of these have ended, {exclude}");
        let statuses: HashSet<Vec<&str>> = sample
            .with_status(Pending)
            .map(|order| main_values(sample, order).map(|(_, value)| value).collect())
            .collect();

        let several = finding(
            Code::WaitingStatusesMixed,
            sample,
            Pending,
            |_| statuses.len() > 1,
            "have different statuses",
            &advice,
        );
        let marked = finding(
            Code::OrdersLookCancelled,
            sample,
            Pending,
            |order| hints_at_cancel(sample, order),
            "may be cancelled",
            &advice,
        );
        evidence.not_verified.extend(several.or(marked));
    }
    evidence
}

fn other_orders(sample: &Sample) -> Evidence {
    let mut evidence = Evidence::default();
    let looks = |wanted| move |order: &SampledOrder| main_meaning(sample, order) == Some(wanted);

    let is_alive = |order: &SampledOrder| {
        matches!(main_meaning(sample, order), Some(Meaning::Open | Meaning::Paid))
            && !has_closed_status(sample, order)
            && !hints_at_cancel(sample, order)
    };
    let advice = "list only the statuses of ended orders, because their trades are closed and their payments refunded";
    evidence.failed.extend(finding(
        Code::OrdersLookOpen,
        sample,
        Closed,
        is_alive,
        "look open or paid",
        advice,
    ));

    let doubts = [
        finding(
            Code::OrdersLookOpen,
            sample,
            Paid,
            looks(Meaning::Open),
            "look unpaid",
            "if they are, exclude them",
        ),
        finding(
            Code::OrdersLookPaid,
            sample,
            Unclassified,
            looks(Meaning::Paid),
            "look paid",
            "if they are, add them to `paid`",
        ),
        finding(
            Code::OrdersLookCancelled,
            sample,
            Unclassified,
            looks(Meaning::Cancelled),
            "look cancelled",
            "if they are, add them to `cancelled`",
        ),
    ];
    evidence.not_verified.extend(doubts.into_iter().flatten());

    if sample.with_status(Paid).next().is_none() {
        let advice = "pay an order in the shop; if there is a paid one already, correct the condition";
        evidence.not_verified.push(Finding::new(
            Code::PaidConditionUnmet,
            "`paid`",
            "matches no recent order",
            advice,
        ));
    }
    evidence
}

/// Finds an `amount_minor` that is the amount received, or the amount still due, instead of the price.
fn amounts(sample: &Sample) -> Evidence {
    let mut evidence = Evidence::default();
    let count_free = |status| sample.with_status(status).filter(|order| order.is_free).count();
    let advice = "`amount_minor` must be the price, before and after the payment; exclude free orders from `waiting`";

    for (status, support) in [(Pending, count_free(Closed)), (Paid, 0)] {
        let are_all_free = sample.with_status(status).all(|order| order.is_free);
        let free = finding(
            Code::AmountZero,
            sample,
            status,
            |order| order.is_free,
            "have the amount 0",
            advice,
        );

        if are_all_free && count_free(status) + support >= FREE_ORDERS_MIN {
            evidence.failed.extend(free);
        } else if are_all_free || status == Pending {
            evidence.not_verified.extend(free);
        }
    }
    evidence
}

/// Returns a finding about those orders of a class that match, if there are any.
fn finding(
    code: Code,
    sample: &Sample,
    status: ShopStatus,
    matches: impl Fn(&SampledOrder) -> bool,
    problem: &str,
    advice: &str,
) -> Option<Finding> {
    let orders = summary(sample, sample.with_status(status).filter(|order| matches(order)))?;
    let object = match status {
        Unclassified => "unclassified orders".to_owned(),
        _ => format!("orders that meet `{}`", status.class()),
    };

    Some(Finding::new(code, object, format!("{problem}: {orders}"), advice))
}

/// Returns the status of the order itself. If the close sets a status, the others describe its payment or shipping.
fn main_values<'a>(sample: &'a Sample, order: &'a SampledOrder) -> impl Iterator<Item = (&'a StatusColumn, &'a str)> {
    let is_main = |column: &StatusColumn| {
        let writes_status = column.closed_value.as_deref().and_then(meaning).is_some();
        column.is_set_by_close && (column.is_status || writes_status)
    };
    let has_main = sample.columns.iter().any(is_main);

    sample
        .values(order)
        .filter(move |(column, _)| if has_main { is_main(column) } else { column.is_status })
}

/// Returns the meaning of the order's own status. Among several columns, the most final one counts.
fn main_meaning(sample: &Sample, order: &SampledOrder) -> Option<Meaning> {
    main_values(sample, order).filter_map(|(_, value)| meaning(value)).max()
}

/// Returns true if the order has all statuses that the close sets.
fn has_closed_status(sample: &Sample, order: &SampledOrder) -> bool {
    let mut matches = main_values(sample, order)
        .filter_map(|(column, value)| Some(column.closed_value.as_deref()? == value))
        .peekable();
    matches.peek().is_some() && matches.all(|is_equal| is_equal)
}

/// Returns true if any column suggests that the order has ended.
fn hints_at_cancel(sample: &Sample, order: &SampledOrder) -> bool {
    sample.values(order).any(|(column, value)| {
        let is_mark = meaning(&column.name) == Some(Meaning::Cancelled) && !is_unset(value);
        is_mark || meaning(value) == Some(Meaning::Cancelled)
    })
}

/// Returns true if a column such as `cancelled_at` is set. A `cancel_time` may be the deadline instead.
fn is_cancel_mark(column: &StatusColumn, value: &str) -> bool {
    let name = column.name.to_lowercase().replace('_', "").replace("ll", "l");
    matches!(name.as_str(), "canceled" | "iscanceled" | "canceledat" | "canceledon") && !is_unset(value)
}
