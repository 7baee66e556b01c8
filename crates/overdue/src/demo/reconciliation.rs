//! The last step of the demo, which downloads the simulator's statements and compares them with the orders.

use demo::Sales;
use reconcile::{GapKind, ItemKind, Reconciliation, Report, Statements, StoredRecords};
use runtime::diagnosis::Scope;
use runtime::gateways::registered_gateways;
use runtime::order_location::OrderLocation;
use runtime::servers;
use settings::failure::Failure;
use support::plural::counted;
use time::OffsetDateTime;

use super::own_orders::OwnOrders;

/// Reconciles the sales, and returns a line for the summary with any problems.
pub(super) async fn run(scope: &Scope, sales: &Sales) -> Result<demo::Report, Failure> {
    let client = servers::single_client(&scope.database)?;
    let accounts = reconcile::accounts(&registered_gateways(&scope.gateways, &client).await?);
    let own = OwnOrders {
        ids: &sales.orders,
        orders: OrderLocation::for_reading(&scope.shop)?.order_source(&client),
        records: StoredRecords::new(client),
    };

    let now = OffsetDateTime::now_utc();
    let reconciliation = Reconciliation {
        statements: Statements::Download {
            since: sales.since,
            until: Some(now),
        },
        accounts: &accounts,
        orders: &own,
        records: Some(&own),
        order_age_max: None,
        now,
        progress: &|_| {},
    };

    Ok(summarize(&reconciliation.run().await?, sales))
}

fn summarize(report: &Report, sales: &Sales) -> demo::Report {
    let payments: u64 = report.totals.values().map(|total| total.payments.count).sum();
    let refunds: u64 = report.totals.values().map(|total| total.refunds.count).sum();

    let mut problems = unexpected_items(report, sales.missed_payments);
    if (payments, refunds) != (sales.payments, sales.refunds) {
        problems.push(format!(
            "the statements should list {} and {}",
            counted(sales.payments, "payment"),
            counted(sales.refunds, "refund")
        ));
    }

    // An empty day counts as not ready until its statement is due. The counts above show whether rows are missing.
    for gap in &report.gaps {
        if !matches!(gap.kind, GapKind::NotReady | GapKind::OutOfScope) {
            problems.push(format!("the reconciliation is incomplete: {}", gap.reason));
        }
    }

    let verdict = match sales.missed_payments {
        _ if !problems.is_empty() => "WRONG".to_owned(),
        0 => "agrees".to_owned(),
        missed => format!("finds the {} that the shop has missed", counted(missed, "payment")),
    };
    let line = format!(
        "Reconciliation: {verdict}; the gateways' statements list {} and {}",
        counted(payments, "payment"),
        counted(refunds, "refund")
    );

    demo::Report {
        lines: vec![line],
        problems,
    }
}

fn unexpected_items(report: &Report, missed_payments: u64) -> Vec<String> {
    let mut problems = Vec::new();
    let mut found = 0;

    for (total, tally) in report.items.totals() {
        if matches!(total.kind, ItemKind::PaidButCancelled | ItemKind::PaidButUnpaid) {
            found += tally.count;
        } else {
            let kind: &str = total.kind.into();
            problems.push(format!(
                "the reconciliation reports {kind} {} at {}",
                counted(tally.count, "time"),
                total.gateway
            ));
        }
    }

    if found != missed_payments {
        problems.push(format!(
            "the reconciliation finds {} instead of {missed_payments}",
            counted(found, "missed payment")
        ));
    }
    problems
}

#[cfg(test)]
mod tests {
    use demo::OrderIds;
    use reconcile::Gap;

    use super::*;

    #[test]
    fn a_missing_statement_is_accepted_only_if_it_would_be_empty() {
        for (kind, payments, refunds, missed_payments, agrees) in [
            (GapKind::NotReady, 0, 0, 0, true),
            (GapKind::NotReady, 1, 0, 0, false),
            (GapKind::NotReady, 0, 1, 0, false),
            (GapKind::NotReady, 0, 0, 1, false),
            (GapKind::Failed, 0, 0, 0, false),
        ] {
            let sales = Sales {
                orders: OrderIds::From(1),
                since: OffsetDateTime::UNIX_EPOCH,
                payments,
                refunds,
                missed_payments,
            };
            let gap = Gap {
                kind,
                gateway: None,
                period: None,
                reason: support::both!("cause", "原因"),
            };
            let mut report = Report::default();
            report.gaps.push(gap);

            let summary = summarize(&report, &sales);

            assert_eq!(summary.problems.is_empty(), agrees, "{kind:?}, {sales:?}");
            assert_eq!(summary.lines[0].contains("agrees"), agrees, "{kind:?}, {sales:?}");
        }
    }
}
