//! Check of `overdue doctor` for frequent lookups that lack an index. The tables may be the shop's own, behind views
//! whose columns are expressions, so names of indexes prove nothing. The check therefore runs `explain` on each
//! lookup, searches the plan for scans of whole tables, and derives the missing index from the scan.

use database::{Client, ClientWrapper};
use serde_json::Value;
use support::finding::{Code, Finding};
use support::plural::counted;
use tokio_postgres::SimpleQueryMessage;
use tokio_postgres::error::SqlState;

use crate::StoreError;

/// Tables and columns of the lookups by ID for each batch.
const LOOKUPS: [(&str, &str); 6] = [
    ("orders", "id"),
    ("order_items", "order_id"),
    ("inventory", "sku_id"),
    ("order_log", "order_id"),
    ("payments", "order_id"),
    ("idempotency_keys", "key"),
];

/// Condition of a lookup by ID, as `explain` writes it.
const CONDITION: &str = " = ANY ('{a,b}'::text[])";

/// Query of the sweep for overdue orders, the oldest first.
const OVERDUE: &str =
    "select from orders where status = 'pending' and payment_deadline < now() order by payment_deadline, id limit 1";

/// Columns of the index for [`OVERDUE`].
const OVERDUE_COLUMNS: [&str; 3] = ["status", "payment_deadline", "id"];

/// Number of orders from which a search by transaction ID needs an index.
const LARGE_TABLE_ROWS: i64 = 10_000;

/// Scan of a whole table.
struct Scan {
    /// Quoted name of the table with its schema.
    table: String,
    /// Approximate number of its rows, or `None` if PostgreSQL has not counted them yet.
    rows: Option<i64>,
    /// Name by which the plan's expressions refer to the table.
    alias: String,
    /// Condition that the scan tests on every row.
    filter: String,
    /// Output columns as expressions over the table.
    output: Vec<String>,
}

/// Returns the frequent lookups without an index. `client` must have connections for settling
/// ([`database::Purpose::Settle`]), on which PostgreSQL scans a whole table only if there is no other way, however
/// small the table is.
pub async fn slow_lookups(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let mut findings = Vec::new();
    for (relation, column) in LOOKUPS {
        let lookup = format!("select from {relation} where {column}{CONDITION}");
        if let Some(scan) = largest_scan(client, &lookup).await? {
            let expression = compared_expression(&scan.filter, &scan.alias).unwrap_or_else(|| column.to_owned());
            let object = format!("{relation}.{column}");
            findings.push(scan.finding(client, object, &[expression]).await?);
        }
    }

    if let Some(scan) = largest_scan(client, OVERDUE).await? {
        let expressions = match scan_behind_orders(client).await? {
            Some(table_scan) => table_scan.output,
            None => OVERDUE_COLUMNS.map(str::to_owned).to_vec(),
        };
        let object = "orders.payment_deadline".to_owned();
        findings.push(scan.finding(client, object, &expressions).await?);
    }

    Ok(findings)
}

/// Returns what to do if [`OrderList::lacks_index`](crate::orders::order_list::OrderList::lacks_index) is true.
pub async fn list_index_advice(client: &Client) -> Result<String, StoreError> {
    if owns_orders(client).await? {
        return Ok("run `overdue migrate`, which builds the index without blocking writes".to_owned());
    }

    Ok(match scan_behind_orders(client).await? {
        Some(scan) => scan.advice(client, &scan.output).await?,
        None => "create an index on the status, deadline and ID of your orders, as in docs/reference/own-tables.md"
            .to_owned(),
    })
}

/// Returns the command that creates the index, if a search by `orders.transaction_id` would read a large table.
pub async fn missing_transaction_index(client: &Client) -> Result<Option<String>, StoreError> {
    let lookup = format!(
        "select from orders where transaction_id::text{CONDITION} and octet_length(transaction_id::text) <= 255"
    );
    let scan = largest_scan(client, &lookup).await?;
    let Some(scan) = scan.filter(|scan| scan.rows >= Some(LARGE_TABLE_ROWS)) else {
        return Ok(None);
    };
    if owns_orders(client).await? {
        return Ok(Some("overdue migrate".to_owned()));
    }

    let expression = compared_expression(&scan.filter, &scan.alias);
    let expression = expression.as_deref().unwrap_or("transaction_id");
    Ok(Some(format!(
        "create index concurrently on {} (({expression}));",
        scan.table
    )))
}

