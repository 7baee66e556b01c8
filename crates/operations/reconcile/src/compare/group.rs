//! The facts about some orders and the trades that they share. Most groups are one order and its payment.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use gateway_statements::{Row, RowKind};
use serde::{Deserialize, Serialize};

use super::copies::{AccountRow, merge_copies};
use super::ledger;
use crate::inputs::{Handling, ListedOrder, ListedTrade, RecordedRefund, Subject, TradeKey};
use crate::report::{Item, ItemOrder, Total};

/// Member of a group, as the spool stores it.
#[derive(Serialize, Deserialize)]
pub(super) enum Record {
    /// Row with the name of its account, unless it is from a file.
    Row(Row, Option<String>),
    Order(ListedOrder),
    Refund(RecordedRefund),
}

/// Input of the rules. Each payment, refund and order occurs once.
#[derive(Default)]
pub(super) struct Group {
    pub(super) payments: Vec<Payment>,
    /// Refunds and reversals of the statements.
    pub(super) refunds: Vec<Row>,
    /// Transaction IDs of the payments that were reversed.
    pub(super) reversed: BTreeSet<String>,
    /// True if a statement has a row of an unknown type.
    pub(super) has_unclear_row: bool,
    pub(super) orders: Vec<ListedOrder>,
    pub(super) own_refunds: Vec<OwnRefund>,
    /// Number of repeated rows that had another amount.
    pub(super) conflicting_rows: u64,
    /// Trades that a query has shown to be unpaid, as gateway and number.
    pub(super) unpaid_trades: BTreeSet<(String, String)>,
    /// True if a query has found an authorization, or a payment that takes days.
    pub(super) has_payment_under_way: bool,
    /// True if an order could not be read again.
    pub(super) has_stale_order: bool,
    pub(super) handling: HashMap<Subject, Handling>,
}

/// Payment of a statement, or one that a query has found.
pub(super) struct Payment {
    pub(super) row: Row,
    pub(super) account: Option<String>,
    pub(super) source: Source,
    /// Sum of the known refunds.
    pub(super) refunded_minor: i64,
    /// True if a query has reported refunds without their sum, as at WeChat Pay.
    pub(super) has_unstated_refunds: bool,
    /// True if a later statement, which alone would show the amount of a partial refund, was not read.
    pub(super) lacks_later_refunds: bool,
    /// Warning in the response to the query, such as a dispute.
    pub(super) discrepancy: Option<String>,
}

/// Evidence for a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// A statement has it, and no query has succeeded.
    Statement,
    /// A statement and a query have it.
    Both,
    /// A statement has it, but a query does not.
    Contradicted,
    /// Only a query has it.
    Query,
}

/// Refund that Overdue has recorded.
pub(super) struct OwnRefund {
    pub(super) record: RecordedRefund,
    pub(super) order: Option<ItemOrder>,
    pub(super) evidence: Option<RefundEvidence>,
}

/// Result of the queries about a refund.
#[derive(Debug, Clone, Copy)]
pub(super) enum RefundEvidence {
    Found,
    /// The amount has gone back under another number.
    Replaced,
    /// The gateway still has the money.
    Missing,
    Unclear,
}

/// Payment with the orders that have its number.
pub(super) struct Link<'a> {
    pub(super) payment: &'a Payment,
    pub(super) orders: Vec<&'a ListedOrder>,
    /// Number as the orders have it, or else as the statement has it.
    pub(super) trade_no: &'a str,
}

impl Group {
    pub(super) fn new(records: Vec<Record>) -> Self {
        let mut group = Self::default();
        let mut rows = Vec::new();

        for record in records {
            match record {
                Record::Row(row, account) => rows.push((row, account)),
                Record::Order(order) => group.orders.push(order),
                Record::Refund(record) => group.own_refunds.push(OwnRefund {
                    record,
                    order: None,
                    evidence: None,
                }),
            }
        }

        group.remove_repeated_orders();
        group.add_rows(rows);
        group
    }

