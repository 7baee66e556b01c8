//! `overdue shop test-hook`: lets the hooks close and pay the named orders, and prints the changes of each call.

use connector::{Connector, HookTest, HookTestReport, HookTestRequest, HookTestResult, Hooks};
use order::OrderId;
use settings::failure::{Failure, Kind};
use settings::{HumanDuration, positive};
use terminal::evidence_text;
use terminal::output::{escape, print, print_json, print_to_stderr};

use super::row_table::row_table;

/// Maximum length of a printed line. The shop's code may store whole mails; `--json` has the complete values.
const LINE_CHARS_MAX: usize = 200;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// For a close hook: two pending orders with the same customer and items, and a paid one. For a payment hook: a
    /// pending order and a cancelled one. For both: three such pending orders. Start a payment for each
    #[arg(value_name = "ORDER", required = true)]
    pub(super) ids: Vec<OrderId>,
    /// If the hook finishes in a job: maximum wait for an order's new status, and the wait for late jobs at the end
    #[arg(long, default_value = "1m", value_parser = positive, value_name = "DURATION")]
    timeout: HumanDuration,
    /// Time that the shop may take between an order's status and its other changes, as with a job queue
    #[arg(long, default_value = "2s", value_parser = positive, value_name = "DURATION")]
    grace: HumanDuration,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(shop: &dyn Connector, hooks: &Hooks, options: &Options) -> Result<(), Failure> {
    if hooks.close.is_none() && hooks.payment.is_none() {
        return Err(Failure::settings(
            "the file has no `hook` under [close] or [payment]: add one, or test its SQL with `overdue shop compare`",
        ));
    }

    let on_test = |test: HookTest, id: &OrderId| {
        print_to_stderr(format_args!("testing order {}: {}", escape(id.as_str()), test.name()));
    };
    let request = HookTestRequest {
        hooks,
        ids: &options.ids,
        timeout: options.timeout.0,
        grace: options.grace.0,
        on_test: &on_test,
    };

    let report = shop.test_hooks(request).await?;
    if options.json {
        print_json(&report)?;
    } else {
        print_text(&report);
    }

    match report.result {
        HookTestResult::Passed => Ok(()),
        HookTestResult::Failed => Err(Failure::negative("the test of the hook failed")),
        HookTestResult::NotVerified => Err(Failure::new(Kind::Unfinished, "the hook is not verified")),
    }
}

fn print_text(report: &HookTestReport) {
    if report.tests.is_empty() {
        print("No order was sent to the hook.");
    }

    for run in report.tests.iter().filter(|run| !run.changes.is_empty()) {
        let order = escape(&run.order);
        let changes = shorten_lines(&row_table(&run.changes));
        print(format_args!("\nOrder {order}, {}:\n{changes}", run.test.name()));
    }

    evidence_text::lines(&report.evidence).iter().for_each(print);
    if let Some(run) = report
        .tests
        .iter()
        .find(|run| run.test == HookTest::Payment && !run.changes.is_empty())
    {
        print(format_args!(
            "\nNo gateway has the made-up payment of order {}, so `overdue shop check` and a dry run may report it \
             as missing. Restore the copy before you run them.",
            escape(&run.order)
        ));
    }

    if report.result == HookTestResult::Passed {
        print("\nThe hook passed these tests.");
    }
}

fn shorten_lines(text: &str) -> String {
    let shorten = |line: &str| match line.char_indices().nth(LINE_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    };

    text.lines().map(shorten).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_lines_are_shortened() {
        let full = "单".repeat(LINE_CHARS_MAX);
        assert_eq!(shorten_lines(&format!("{full}\n{full}x")), format!("{full}\n{full}…"));
    }
}
