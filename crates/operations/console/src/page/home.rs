//! The start page: items that need attention, the results of today and of 30 days, and the last reconciled days.

use askama::Template;
use axum::response::{IntoResponse, Redirect, Response};
use helpdesk::{AttentionItem, AttentionPage};
use store::StoreError;
use store::reconciliation::StatementStatus;
use support::format::number;

use crate::console::ConsoleState;
use crate::format::{money, plain};
use crate::layout::{Layout, render};
use crate::queries::{PeriodResult, Results, StatementProgress};
use crate::snapshot::LastResponse;
use crate::text::home;

#[derive(Template)]
#[template(path = "home.html")]
struct HomePage {
    layout: Layout,
    texts: home::Texts,
    has_broker: bool,
    attention: LastResponse<AttentionPage>,
    /// Results of today and of 30 days.
    results: LastResponse<[Results; 2]>,
    statements: LastResponse<Vec<StatementProgress>>,
}

/// One kind of result, for both periods.
struct ResultCard {
    title: &'static str,
    help: &'static str,
    figures: [Figure; 2],
    /// Reason why the figures are incomplete.
    caveat: Option<String>,
}

struct Figure {
    period: &'static str,
    count: String,
    /// Sum per currency.
    sums: Vec<String>,
}

/// Maximum number of listed items that need attention.
const ITEMS_MAX: usize = 5;

/// Length of the longer period, including today.
const PERIOD_DAYS: u8 = 30;

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    // Bookmarks of the charts have this parameter.
    let request = &layout.request;
    if request.query.optional("period").is_some() {
        let charts = format!("/console/system?{}", request.query.with("done", ""));
        return Redirect::to(&request.link_to(&charts)).into_response();
    }

    let snapshot = &layout.snapshot;
    let client = &console.context.client;
    let item_count = snapshot.database.value().map(|database| database.attention.count);
    let items = console.context.helpdesk.attention(None, ITEMS_MAX);

    let starts = [0, PERIOD_DAYS - 1].map(|days_ago| layout.locale.start_of_day(days_ago));
    let results = async {
        let today = crate::queries::results_since(client, starts[0]).await?;
        let month = crate::queries::results_since(client, starts[1]).await?;
        Ok::<_, StoreError>([today, month])
    };

    let (attention, results, statements) = tokio::join!(
        console.attention.get(snapshot, item_count, Box::pin(items)),
        console.results.get(snapshot, starts, Box::pin(results)),
        console
            .statements
            .get(snapshot, (), Box::pin(crate::queries::statement_progress(client))),
    );

    render(&HomePage {
        texts: home::Texts::of(layout.language()),
        has_broker: console.snapshots.has_broker(),
        attention,
        results,
        statements,
        layout,
    })
}

impl HomePage {
    fn items(&self) -> &[AttentionItem] {
        self.attention.value().map_or(&[], |page| &page.items)
    }

    /// Returns the CSS class and the text of the summary. A complete list of problems needs none.
    fn verdict(&self) -> Option<(&'static str, &'static str)> {
        let is_known = self.layout.snapshot.database.is_current()
            && self.attention.is_current()
            && self.statements.is_current()
            && self.layout.outages().is_empty();

        if !is_known {
            Some(("bad", self.texts.unknown()))
        } else if !self.items().is_empty() || self.has_faults() {
            None
        } else if self.is_reconciliation_behind() {
            Some(("plain", self.texts.unreconciled()))
        } else if self.has_broker {
            Some(("good", self.texts.all_clear()))
        } else {
            Some(("plain", self.texts.no_broker()))
        }
    }

    fn is_reconciliation_behind(&self) -> bool {
        let mut gateways = self.statements.value().into_iter().flatten();
        gateways.any(|progress| progress.status == StatementStatus::Behind)
    }

    fn has_faults(&self) -> bool {
        !self.layout.faults().is_empty()
    }

