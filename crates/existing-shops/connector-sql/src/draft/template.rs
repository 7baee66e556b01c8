//! Fills in `draft.toml` for an unknown shop. Values that follow from names alone are marked as guesses. Those that
//! move money or stock stay blank, because names do not show what the shop charges or when it takes stock.
//! `[payment]` is also commented out, so that completing the close does not let a guess mark orders as paid.

use shop_file::{BLANK, GUESS, Syntax, TableName};

use super::guess::{
    COMPLETED, CREATED, DEADLINE, DELETED, Guess, IS_PAID, ORDER_ID, ORDER_NUMBER, PAID_AT, QUANTITY, SKU, STATUS,
    STOCK, TRANSACTION_ID, Table,
};
use super::samples::{comment, frequencies, values};
use super::tables::{Column, Tables};
use crate::driver::{Connection, SqlError};

/// Returns the text of the draft.
pub(super) async fn draft(connection: &mut Connection, tables: &Tables) -> Result<String, SqlError> {
    let syntax = connection.dialect().syntax();
    let name = |column| column_sql(column, syntax);

    let no_table = Table {
        name: &TableName::unqualified(BLANK),
        columns: &[],
    };
    let guess = Guess::new(tables);
    let orders = guess.orders.first().copied().unwrap_or(no_table);
    let lines = guess.lines.first().copied().unwrap_or(no_table);

    let id = name(orders.key());
    let status = name(orders.find(STATUS));
    let not_deleted = orders
        .find(DELETED)
        .map(|column| format!(" and {}", flag_condition(column, false, syntax)))
        .unwrap_or_default();
    let trades = format!(
        "select {id} as order_id, {BLANK} as gateway, {BLANK} as trade_no from {} where {id} in (:orders)",
        orders.name.quoted(syntax)
    );

    // Each key is preceded by comments with sample values of its candidate columns.
    let state_columns = [orders.containing("status state"), orders.all(IS_PAID)].concat();
    let paid_columns = [orders.all(PAID_AT), orders.all(IS_PAID), orders.all("pay_status")].concat();
    let start_columns = [orders.all(CREATED), orders.all(COMPLETED)].concat();
    let amount_columns = orders.containing("amount price total money fee cents");
    let trade_columns =
        orders.containing("order_no order_sn order_number order_id trade pay_no pay_sn pay_type pay_way");
    let item_columns = [lines.all(SKU), lines.all(QUANTITY)].concat();

    let states = frequencies(connection, orders, &state_columns).await?;
    let paid = values(connection, orders, &paid_columns).await?;
    let created = values(connection, orders, &start_columns).await?;
    let due = due_entry(connection, orders).await?;
    let amounts = values(connection, orders, &amount_columns).await?;
    let numbers = values(connection, orders, &trade_columns).await?;
    let items = values(connection, lines, &item_columns).await?;

    let mut stock = String::new();
    for table in &guess.stock {
        stock += &values(connection, *table, &table.all(STOCK)).await?;
    }

    // A table without an amount is taken for that of a shop without a gateway.
    let gateway_entry = |key, sql: &str| match &amount_columns[..] {
        [] => format!("# {}", entry(key, sql)),
        _ => entry(key, sql),
    };

    Ok(format!(
        include_str!("draft.toml"),
        table = other_tables(&guess.orders) + &entry("table", &orders.name.to_string()),
        id = entry("id", &id),
        number = number_entry(orders, syntax),
        waiting = states + &entry("waiting", &format!("{status} = {BLANK}{not_deleted}")),
        paid = paid + &entry("paid", &paid_condition(orders, syntax)),
        cancelled = entry("cancelled", &format!("{status} in ({BLANK})")),
        created = created + &entry("created", &name(orders.find(CREATED))),
        due = due,
        amount = amounts + &gateway_entry("amount_minor", BLANK),
        currency = gateway_entry("currency", &name(orders.find("currency_code currency"))),
        trades = numbers + &gateway_entry("trades", &trades),
        set = entry("set", &format!("{status} = {BLANK}")),
        rows = other_tables(&guess.lines) + &items + &entry("rows", &select_lines(orders, lines, syntax)),
        stock = stock,
        payment = comment(&entry("set", &payment_assignments(orders, syntax))),
        columns = appendix(&guess, tables),
    ))
}

/// Returns the line of a key. Unless its value is entirely blank, it is marked as a guess.
fn entry(key: &str, sql: &str) -> String {
    let line = format!("{key} = {}", toml_string(sql));
    if sql == BLANK { line } else { format!("{line}  {GUESS}") }
}

/// Returns the lines of `deadline` if a column has a typical name, and otherwise those of `minutes`.
async fn due_entry(connection: &mut Connection, orders: Table<'_>) -> Result<String, SqlError> {
    let candidates = orders.all(DEADLINE);
    let Some(column) = candidates.first() else {
        return Ok(format!(
            "# The shop's time to pay: a number, or SQL such as \"(select value from settings where name = \
             'timeout')\".\n# If a column has each order's deadline, write deadline = \"COLUMN\" instead.\n{}",
            entry("minutes", BLANK)
        ));
    };

    Ok(format!(
        "# End of the time to pay. If this column has another meaning, write minutes = 30 instead.\n{}{}",
        values(connection, orders, &candidates).await?,
        entry("deadline", &column_sql(Some(column), connection.dialect().syntax()))
    ))
}

