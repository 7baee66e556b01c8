//! SQL of MySQL and MariaDB. Only MySQL 8 and later execute `/*!80000 … */`, and only MariaDB executes `/*M! … */`.

use connector_sql::{Account, ColumnKind, Dialect};
use shop_file::{Column, Query, Syntax, TableName, TableUse, Value};
use time::{OffsetDateTime, PrimitiveDateTime};

/// Maximum length of an identifier, in characters.
const NAME_MAX: usize = 64;

pub(crate) struct MySqlDialect;

impl Dialect for MySqlDialect {
    fn syntax(&self) -> Syntax {
        Syntax::MySql
    }

    fn locks_scanned_rows(&self) -> bool {
        true
    }

    fn select_columns(&self) -> String {
        "select null, table_name, column_name, column_type, column_key = 'PRI', column_comment
         from information_schema.columns where table_schema = database()
         order by table_name, ordinal_position limit 20000"
            .to_owned()
    }

    fn unix_time(&self) -> &'static str {
        "unix_timestamp()"
    }

    fn string(&self, text: &str) -> String {
        format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
    }

    fn select_now(&self) -> &'static str {
        "select utc_timestamp(6)"
    }

    fn select_offset_minutes(&self) -> &'static str {
        "select timestampdiff(minute, utc_timestamp(), now())"
    }

    fn instant(&self, expression: &str, kind: ColumnKind) -> String {
        match kind {
            // `unix_timestamp` returns nothing after 2038 on many servers. For such a date, `convert_tz` returns the
            // time unconverted, which is wrong by only some hours.
            ColumnKind::LocalTime => {
                format!("cast(convert_tz({expression}, @@session.time_zone, '+00:00') as datetime(6))")
            }
            // Milliseconds since 1970 are read, because a local time is ambiguous when clocks are put back.
            ColumnKind::Instant => format!("cast(ceil(unix_timestamp({expression}) * 1000) as signed)"),
            _ => expression.to_owned(),
        }
    }

    /// Converts with the offset of three hours later, and keeps the result if it converts back to the same local time.
    fn last_occurrence(&self, local: &str) -> String {
        let utc = format!("convert_tz({local} + interval 3 hour, @@session.time_zone, '+00:00') - interval 3 hour");
        format!("cast(if(convert_tz({utc}, '+00:00', @@session.time_zone) = {local}, {utc}, null) as datetime(6))")
    }

    fn add_local_time(&self, time: OffsetDateTime, query: &mut Query) {
        let utc = time.to_utc().truncate_to_second();
        let utc = Value::DateTime(PrimitiveDateTime::new(utc.date(), utc.time()));

        query
            .text("cast(convert_tz(")
            .value(&utc)
            .text(", '+00:00', @@session.time_zone) as datetime)");
    }

    fn readable(&self, alias: &str, column: &Column) -> String {
        let name = format!("{}.{}", quoted(alias), quoted(&column.name));
        match column.type_name.as_str() {
            "bit" => format!("{name} + 0"),
            kind if kind.contains("binary") || kind.contains("blob") => format!("hex({name})"),
            _ => format!("cast({name} as char)"),
        }
    }

    /// Concatenates bytes, because collations may not be compatible. Long values are hashed first, so that the result
    /// stays below `max_allowed_packet`.
    fn hash(&self, columns: &[&Column]) -> String {
        let parts: Vec<String> = columns.iter().copied().map(hash_input).collect();
        format!("crc32(concat_ws(x'1f', {}))", parts.join(", "))
    }

    /// Names the tables, because MySQL 8 requires a write privilege on each table that a query locks.
    fn for_update(&self, tables: &[&TableUse]) -> String {
        if tables.is_empty() {
            return " for update".to_owned();
        }

        let aliases: Vec<String> = tables.iter().map(|table| quoted(&table.alias)).collect();
        format!(" for update /*!80000 of {} */", aliases.join(", "))
    }

    fn nowait(&self) -> &'static str {
        " /*!80000 nowait */ /*M!100300 nowait */"
    }

    fn primary_key_hint(&self) -> &'static str {
        "force index (primary)"
    }

    fn hash_join_prefix(&self) -> &'static str {
        // Only MariaDB runs this comment. Levels 3 and 4 would also replace index lookups, which is far slower.
        "/*M!100300 set statement join_cache_level = 6 for */ "
    }

    fn with_time_limit(&self, mut query: Query, limit_s: u32) -> Vec<Query> {
        let select = format!(
            "/*M!100300 set statement max_statement_time = {limit_s} for */ \
             select /*+ max_execution_time({limit_s}000) */ * from ("
        );

        query.prepend(&select).text(") limited");
        vec![query]
    }

    fn create_index(&self, table: &TableName, column: &Column) -> String {
        let name: String = format!("{}_{}", table.table, column.name)
            .chars()
            .take(NAME_MAX)
            .collect();
        let needs_prefix = column.type_name.contains("text") || column.type_name.contains("blob");
        let length = if needs_prefix { "(64)" } else { "" };

        format!(
            "create index {} on {} ({}{length});",
            quoted(&name),
            table.quoted(Syntax::MySql),
            quoted(&column.name)
        )
    }
}

/// Returns an expression with the bytes that a column contributes to the hash of its row.
fn hash_input(column: &Column) -> String {
    let name = quoted(&column.name);
    let is_long = ["text", "blob", "json"]
        .iter()
        .any(|kind| column.type_name.contains(kind));
    let value = if is_long { format!("crc32({name})") } else { name };

    format!("ifnull(cast({value} as binary), x'00')")
}

pub(crate) fn quoted(name: &str) -> String {
    Syntax::MySql.quoted(name)
}

/// Returns the user as `'name'@'host'`.
pub(crate) fn grantee(account: &Account) -> String {
    let user = account.user.replace('\'', "''");
    let (name, host) = user.rsplit_once('@').unwrap_or((&user, "%"));
    format!("'{name}'@'{host}'")
}
