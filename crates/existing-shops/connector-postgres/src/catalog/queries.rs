//! Common parts of the queries of the catalog.

use shop_file::TableName;

use crate::values::string;

/// Defines `shop_tables` for a query: the tables of all schemas, without partitions and without Overdue's own.
pub(crate) fn with_shop_tables(query: &str) -> String {
    let own_tables = database::TABLES.map(string).join(", ");

    format!(
        "with shop_tables as (
            select c.oid, c.relname, n.nspname,
                   case when not pg_table_is_visible(c.oid) then n.nspname end as qualifier
            from pg_class c join pg_namespace n on n.oid = c.relnamespace
            where c.relkind in ('r', 'p') and not c.relispartition and c.relnatts > 0
              and n.nspname !~ '^(pg_|information_schema$)'
              and not (c.relname in ({own_tables})
                       and n.oid in (select relnamespace from pg_class where relname = 'overdue_migrations')))
        {query}"
    )
}

/// Defines `target` for a query: the row of `pg_class` for a table. It needs neither a lock nor a privilege.
pub(super) fn with_target(name: &TableName, query: &str) -> String {
    let in_schema = match &name.database {
        Some(schema) => format!("n.nspname = {}", string(schema)),
        None => "pg_table_is_visible(c.oid)".to_owned(),
    };

    format!(
        "with target as (
            select c.*, n.nspname from pg_class c join pg_namespace n on n.oid = c.relnamespace
            where c.relname = {} and {in_schema})
        {query}",
        string(&name.table)
    )
}
