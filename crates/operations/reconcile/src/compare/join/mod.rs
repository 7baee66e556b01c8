//! Joins rows, orders and recorded refunds into groups that share trades.
//!
//! A shop file cannot look up an order by its trade, and neither side fits into memory. So the records go into a spool,
//! and memory holds only hashes and positions, about 100 bytes per paid order. A hash collision merely joins two
//! groups, because the rules compare the numbers themselves.

mod index;
mod sets;

use std::io;

use gateway_statements::{Row, RowKind};
use shop_types::GatewayName;
use time::OffsetDateTime;

use self::index::HashIndex;
use self::sets::Sets;
use super::group::{Group, Record, trade_keys};
use crate::inputs::{ListedOrder, RecordedRefund, trade_key};
use crate::spool::{Position, Spool};

/// Records of a reconciliation. Add the rows, call `end_rows`, add orders and refunds, call `end_orders`, then read.
#[derive(Default)]
pub(super) struct Join {
    /// True if rows are also joined by their transaction, which two accounts of a provider may both list.
    joins_copies: bool,
    records: Spool<Record>,
    /// Records that are neither discarded nor read. After `end_orders`, the next group is at the end.
    members: Vec<Position>,
    sets: Sets,
    rows_by_trade: HashIndex,
    /// For each row, whether it is a payment or its reversal that no order has claimed.
    lacks_order: Vec<bool>,
    payments_without_order: usize,
    orders_by_id: HashIndex,
    /// Orders without a row, by their trade numbers at any gateway.
    orders_by_trade_no: HashIndex,
    /// Amount, whether the order has a row, Unix time of creation, and position.
    orders_by_amount: Vec<(i64, bool, i64, Position)>,
}

/// State of a join before a statement.
#[derive(Clone, Copy)]
pub(super) struct Checkpoint {
    members: usize,
    keys: usize,
}

impl Join {
    pub(super) fn new(joins_copies: bool) -> Self {
        Self {
            joins_copies,
            ..Self::default()
        }
    }

    /// Adds a row at this gateway. It is from the statement of `account`, or from a file.
    pub(super) fn add_row(&mut self, mut row: Row, gateway: &str, account: Option<&str>) -> io::Result<()> {
        let position = self.sets.add();
        if self.joins_copies {
            self.rows_by_trade
                .insert((GatewayName(gateway).plain(), row.transaction_id.as_str()), position);
        }

        gateway.clone_into(&mut row.gateway);
        for key in trade_keys(&row) {
            self.rows_by_trade.insert(key, position);
        }
        self.lacks_order
            .push(matches!(row.kind, RowKind::Payment { .. } | RowKind::Reversal));

        self.store(&Record::Row(row, account.map(str::to_owned)))
    }

    /// Returns the number of rows so far, with the discarded ones.
    pub(super) fn rows(&self) -> usize {
        self.lacks_order.len()
    }

    pub(super) fn checkpoint(&self) -> Checkpoint {
        Checkpoint {
            members: self.members.len(),
            keys: self.rows_by_trade.len(),
        }
    }

    pub(super) fn discard_rows_since(&mut self, checkpoint: Checkpoint) {
        for row in self.members.drain(checkpoint.members..) {
            self.lacks_order[row as usize] = false;
        }
        self.rows_by_trade.truncate(checkpoint.keys);
    }

    /// Joins the rows of each trade.
    pub(super) fn end_rows(&mut self) {
        self.rows_by_trade.sort();
        for (one, other) in self.rows_by_trade.equal_pairs() {
            self.sets.unite(one, other);
        }

        self.payments_without_order = self.lacks_order.iter().filter(|lacks| **lacks).count();
    }

    pub(super) fn has_payment_without_order(&self) -> bool {
        self.payments_without_order > 0
    }

    pub(super) fn has_row_of(&self, order: &ListedOrder) -> bool {
        let mut rows = order
            .trades
            .iter()
            .flat_map(|trade| self.rows_by_trade.find(trade.key()));
        rows.next().is_some()
    }

