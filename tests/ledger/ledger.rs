//! The oracle for the shop's tables.
//!
//! All sales are replayed sequentially in a second database, the ledger, using only the shop's own code and without
//! any outage. Both databases must then contain the same rows.

use std::collections::{BTreeMap, HashMap};

use sqlx::mysql::{MySqlConnection, MySqlRow};
use sqlx::{AssertSqlSafe, Column as _, Row as _};

use crate::sale::{Action, Detour, Payment, Sale};
use crate::shop_code::{End, ShopCode, execute, lines_of, query_rows};
use crate::stage::{LEDGER, SHOP, Stage};

/// Current state of an order in the shop.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OrderState {
    pub(crate) id: u64,
    pub(crate) end: Option<End>,
    /// Time from the creation to the end.
    pub(crate) age_s: u64,
}

/// Orders by number.
type Orders = HashMap<String, OrderState>;

/// Returns Overdue's trail of an order, for failure reports.
pub(crate) async fn history(stage: &Stage, id: u64) -> String {
    let query = "
        select concat_ws(' ', at, actor, step, detail) from order_trail where subject = $1
        union all
        select concat_ws(' ', at, actor, from_status, '->', to_status, reason, idempotency_key)
        from order_log where order_id = $1
        union all
        select concat_ws(' ', now(), status, 'with the deadline', payment_deadline) from orders where id = $1
        order by 1";
    let steps: Vec<String> = sqlx::query_scalar(query)
        .bind(id.to_string())
        .fetch_all(&stage.world.pool)
        .await
        .unwrap();
    steps.join("\n    ")
}

/// Replays all sales into the ledger, and returns the rows in which it differs from the shop's database.
pub(crate) async fn differences<S: ShopCode>(stage: &Stage, sales: &[Sale]) -> Vec<String> {
    let mut shop = stage.connect(SHOP).await.unwrap();
    let orders = load_orders::<S>(&mut shop).await;

    let mut ledger = stage.create_database::<S>(LEDGER).await;
    execute(&mut ledger, "set autocommit = 0").await.unwrap();
    for sale in sales {
        if let Some(state) = orders.get(&sale.order.number) {
            replay::<S>(stage, &mut shop, &mut ledger, sale, *state)
                .await
                .unwrap_or_else(|error| panic!("{sale:?}: {error}"));
        }
    }
    execute(&mut ledger, "commit").await.unwrap();

    let mut differences = compare_databases::<S>(&mut ledger).await;
    if let Some(query) = S::INVALID_ROWS_QUERY {
        let invalid_rows = query_rows(&mut shop, query).await.unwrap();
        differences.extend(invalid_rows.iter().map(|row| format!("invalid row: {row:?}")));
    }
    differences
}

/// Returns the rows that occur more often in one database than in the other.
async fn compare_databases<S: ShopCode>(connection: &mut MySqlConnection) -> Vec<String> {
    let mut surplus_in_shop: BTreeMap<String, i64> = BTreeMap::new();
    for row in all_rows::<S>(connection, SHOP).await {
        *surplus_in_shop.entry(row).or_default() += 1;
    }
    for row in all_rows::<S>(connection, LEDGER).await {
        *surplus_in_shop.entry(row).or_default() -= 1;
    }

    surplus_in_shop
        .into_iter()
        .filter_map(|(row, surplus)| match surplus {
            0 => None,
            1.. => Some(format!("in the shop:   {row}")),
            ..0 => Some(format!("in the ledger: {row}")),
        })
        .collect()
}

/// Returns the current state of all orders.
pub(crate) async fn load_orders<S: ShopCode>(shop: &mut MySqlConnection) -> Orders {
    let mut orders = Orders::new();
    for row in query_rows(shop, S::ORDERS_QUERY).await.unwrap() {
        let Ok([Some(number), Some(id), end, age_s]) = <[_; 4]>::try_from(row) else {
            panic!("an order has no number or ID")
        };

        let state = OrderState {
            id: id.parse().unwrap(),
            end: end.map(|end| if end == "closed" { End::Closed } else { End::Cancelled }),
            age_s: age_s.and_then(|age| age.parse().ok()).unwrap_or_default(),
        };
        orders.insert(number, state);
    }
    orders
}

