//! Guesses from names which tables of an unknown shop contain its orders, order lines and stock.
//! Each table gets a score per role from its name and columns. A score of 0 rules it out.

use std::cmp::Reverse;

use shop_file::TableName;

use super::tables::{Column, Tables};

/// Candidates for each role, the most likely first.
pub(super) struct Guess<'a> {
    pub(super) orders: Vec<Table<'a>>,
    pub(super) lines: Vec<Table<'a>>,
    pub(super) stock: Vec<Table<'a>>,
}

#[derive(Clone, Copy)]
pub(super) struct Table<'a> {
    pub(super) name: &'a TableName,
    pub(super) columns: &'a [Column],
}

/// Maximum number of tables per role.
const CANDIDATES_MAX: usize = 8;

/// Names of columns in real shops, separated by spaces. If a table has several of a list, the earliest wins.
pub(super) const STATUS: &str = "order_status status state order_state orderstatus";
pub(super) const DELETED: &str = "deleted is_deleted is_del delete_flag delete_status is_delete is_delete_time";
pub(super) const CREATED: &str = "\
    order_placed_at date_placed checkout_completed_at create_time created_at add_time createtime created created_time \
    gmt_create date_add placed_at ordered_at order_time order_date date_added inserted_at";
/// Time of the checkout in some shops, and of a later step in others. It is listed, but never chosen.
pub(super) const COMPLETED: &str = "completed_at submitted_at";
pub(super) const DEADLINE: &str = "\
    payment_deadline pay_deadline payment_expires_at payment_expire_time pay_expire_time pay_expire_at payment_due_at \
    pay_end_time expire_time expires_at expire_at expiry_time expiration_time expiretime deadline";
pub(super) const PAID_AT: &str = "pay_time payment_time paid_at paid_time pay_date paytime payment_date";
pub(super) const IS_PAID: &str = "paid is_paid is_payed";
pub(super) const TRANSACTION_ID: &str = "transaction_id transaction_no pay_transaction_id channel_order_no";
const AMOUNT: &str = "\
    pay_amount actual_price actual_total flow_price total_price total_amount order_amount pay_price amount total \
    grand_total";
pub(super) const ORDER_ID: &str = "order_id orderid oid id_order order_item_order_id";
pub(super) const ORDER_NUMBER: &str = "order_no order_sn order_number";
pub(super) const SKU: &str = "\
    sku_id product_sku_id goods_sku_id variant_id product_variant_id attr_value_id sku product_id goods_id item_id \
    prod_id";
pub(super) const QUANTITY: &str = "\
    quantity product_quantity qty number num count goods_count goods_num buy_num buy_number cart_num pay_num \
    prod_count";
pub(super) const STOCK: &str = "\
    lock_stock on_hold reserved reserved_stock stock stocks stock_num total_stock total_stocks inventory goods_number \
    stock_allocated quantity_allocated reserved_quantity count_on_hand quantity qty number";

impl<'a> Guess<'a> {
    pub(super) fn new(tables: &'a Tables) -> Self {
        Self {
            orders: ranked(tables, orders_score),
            lines: ranked(tables, lines_score),
            stock: ranked(tables, stock_score),
        }
    }
}

fn orders_score(table: &Table<'_>) -> usize {
    let typical_columns = [STATUS, CREATED, AMOUNT]
        .into_iter()
        .filter(|names| table.has(names))
        .count();
    if typical_columns < 2 || !table.is_named(&["order"]) {
        return 0;
    }

    let mut score = typical_columns;
    if table.name.table.to_lowercase().trim_end_matches('s').ends_with("order") {
        score += 4;
    }
    if table.has(PAID_AT) || table.has(IS_PAID) {
        score += 1;
    }

    score
}

fn lines_score(table: &Table<'_>) -> usize {
    let refers_to_order = table.has(ORDER_ID) || table.has(ORDER_NUMBER);
    if !refers_to_order || !table.has(SKU) || !table.has(QUANTITY) {
        return 0;
    }

    let mut score = 1;
    if table.is_named(&["order"]) {
        score += 2;
    }
    if table.is_named(&["item", "goods", "detail", "line", "product", "info"]) {
        score += 1;
    }

    score
}

fn stock_score(table: &Table<'_>) -> usize {
    if !table.has(STOCK) || table.has(ORDER_ID) || table.is_named(&["order", "cart", "_log"]) {
        return 0;
    }

    let mut score = 1;
    if table.is_named(&["sku", "goods", "prod"]) {
        score += 2;
    }
    if table.is_named(&["sku", "variant", "stock", "attr", "spec", "item"]) {
        score += 1;
    }

    score
}

/// Returns the tables with a positive score: the highest first, and among equals the shortest name.
fn ranked(tables: &Tables, score: impl Fn(&Table<'_>) -> usize) -> Vec<Table<'_>> {
    let all = tables.iter().map(|(name, columns)| Table { name, columns });
    let mut ranked: Vec<_> = all.filter(|table| score(table) > 0).collect();

    ranked.sort_by_key(|table| (Reverse(score(table)), table.name.to_string().len()));
    ranked.truncate(CANDIDATES_MAX);
    ranked
}

impl<'a> Table<'a> {
    /// Returns the columns with these names, in the order of the names.
    pub(super) fn all(&self, names: &str) -> Vec<&'a Column> {
        let column = |name: &str| {
            self.columns
                .iter()
                .find(|column| snake_case(&column.name) == snake_case(name))
        };

        names.split(' ').filter_map(column).collect()
    }

    /// Returns the column with the first of these names that the table has.
    pub(super) fn find(&self, names: &str) -> Option<&'a Column> {
        self.all(names).first().copied()
    }

    /// Returns the columns whose name contains one of these words.
    pub(super) fn containing(&self, words: &str) -> Vec<&'a Column> {
        let matches = |column: &&Column| words.split(' ').any(|word| snake_case(&column.name).contains(word));
        self.columns.iter().filter(matches).collect()
    }

    /// Returns the primary key, if it consists of one column.
    pub(super) fn key(&self) -> Option<&'a Column> {
        let mut keys = self.columns.iter().filter(|column| column.is_key);

        match (keys.next(), keys.next()) {
            (Some(only), None) => Some(only),
            _ => None,
        }
    }

    fn has(&self, names: &str) -> bool {
        self.find(names).is_some()
    }

    /// Returns true if the name of the table contains one of these words.
    fn is_named(&self, words: &[&str]) -> bool {
        let name = self.name.table.to_lowercase();
        words.iter().any(|word| name.contains(word))
    }
}

/// Returns a name such as `createdAt` or `CREATED_AT` as `created_at`.
fn snake_case(name: &str) -> String {
    let mut result = String::new();
    let mut previous = '_';

    for character in name.chars() {
        if previous.is_lowercase() && character.is_uppercase() {
            result.push('_');
        }

        result.extend(character.to_lowercase());
        previous = character;
    }

    result
}