    /// Adds an order, and joins it with the rows of its trades.
    pub(super) fn add_order(&mut self, order: ListedOrder) -> io::Result<()> {
        let position = self.sets.add();
        let mut has_row = false;

        for row in order
            .trades
            .iter()
            .flat_map(|trade| self.rows_by_trade.find(trade.key()))
        {
            has_row = true;
            self.sets.unite(row, position);

            if std::mem::take(&mut self.lacks_order[row as usize]) {
                self.payments_without_order -= 1;
            }
        }

        self.orders_by_id.insert(order.id.as_str(), position);
        if !has_row {
            for trade in &order.trades {
                self.orders_by_trade_no.insert(trade.trade_no.as_str(), position);
            }
        }
        if let Some(payable) = order.payable {
            let created = payable.since.unix_timestamp();
            self.orders_by_amount
                .push((order.amount.minor, has_row, created, position));
        }

        self.store(&Record::Order(order))
    }

    /// Adds a refund of Overdue's, and joins it with the rows of its payment.
    pub(super) fn add_refund(&mut self, refund: RecordedRefund) -> io::Result<()> {
        let position = self.sets.add();

        // Stripe lists the refund of a session under the transaction ID.
        for number in [&refund.trade_no, &refund.transaction_id] {
            for row in self.rows_by_trade.find(trade_key(&refund.gateway, number)) {
                self.sets.unite(row, position);
            }
        }

        self.store(&Record::Refund(refund))
    }

    /// Joins repeated orders, and sorts the records into groups.
    pub(super) fn end_orders(&mut self) {
        self.rows_by_trade = HashIndex::default();
        self.orders_by_trade_no.sort();
        self.orders_by_amount.sort_unstable();

        self.orders_by_id.sort();
        for (one, other) in self.orders_by_id.equal_pairs() {
            self.sets.unite(one, other);
        }

        self.members
            .sort_unstable_by_key(|member| (self.sets.first(*member), *member));
        self.members.reverse();
    }

    /// Returns the next group. Groups with rows come first.
    pub(super) fn next_group(&mut self) -> io::Result<Option<Group>> {
        let Some(&first) = self.members.last() else {
            return Ok(None);
        };

        let mut records = Vec::new();
        while let Some(member) = self.members.pop_if(|member| self.sets.first(*member) == first) {
            records.push(self.records.get(member)?);
        }

        Ok(Some(Group::new(records)))
    }

    /// Returns some orders that have this ID, or that have this trade number and no row.
    pub(super) fn orders_named(&mut self, name: &str, count: usize) -> io::Result<Vec<ListedOrder>> {
        let positions = self.orders_by_id.find(name).chain(self.orders_by_trade_no.find(name));

        read_orders(&mut self.records, positions.take(count))
    }

    /// Returns the latest orders with this amount that were created until this time.
    pub(super) fn orders_with_amount(
        &mut self,
        amount_minor: i64,
        has_row: bool,
        until: OffsetDateTime,
        count: usize,
    ) -> io::Result<Vec<ListedOrder>> {
        let bound = |time| {
            self.orders_by_amount
                .partition_point(|entry| *entry < (amount_minor, has_row, time, Position::MAX))
        };
        let entries = &self.orders_by_amount[bound(i64::MIN)..bound(until.unix_timestamp())];
        let positions = entries.iter().rev().map(|(.., position)| *position);

        read_orders(&mut self.records, positions.take(count))
    }

    fn store(&mut self, record: &Record) -> io::Result<()> {
        self.members.push(self.records.push(record)?);
        Ok(())
    }
}

fn read_orders(records: &mut Spool<Record>, positions: impl Iterator<Item = Position>) -> io::Result<Vec<ListedOrder>> {
    let mut orders = Vec::new();
    for position in positions {
        if let Record::Order(order) = records.get(position)? {
            orders.push(order);
        }
    }

    Ok(orders)
}
