//! Findings about rows of views over a shop's own tables: duplicate keys, and statuses that are misspelled or all
//! unknown.

use database::{Client, ClientWrapper};
use order::OrderStatus;

use crate::sql::{is_connection_error, query_value};
use crate::{BookError, Flaw};

/// Begins the transaction of a check. The time limit is short, because there may be no index for the query.
const BEGIN: &str = "begin read only; set local statement_timeout = '2s'";

/// Finds an order ID with several rows, among the orders that are due next.
const DUPLICATE_ORDER: &str = "select o.id::text
    from (select distinct id from (select id from orders where status = 'pending' order by payment_deadline, id limit 1000) due) due
    join orders o on o.id = due.id group by o.id having count(*) > 1 limit 1";

/// Finds a SKU with several rows.
const DUPLICATE_SKU: &str = "select sku_id::text from (select sku_id from inventory limit 100000) s group by sku_id having count(*) > 1 limit 1";

/// Returns each status once. With an index that begins with the status, this reads few rows.
const STATUSES: &str = "with recursive found (status) as (
        (select min(status::text) from orders)
        union all
        select (select min(o.status::text) from orders o where o.status::text > f.status) from found f where f.status is not null
    )
    select status from found where status is not null limit 50";

/// Returns flaws in the rows of the views `orders` and `inventory`. Tables with a primary key are not checked.
///
/// # Errors
/// [`BookError`] if the database cannot be queried.
pub async fn view_flaws(client: &Client) -> Result<Vec<Flaw>, BookError> {
    let mut flaws = Vec::new();
    if !has_key(client, "orders", "id").await? {
        if let Some(id) = texts(client, DUPLICATE_ORDER).await?.first() {
            let problem = format!("is not unique: there is more than one order {id:?}, and none of them is closed");
            let advice = "make the view return a unique ID, such as `store || '-' || number`, the same in order_items and in what \
                          you publish, with an index on that expression; docs/own-tables.md has an example";
            flaws.push(Flaw::new("orders.id", problem, advice));
        }
        flaws.extend(status_flaw(&texts(client, STATUSES).await?));
    }
    if !has_key(client, "inventory", "sku_id").await?
        && let Some(sku) = texts(client, DUPLICATE_SKU).await?.first()
    {
        let problem = format!("is not unique: there is more than one row for {sku:?}, and no order with it is closed");
        let advice = "make the view return one row per SKU: of one warehouse, or with the warehouse in the SKU (`warehouse || '/' || sku`), the \
                      same in order_items";
        flaws.push(Flaw::new("inventory.sku_id", problem, advice));
    }
    Ok(flaws)
}

fn status_flaw(statuses: &[String]) -> Option<Flaw> {
    let flaw = |problem, advice: &str| Some(Flaw::new("orders.status", problem, advice));
    let is_misspelled =
        |status: &&String| status.parse::<OrderStatus>().is_err() && OrderStatus::like(status).is_some();
    let advice = "write pending, paid, cancelled and closed exactly like this, in your own column or in an additional one that the view shows";
    if let Some(status) = statuses.iter().find(is_misspelled) {
        return flaw(format!("is {status:?} for some orders: they are never closed"), advice);
    }
    let are_all_unknown = !statuses.is_empty() && statuses.iter().all(|status| status.parse::<OrderStatus>().is_err());
    let found = || statuses.iter().take(5).map(|status| format!("{status:?}")).collect::<Vec<_>>().join(", ");
    if are_all_unknown {
        flaw(format!("has no known status, only {}: no order is ever closed", found()), advice)
    } else {
        None
    }
}

/// Returns true if a unique index of the table covers just this column.
async fn has_key(client: &Client, table: &str, column: &str) -> Result<bool, BookError> {
    let key = "select exists (
        select from pg_index i join pg_attribute a on a.attrelid = i.indrelid and a.attnum = i.indkey[0]
        where i.indrelid = to_regclass($1) and i.indisunique and i.indnkeyatts = 1 and i.indpred is null and a.attname = $2)";
    query_value(client, key, &[&table, &column]).await
}

/// Returns the texts that a query finds, or nothing if it takes too long.
async fn texts(client: &Client, query: &str) -> Result<Vec<String>, BookError> {
    let found = client.within(is_connection_error, async |client: &mut ClientWrapper| {
        client.batch_execute(BEGIN).await?;
        let rows = client.query(query, &[]).await;
        client.batch_execute("rollback").await?;
        match rows {
            Ok(rows) => rows.iter().map(|row| row.try_get(0)).collect(),
            Err(error) if error.code() == Some(&tokio_postgres::error::SqlState::QUERY_CANCELED) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    });
    Ok(found.await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelled_statuses_are_flaws_and_further_statuses_are_not() {
        let problem = |statuses: &[&str]| {
            let statuses: Vec<String> = statuses.iter().map(|status| (*status).to_owned()).collect();
            status_flaw(&statuses).map(|flaw| flaw.problem)
        };
        assert_eq!(problem(&["closed", "paid", "pending", "shipped"]), None);
        assert_eq!(problem(&[]), None);
        assert!(problem(&["PENDING", "closed", "pending"]).unwrap().contains("\"PENDING\""));
        assert!(problem(&["awaiting", "shipped"]).unwrap().contains("no known status"));
    }
}
