//! A shop, a gateway that responds like WeChat Pay, and Overdue's records, all in memory.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use gateway_clients::{GatewayError, Refund, RefundRequest, RefundState, TradeReport};
use gateway_statements::{Period, Row, RowKind, RowSender, Schedule, Summary};
use order::{Money, Trade, TradeState};
use support::bilingual::Bilingual;
use time::macros::{datetime, offset};
use time::{Duration, OffsetDateTime};

use crate::compare::group::refund_no;
use crate::compare::request::{Reconciliation, Statements};
use crate::error::ReconcileError;
use crate::inputs::{
    Account, CreationRange, Handling, ListedOrder, ListedTrade, OrderPage, OrderSource, OrderState, RecordedRefund,
    Records, StatementError, Subject,
};
use crate::report::Report;

/// Times are minutes after the start of the reconciled day.
pub(super) const NOON: i64 = 12 * 60;
pub(super) const DAY: i64 = 24 * 60;
pub(super) const NOW: i64 = 2 * DAY + NOON;

pub(super) fn time(minute: i64) -> OffsetDateTime {
    datetime!(2026-11-01 0:00 +8) + Duration::minutes(minute)
}

fn yuan(minor: i64) -> Money {
    Money {
        minor,
        currency: "CNY".to_owned(),
    }
}

#[derive(Clone, Default)]
pub(super) struct World {
    pub(super) orders: Vec<ListedOrder>,
    /// Orders at the time of the second reading, if they have changed.
    pub(super) later_orders: Option<Vec<ListedOrder>>,
    pub(super) rows: Vec<Row>,
    /// Trade that queries find, but statements omit.
    pub(super) omitted: &'static str,
    /// Trade that statements list, but queries do not find.
    pub(super) invented: &'static str,
    /// Error after the rows of the reconciled day.
    pub(super) statement_error: Option<StatementError>,
    pub(super) queries_fail: bool,
    pub(super) queries: Arc<AtomicUsize>,
    /// Further account at the gateway.
    pub(super) other_account: Option<Arc<dyn Account>>,
    own_refunds: Vec<RecordedRefund>,
    handling: HashMap<Subject, Handling>,
}

impl World {
    /// Adds an order of 100 fen, with half an hour to pay.
    pub(super) fn order(&mut self, id: &str, state: OrderState, minute: i64, trades: &[&str]) -> &mut ListedOrder {
        let trade = |number: &&str| ListedTrade {
            gateway: "wechat".to_owned(),
            trade_no: (*number).to_owned(),
            is_queried: true,
        };

        self.orders.push(ListedOrder {
            id: id.to_owned(),
            state,
            amount: yuan(100),
            created_at: Some(time(minute)),
            paid_at: None,
            payable: Some(Period {
                since: time(minute),
                until: time(minute + 30),
            }),
            trades: trades.iter().map(trade).collect(),
            paid_with: None,
        });
        self.orders.last_mut().unwrap()
    }

    pub(super) fn pay(&mut self, trade_no: &str, minor: i64, minute: i64) -> &mut Row {
        self.rows.push(Row {
            gateway: "wechat".to_owned(),
            merchant: None,
            trade_no: trade_no.to_owned(),
            transaction_id: format!("T{trade_no}"),
            at: time(minute),
            amount: yuan(minor),
            is_from_ledger: false,
            kind: RowKind::Payment {
                other_numbers: Vec::new(),
                order_hints: Vec::new(),
                refunded_minor: None,
            },
        });
        self.rows.last_mut().unwrap()
    }

    /// Adds an order whose ID is its trade number, and its payment.
    pub(super) fn sale(&mut self, id: &str, state: OrderState, paid_minor: i64, minute: i64) {
        self.order(id, state, minute - 2, &[id]);
        self.pay(id, paid_minor, minute);
    }

    pub(super) fn refund(&mut self, trade_no: &str, minor: i64, minute: i64) {
        self.pay(trade_no, minor, minute).kind = RowKind::Refund {
            refund_no: format!("R{trade_no}{minor}"),
        };
    }

    /// Adds Overdue's record of a full refund.
    pub(super) fn record_refund(&mut self, trade_no: &str, minute: i64) {
        self.handle(trade_no, Handling::Refunded);
        self.own_refunds.push(RecordedRefund {
            refund_no: format!("R{trade_no}100"),
            order_id: trade_no.to_owned(),
            gateway: "wechat".to_owned(),
            trade_no: trade_no.to_owned(),
            transaction_id: format!("T{trade_no}"),
            amount: yuan(100),
            requested: Period::at(time(minute)),
        });
    }

    pub(super) fn handle(&mut self, trade_no: &str, handling: Handling) {
        let subject = Subject::Payment {
            gateway: "wechat".to_owned(),
            trade_no: trade_no.to_owned(),
            transaction_id: format!("T{trade_no}"),
        };
        self.handling.insert(subject, handling);
    }