/// Returns the lines of `number`, if exactly one column has a typical name.
fn number_entry(orders: Table<'_>, syntax: Syntax) -> String {
    let Some(column) = unambiguous_column(orders, ORDER_NUMBER).filter(|column| !column.is_key) else {
        return String::new();
    };

    let line = entry("number", &column_sql(Some(column), syntax));
    format!(
        "\n# Order number that customers see, which the console shows and searches. Optional.\n\
         # If the shop publishes it to RabbitMQ instead of the ID, add published_as = \"number\".\n{line}\n"
    )
}

/// Returns a TOML string in quotes that let the owner add SQL strings, and that keep quoted names readable.
pub(super) fn toml_string(text: &str) -> String {
    if text.contains('"') && !text.contains(|character: char| character == '\'' || character.is_control()) {
        return format!("'''{text}'''");
    }

    format!(
        "\"{}\"",
        text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
    )
}

/// Returns a column as SQL, or a blank.
fn column_sql(column: Option<&Column>, syntax: Syntax) -> String {
    // PostgreSQL converts unquoted names to lower case.
    let is_plain = |c: char| (c.is_alphanumeric() || c == '_') && !(syntax == Syntax::Postgres && c.is_uppercase());

    match column {
        Some(Column { name, .. }) if name.chars().all(is_plain) => name.clone(),
        Some(column) => syntax.quoted(&column.name),
        None => BLANK.to_owned(),
    }
}

fn paid_condition(orders: Table<'_>, syntax: Syntax) -> String {
    match (orders.find(PAID_AT), orders.find(IS_PAID)) {
        (Some(time), _) if time.type_name.contains("int") => format!("{} > 0", column_sql(Some(time), syntax)),
        (Some(time), _) => format!("{} is not null", column_sql(Some(time), syntax)),
        (None, Some(flag)) => flag_condition(flag, true, syntax),
        (None, None) => BLANK.to_owned(),
    }
}

/// Returns `set` of `[payment]`. The new status is always blank.
fn payment_assignments(orders: Table<'_>, syntax: Syntax) -> String {
    let assign = |column, value: &str| format!("{} = {value}", column_sql(column, syntax));
    let mut assignments = vec![assign(orders.find(STATUS), BLANK)];

    if let Some(status) = orders.find("pay_status payment_status") {
        assignments.push(assign(Some(status), BLANK));
    }
    if let Some(flag) = orders.find(IS_PAID) {
        assignments.push(flag_condition(flag, true, syntax));
    }
    if let Some(time) = orders.find(PAID_AT) {
        let value = match syntax {
            _ if !time.type_name.contains("int") => ":paid_at",
            Syntax::MySql => "unix_timestamp(:paid_at)",
            Syntax::Postgres => "extract(epoch from cast(:paid_at as timestamptz))",
        };
        assignments.push(assign(Some(time), value));
    }
    if let Some(number) = orders.find(TRANSACTION_ID) {
        assignments.push(assign(Some(number), ":transaction_id"));
    }

    assignments.join(", ")
}

/// Returns the condition that a boolean or 0/1 column equals `value`.
fn flag_condition(flag: &Column, value: bool, syntax: Syntax) -> String {
    let name = column_sql(Some(flag), syntax);
    if flag.type_name == "boolean" {
        format!("{name} = {value}")
    } else {
        format!("{name} = {}", u8::from(value))
    }
}

/// Returns the query for the lines of orders. If several columns could be the SKU or the quantity, it is left blank.
fn select_lines(orders: Table<'_>, lines: Table<'_>, syntax: Syntax) -> String {
    let name = |column: Option<&Column>| column_sql(column, syntax);
    let table = lines.name.quoted(syntax);
    let sku = name(unambiguous_column(lines, SKU));
    let quantity = name(unambiguous_column(lines, QUANTITY));
    let order_id = lines.find(ORDER_ID);

    // Lines that have only the number of their order need a join.
    if order_id.is_none()
        && let Some(number) = lines.find(ORDER_NUMBER)
    {
        let id = name(orders.key());
        let own_number = name(orders.find(&format!("{} {ORDER_NUMBER} sn no number", number.name)));
        let number = name(Some(number));

        return format!(
            "select o.{id} as order_id, l.{sku} as sku, l.{quantity} as quantity from {table} l \
             join {} o on o.{own_number} = l.{number} where o.{id} in (:orders)",
            orders.name.quoted(syntax)
        );
    }

    let order = name(order_id);
    format!("select {order} as order_id, {sku} as sku, {quantity} as quantity from {table} where {order} in (:orders)")
}

fn unambiguous_column<'a>(table: Table<'a>, names: &str) -> Option<&'a Column> {
    match table.all(names)[..] {
        [only] => Some(only),
        _ => None,
    }
}

fn other_tables(candidates: &[Table<'_>]) -> String {
    let names: Vec<_> = candidates.iter().skip(1).map(|table| table.name.to_string()).collect();
    if names.is_empty() {
        String::new()
    } else {
        comment(&format!("Other candidates: {}", names.join(", ")))
    }
}

/// Lists the columns of the most likely tables, and all tables if none seems to have orders.
fn appendix(guess: &Guess<'_>, tables: &Tables) -> String {
    let mut text = String::new();

    for candidates in [&guess.orders, &guess.lines, &guess.stock] {
        let Some(table) = candidates.first() else { continue };

        text.push('\n');
        text += &comment(&format!("Columns of {}:", table.name));
        for column in table.columns {
            text += &comment(&format!("  {} {}  {}", column.name, column.type_name, column.comment));
        }
    }

    if guess.orders.is_empty() {
        let names: Vec<_> = tables.keys().map(TableName::to_string).collect();
        text.push('\n');
        text += &comment(&format!("Tables of the database: {}", names.join(", ")));
    }

    text
}
