//! Compares the output of `overdue reconcile` with the expected items and with the gateway's ledger.

use std::collections::BTreeMap;

use gateway_sim::{Ledger, State};
use serde_json::{Value, json};
use tokio::process::Command;

/// Command for all statements until now.
pub(crate) const RECONCILE: [&str; 8] = [
    "reconcile",
    "--json",
    "--since",
    "2days",
    "--until",
    "2999-01-01",
    "--gateway-calls-per-second-max",
    "0",
];

/// The only kind of row that is not a difference, and is not queried.
pub(super) const UNKNOWN_PAYMENT: &str = "unknown_payment";

/// Row that the report must have.
pub(super) struct Expected {
    pub(super) kind: &'static str,
    pub(super) trade_no: String,
    pub(super) open_minor: i64,
}

/// Runs [`RECONCILE`], and describes each error in its report.
pub(super) async fn mismatches(mut command: Command, ledger: &Ledger, expected: &[Expected]) -> Vec<String> {
    let output = command.output().await.unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));

    let mut problems = wrong_items(&report, ledger, expected);
    problems.extend(wrong_totals(&report, ledger));

    // An empty day counts as not ready until its statement is due. The totals show whether rows are missing.
    let gaps = report["gaps"].as_array().unwrap().iter();
    let unexpected = gaps.filter(|gap| gap["kind"] != "not_ready" && gap["kind"] != "out_of_scope");
    problems.extend(unexpected.map(|gap| format!("the reconciliation has the gap {gap}")));

    let differs = expected.iter().any(|item| item.kind != UNKNOWN_PAYMENT);
    if (output.status.code() == Some(1)) != differs {
        problems.push(format!("the reconciliation ends with {}", output.status));
    }
    problems
}

fn wrong_items(report: &Value, ledger: &Ledger, expected: &[Expected]) -> Vec<String> {
    let mut items = report["items"].as_array().unwrap().clone();
    let mut problems = Vec::new();

    for Expected {
        kind,
        trade_no,
        open_minor,
    } in expected
    {
        let evidence = if *kind == UNKNOWN_PAYMENT {
            "statement"
        } else {
            "confirmed"
        };
        let wanted = json!([
            kind,
            ledger.trade(trade_no).unwrap().gateway,
            trade_no,
            open_minor,
            evidence
        ]);
        let fields =
            |item: &Value| json!(["kind", "gateway", "trade_no", "open_minor", "evidence"].map(|name| &item[name]));

        match items.iter().position(|item| fields(item) == wanted) {
            Some(index) => drop(items.remove(index)),
            None => problems.push(format!("the reconciliation lacks {wanted}")),
        }
    }

    problems.extend(
        items
            .iter()
            .map(|item| format!("the reconciliation wrongly reports {item}")),
    );
    problems
}

/// Compares the sums of payments and of refunds at each gateway.
fn wrong_totals(report: &Value, ledger: &Ledger) -> Option<String> {
    let mut in_ledger: BTreeMap<String, [i64; 2]> = BTreeMap::new();
    for trade in ledger.trades().into_values() {
        let refunded_minor = match trade.state {
            State::NotPaid | State::Closed => continue,
            State::Paid => trade.returned_minor,
            State::Refunded => trade.amount_minor,
        };

        let [paid, refunded] = in_ledger.entry(json!(trade.gateway).to_string()).or_default();
        *paid += trade.amount_minor;
        *refunded += refunded_minor;
    }

    let mut reported = BTreeMap::new();
    for total in report["totals"].as_array().unwrap() {
        let sums = ["payments", "refunds"].map(|name| total[name]["amount_minor"].as_i64().unwrap());
        reported.insert(total["gateway"].to_string(), sums);
    }

    (reported != in_ledger).then(|| format!("the reconciliation has the sums {reported:?}, the gateway {in_ledger:?}"))
}