    pub(super) async fn report(&self, since: i64, until: Option<i64>) -> Report {
        let mut accounts: Vec<Arc<dyn Account>> = vec![Arc::new(self.clone())];
        accounts.extend(self.other_account.clone());

        let reconciliation = Reconciliation {
            statements: Statements::Download {
                since: time(since),
                until: until.map(time),
            },
            accounts: &accounts,
            orders: self,
            records: Some(self),
            order_age_max: None,
            now: time(NOW),
            progress: &|_| {},
        };

        reconciliation.run().await.unwrap()
    }

    /// Reconciles the day, and returns trade, kind, open amount and certainty of each item, sorted by trade.
    pub(super) async fn items(&self) -> Vec<String> {
        let mut report = self.report(0, Some(DAY)).await;
        let items = report.items.sorted().map(Result::unwrap);

        let mut lines: Vec<_> = items
            .map(|item| {
                format!(
                    "{} {:?} {} {:?}",
                    item.trade_no, item.kind, item.open_minor, item.certainty
                )
            })
            .collect();
        lines.sort();
        lines
    }

    fn query(&self, trade_no: &str) -> Result<Vec<&Row>, GatewayError> {
        self.queries.fetch_add(1, Ordering::Relaxed);
        if self.queries_fail {
            return Err(GatewayError::Transient("timeout".to_owned()));
        }

        Ok(self
            .rows
            .iter()
            .filter(|row| row.trade_no == trade_no && trade_no != self.invented)
            .collect())
    }
}

#[async_trait]
impl Account for World {
    fn gateway(&self) -> &str {
        "wechat"
    }

    fn name(&self) -> &str {
        "wechat"
    }

    fn schedule(&self) -> Option<Schedule> {
        Some(Schedule::Daily {
            zone: offset!(+8),
            ready_after: Duration::hours(10),
            kept_for: Duration::days(90),
        })
    }

    async fn statement(&self, period: Period, sender: RowSender) -> Result<Summary, StatementError> {
        let mut rows = self.rows.clone();
        rows.retain(|row| period.contains(row.at) && row.trade_no != self.omitted);
        sender.send(rows).await.unwrap();

        match &self.statement_error {
            Some(error) if period.since == time(0) => Err(error.clone()),
            _ => Ok(Summary::new("wechat", vec![period])),
        }
    }

    async fn trade(&self, trade_no: &str) -> Result<TradeReport, GatewayError> {
        let rows = self.query(trade_no)?;
        if rows.iter().any(|row| row.kind == RowKind::Reversal) {
            return Ok(Trade::in_state(TradeState::Revoked).into());
        }
        let Some(payment) = rows.iter().find(|row| refund_no(row).is_none()) else {
            return Ok(Trade::in_state(TradeState::NotFound).into());
        };

        let is_refunded = rows.iter().any(|row| refund_no(row).is_some());
        let trade = Trade {
            transaction_id: Some(payment.transaction_id.clone()),
            paid_at: Some(payment.at),
            amount: Some(payment.amount.clone()),
            ..Trade::in_state(if is_refunded {
                TradeState::Refunded
            } else {
                TradeState::Paid
            })
        };
        Ok(trade.into())
    }

    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        let rows = self.query(&request.trade_no)?;
        let exists = rows.iter().any(|row| refund_no(row) == Some(&request.refund_no));

        Ok(Refund {
            state: if exists {
                RefundState::Succeeded
            } else {
                RefundState::NotFound
            },
            succeeded_at: None,
        })
    }
}

#[async_trait]
impl OrderSource for World {
    /// Each page has at most one order.
    async fn page(&self, range: CreationRange, position: Option<&str>) -> Result<OrderPage, ReconcileError> {
        let index: usize = position.map_or(0, |position| position.parse().unwrap());
        let is_in_range = |order: &&ListedOrder| {
            let created = order.payable.unwrap().since;
            range.since.is_none_or(|since| since <= created) && range.until.is_none_or(|until| created < until)
        };

        Ok(OrderPage {
            orders: self
                .orders
                .get(index)
                .filter(is_in_range)
                .cloned()
                .into_iter()
                .collect(),
            unreadable: Vec::new(),
            next: (index < self.orders.len()).then(|| (index + 1).to_string()),
        })
    }

    async fn current(&self, _ids: &[String]) -> Result<Vec<ListedOrder>, ReconcileError> {
        Ok(self.later_orders.as_ref().unwrap_or(&self.orders).clone())
    }

    async fn omissions(&self, _period: Period) -> Result<Vec<Bilingual>, ReconcileError> {
        Ok(Vec::new())
    }
}

#[async_trait]
impl Records for World {
    async fn refunds(&self, _period: Period, after: Option<&str>) -> Result<Vec<RecordedRefund>, ReconcileError> {
        Ok(after.map_or_else(|| self.own_refunds.clone(), |_| Vec::new()))
    }

    async fn handling(&self, _subjects: &[Subject]) -> Result<HashMap<Subject, Handling>, ReconcileError> {
        Ok(self.handling.clone())
    }
}