    fn cards(&self) -> Vec<ResultCard> {
        let texts = self.texts;
        let Some([today, month]) = self.results.value() else {
            return Vec::new();
        };

        // Zeros would suggest that the dry run has found nothing.
        let results = [&month.closed, &month.recovered, &month.refunded];
        if self.layout.is_watching() && results.iter().all(|result| result.totals.count == 0) {
            return Vec::new();
        }

        let card =
            |title, help, caveat: fn(home::Texts, String) -> String, of: fn(&Results) -> &PeriodResult| ResultCard {
                title,
                help,
                figures: [
                    Figure::new(texts.today(), of(today)),
                    Figure::new(texts.month(), of(month)),
                ],
                caveat: of(month)
                    .incomplete_before
                    .map(|at| caveat(texts, self.layout.locale.time(at))),
            };
        vec![
            card(texts.closed(), texts.closed_help(), home::Texts::uncounted, |all| {
                &all.closed
            }),
            card(
                texts.recovered(),
                texts.recovered_help(),
                home::Texts::uncounted,
                |all| &all.recovered,
            ),
            card(texts.refunded(), texts.refunded_help(), home::Texts::pruned, |all| {
                &all.refunded
            }),
        ]
    }

    /// Returns the CSS class and the text for the state of a reconciliation, unless its last day is enough.
    fn status(&self, progress: &StatementProgress) -> Option<(&'static str, &'static str)> {
        match progress.status {
            StatementStatus::On if progress.last_day.is_some() => None,
            StatementStatus::On if progress.has_days => Some(("help", self.texts.no_verified_day())),
            StatementStatus::On => Some(("help", self.texts.no_day())),
            StatementStatus::Behind => Some(("tag warn", self.texts.behind())),
            StatementStatus::Off => Some(("help", self.texts.off())),
            StatementStatus::DryRun => Some(("help", self.texts.paused())),
            StatementStatus::Unsupported => Some(("help", self.texts.unsupported())),
        }
    }
}

impl Figure {
    fn new(period: &'static str, result: &PeriodResult) -> Self {
        let amounts = result.totals.amounts_minor.iter();

        Self {
            period,
            count: number(result.totals.count),
            sums: amounts
                .map(|(currency, minor)| plain(&money(*minor, currency)))
                .collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{database, layout, queues, responding, unreachable_server};
    use crate::text::Language;

    const EN: home::Texts = home::Texts::of(Language::English);

    fn healthy() -> HomePage {
        HomePage {
            layout: layout(Language::English, responding(database()), responding(queues())),
            texts: EN,
            has_broker: true,
            attention: responding(AttentionPage {
                items: Vec::new(),
                next: None,
            }),
            results: responding(Default::default()),
            statements: responding(Vec::new()),
        }
    }

    #[test]
    fn all_is_clear_only_if_everything_was_read() {
        assert!(healthy().to_string().contains(EN.all_clear()));

        let faults: [fn(&mut HomePage); 7] = [
            |page| page.layout.snapshot.database = LastResponse::default(),
            |page| page.layout.snapshot.queues = unreachable_server(),
            |page| page.attention.update(Err("timeout".to_owned())),
            |page| page.attention = LastResponse::default(),
            |page| page.statements = unreachable_server(),
            |page| page.has_broker = false,
            |page| page.layout.paused_since = Some(page.layout.now),
        ];
        for (index, fault) in faults.into_iter().enumerate() {
            let mut page = healthy();
            fault(&mut page);
            assert!(!page.to_string().contains(EN.all_clear()), "{index}");
        }
    }

    #[test]
    fn a_dry_run_shows_only_results_from_before_it() {
        let mut database = database();
        database.mode = store::mode::Mode::Watching;
        let mut page = healthy();
        page.layout.snapshot.database = responding(database);

        assert!(page.cards().is_empty());
        assert!(page.to_string().contains(EN.dry_run_report()));

        let mut month = Results::default();
        month.closed.totals.count = 1;
        page.results = responding([Results::default(), month]);
        assert_eq!(page.cards()[0].figures[1].count, "1");
    }
}