    /// Sorts the orders, and keeps the first of each ID.
    pub(super) fn remove_repeated_orders(&mut self) {
        self.orders.sort_by(|one, other| one.id.cmp(&other.id));
        self.orders.dedup_by(|one, other| one.id == other.id);
    }

    fn add_rows(&mut self, mut rows: Vec<AccountRow>) {
        self.has_unclear_row = rows.extract_if(.., |(row, _)| row.kind == RowKind::Unclear).count() > 0;

        // A transaction that two accounts list stays with the one under which Overdue or the shop has it.
        merge_copies(&mut rows, |gateway, trade_no| {
            let mut trades = self.orders.iter().flat_map(|order| &order.trades);
            let is_refunded_here = |own: &OwnRefund| own.record.gateway == gateway && own.record.trade_no == trade_no;

            (
                !self.own_refunds.iter().any(is_refunded_here),
                !trades.any(|trade| trade.key() == (gateway, trade_no)),
            )
        });

        ledger::merge_refunds(&mut rows);

        // Each payment is followed by its refunds. Of repeated rows, the most informative one stays.
        rows.sort_by(|(one, _), (other, _)| (identity(one), rank(one)).cmp(&(identity(other), rank(other))));
        rows.dedup_by(|(one, _), (other, _)| {
            let is_repeated = identity(one) == identity(other);
            self.conflicting_rows +=
                u64::from(is_repeated && one.amount != other.amount && one.is_from_ledger == other.is_from_ledger);
            is_repeated
        });

        let mut listed_minor = 0_i64;
        for (row, account) in rows {
            if let RowKind::Payment { refunded_minor, .. } = row.kind {
                listed_minor = 0;
                self.payments.push(Payment {
                    refunded_minor: refunded_minor.unwrap_or(0),
                    ..Payment::new(row, account, Source::Statement)
                });
                continue;
            }

            if let Some(payment) = self.payments.last_mut()
                && payment_key(&payment.row) == payment_key(&row)
            {
                listed_minor = listed_minor.saturating_add(row.amount.minor);
                payment.refunded_minor = payment.refunded_minor.max(listed_minor);
            }
            if row.kind == RowKind::Reversal {
                self.reversed.insert(row.transaction_id.clone());
            }
            self.refunds.push(row);
        }
    }

    /// Returns each payment with its orders.
    pub(super) fn links(&self) -> Vec<Link<'_>> {
        let mut by_trade: BTreeMap<TradeKey<'_>, Vec<(&ListedOrder, &ListedTrade)>> = BTreeMap::new();
        for order in &self.orders {
            for trade in &order.trades {
                by_trade.entry(trade.key()).or_default().push((order, trade));
            }
        }

        let mut links = Vec::new();
        for payment in &self.payments {
            let matches = || trade_keys(&payment.row).filter_map(|key| by_trade.get(&key)).flatten();
            let trade_no = matches()
                .next()
                .map_or(&payment.row.trade_no, |(_, trade)| &trade.trade_no);

            let mut orders: Vec<_> = matches().map(|(order, _)| *order).collect();
            orders.sort_by_key(|order| &order.id);
            orders.dedup_by_key(|order| &order.id);

            links.push(Link {
                payment,
                orders,
                trade_no,
            });
        }
        links
    }

    /// Returns the trades that have a payment, or a refund, which implies one. A reversed payment does not count.
    pub(super) fn paid_trades(&self) -> BTreeSet<TradeKey<'_>> {
        self.rows()
            .filter(|row| !self.is_reversed(row))
            .flat_map(trade_keys)
            .collect()
    }

    /// Returns the trades that have a reversed payment.
    pub(super) fn reversed_trades(&self) -> BTreeSet<TradeKey<'_>> {
        self.rows()
            .filter(|row| self.is_reversed(row))
            .flat_map(trade_keys)
            .collect()
    }

    pub(super) fn is_reversed(&self, row: &Row) -> bool {
        self.reversed.contains(&row.transaction_id)
    }

    fn rows(&self) -> impl Iterator<Item = &Row> {
        self.payments.iter().map(|payment| &payment.row).chain(&self.refunds)
    }

    /// Returns true if a query has shown that the trade is unpaid.
    pub(super) fn is_unpaid(&self, trade: &ListedTrade) -> bool {
        self.unpaid_trades
            .contains(&(trade.gateway.clone(), trade.trade_no.clone()))
    }

    /// Returns the hints of an unknown payment.
    pub(super) fn order_hints(&self, item: &Item) -> &[String] {
        let payment = self
            .payments
            .iter()
            .find(|payment| payment.row.gateway == item.gateway && payment.row.trade_no == item.trade_no);

        match payment.map(|payment| &payment.row.kind) {
            Some(RowKind::Payment { order_hints, .. }) => order_hints,
            _ => &[],
        }
    }

    /// Adds the rows to the sums by gateway and currency.
    pub(super) fn add_to(&self, totals: &mut BTreeMap<(String, String), Total>) {
        let key = |row: &Row| (row.gateway.clone(), row.amount.currency.clone());

        for Link { payment, orders, .. } in self.links() {
            let total = totals.entry(key(&payment.row)).or_default();
            total.payments.add(payment.row.amount.minor);
            if !orders.is_empty() {
                total.matched.add(payment.row.amount.minor);
            }
        }

        for refund in &self.refunds {
            totals.entry(key(refund)).or_default().refunds.add(refund.amount.minor);
        }
    }
}

