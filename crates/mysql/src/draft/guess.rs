//! Draft of a shop file for an unknown shop, for `overdue shop init`. The tables of orders, order lines and stock are
//! guessed from their names and columns. Everything that the tables do not show is left open as `…`, which `overdue
//! shop check` reports.

use super::tables::{Column, Tables};

/// Tables that a close probably concerns.
pub(super) struct Guess<'a> {
    orders: Option<Table<'a>>,
    lines: Option<Table<'a>>,
    stock: Option<Table<'a>>,
    /// Values of the status, with the number of orders.
    pub(super) statuses: Vec<(String, String)>,
}

#[derive(Clone, Copy)]
struct Table<'a> {
    name: &'a str,
    columns: &'a [Column],
}

/// Names of columns in real shops, separated by spaces. If a table has several of a list, the earliest wins.
const STATUS: &str = "order_status status state order_state orderstatus";
const DELETED: &str = "deleted is_deleted is_del delete_flag delete_status is_delete is_delete_time";
const CREATED: &str = "create_time created_at add_time checkout_completed_at createtime created created_time gmt_create date_add placed_at ordered_at order_time order_date date_added";
const PAID_AT: &str = "pay_time payment_time paid_at paid_time pay_date paytime payment_date";
const IS_PAID: &str = "paid is_paid is_payed";
const AMOUNT: &str = "pay_amount actual_price actual_total flow_price total_price total_amount order_amount pay_price amount total grand_total";
const ORDER_ID: &str = "order_id orderid oid id_order";
const ORDER_NUMBER: &str = "order_no order_sn order_number";
const SKU: &str = "sku_id product_sku_id goods_sku_id variant_id attr_value_id sku product_id goods_id item_id prod_id";
const QUANTITY: &str = "quantity product_quantity qty number num count goods_count goods_num buy_num buy_number cart_num pay_num prod_count";
const RESERVED: &str = "lock_stock on_hold reserved reserved_stock";
const STOCK: &str = "stock stocks stock_num inventory goods_number quantity number";

/// Placeholder for a value that cannot be guessed, which the shop's owner must fill in.
const UNKNOWN: &str = "…";

impl<'a> Guess<'a> {
    pub(super) fn new(tables: &'a Tables) -> Self {
        // The table with the highest score wins, and among equals the one with the shortest name. A score of 0 excludes
        // a table.
        let best = |score: &dyn Fn(&Table<'_>) -> usize| {
            let tables = tables.iter().map(|(name, columns)| Table { name, columns });
            let scored = tables.map(|table| (score(&table), table)).filter(|(score, _)| *score > 0);
            scored.min_by_key(|(score, table)| (usize::MAX - score, table.name.len())).map(|(_, table)| table)
        };
        let orders = best(&|table| {
            let usual = [STATUS, CREATED, AMOUNT].into_iter().filter(|names| table.has(names)).count();
            let is_order = table.name.to_lowercase().trim_end_matches('s').ends_with("order");
            let score = usual + 4 * usize::from(is_order) + usize::from(table.has(PAID_AT) || table.has(IS_PAID));
            usize::from(usual > 1 && table.is_named(&["order"])) * score
        });
        let lines = best(&|table| {
            let fits = (table.has(ORDER_ID) || table.has(ORDER_NUMBER)) && table.has(SKU) && table.has(QUANTITY);
            let is_line = table.is_named(&["item", "goods", "detail", "line", "product", "info"]);
            usize::from(fits) * (1 + 2 * usize::from(table.is_named(&["order"])) + usize::from(is_line))
        });
        let stock = best(&|table| {
            let fits = (table.has(RESERVED) || table.has(STOCK)) && !table.is_named(&["order", "cart", "log"]);
            let is_sku = table.is_named(&["sku", "variant", "stock", "attr", "goods_product"]);
            usize::from(fits) * (1 + 2 * usize::from(is_sku))
        });
        Self { orders, lines, stock, statuses: Vec::new() }
    }

    /// Returns three names: of the table of orders, of its status column, and of its primary key.
    pub(super) fn status_column(&self) -> Option<[&'a str; 3]> {
        let orders = self.orders?;
        Some([orders.name, &orders.find(STATUS)?.name, &orders.key()?.name])
    }

