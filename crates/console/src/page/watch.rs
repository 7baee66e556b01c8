//! Page with the report of `overdue watch`. During a watch, Overdue changes no order, and records what it would do.

use std::time::Duration;

use askama::Template;
use axum::response::Response;
use store::{Delays, OrderGroup, WatchedOrder};
use watch::{PendingOrders, Report, StockSample};

use crate::console::ConsoleState;
use crate::format::{duration_in, number, plain};
use crate::layout::{Layout, render};
use crate::report_cache::LastReport;
use crate::text::fill;

#[derive(Template)]
#[template(path = "watch.html")]
struct WatchPage {
    l: Layout,
    report: LastReport,
}

pub(crate) async fn show(console: ConsoleState, l: Layout) -> Response {
    let l = l.without_refresh();
    let report = console.watch_report.get(console.context.checks.watch()).await;
    render(&WatchPage { l, report })
}

impl WatchPage {
    /// Fills a number into a text.
    fn count(&self, text: &str, count: &i64) -> String {
        fill(text, &[&number(*count)])
    }

    fn pending(
        &self,
        PendingOrders {
            seen,
            in_shop,
            with_timeout,
            ..
        }: &PendingOrders,
    ) -> String {
        let in_shop = in_shop.map_or_else(|| "?".to_owned(), number);
        fill(
            self.l.t.watch_pending,
            &[&number(*seen), &in_shop, &number(*with_timeout)],
        )
    }

    /// Describes what the switch from watching to closing has done with the overdue orders, or would do now: recent
    /// ones close at once, and older ones are held for an operator. Returns `None` before the switch if the report
    /// lacks the pending orders.
    fn switch(&self, Report { period, pending, .. }: &Report) -> Option<String> {
        Some(match (period.closed_at_once.zip(period.held), pending) {
            (Some((at_once, held)), _) => fill(self.l.t.watch_switched, &[&number(at_once), &number(held)]),
            (None, Some(now)) => fill(
                self.l.t.watch_switch_now,
                &[&number(now.close_at_once), &number(now.held)],
            ),
            (None, None) => return None,
        })
    }

    /// Fills the median, the 99th percentile and the maximum into a text.
    fn delays(&self, delays: &Delays) -> String {
        let text = |seconds| {
            duration_in(
                Duration::try_from_secs_f64(seconds).unwrap_or_default(),
                self.l.language(),
            )
        };
        fill(
            self.l.t.watch_delays,
            &[&text(delays.p50_s), &text(delays.p99_s), &text(delays.max_s)],
        )
    }

    /// Returns the groups of orders for which Overdue's decision differs from what happened in the shop, each with its
    /// heading.
    fn differences<'a>(&self, report: &'a Report) -> [(&'static str, &'a OrderGroup); 7] {
        let (t, comparison) = (self.l.t, &report.comparison);
        [
            (t.watch_never_closed, &comparison.never_closed),
            (t.watch_closed_although_paid, &comparison.closed_although_paid),
            (t.watch_paid_after_close, &comparison.paid_after_close),
            (t.watch_cancelled_with_payment, &comparison.cancelled_with_payment),
            (t.watch_paid_around_close, &comparison.paid_around_close),
            (t.watch_paid_afterwards, &comparison.paid_afterwards),
            (t.watch_missed_payments, &comparison.missed_payments),
        ]
    }

    /// Returns the groups of orders that could not be settled in time, unless they are empty.
    fn hindered<'a>(&self, report: &'a Report) -> Vec<(&'static str, &'a OrderGroup)> {
        let (t, comparison) = (self.l.t, &report.comparison);
        let groups = [
            (t.watch_without_timeout, &comparison.without_timeout),
            (t.watch_would_park, &comparison.would_park),
            (t.watch_unanswered, &comparison.unanswered),
            (t.watch_undecided, &comparison.undecided),
        ];
        groups.into_iter().filter(|(_, group)| group.count > 0).collect()
    }

    /// Returns the payment of an order and its problem, without the time of the payment.
    fn details(&self, order: &WatchedOrder) -> String {
        let late = order
            .paid_late_by()
            .map(|late| fill(self.l.t.watch_late_by, &[&duration_in(late, self.l.language())]));
        let amount = order.amount().map(|amount| amount.in_main_unit(number));
        let texts = [&order.gateway, &order.trade_no, &order.transaction_id, &order.problem].map(Clone::clone);
        plain(
            &[late, amount]
                .into_iter()
                .chain(texts)
                .flatten()
                .collect::<Vec<_>>()
                .join(" · "),
        )
    }

    /// Returns the text to show if the report's sample of how closes would change the stock has no changes to list.
    fn without_changes(&self, sample: &StockSample) -> Option<&'static str> {
        match sample {
            StockSample::Changes(changes) => changes.is_empty().then_some(self.l.t.watch_no_items),
            StockSample::NoOrders => Some(self.l.t.watch_no_sample),
            StockSample::InService => Some(self.l.t.watch_stock_in_service),
            StockSample::Failed => Some(self.l.t.watch_sample_failed),
        }
    }
}
