//! Page with the report of `overdue watch`. During a dry run, Overdue changes no order, and records what it would do.

use std::time::Duration;

use askama::Template;
use axum::response::Response;
use dry_run::comparison::{Delays, MissedByShop, OrderGroup, WatchedOrder};
use dry_run::{PendingOrders, Report, StockSample};
use support::format::number;

use crate::console::ConsoleState;
use crate::format::{duration_in, plain};
use crate::layout::{Layout, render};
use crate::page::order_numbers::OrderNumbers;
use crate::report_cache::LastReport;
use crate::text::watch::Texts;

#[derive(Template)]
#[template(path = "watch.html")]
struct WatchPage {
    layout: Layout,
    numbers: OrderNumbers,
    texts: Texts,
    report: LastReport,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let layout = layout.without_refresh();
    let report = console.watch_report.get(console.context.checks.watch()).await;
    let texts = Texts::of(layout.language());

    let mut page = WatchPage {
        layout,
        numbers: OrderNumbers::default(),
        texts,
        report,
    };
    page.numbers = OrderNumbers::load(&console, &page.order_ids()).await;
    render(&page)
}

impl WatchPage {
    /// Returns the IDs of the orders that the page lists.
    fn order_ids(&self) -> Vec<&str> {
        let Ok(Some(report)) = &self.report else {
            return Vec::new();
        };

        let groups = self.differences(report).into_iter().chain(self.unsettled(report));
        let mut ids: Vec<&str> = groups
            .flat_map(|(_, group)| &group.orders)
            .map(|order| order.id.as_str())
            .collect();

        if let Some(StockSample::Changes(changes)) = &report.stock {
            ids.extend(changes.iter().map(|change| change.order.as_str()));
        }
        ids
    }

    /// Returns the name of an order's status in the shop.
    fn status<'a>(&self, status: &'a str) -> &'a str {
        match status {
            "deleted" => self.texts.deleted(),
            "unknown" => self.layout.texts.not_known(),
            _ => self.layout.texts.order_status(status),
        }
    }

    fn pending(&self, pending: &PendingOrders) -> String {
        let seen = number(pending.seen);
        let in_shop = pending
            .in_shop
            .map_or_else(|| self.layout.texts.not_known().to_lowercase(), number);
        let with_timeout = number(pending.with_timeout);

        self.texts.pending(&seen, &in_shop, &with_timeout)
    }

    /// Describes what the switch from watching to closing has done with the overdue orders, or would do now: recent
    /// ones close immediately, and older ones are put on hold for an operator. Returns `None` before the switch if the
    /// report lacks the pending orders.
    fn switch(&self, report: &Report) -> Option<String> {
        let texts = self.texts;
        if let Some(closed) = report.period.closed_at_once
            && let Some(on_hold) = report.period.held
        {
            return Some(texts.switched(number(closed), number(on_hold)));
        }

        let pending = report.pending.as_ref()?;
        Some(texts.switch_now(number(pending.close_at_once), number(pending.held)))
    }

    /// Formats the median, the 99th percentile and the maximum.
    fn delays(&self, delays: &Delays) -> String {
        let text = |seconds| self.seconds(seconds);
        self.texts
            .delays(text(delays.p50_s), text(delays.p99_s), text(delays.max_s))
    }

    fn seconds(&self, seconds: f64) -> String {
        duration_in(
            Duration::try_from_secs_f64(seconds).unwrap_or_default(),
            self.layout.language(),
        )
    }

    /// Describes the payments that the shop has missed: their number and sum, and then the waits per outcome.
    fn missed(&self, missed: &MissedByShop) -> Vec<String> {
        let texts = self.texts;
        if missed.payments == 0 {
            return vec![texts.none_missed().to_owned()];
        }

        let sums: Vec<String> = missed.amounts().map(|sum| sum.in_main_unit(number)).collect();
        let mut lines = vec![texts.missed(number(missed.payments), plain(&sums.join(" + ")))];

        for (text, outcome) in [
            (texts.missed_recorded(number(missed.recorded.payments)), missed.recorded),
            (texts.missed_ended(number(missed.ended.payments)), missed.ended),
            (texts.missed_waiting(number(missed.waiting.payments)), missed.waiting),
        ] {
            if let Some(Delays { p50_s, max_s, .. }) = outcome.waits {
                let waits = texts.waits(self.seconds(p50_s), self.seconds(max_s));
                lines.push(format!("{text} {waits}"));
            }
        }

        lines
    }

    /// Returns the groups of orders for which Overdue's decision differs from what happened in the shop, each with its
    /// heading.
    fn differences<'a>(&self, report: &'a Report) -> [(String, &'a OrderGroup); 7] {
        let headed = |heading, group| self.headed(heading, group);
        let comparison = &report.comparison;

        [
            headed(Texts::never_closed, &comparison.never_closed),
            headed(Texts::closed_although_paid, &comparison.closed_although_paid),
            headed(Texts::paid_after_close, &comparison.paid_after_close),
            headed(Texts::cancelled_with_payment, &comparison.cancelled_with_payment),
            headed(Texts::paid_around_close, &comparison.paid_around_close),
            headed(Texts::paid_afterwards, &comparison.paid_afterwards),
            headed(Texts::missed_payments, &comparison.missed_payments),
        ]
    }

    /// Returns the groups of orders that could not be settled in time, unless they are empty.
    fn unsettled<'a>(&self, report: &'a Report) -> Vec<(String, &'a OrderGroup)> {
        let headed = |heading, group| self.headed(heading, group);
        let comparison = &report.comparison;

        let groups = [
            headed(Texts::without_timeout, &comparison.without_timeout),
            headed(Texts::would_park, &comparison.would_park),
            headed(Texts::unanswered, &comparison.unanswered),
            headed(Texts::undecided, &comparison.undecided),
        ];
        groups.into_iter().filter(|(_, group)| group.count > 0).collect()
    }

    fn headed<'a>(&self, heading: fn(Texts, String) -> String, group: &'a OrderGroup) -> (String, &'a OrderGroup) {
        (heading(self.texts, number(group.count)), group)
    }

    /// Returns the payment of an order, without its time.
    fn details(&self, order: &WatchedOrder) -> String {
        let late = order
            .paid_late_by()
            .map(|late| self.texts.late_by(duration_in(late, self.layout.language())));
        let amount = order.amount().map(|amount| amount.in_main_unit(number));
        let gateway = order
            .gateway
            .as_ref()
            .map(|name| self.layout.locale().gateway(name).to_owned());

        let parts = [&late, &amount, &gateway, &order.trade_no, &order.transaction_id];
        let known: Vec<&str> = parts.into_iter().filter_map(Option::as_deref).collect();
        plain(&known.join(" · "))
    }

    /// Returns the reason why the stock sample has no changes to list, if it has none.
    fn without_changes(&self, sample: &StockSample) -> Option<&'static str> {
        match sample {
            StockSample::Changes(changes) => changes.is_empty().then_some(self.texts.no_items()),
            StockSample::NoOrders => Some(self.texts.no_sample()),
            StockSample::InService => Some(self.texts.stock_in_service()),
            StockSample::InHook => Some(self.texts.stock_in_hook()),
            StockSample::Failed => Some(self.texts.sample_failed()),
        }
    }
}
