//! Fills in `draft.toml` for an unknown shop. Values that follow from names alone are marked as guesses. Those that move
//! money or stock stay blank, because names do not show what the shop charges or when it takes stock.

use shop_file::{BLANK, GUESS, quoted};
use sql_connector::{Connection, SqlError};

use super::guess::{
    CREATED, DELETED, Guess, IS_PAID, ORDER_ID, ORDER_NUMBER, PAID_AT, QUANTITY, SKU, STATUS, STOCK, Table,
};
use super::samples::{comment, frequencies, values};
use super::tables::{Column, Tables};

const NO_TABLE: Table<'static> = Table { name: BLANK, columns: &[] };

pub(super) async fn draft(connection: &mut Connection, tables: &Tables) -> Result<String, SqlError> {
    let guess = Guess::new(tables);
    let orders = guess.orders.first().copied().unwrap_or(NO_TABLE);
    let lines = guess.lines.first().copied().unwrap_or(NO_TABLE);

    let (id, status) = (name(orders.key()), name(orders.find(STATUS)));
    let not_deleted = orders.find(DELETED).map(|column| format!(" and {} = 0", column.name)).unwrap_or_default();
    let trades = format!(
        "select {id} as order_id, {BLANK} as gateway, {BLANK} as trade_no from {} where {id} in (:orders)",
        quoted(orders.name)
    );

    let states = [orders.containing("status state"), orders.all(IS_PAID)].concat();
    let states = frequencies(connection, orders, &states).await?;
    let paid =
        values(connection, orders, &[orders.all(PAID_AT), orders.all(IS_PAID), orders.all("pay_status")].concat())
            .await?;
    let created = values(connection, orders, &orders.all(CREATED)).await?;
    let amounts = values(connection, orders, &orders.containing("amount price total money fee cents")).await?;
    let numbers = orders.containing("order_no order_sn order_number order_id trade pay_no pay_sn pay_type pay_way");
    let numbers = values(connection, orders, &numbers).await?;
    let items = values(connection, lines, &[lines.all(SKU), lines.all(QUANTITY)].concat()).await?;

    let mut stock = String::new();
    for table in &guess.stock {
        stock += &values(connection, *table, &table.all(STOCK)).await?;
    }

    Ok(format!(
        include_str!("draft.toml"),
        table = other_tables(&guess.orders) + &entry("table", orders.name),
        id = entry("id", &id),
        waiting = states + &entry("waiting", &format!("{status} = {BLANK}{not_deleted}")),
        paid = paid + &entry("paid", &paid_condition(orders)),
        created = created + &entry("created", &name(orders.find(CREATED))),
        amount = amounts + &entry("amount_minor", BLANK),
        currency = entry("currency", &name(orders.find("currency_code currency"))),
        trades = numbers + &entry("trades", &trades),
        set = entry("set", &format!("{status} = {BLANK}")),
        rows = other_tables(&guess.lines) + &items + &entry("rows", &select_lines(orders, lines)),
        stock = stock,
        columns = appendix(&guess, tables),
    ))
}

/// Returns the line of a key. Unless its value is entirely blank, it is marked as a guess.
fn entry(key: &str, sql: &str) -> String {
    let line = format!("{key} = {}", toml_string(sql));
    if sql == BLANK { line } else { format!("{line}  {GUESS}") }
}

/// Returns a text in double quotes, which lets the owner add SQL strings in single ones.
pub(super) fn toml_string(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

/// Returns a column as SQL, or a blank.
fn name(column: Option<&Column>) -> String {
    match column {
        Some(Column { name, .. }) if name.chars().all(|c| c.is_alphanumeric() || c == '_') => name.clone(),
        Some(column) => quoted(&column.name),
        None => BLANK.to_owned(),
    }
}

fn paid_condition(orders: Table<'_>) -> String {
    match (orders.find(PAID_AT), orders.find(IS_PAID)) {
        (Some(time), _) if time.kind.contains("int") => format!("{} > 0", time.name),
        (Some(time), _) => format!("{} is not null", time.name),
        (None, Some(flag)) => format!("{} = 1", flag.name),
        (None, None) => BLANK.to_owned(),
    }
}

/// Returns the query for the lines of orders. If several columns could be the SKU or the quantity, it is left blank.
fn select_lines(orders: Table<'_>, lines: Table<'_>) -> String {
    let only = |names: &str| name(lines.find(names).filter(|_| lines.all(names).len() == 1));
    let (table, sku, quantity) = (quoted(lines.name), only(SKU), only(QUANTITY));

    let (None, Some(Column { name: number, .. })) = (lines.find(ORDER_ID), lines.find(ORDER_NUMBER)) else {
        let order = name(lines.find(ORDER_ID));
        return format!(
            "select {order} as order_id, {sku} as sku, {quantity} as quantity from {table} where {order} in (:orders)"
        );
    };

    let id = name(orders.key());
    let own_number = name(orders.find(&format!("{number} {ORDER_NUMBER} sn no number")));
    format!(
        "select o.{id} as order_id, l.{sku} as sku, l.{quantity} as quantity from {table} l \
         join {} o on o.{own_number} = l.{number} where o.{id} in (:orders)",
        quoted(orders.name)
    )
}

fn other_tables(candidates: &[Table<'_>]) -> String {
    let names: Vec<_> = candidates.iter().skip(1).map(|table| table.name).collect();
    if names.is_empty() { String::new() } else { comment(&format!("Other candidates: {}", names.join(", "))) }
}

/// Lists the columns of the most likely tables, and all tables if none seems to have orders.
fn appendix(guess: &Guess<'_>, tables: &Tables) -> String {
    let mut text = String::new();

    for table in [&guess.orders, &guess.lines, &guess.stock].into_iter().filter_map(|ranked| ranked.first()) {
        text += &format!("\n{}", comment(&format!("Columns of {}:", table.name)));
        for column in table.columns {
            text += &comment(&format!("  {} {}  {}", column.name, column.kind, column.comment));
        }
    }

    if guess.orders.is_empty() {
        let names: Vec<&str> = tables.keys().map(String::as_str).collect();
        text += &format!("\n{}", comment(&format!("Tables of the database: {}", names.join(", "))));
    }
    text
}
