//! SQL of PostgreSQL. Times are read as milliseconds since 1970, rounded so that no deadline comes early.

use connector_sql::{ColumnKind, Dialect};
use shop_file::{Column, Query, Syntax, TableName, TableUse, Value};
use time::OffsetDateTime;

use crate::catalog::with_shop_tables;
use crate::settings::{SELECT_NOW, set_local};

pub(crate) struct PostgresDialect;

impl Dialect for PostgresDialect {
    fn syntax(&self) -> Syntax {
        Syntax::Postgres
    }

    fn locks_scanned_rows(&self) -> bool {
        false
    }

    fn select_columns(&self) -> String {
        with_shop_tables(include_str!("catalog/all_columns.sql"))
    }

    fn unix_time(&self) -> &'static str {
        "extract(epoch from now())::bigint"
    }

    fn string(&self, text: &str) -> String {
        format!("'{}'", text.replace('\'', "''"))
    }

    fn select_now(&self) -> &'static str {
        SELECT_NOW
    }

    fn select_offset_minutes(&self) -> &'static str {
        "select extract(timezone from now())::integer / 60"
    }

    fn instant(&self, expression: &str, kind: ColumnKind) -> String {
        match kind {
            // The server takes the second occurrence of an ambiguous time. The first has the offset of three hours
            // earlier, and converts back to the same local time.
            ColumnKind::LocalTime => {
                let first = format!("(({expression} - interval '3 hours')::timestamptz + interval '3 hours')");
                milliseconds(&format!(
                    "case when {first}::timestamp = {expression} then {first} else {expression} end"
                ))
            }
            ColumnKind::Instant => milliseconds(expression),
            _ => expression.to_owned(),
        }
    }

    fn last_occurrence(&self, local: &str) -> String {
        milliseconds(local)
    }

    /// Appends a time with zone, which the server converts for a column without one.
    fn add_local_time(&self, time: OffsetDateTime, query: &mut Query) {
        query
            .text("to_timestamp(")
            .values(&[Value::Int(time.unix_timestamp())])
            .text(")");
    }

    fn readable(&self, alias: &str, column: &Column) -> String {
        let name = format!("{}.{}", quoted(alias), quoted(&column.name));
        match column.type_name.as_str() {
            // `to_char` returns null for `infinity`.
            "timestamp with time zone" | "timestamp without time zone" => {
                format!("coalesce(to_char({name}, 'YYYY-MM-DD HH24:MI:SS.US'), {name}::text)")
            }
            _ => format!("{name}::text"),
        }
    }

    fn hash(&self, columns: &[&Column]) -> String {
        let names: Vec<_> = columns.iter().map(|column| quoted(&column.name)).collect();

        // The mask of 32 bits makes the hash non-negative.
        format!("(hashtext(row({})::text)::bigint & 4294967295)", names.join(", "))
    }

    /// Takes the lock of an ordinary update, which lets customers insert rows that refer to the locked one.
    fn for_update(&self, tables: &[&TableUse]) -> String {
        let aliases: Vec<_> = tables.iter().map(|table| quoted(&table.alias)).collect();
        format!(" for no key update of {}", aliases.join(", "))
    }

    fn nowait(&self) -> &'static str {
        " nowait"
    }

    fn primary_key_hint(&self) -> &'static str {
        ""
    }

    fn hash_join_prefix(&self) -> &'static str {
        ""
    }

    /// Also prefers indexes, as the search for full reads does.
    fn with_time_limit(&self, query: Query, limit_s: u32) -> Vec<Query> {
        let limit = set_local("statement_timeout", &format!("{limit_s}s"));
        let indexes = set_local("enable_seqscan", "off");

        vec![Query::new(&format!("select {limit}, {indexes}")), query]
    }

    fn create_index(&self, table: &TableName, column: &Column) -> String {
        format!(
            "create index concurrently on {} ({});",
            table.quoted(Syntax::Postgres),
            quoted(&column.name)
        )
    }
}

fn milliseconds(time: &str) -> String {
    // The cast to an integer would fail for an infinite time.
    let finite = format!("nullif(nullif(({time})::timestamptz, 'infinity'), '-infinity')");
    format!("ceil(extract(epoch from {finite}) * 1000)::bigint")
}

fn quoted(name: &str) -> String {
    Syntax::Postgres.quoted(name)
}