/// Returns true if `overdue migrate` creates the indexes of `orders`.
async fn owns_orders(client: &Client) -> Result<bool, StoreError> {
    let is_ours =
        "select relkind in ('r', 'p') and relowner = (select relowner from pg_class where oid = 'outbox'::regclass)
         from pg_class where oid = 'orders'::regclass";
    Ok(client.query_value(is_ours, &[]).await?)
}

/// Returns the table behind the view `orders`, with the expressions behind [`OVERDUE_COLUMNS`] as its output. The plan
/// of a query that selects only these columns shows them.
async fn scan_behind_orders(client: &Client) -> Result<Option<Scan>, StoreError> {
    let columns = format!("select {} from orders", OVERDUE_COLUMNS.join(", "));
    Ok(largest_scan(client, &columns)
        .await?
        .filter(|scan| scan.output.len() == OVERDUE_COLUMNS.len()))
}

impl Scan {
    async fn finding(self, client: &Client, column: String, expressions: &[String]) -> Result<Finding, StoreError> {
        let rows = self
            .rows
            .map_or_else(String::new, |rows| format!(", about {}", counted(rows, "row")));
        let problem = format!(
            "is queried without an index: each query reads all of {}{rows}",
            self.table
        );

        Ok(Finding::new(
            Code::FullScan,
            column,
            problem,
            self.advice(client, expressions).await?,
        ))
    }

    /// Returns how to create an index on these expressions.
    async fn advice(&self, client: &Client, expressions: &[String]) -> Result<String, StoreError> {
        let expressions: Vec<String> = expressions.iter().map(|expression| format!("({expression})")).collect();
        let expressions = expressions.join(", ");
        let table = &self.table;

        if can_be_indexed(client, table, &expressions).await? {
            return Ok(format!("run `create index concurrently on {table} ({expressions})`"));
        }

        Ok(format!(
            "PostgreSQL cannot create an index on `{expressions}`, because the expression depends on settings of the \
             session. Change the view, then repeat this check: a time with `pay_until at time zone 'UTC'`, or \
             `(created_at at time zone 'UTC' + interval '30 minutes') at time zone 'UTC'`; a string with `||`, \
             `lpad` and `::text` in place of `concat`, `format` and `to_char`"
        ))
    }
}

/// Returns true if PostgreSQL can create this index. The attempt uses an empty temporary copy of the table.
async fn can_be_indexed(client: &Client, table: &str, expressions: &str) -> Result<bool, StoreError> {
    let statements = format!(
        "create temporary table overdue_copy (like {table}) on commit drop;
         create index on overdue_copy ({expressions})"
    );

    // Statements that are sent together are one transaction, which drops the copy.
    let result = client
        .with_connection(async |client: &mut ClientWrapper| Ok(client.batch_execute(&statements).await))
        .await?;

    // After any other error, for example if no copy can be created, the index counts as possible.
    let is_mutable = result.is_err_and(|error| error.code() == Some(&SqlState::INVALID_OBJECT_DEFINITION));
    Ok(!is_mutable)
}

