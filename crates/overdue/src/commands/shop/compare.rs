//! `overdue shop compare`: prints the differences between how the shop file and the shop close or pay an order.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use connector::{Agreement, CompareRequest, CompareSubject, Comparison, Connector};
use order::OrderId;
use settings::failure::{Failure, Kind};
use settings::{HumanDuration, positive};
use terminal::evidence_text;
use terminal::output::{escape, print, print_json, print_to_stderr};

use super::row_table::row_table;

/// Seconds between two lines of progress.
const PROGRESS_INTERVAL_S: u64 = 15;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Orders to compare; default: the newest pending order, and for a close those of the hour before it
    #[arg(value_name = "ORDER")]
    pub(super) ids: Vec<OrderId>,
    /// Compare the recording of a payment: start a test payment in the shop, run this command, then pay
    #[arg(long)]
    payment: bool,
    /// Maximum wait for the shop to close the orders or record the payment
    #[arg(long, default_value = "1h", value_parser = positive, value_name = "DURATION")]
    timeout: HumanDuration,
    /// Time that the shop may take between an order's status and its other changes, as with a job queue
    #[arg(long, default_value = "2s", value_parser = positive, value_name = "DURATION")]
    grace: HumanDuration,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

/// Messages that differ between a close and a payment.
struct Wording {
    awaited: &'static str,
    instruction: &'static str,
    same: &'static str,
    different: &'static str,
}

const CLOSE: Wording = Wording {
    awaited: "the shop's own timeout to close",
    instruction: "cancel by hand only if it has none",
    same: "The file closes these orders as the shop does",
    different: "the file does not close these orders as the shop does",
};

const PAYMENT: Wording = Wording {
    awaited: "the shop to record the payment of",
    instruction: "complete the test payment now",
    same: "The file records this payment as the shop does",
    different: "the file does not record this payment as the shop does",
};

pub(super) async fn run(shop: &dyn Connector, options: &Options) -> Result<(), Failure> {
    let Options {
        ids,
        payment,
        timeout,
        grace,
        json,
    } = options;
    let (subject, wording) = if *payment {
        (CompareSubject::Payment, PAYMENT)
    } else {
        (CompareSubject::Close, CLOSE)
    };

    let profile = shop.profile();
    if *payment && !profile.records_payments && profile.payment_hook.is_none() {
        print_to_stderr("the file has no SQL under [payment], so only the shop's changes will be shown");
    }

    let next_progress_s = AtomicU64::new(0);
    let on_wait = |remaining: &[OrderId], waited: Duration| {
        if waited.as_secs() >= next_progress_s.load(Ordering::Relaxed) {
            next_progress_s.store(waited.as_secs() + PROGRESS_INTERVAL_S, Ordering::Relaxed);

            let ids = escape(&remaining.iter().map(OrderId::as_str).collect::<Vec<_>>().join(", "));
            let waited = HumanDuration(Duration::from_secs(waited.as_secs()));
            print_to_stderr(format_args!(
                "waiting for {} {ids}; {} ({waited} of {timeout})",
                wording.awaited, wording.instruction
            ));
        }
    };

    let comparison = shop
        .compare(CompareRequest {
            subject,
            ids,
            timeout: timeout.0,
            grace: grace.0,
            on_wait: &on_wait,
        })
        .await?;
    if *json {
        print_json(&comparison)?;
    } else {
        print_text(&comparison, &wording);
    }

    match comparison.result {
        Agreement::Same => Ok(()),
        Agreement::Different => Err(Failure::negative(wording.different)),
        Agreement::NotVerified => Err(Failure::new(
            Kind::Unfinished,
            format!("{} is not verified", subject.name()),
        )),
    }
}

fn print_text(comparison: &Comparison, wording: &Wording) {
    let Comparison {
        result,
        orders,
        diff,
        evidence,
    } = comparison;

    if !orders.is_empty() {
        print(format_args!("Orders: {}", escape(&orders.join(", "))));
    }

    let sections = [
        ("Both change", &diff.both),
        ("Both change, but the values cannot be compared", &diff.uncompared),
        ("Intended differences", &diff.ignored),
        ("Only the shop changes", &diff.only_shop),
        ("Only the file changes", &diff.only_file),
    ];
    for (title, rows) in sections.into_iter().filter(|(_, rows)| !rows.is_empty()) {
        print(format_args!("\n{title}:\n{}", row_table(rows)));
    }

    if !diff.hints.is_empty() {
        print("\nHints, for these orders only; take keys, quantities and conditions from the shop's code:");
        for hint in &diff.hints {
            print(format_args!("   {}", escape(hint)));
        }
    }

    evidence_text::lines(evidence).iter().for_each(print);
    if *result == Agreement::Same {
        let exception = if diff.uncompared.is_empty() {
            ""
        } else {
            ", apart from the values that cannot be compared"
        };
        print(format_args!("\n{}{exception}.", wording.same));
    }
}
