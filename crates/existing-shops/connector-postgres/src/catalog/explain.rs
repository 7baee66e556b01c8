//! Examines statements without running them. Unlike preparing a statement, `explain` also checks privileges.

use connector_sql::{FullRead, ResultColumn, SqlError};
use serde::Deserialize;
use shop_file::TableName;

use super::queries::with_target;
use crate::wire::{Scope, Wire};

/// Settings with which the planner uses an index wherever there is one, even in the small tables of a test shop.
const PREFER_INDEXES: &str = "select set_config('enable_seqscan', 'off', true),
    set_config('enable_hashjoin', 'off', true), set_config('enable_mergejoin', 'off', true)";

/// Number of rows up to which a table may be read in full although there is an index.
const SMALL_TABLE_ROWS: i64 = 1000;

#[derive(Deserialize)]
struct Explanation {
    #[serde(rename = "Plan")]
    root: Node,
}

/// Node of a query plan.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Node {
    #[serde(rename = "Node Type")]
    kind: String,
    #[serde(rename = "Parent Relationship")]
    relationship: String,
    #[serde(rename = "Relation Name")]
    table: String,
    schema: Option<String>,
    alias: String,
    #[serde(rename = "Index Cond", alias = "Recheck Cond")]
    index_condition: Option<String>,
    filter: Option<String>,
    plans: Vec<Node>,
}

/// Validates a statement, and returns its columns if it only reads.
pub(crate) async fn result_columns(sql: &str, wire: &mut Wire) -> Result<Vec<ResultColumn>, SqlError> {
    if plan(sql, wire).await?.iter().any(|node| node.kind == "ModifyTable") {
        return Ok(Vec::new());
    }

    query_columns(sql, Scope::Undone, wire).await
}

/// Returns the columns of a query, without reading a row.
pub(crate) async fn query_columns(sql: &str, scope: Scope, wire: &mut Wire) -> Result<Vec<ResultColumn>, SqlError> {
    // The driver reports columns only along with a row, so the join supplies one of nulls.
    let nulls = format!("select q.* from (select) one left join ({sql}\n) q on false");
    let rows = wire.run(&[&nulls], scope).await.into_last_rows()?;
    wire.describe(&rows).await
}

/// Returns the tables that a statement reads in full.
pub(crate) async fn full_reads(sql: &str, wire: &mut Wire) -> Result<Vec<FullRead>, SqlError> {
    let mut reads = Vec::new();

    for node in plan(sql, wire).await?.into_iter().filter(Node::is_full_scan) {
        // A subquery that runs once, as for a setting, is harmless while its table is small.
        let lacks_index = node.kind == "Seq Scan" && node.filter.is_some() && node.relationship != "InitPlan";

        let name = TableName {
            database: node.schema,
            table: node.table,
        };
        let size = "select greatest(reltuples::bigint, pg_stat_get_live_tuples(oid)) as size from target";
        let rows = wire
            .fetch(&with_target(&name, size))
            .await?
            .first()
            .map_or(0, |row| row.integer_or_zero("size"));

        if lacks_index || rows > SMALL_TABLE_ROWS {
            reads.push(FullRead {
                alias: node.alias,
                rows,
            });
        }
    }

    Ok(reads)
}

/// Returns all nodes of a statement's plan.
async fn plan(sql: &str, wire: &mut Wire) -> Result<Vec<Node>, SqlError> {
    let explain = format!("explain (format json, verbose) {sql}");
    let rows = wire
        .run(&[PREFER_INDEXES, &explain], Scope::Undone)
        .await
        .into_last_rows()?;

    let json: String = wire
        .decode(&rows)
        .await?
        .iter()
        .map(|row| row.at(0).to_string())
        .collect();
    let explanations: Vec<Explanation> = serde_json::from_str(&json)
        .map_err(|error| SqlError::rejected(format!("cannot read the statement's plan: {error}")))?;

    let mut unvisited: Vec<_> = explanations.into_iter().map(|explanation| explanation.root).collect();
    let mut nodes = Vec::new();
    while let Some(mut node) = unvisited.pop() {
        unvisited.append(&mut node.plans);
        nodes.push(node);
    }

    Ok(nodes)
}

impl Node {
    fn is_full_scan(&self) -> bool {
        let is_scan = matches!(
            self.kind.as_str(),
            "Seq Scan" | "Index Scan" | "Index Only Scan" | "Bitmap Heap Scan"
        );

        is_scan && self.index_condition.is_none()
    }
}
