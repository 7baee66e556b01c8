//! Queries the trades and refunds of a group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_clients::{GatewayError, RefundRequest, RefundState, TradeReport};
use gateway_statements::{Row, RowKind};
use order::TradeState;
use parking_lot::Mutex;
use shop_types::GatewayName;
use support::both;

use crate::compare::coverage::Coverage;
use crate::compare::group::{Group, Payment, RefundEvidence, Source, trade_keys};
use crate::compare::rules;
use crate::inputs::{Account, RecordedRefund, TradeKey, trade_key};
use crate::report::{Gap, GapKind};

/// Number of failed queries in a row after which a gateway is not queried again, since each may wait for a timeout.
const FAILURES_MAX: usize = 8;

/// Queries of one reconciliation.
pub(super) struct Queries<'a> {
    accounts: &'a [Arc<dyn Account>],
    coverage: &'a Coverage,
    /// Failures since the last success, and the last error, by gateway.
    failures: Mutex<BTreeMap<String, (usize, GatewayError)>>,
}

/// State of a trade at all accounts of its gateway.
enum Response<'a> {
    /// This account has received the money, and may have returned it.
    Paid(&'a str, Box<TradeReport>),
    /// Any payment was reversed.
    Revoked,
    UnderWay,
    Unpaid,
}

impl<'a> Queries<'a> {
    pub(super) fn new(accounts: &'a [Arc<dyn Account>], coverage: &'a Coverage) -> Self {
        Self {
            accounts,
            coverage,
            failures: Mutex::default(),
        }
    }

    /// Adds the responses to the group. A trade or refund without a response stays as it is.
    pub(super) async fn update(&self, group: &mut Group) {
        for (gateway, trade_no) in trades_to_query(group) {
            if let Some(response) = self.trade(&gateway, &trade_no).await {
                self.add_response(group, &gateway, &trade_no, response);
            }
        }

        for refund in &mut group.own_refunds {
            if rules::is_unlisted(&refund.record, &group.refunds, self.coverage) {
                refund.evidence = self.refund(&refund.record).await;
            }
        }
    }

    pub(super) fn into_gaps(self) -> Vec<Gap> {
        let failures = self.failures.into_inner().into_iter();

        failures
            .map(|(gateway, (_, error))| {
                Gap::new(GapKind::Failed, both!("a query failed: {error}", "查询失败：{error}")).at(&gateway)
            })
            .collect()
    }

    async fn trade(&self, gateway: &str, trade_no: &str) -> Option<Response<'a>> {
        let mut response = None;

        for account in self.accounts_at(gateway) {
            let report = self.record(gateway, account.trade(trade_no).await)?;

            match report.trade.state {
                TradeState::Paid | TradeState::Refunded => {
                    return Some(Response::Paid(account.name(), Box::new(report)));
                }
                TradeState::Authorized | TradeState::UserPaying => return Some(Response::UnderWay),
                TradeState::Revoked => return Some(Response::Revoked),
                TradeState::Unrecognized(_) => return None,
                TradeState::NotPaid | TradeState::Closed | TradeState::Failed | TradeState::NotFound => {
                    response = Some(Response::Unpaid);
                }
            }
        }

