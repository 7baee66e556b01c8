//! The ledger: what the shop's tables must contain after all sales.

use std::collections::{BTreeMap, HashMap};

use sqlx::mysql::MySqlConnection;
use sqlx::{AssertSqlSafe, Column as _, Row as _};

use crate::customers::{Action, Payment, Sale};
use crate::shop_code::{End, ShopCode, lines_of, rows, run};
use crate::stage::{LEDGER, SHOP, Stage};

/// Present state of an order in the shop.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OrderState {
    pub(crate) id: u64,
    pub(crate) end: Option<End>,
    /// Time from the creation to the end.
    pub(crate) age_s: u64,
}

/// Orders by number.
type Orders = HashMap<String, OrderState>;

/// Returns what Overdue has done about an order.
pub(crate) async fn history(stage: &Stage, id: u64) -> String {
    let steps = "select concat_ws(' ', at, actor, step, detail) from order_trail where subject = $1 order by at";
    let steps: Vec<String> = sqlx::query_scalar(steps)
        .bind(id.to_string())
        .fetch_all(&stage.world.pool)
        .await
        .unwrap();
    steps.join("\n    ")
}

/// Plays all sales one after the other in a database of their own, with the shop's code alone. Returns the rows that
/// differ from those of the shop.
pub(crate) async fn differences<S: ShopCode>(stage: &Stage, sales: &[Sale]) -> Vec<String> {
    let mut shop = stage.connect(SHOP).await.unwrap();
    let orders = orders::<S>(&mut shop).await;
    let mut ledger = stage.create::<S>(LEDGER).await;
    run(&mut ledger, "set autocommit = 0").await.unwrap();
    for sale in sales {
        if let Some(found) = orders.get(&sale.order.number) {
            replay::<S>(&mut shop, &mut ledger, sale, *found)
                .await
                .unwrap_or_else(|error| panic!("{sale:?}: {error}"));
        }
    }
    run(&mut ledger, "commit").await.unwrap();
    let mut counts: BTreeMap<String, i64> = BTreeMap::new();
    for (database, sign) in [(SHOP, 1), (LEDGER, -1)] {
        for row in all_rows::<S>(&mut ledger, database).await {
            *counts.entry(row).or_default() += sign;
        }
    }
    let mut differences: Vec<String> = counts
        .into_iter()
        .filter(|(_, count)| *count != 0)
        .map(|(row, count)| format!("{} {row}", if count > 0 { "in the shop:  " } else { "in the ledger:" }))
        .collect();
    if let Some(query) = S::MISTAKES {
        differences.extend(
            rows(&mut shop, query)
                .await
                .unwrap()
                .iter()
                .map(|row| format!("mistake: {row:?}")),
        );
    }
    differences
}

/// Returns the present state of all orders.
pub(crate) async fn orders<S: ShopCode>(shop: &mut MySqlConnection) -> Orders {
    let found = rows(shop, S::ORDERS).await.unwrap();
    let order = |row: Vec<Option<String>>| {
        let Ok([Some(number), Some(id), end, age_s]) = <[_; 4]>::try_from(row) else {
            panic!("an order without a number")
        };
        let end = end.map(|end| if end == "closed" { End::Closed } else { End::Cancelled });
        (
            number,
            OrderState {
                id: id.parse().unwrap(),
                end,
                age_s: age_s.and_then(|age| age.parse().ok()).unwrap_or_default(),
            },
        )
    };
    found.into_iter().map(order).collect()
}

/// Repeats a sale as it must have been. Only where the customer himself does not know it, the shop's tables tell.
async fn replay<S: ShopCode>(
    shop: &mut MySqlConnection,
    ledger: &mut MySqlConnection,
    sale: &Sale,
    found: OrderState,
) -> sqlx::Result<()> {
    let mut order = sale.order.clone();
    order.id = Some(found.id);
    if !sale.has_certain_lines {
        order.lines = lines_of::<S>(shop, &order).await?;
    }
    S::create(ledger, &order).await?;
    let has_begun = match (sale.payment, S::TRADE) {
        (Payment::None, _) | (Payment::Unclear, None) => false,
        (Payment::Early | Payment::Late, _) => true,
        (Payment::Unclear, Some(query)) => !rows(shop, &format!("{query} '{}'", S::trade_no(&order)))
            .await?
            .is_empty(),
    };
    if has_begun {
        S::begin_payment(ledger, &order).await?;
    }
    if let Some(query) = S::TRADE
        && !rows(shop, &format!("{query} '{}'", order.second_trade_no()))
            .await?
            .is_empty()
    {
        S::begin_second_payment(ledger, &order).await?;
    }
    let end = match sale.action {
        _ if sale.has_cancelled_first => Some(End::Cancelled),
        Action::Nothing => Some(End::Closed),
        Action::Cancelled => Some(End::Cancelled),
        Action::CancelUnclear => Some(found.end.unwrap_or(End::Closed)),
        // The payment has begun while the order closed.
        Action::Paid | Action::PaidUnrecorded if sale.payment == Payment::Late => found.end,
        Action::Paid | Action::PaidUnrecorded => None,
    };
    if let Some(end) = end {
        S::end(ledger, &order, end, &order.lines).await?;
    }
    if sale.action == Action::Paid {
        for step in 0..S::PAYMENT_STEPS {
            match S::record_payment(ledger, &order, step).await {
                Err(sqlx::Error::RowNotFound) => {}
                recorded => recorded?,
            }
        }
    }
    Ok(())
}

/// Returns all rows of all tables as texts, without the columns that depend on the order of the transactions. Any time
/// counts as the same.
async fn all_rows<S: ShopCode>(connection: &mut MySqlConnection, database: &str) -> Vec<String> {
    let names = format!("select table_name from information_schema.tables where table_schema = '{database}'");
    let mut all = Vec::new();
    for name in rows(connection, &names).await.unwrap().into_iter().flatten().flatten() {
        let query = format!("select * from {database}.{name}");
        let rows = sqlx::raw_sql(AssertSqlSafe(query))
            .fetch_all(&mut *connection)
            .await
            .unwrap();
        all.extend(rows.iter().map(|row| {
            let columns = row
                .columns()
                .iter()
                .filter(|column| !S::UNORDERED.contains(&format!("{name}.{}", column.name()).as_str()));
            let values = columns.map(|column| {
                let value: Option<Vec<u8>> = row.try_get_unchecked(column.ordinal()).unwrap();
                let value = value.map_or_else(
                    || "null".to_owned(),
                    |value| String::from_utf8_lossy(&value).into_owned(),
                );
                format!(" {}={}", column.name(), if is_time(&value) { "time" } else { &value })
            });
            format!("{name}{}", values.collect::<String>())
        }));
    }
    all
}

fn is_time(value: &str) -> bool {
    value.len() == 19 && value.as_bytes()[10] == b' ' && value.as_bytes()[13] == b':'
}