    /// Returns the text of the file. `tables` are those of the database.
    pub(super) fn text(&self, tables: &Tables) -> String {
        let none = Table { name: UNKNOWN, columns: &[] };
        let orders = self.orders.unwrap_or(none);
        let (id, status) = (orders.key().map_or(UNKNOWN, |key| &key.name), orders.name_of(STATUS));
        let not_deleted = orders.find(DELETED).map(|column| format!(" and {} = 0", column.name)).unwrap_or_default();
        let paid = match (orders.find(PAID_AT), orders.find(IS_PAID)) {
            (Some(time), _) if time.kind.contains("int") => format!("{} > 0", time.name),
            (Some(time), _) => format!("{} is not null", time.name),
            (None, Some(flag)) => format!("{} = 1", flag.name),
            (None, None) => UNKNOWN.to_owned(),
        };
        let is_whole = orders.find(AMOUNT).is_some_and(|column| column.kind.contains("int"));
        let counted = |(value, count): &(String, String)| {
            format!("{value} ({count} order{})", if count == "1" { "" } else { "s" })
        };
        let values: Vec<String> = self.statuses.iter().map(counted).collect();
        let statuses = match values.is_empty() {
            true => String::new(),
            false => one_line(&format!(" Values of {status} now: {}", values.join(", "))),
        };
        let (amount, factor) = (orders.name_of(AMOUNT), if is_whole { "" } else { " * 100" });
        let currency = orders.find("currency_code currency").map_or("CNY", |column| &column.name);
        let mut columns: String =
            [self.orders, self.lines, self.stock].iter().flatten().map(Table::described).collect();
        if self.orders.is_none() {
            let names: Vec<&str> = tables.keys().map(String::as_str).collect();
            columns += &format!("\n# Tables of the database: {}\n", one_line(&names.join(", ")));
        }
        format!(
            include_str!("draft.toml"),
            table = orders.name,
            id = id,
            status = status,
            more = not_deleted,
            paid = paid,
            amount = amount,
            factor = factor,
            currency = currency,
            columns = columns,
            created = orders.name_of(CREATED),
            statuses = statuses,
            rows = self.rows(orders, id),
            change = self.stock_change(),
        )
    }

    /// Returns the query for the lines of orders.
    fn rows(&self, orders: Table<'_>, id: &str) -> String {
        let Some(lines) = self.lines else {
            return "select order_id, … from … where order_id in (:orders)".to_owned();
        };
        let (name, sku, quantity) = (lines.name, lines.name_of(SKU), lines.name_of(QUANTITY));
        if let Some(order) = lines.find(ORDER_ID) {
            let order = &order.name;
            return format!(
                "select {order} as order_id, {sku} as sku, {quantity} as quantity from {name} where {order} in (:orders)"
            );
        }
        let number = lines.name_of(ORDER_NUMBER);
        let own_number =
            orders.find(&format!("{number} {ORDER_NUMBER} sn no number")).map_or(UNKNOWN, |column| &column.name);
        format!(
            "select o.{id} as order_id, l.{sku} as sku, l.{quantity} as quantity from {name} l join `{}` o on o.{own_number} = l.{number} where o.{id} in (:orders)",
            orders.name
        )
    }

    /// Returns the statement that makes a line's stock available again.
    fn stock_change(&self) -> String {
        let Some(stock) = self.stock else { return "update … set … = … + :quantity where … = :sku".to_owned() };
        let (pieces, sign) = match stock.find(RESERVED) {
            Some(reserved) => (reserved.name.as_str(), '-'),
            None => (stock.name_of(STOCK), '+'),
        };
        // The key is left open if the order lines' column is a non-key column of the stock table. The lines then hold
        // something like a product ID, which must not be compared with the primary key of a SKU.
        let sku = self.lines.map_or(UNKNOWN, |lines| lines.name_of(SKU));
        let key = stock.key().filter(|_| stock.find(sku).is_none_or(|column| column.is_key));
        let key = key.map_or(UNKNOWN, |key| &key.name);
        format!("update {} set {pieces} = {pieces} {sign} :quantity where {key} = :sku", stock.name)
    }
}

impl<'a> Table<'a> {
    /// Returns the column with the first of these names that the table has.
    fn find(&self, names: &str) -> Option<&'a Column> {
        names.split(' ').find_map(|name| self.columns.iter().find(|column| column.name.eq_ignore_ascii_case(name)))
    }

    fn has(&self, names: &str) -> bool {
        self.find(names).is_some()
    }

    fn name_of(&self, names: &str) -> &'a str {
        self.find(names).map_or(UNKNOWN, |column| &column.name)
    }

    /// Returns the primary key, if it consists of one column.
    fn key(&self) -> Option<&'a Column> {
        let mut keys = self.columns.iter().filter(|column| column.is_key);
        keys.next().filter(|_| keys.next().is_none())
    }

    /// Returns true if the name of the table contains one of these words.
    fn is_named(&self, words: &[&str]) -> bool {
        let name = self.name.to_lowercase();
        words.iter().any(|word| name.contains(word))
    }

    /// Returns a comment with the columns of the table.
    fn described(&self) -> String {
        let column = |column: &Column| {
            let comment = if column.comment.is_empty() { String::new() } else { format!("  {}", column.comment) };
            format!("#   {} {}{}\n", column.name, one_line(&column.kind), one_line(&comment))
        };
        format!("\n# Columns of {}:\n{}", self.name, self.columns.iter().map(column).collect::<String>())
    }
}

/// Replaces line breaks and other control characters, so that a text from the database cannot end its TOML comment.
fn one_line(text: &str) -> String {
    text.replace(char::is_control, " ")
}
