//! States what the figures of a dry run prove, and what a dry run cannot prove.

use connector::{Connector, SampleDetail};
use database::Client;
use store::StoreError;
use support::finding::{Code, Evidence, Finding};
use support::plural::counted;

use super::model::Report;
use super::stock_sample::StockSample;
use crate::paid_orders::missing_payments;
use crate::{examine_sample, recorded_payments, unreadable_sample};

/// Returns the evidence about the search and the closes.
pub(super) fn of_orders(report: &Report, tables: Option<&dyn Connector>) -> Evidence {
    let mut evidence = Evidence::default();

    match &report.pending {
        Some(pending) if pending.in_shop.is_none() => {
            let advice = "add the feature `overdue` to the service, then run overdue watch";
            evidence.not_verified.push(Finding::new(
                Code::OrderListUnsupported,
                "pending orders",
                "cannot be listed, so some may be missed",
                advice,
            ));
        }
        Some(pending) if pending.missed == 0 && report.period.is_listed => {
            let scope = tables.map_or("", |_| " (older rows: as of its last pass over the table)");
            evidence.verified.push(format!(
                "no overdue order of the shop is missing from the dry run{scope}"
            ));
        }
        _ => {}
    }

    let would_close = report.comparison.would_close.count;
    let also_closed = report.comparison.also_closed.count;
    if also_closed == 0 {
        let problem = "the shop has closed none of those that Overdue would have";
        let advice = "let the shop's job close an overdue order, then run overdue watch";
        evidence.not_verified.push(Finding::new(
            Code::DeadlineUnverified,
            "the choice of orders",
            problem,
            advice,
        ));
    } else {
        evidence.verified.push(format!(
            "the shop also closed {also_closed} of the {} that Overdue would have",
            counted(would_close, "order")
        ));
    }

    let has_close_hook = tables.is_some_and(|tables| tables.profile().close_hook.is_some());
    let advice = match report.stock {
        _ if has_close_hook => "on a copy of the shop: overdue shop test-hook FILE ORDER...",
        _ if tables.is_some() => "overdue shop compare FILE",
        Some(StockSample::InService) => "overdue shop verify",
        _ => "compare the stock sample of `overdue watch` with an order that the shop closes",
    };
    evidence.not_verified.push(Finding::new(
        Code::CloseNotCompared,
        "the changes of a close",
        "a dry run does not compare them with the shop's",
        advice,
    ));
    evidence
}

/// Returns the evidence about the classes that the shop file gives to recent orders.
pub(super) async fn of_statuses(tables: &dyn Connector) -> Evidence {
    match tables.sample(SampleDetail::Full).await {
        Ok(sample) => examine_sample(&sample, tables.profile()),
        Err(error) => unreadable_sample(&error),
    }
}

/// Counts the paid orders into the report, and adds their evidence.
pub(super) async fn add_payments(
    report: &mut Report,
    client: &Client,
    tables: Option<&dyn Connector>,
) -> Result<(), StoreError> {
    let gateways = store::money::gateways_in_use(client).await?;

    report.paid_orders = recorded_payments(client, tables, report.since).await?;
    report.missing_payments = missing_payments(client, tables, report.since).await?;
    report.merge(report.paid_orders.evidence(&gateways, "overdue watch"));

    // The tally covers only the latest orders, so a gateway without a finding there may still lack an earlier payment.
    for missing in &report.missing_payments {
        let mut known = report.not_verified.iter().chain(&report.blockers);
        if !known.any(|finding| finding.identity() == missing.identity()) {
            report.not_verified.push(missing.clone());
        }
    }

    if gateways.is_empty() {
        let problem = "no gateway is queried, so an order whose payment notification is lost would close";
        let advice = "configure the gateway (docs/guides/gateway.md), then run overdue watch";
        report
            .not_verified
            .push(Finding::new(Code::GatewayNotQueried, "payments", problem, advice));
    }
    Ok(())
}
