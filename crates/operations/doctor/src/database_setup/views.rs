//! Findings about views over a shop's own tables: columns that cannot be updated, duplicate keys, and statuses that are
//! misspelled or all unknown.

use database::driver::SqlState;
use database::{Client, ClientWrapper};
use order::OrderStatus;
use store::StoreError;
use support::finding::{Code, Finding};

/// Starts the transaction of a check. The time limit is short, because there may be no index for the query.
const BEGIN: &str = "begin read only; set local statement_timeout = '2s'";

/// Advice on the way of counting stock that the view `inventory` requires.
pub(super) const STOCK_MODEL: &str = "views need a shop whose checkout moves items from `available` to `reserved`, \
    and whose payment removes them from `reserved` (docs/reference/own-tables.md#stock-model). If yours stores stock \
    on hand, allocates until shipping or has a single count, use a shop file (docs/reference/shop-file.md)";

/// Columns that closing or paying an order updates.
const WRITTEN_COLUMNS: [(&str, &str); 6] = [
    ("orders", "status"),
    ("orders", "closed_at"),
    ("orders", "paid_at"),
    ("orders", "transaction_id"),
    ("inventory", "available"),
    ("inventory", "reserved"),
];

/// Finds an order ID with several rows, among the orders that are due next.
const DUPLICATE_ORDER: &str = "select o.id::text
    from (select distinct id
          from (select id from orders where status = 'pending' order by payment_deadline, id limit 1000) due) due
    join orders o on o.id = due.id group by o.id having count(*) > 1 limit 1";

/// Finds a SKU with several rows.
const DUPLICATE_SKU: &str = "select sku_id::text from (select sku_id from inventory limit 100000) s
    group by sku_id having count(*) > 1 limit 1";

/// Query for the distinct statuses. It jumps from each status to the next greater one, so that it reads few rows if an
/// index starts with the status, whereas `select distinct` would read all. The cast comes last, because the index of
/// an enum does not serve its text.
const STATUSES: &str = "with recursive found (status) as (
        (select status from orders where status is not null order by status limit 1)
        union all
        select (select o.status from orders o where o.status > f.status order by o.status limit 1) from found f
        where f.status is not null
    )
    select status::text from (select status from found where status is not null limit 50) statuses order by 1";

/// Returns findings of the views `orders` and `inventory`. If one of them is a table with a unique key, its rows are
/// not checked, because it cannot have duplicates.
pub async fn view_findings(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let mut findings = Vec::new();
    for (view, column) in WRITTEN_COLUMNS {
        if is_read_only(client, view, column).await? {
            let advice = match view {
                "inventory" => format!("{STOCK_MODEL}. Otherwise give the view an `instead of update` trigger"),
                _ => "show a plain column of one table, or give the view an `instead of update` trigger, as in \
                      docs/reference/own-tables.md#other-names-of-statuses"
                    .to_owned(),
            };
            let problem = "cannot be updated through the view, so closing or paying an order fails";
            findings.push(Finding::new(
                Code::ColumnReadOnly,
                format!("{view}.{column}"),
                problem,
                advice,
            ));
        }
    }

    if !has_key(client, "orders", "id").await? {
        if let Some(id) = query_strings(client, DUPLICATE_ORDER).await?.first() {
            let problem = format!("is not unique: there is more than one order {id:?}, and none of them is closed");
            let advice = "make the view return a unique ID, such as `store || '-' || number`, the same in \
                          order_items and in what you publish, with an index on that expression; \
                          docs/reference/own-tables.md has an example";
            findings.push(Finding::new(Code::KeyNotUnique, "orders.id", problem, advice));
        }
        findings.extend(status_finding(&query_strings(client, STATUSES).await?));
    }

    if !has_key(client, "inventory", "sku_id").await?
        && let Some(sku) = query_strings(client, DUPLICATE_SKU).await?.first()
    {
        let problem = format!("is not unique: there is more than one row for {sku:?}, and no order with it is closed");
        let advice = "make the view return one row per SKU: of one warehouse, or with the warehouse in the SKU \
                      (`warehouse || '/' || sku`), the same in order_items";
        findings.push(Finding::new(Code::KeyNotUnique, "inventory.sku_id", problem, advice));
    }

    Ok(findings)
}

fn status_finding(statuses: &[String]) -> Option<Finding> {
    let is_misspelled =
        |status: &&String| status.parse::<OrderStatus>().is_err() && OrderStatus::like(status).is_some();
    let advice = "write pending, paid, cancelled and closed exactly like this, or translate them as in \
                  docs/reference/own-tables.md#other-names-of-statuses";

    if let Some(status) = statuses.iter().find(is_misspelled) {
        let problem = format!("is {status:?} for some orders: they are never closed");
        return Some(Finding::new(Code::StatusMisspelled, "orders.status", problem, advice));
    }

    if statuses.is_empty() || statuses.iter().any(|status| status.parse::<OrderStatus>().is_ok()) {
        return None;
    }

    let examples: Vec<String> = statuses.iter().take(5).map(|status| format!("{status:?}")).collect();
    let problem = format!(
        "has no known status, only {}: no order is ever closed",
        examples.join(", ")
    );
    Some(Finding::new(Code::StatusesUnknown, "orders.status", problem, advice))
}

/// Returns true if PostgreSQL cannot update this column of a view. Preparing the update needs no privilege.
async fn is_read_only(client: &Client, view: &str, column: &str) -> Result<bool, StoreError> {
    let update = format!("update {view} set {column} = {column}");
    let not_updatable = [
        SqlState::FEATURE_NOT_SUPPORTED,
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
    ];

    let result = client
        .with_connection(async |client: &mut ClientWrapper| Ok(client.prepare(&update).await.map(drop)))
        .await?;

    Ok(result.is_err_and(|error| error.code().is_some_and(|code| not_updatable.contains(code))))
}

/// Returns true if a unique index of the table covers just this column.
async fn has_key(client: &Client, table: &str, column: &str) -> Result<bool, StoreError> {
    let key = "select exists (
        select from pg_index i join pg_attribute a on a.attrelid = i.indrelid and a.attnum = i.indkey[0]
        where i.indrelid = to_regclass($1) and i.indisunique and i.indnkeyatts = 1 and i.indpred is null
          and a.attname = $2)";

    Ok(client.query_value(key, &[&table, &column]).await?)
}

/// Returns the strings that a query finds, or nothing if it takes too long.
pub(super) async fn query_strings(client: &Client, query: &str) -> Result<Vec<String>, StoreError> {
    let found = client.with_connection(async |client: &mut ClientWrapper| {
        client.batch_execute(BEGIN).await?;
        let rows = client.query(query, &[]).await;
        client.batch_execute("rollback").await?;

        match rows {
            Ok(rows) => rows.iter().map(|row| row.try_get(0)).collect(),
            Err(error) if error.code() == Some(&SqlState::QUERY_CANCELED) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    });
    Ok(found.await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelled_statuses_are_findings_and_further_statuses_are_not() {
        let problem = |statuses: &[&str]| {
            let statuses: Vec<String> = statuses.iter().map(|status| (*status).to_owned()).collect();
            status_finding(&statuses).map(|finding| finding.problem)
        };

        assert_eq!(problem(&["closed", "paid", "pending", "shipped"]), None);
        assert_eq!(problem(&[]), None);
        assert!(
            problem(&["PENDING", "closed", "pending"])
                .unwrap()
                .contains("\"PENDING\"")
        );
        assert!(problem(&["awaiting", "shipped"]).unwrap().contains("no known status"));
    }
}
