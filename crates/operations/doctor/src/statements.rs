//! Results of the daily reconciliation.

use database::Client;
use order::Money;
use store::StoreError;
use store::reconciliation::{StatementCoverage, StatementStatus, UnknownPayment, UnknownPayments, UnknownTotal};
use support::finding::{Code, Component, Diagnosis, Finding};

use crate::escape::escaped;

/// Adds the days that agree at each gateway, and a finding per day with unknown payments.
pub(crate) async fn examine(client: &Client, report: &mut Diagnosis) -> Result<(), StoreError> {
    let unknown = UnknownPayments::new(client.clone());
    let totals = unknown.totals().await?;

    for coverage in store::reconciliation::statement_coverage(client, &totals).await? {
        add_coverage(coverage, report);
    }

    for of_day in totals.chunk_by(|a, b| a.day == b.day) {
        if let Some(example) = unknown.open(Some(of_day[0].day), 1).await?.pop() {
            report.findings.push(escaped(unknown_payments(of_day, &example)));
        }
    }
    Ok(())
}

fn add_coverage(coverage: StatementCoverage, report: &mut Diagnosis) {
    report.verified.extend(coverage.agreement());

    let Some(reason) = coverage.not_verified else { return };
    let object = format!("statements of {}", coverage.gateway);
    let finding = |code, advice| {
        escaped(Finding::new(
            code,
            &object,
            format!("are not verified: {reason}"),
            advice,
        ))
    };

    match coverage.status {
        StatementStatus::Off => {
            let advice = "set OVERDUE_RECONCILE=true for the sweep (docs/operations/daily-reconciliation.md)";
            report.notes.push(finding(Code::ReconciliationOff, advice));
        }
        StatementStatus::Behind => {
            let advice = "the daily reconciliation is days behind; check that a sweep runs with the gateway's \
                          settings, and try the download with `overdue reconcile --since 14days`";
            report
                .findings
                .push(finding(Code::ReconciliationBehind, advice).at(Component::Gateway(coverage.gateway.clone())));
        }
        StatementStatus::On | StatementStatus::DryRun | StatementStatus::Unsupported => {
            let advice = "see docs/operations/daily-reconciliation.md";
            report.add_unverified([Finding::new(Code::CheckSkipped, object, reason, advice)]);
        }
    }
}

fn unknown_payments(totals: &[UnknownTotal], example: &UnknownPayment) -> Finding {
    let describe = |total: &UnknownTotal| {
        let sum = Money {
            minor: total.amount_minor,
            currency: total.currency.clone(),
        };
        format!("{} at {} ({})", total.count, total.gateway, sum.readable())
    };
    let sums: Vec<String> = totals.iter().map(describe).collect();
    let hint = example
        .candidates
        .first()
        .map(|order| format!(", which may belong to order {order}"));

    let UnknownPayment { day, trade_no, .. } = example;
    let problem = format!(
        "{}, such as trade {trade_no}{}",
        sums.join(", "),
        hint.unwrap_or_default()
    );
    let advice = format!(
        "no order has these numbers. List them with `overdue payments unknown --day {day}`. Run `overdue payments \
         assign NUMBER ORDER --note TEXT` for those of this shop, and `overdue payments dismiss {day} --note \
         TEXT` for the rest"
    );
    Finding::new(
        Code::PaymentsUnknown,
        format!("unknown payments of {day}"),
        problem,
        advice,
    )
}