/// Replays a sale from the customer's view. The shop's tables are read only for outcomes that the customer cannot know.
async fn replay<S: ShopCode>(
    stage: &Stage,
    shop: &mut MySqlConnection,
    ledger: &mut MySqlConnection,
    sale: &Sale,
    state: OrderState,
) -> sqlx::Result<()> {
    let mut order = sale.order.clone();
    order.id = Some(state.id);
    if !sale.has_certain_lines {
        order.lines = lines_of::<S>(shop, &order).await?;
    }
    S::create(ledger, &order).await?;

    let has_started_payment = match sale.payment {
        Payment::None => false,
        Payment::Early | Payment::Late => true,
        Payment::Unconfirmed => has_trade::<S>(shop, &S::trade_no(&order)).await?,
    };
    if has_started_payment {
        S::start_payment(ledger, &order).await?;
    }
    if has_trade::<S>(shop, &order.second_trade_no()).await? {
        S::start_second_payment(ledger, &order).await?;
    }

    if sale.detour == Some(Detour::Reopened) {
        S::end(ledger, &order, End::Closed, &order.lines).await?;
        S::reopen(ledger, &order).await?;
    }

    let end = match sale.action {
        _ if sale.has_cancelled_first => Some(End::Cancelled),
        Action::Nothing => Some(End::Closed),
        Action::Cancelled => Some(End::Cancelled),
        Action::CancelUnconfirmed => Some(state.end.unwrap_or(End::Closed)),
        // The payment raced with the close, so either result is correct.
        Action::Paid | Action::PaidUnrecorded if sale.payment == Payment::Late => state.end,
        Action::Paid | Action::PaidUnrecorded => None,
    };
    if let Some(end) = end {
        S::end(ledger, &order, end, &order.lines).await?;
    }

    // A payment that Overdue records must give the same rows as the shop's callback.
    let is_recovered = stage.records_payments && sale.action == Action::PaidUnrecorded && end.is_none();
    if sale.action == Action::Paid || is_recovered {
        for step in 0..S::PAYMENT_STEPS {
            match S::record_payment(ledger, &order, step).await {
                Err(sqlx::Error::RowNotFound) => {}
                recorded => recorded?,
            }
        }
    }
    Ok(())
}

/// Returns true if the shop has stored this trade.
async fn has_trade<S: ShopCode>(shop: &mut MySqlConnection, trade_no: &str) -> sqlx::Result<bool> {
    let Some(query) = S::TRADE_QUERY else {
        return Ok(false);
    };

    let trades = query_rows(shop, &format!("{query} '{trade_no}'")).await?;
    Ok(!trades.is_empty())
}

/// Returns all rows of all tables in a comparable form.
async fn all_rows<S: ShopCode>(connection: &mut MySqlConnection, database: &str) -> Vec<String> {
    let query = format!("select table_name from information_schema.tables where table_schema = '{database}'");
    let tables = query_rows(connection, &query).await.unwrap();

    let mut lines = Vec::new();
    for table in tables.into_iter().flatten().flatten() {
        let query = format!("select * from {database}.{table}");
        let rows = sqlx::raw_sql(AssertSqlSafe(query))
            .fetch_all(&mut *connection)
            .await
            .unwrap();
        lines.extend(rows.iter().map(|row| format_row::<S>(&table, row)));
    }
    lines
}

/// Formats a row as `table column=value …`. Times are masked, and nondeterministic columns are left out.
fn format_row<S: ShopCode>(table: &str, row: &MySqlRow) -> String {
    let mut line = table.to_owned();
    for column in row.columns() {
        let name = column.name();
        if S::NONDETERMINISTIC_COLUMNS.contains(&format!("{table}.{name}").as_str()) {
            continue;
        }

        let bytes: Option<Vec<u8>> = row.try_get_unchecked(column.ordinal()).unwrap();
        let value = match &bytes {
            None => "null".into(),
            Some(bytes) if is_time(bytes) => "time".into(),
            Some(bytes) => String::from_utf8_lossy(bytes),
        };
        line += &format!(" {name}={value}");
    }
    line
}

/// Returns true for values of the form `2026-01-05 10:00:00`.
fn is_time(value: &[u8]) -> bool {
    value.len() == 19 && value[10] == b' ' && value[13] == b':'
}