impl Payment {
    pub(super) fn new(row: Row, account: Option<String>, source: Source) -> Self {
        Self {
            row,
            account,
            source,
            refunded_minor: 0,
            has_unstated_refunds: false,
            lacks_later_refunds: false,
            discrepancy: None,
        }
    }

    /// Returns true if a query has reported refunds whose sum the statements do not show.
    pub(super) fn may_be_refunded_in_full(&self) -> bool {
        self.has_unstated_refunds && (self.refunded_minor == 0 || self.lacks_later_refunds)
    }

    /// Returns the amount after the known refunds.
    pub(super) fn rest_minor(&self) -> i64 {
        self.row.amount.minor.saturating_sub(self.refunded_minor)
    }
}

impl Link<'_> {
    pub(super) fn subject(&self) -> Subject {
        Subject::Payment {
            gateway: self.payment.row.gateway.clone(),
            trade_no: self.trade_no.to_owned(),
            transaction_id: self.payment.row.transaction_id.clone(),
        }
    }
}

/// Returns the trades under which an order may have a row.
pub(super) fn trade_keys(row: &Row) -> impl Iterator<Item = TradeKey<'_>> {
    let others = match &row.kind {
        RowKind::Payment { other_numbers, .. } => other_numbers.as_slice(),
        RowKind::Refund { .. } | RowKind::Reversal | RowKind::Unclear => &[],
    };

    [&row.trade_no]
        .into_iter()
        .chain(others)
        .map(|number| (row.gateway.as_str(), number.as_str()))
}

/// Returns the number of a row that is a refund. A payment has at most one reversal.
pub(super) fn refund_no(row: &Row) -> Option<&str> {
    match &row.kind {
        RowKind::Payment { .. } | RowKind::Unclear => None,
        RowKind::Reversal => Some("reversal"),
        RowKind::Refund { refund_no } => Some(refund_no),
    }
}

/// Returns the values that a payment shares with its refunds.
pub(super) fn payment_key(row: &Row) -> [&str; 3] {
    [&row.gateway, &row.trade_no, &row.transaction_id]
}

fn identity(row: &Row) -> ([&str; 3], Option<&str>) {
    (payment_key(row), refund_no(row))
}

/// Sorts a trade bill before a ledger, and a later export of Stripe before one that has fewer refunds.
fn rank(row: &Row) -> (bool, Reverse<Option<i64>>) {
    match row.kind {
        RowKind::Payment { refunded_minor, .. } => (row.is_from_ledger, Reverse(refunded_minor)),
        RowKind::Refund { .. } | RowKind::Reversal | RowKind::Unclear => (row.is_from_ledger, Reverse(None)),
    }
}