/// Returns the scan of the largest table that this query reads as a whole.
async fn largest_scan(client: &Client, query: &str) -> Result<Option<Scan>, StoreError> {
    let plan = plan(client, query).await?;
    let mut scans = Vec::new();
    collect_full_scans(&plan, &mut scans);

    let mut largest: Option<Scan> = None;
    for scan in scans {
        let text = |field: &str| scan[field].as_str().unwrap_or_default().to_owned();
        let schema = text("Schema");
        let name = text("Relation Name");
        let alias = text("Alias");

        let count = "select nullif(reltuples, -1)::bigint from pg_class join pg_namespace n on n.oid = relnamespace
                     where nspname = $1::text and relname = $2::text";
        let rows: Option<i64> = client.query_value(count, &[&schema, &name]).await?;
        if largest.as_ref().is_some_and(|largest| rows < largest.rows) {
            continue;
        }

        let query = "select format('%I.%I', $1::text, $2::text)";
        let table = client.query_value(query, &[&schema, &name]).await?;
        let output = scan["Output"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .map(|expression| without_alias(expression, &alias))
            .collect();

        largest = Some(Scan {
            table,
            rows,
            filter: text("Filter"),
            alias,
            output,
        });
    }

    Ok(largest)
}

/// Returns the plan of a query from `explain`. The simple protocol runs both statements in one transaction, and
/// returns all values as strings.
async fn plan(client: &Client, query: &str) -> Result<Value, StoreError> {
    // Index-only scans are disabled, because in a small table PostgreSQL would read all of a covering index although
    // the right index exists, which would cause a false finding.
    let explain = format!("set local enable_indexonlyscan = off; explain (format json, verbose) {query}");

    let messages = client
        .with_connection(async |client| client.simple_query(&explain).await)
        .await?;

    let text: String = messages
        .iter()
        .filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => row.get(0),
            _ => None,
        })
        .collect();

    serde_json::from_str(&text)
        .map_err(|error| StoreError::Rejected(format!("the plan of a look-up is not JSON: {error}")))
}

/// Adds the nodes of a plan that scan a whole table or index.
fn collect_full_scans<'p>(plan: &'p Value, found: &mut Vec<&'p Value>) {
    let is_whole = |kind: &str| match kind {
        "Seq Scan" => true,
        "Index Scan" | "Index Only Scan" => plan["Index Cond"].is_null(),
        _ => false,
    };

    match plan {
        Value::Array(parts) => parts.iter().for_each(|part| collect_full_scans(part, found)),
        Value::Object(node) if node.get("Node Type").and_then(Value::as_str).is_some_and(is_whole) => found.push(plan),
        Value::Object(node) => node.values().for_each(|part| collect_full_scans(part, found)),
        _ => {}
    }
}

/// Returns the expression that a filter compares with the IDs, such as `(id)::text` for
/// `(t.is_live AND ((t.id)::text = ANY ('{a,b}'::text[])))`.
fn compared_expression(filter: &str, alias: &str) -> Option<String> {
    let before = &filter[..filter.find(CONDITION)?];

    // The expression starts after the last parenthesis that is still open.
    let mut closed = 0;
    for (index, character) in before.char_indices().rev() {
        match character {
            ')' => closed += 1,
            '(' if closed == 0 => return Some(without_alias(&before[index + 1..], alias)),
            '(' => closed -= 1,
            _ => {}
        }
    }

    None
}

fn without_alias(expression: &str, alias: &str) -> String {
    expression.replace(&format!("{alias}."), "")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_index_is_on_the_compared_expression() {
        let cases = [
            ("((t.id)::text = ANY ('{a,b}'::text[]))", Some("(id)::text")),
            ("(t.id = ANY ('{a,b}'::text[]))", Some("id")),
            (
                "((t.gone_at IS NULL) AND ((t.id)::text = ANY ('{a,b}'::text[])))",
                Some("(id)::text"),
            ),
            (
                "((t.kind = ANY ('{x,y}'::text[])) AND (t.id = ANY ('{a,b}'::text[])))",
                Some("id"),
            ),
            ("(t.id > 7)", None),
        ];

        for (filter, compared) in cases {
            assert_eq!(compared_expression(filter, "t").as_deref(), compared, "{filter}");
        }
    }

    #[test]
    fn scans_of_whole_tables_are_found_at_any_depth() {
        let plan = json!([{ "Plan": { "Node Type": "Append", "Plans": [
            { "Node Type": "Index Scan", "Index Cond": "(id = 1)" }, { "Node Type": "Seq Scan", "Alias": "t" },
            { "Node Type": "Index Only Scan", "Alias": "u" }
        ] } }]);

        let mut found = Vec::new();
        collect_full_scans(&plan, &mut found);

        assert_eq!(found.iter().map(|scan| &scan["Alias"]).collect::<Vec<_>>(), ["t", "u"]);
    }
}