        response
    }

    async fn refund(&self, refund: &RecordedRefund) -> Option<RefundEvidence> {
        let request = RefundRequest {
            trade_no: refund.trade_no.clone(),
            transaction_id: refund.transaction_id.clone(),
            refund_no: refund.refund_no.clone(),
            amount: refund.amount.clone(),
            reason: String::new(),
        };

        for account in self.accounts_at(&refund.gateway) {
            match self.record(&refund.gateway, account.refund(&request).await)?.state {
                RefundState::Succeeded | RefundState::Processing => return Some(RefundEvidence::Found),
                RefundState::Blocked(_) | RefundState::Unrecognized(_) => return Some(RefundEvidence::Unclear),
                RefundState::Closed | RefundState::Abnormal | RefundState::NotFound => {}
            }
        }

        let Response::Paid(_, report) = self.trade(&refund.gateway, &refund.trade_no).await? else {
            return Some(RefundEvidence::Unclear);
        };

        Some(match report.trade.refunded_minor {
            0 if report.trade.state == TradeState::Refunded => RefundEvidence::Unclear,
            minor if minor >= refund.amount.minor => RefundEvidence::Replaced,
            _ => RefundEvidence::Missing,
        })
    }

    /// Returns the accounts of a gateway, unless it keeps failing.
    fn accounts_at(&self, gateway: &str) -> Vec<&'a Arc<dyn Account>> {
        if self
            .failures
            .lock()
            .get(gateway)
            .is_some_and(|(count, _)| *count >= FAILURES_MAX)
        {
            return Vec::new();
        }

        self.accounts
            .iter()
            .filter(|account| account.gateway() == gateway)
            .collect()
    }

    /// Counts the result of a call, and returns its value.
    fn record<T>(&self, gateway: &str, result: Result<T, GatewayError>) -> Option<T> {
        let mut failures = self.failures.lock();

        match (&result, failures.get_mut(gateway)) {
            (Ok(_), None) => {}
            (Ok(_), Some((count, _))) => *count = 0,
            (Err(error), previous) => {
                let count = previous.map_or(1, |(count, _)| *count + 1);
                failures.insert(gateway.to_owned(), (count, error.clone()));
            }
        }

        result.ok()
    }

    fn add_response(&self, group: &mut Group, gateway: &str, trade_no: &str, response: Response<'_>) {
        let key = trade_key(gateway, trade_no);
        let mut is_known = false;

        for payment in &mut group.payments {
            if let Response::Paid(_, report) = &response {
                add_other_number(&mut payment.row, key, report);
            }
            if trade_keys(&payment.row).any(|other| other == key) {
                is_known = true;
                update_payment(payment, &response);
            } else if let Response::Paid(_, report) = &response {
                // Another account of the provider has this very payment.
                is_known |= GatewayName(gateway).is_sibling(&payment.row.gateway)
                    && report.trade.transaction_id.as_ref() == Some(&payment.row.transaction_id);
            }
        }

        match &response {
            Response::Revoked if is_known => {
                let payments = group.payments.iter().map(|payment| &payment.row);
                let reversed = payments.filter(|row| trade_keys(row).any(|other| other == key));

                group.reversed.extend(reversed.map(|row| row.transaction_id.clone()));
                group.unpaid_trades.insert((gateway.to_owned(), trade_no.to_owned()));
            }
            _ if is_known => {}
            Response::Paid(_, report) => {
                if let Some(row) = self.found_row(key, report) {
                    let mut payment = Payment::new(row, None, Source::Query);
                    update_payment(&mut payment, &response);
                    group.payments.push(payment);
                }
            }
            Response::UnderWay => group.has_payment_under_way = true,
            Response::Revoked | Response::Unpaid => {
                group.unpaid_trades.insert((gateway.to_owned(), trade_no.to_owned()));
            }
        }
    }

    /// Returns the row that a statement would have for a paid trade.
    fn found_row(&self, (gateway, trade_no): TradeKey<'_>, report: &TradeReport) -> Option<Row> {
        Some(Row {
            gateway: gateway.to_owned(),
            merchant: None,
            trade_no: trade_no.to_owned(),
            transaction_id: report.trade.transaction_id.clone()?,
            at: report.trade.paid_at.unwrap_or(self.coverage.now),
            amount: report.trade.amount.clone()?,
            is_from_ledger: false,
            kind: RowKind::Payment {
                other_numbers: report.other_ids.clone(),
                order_hints: Vec::new(),
                refunded_minor: None,
            },
        })
    }
}

/// Returns gateway and number of the trades of a group's orders. At an unqueried gateway, only those with a row count.
fn trades_to_query(group: &Group) -> BTreeSet<(String, String)> {
    let mut listed_trades = group.paid_trades();
    listed_trades.extend(group.reversed_trades());

    group
        .orders
        .iter()
        .flat_map(|order| &order.trades)
        .filter(|trade| trade.is_queried || listed_trades.contains(&trade.key()))
        .map(|trade| (trade.gateway.clone(), trade.trade_no.clone()))
        .collect()
}

/// Adds the number of a trade to a row if both are the same payment, like a session and its PaymentIntent.
fn add_other_number(row: &mut Row, (gateway, trade_no): TradeKey<'_>, report: &TradeReport) {
    let is_same = row.gateway == gateway && report.trade.transaction_id.as_ref() == Some(&row.transaction_id);

    if is_same
        && !report.trade.combined
        && let RowKind::Payment { other_numbers, .. } = &mut row.kind
    {
        other_numbers.push(trade_no.to_owned());
    }
}

fn update_payment(payment: &mut Payment, response: &Response<'_>) {
    let row = &payment.row;
    let is_same = |report: &TradeReport| {
        report.trade.transaction_id.as_ref() == Some(&row.transaction_id)
            && report.trade.amount.as_ref() == Some(&row.amount)
    };

    match response {
        Response::Paid(account, report) if is_same(report) => {
            let trade = &report.trade;
            payment.account = Some((*account).to_owned());
            payment.refunded_minor = payment.refunded_minor.max(trade.refunded_minor);
            payment.has_unstated_refunds = trade.state == TradeState::Refunded && trade.refunded_minor == 0;
            payment.discrepancy.clone_from(&trade.discrepancy);

            if payment.source != Source::Query {
                payment.source = Source::Both;
            }
        }
        Response::Revoked => payment.refunded_minor = row.amount.minor,
        // A confirmation under another of its numbers stands.
        _ if payment.source == Source::Statement => payment.source = Source::Contradicted,
        _ => {}
    }
}
