//! Session variables that each new connection to the shop's database gets, and the properties of the server on which
//! they depend. All statements are sent as text, because ProxySQL and ShardingSphere do not support prepared `set` and
//! `show`.

use connector_sql::{NoWait, SqlError};
use shop_file::TimeZone;
use sqlx::mysql::MySqlConnection;

use crate::codes::{UNKNOWN_TIME_ZONE, UNKNOWN_VARIABLE};
use crate::error::{error_code, sql_error};
use crate::wire::{raw_text, run_text};

/// Seconds for which a statement waits for a locked row or table. Customers wait meanwhile for the rows that the close
/// has locked.
const LOCK_WAIT_S: u32 = 1;

/// Properties of a server.
#[derive(Debug, Clone, Default)]
pub(crate) struct Server {
    pub(crate) version: String,
    /// True if the server is a replica, or does not accept changes for another reason.
    pub(crate) is_read_only: bool,
    /// True if a global privilege may have been revoked for single databases.
    pub(crate) has_partial_revokes: bool,
    /// True if the binary log contains statements. The server then rejects changes in READ COMMITTED.
    logs_statements: bool,
}

impl Server {
    pub(crate) async fn read(connection: &mut MySqlConnection) -> Result<Self, SqlError> {
        // Not every version has each of these variables, and reading one that is missing is an error.
        let variables = "show variables where variable_name in
            ('version', 'read_only', 'super_read_only', 'innodb_read_only', 'log_bin', 'binlog_format',
             'partial_revokes')";

        let mut server = Self::default();
        let mut has_binary_log = false;
        for row in run_text(variables, connection).await? {
            let [name, value] = row.columns();
            let value = value.to_string();
            let is_on = matches!(value.to_uppercase().as_str(), "ON" | "1");

            match name.to_string().as_str() {
                "version" => server.version = value,
                "partial_revokes" => server.has_partial_revokes = is_on,
                "log_bin" => has_binary_log = is_on,
                "binlog_format" => server.logs_statements = value.eq_ignore_ascii_case("statement"),
                // The remaining variables are the three kinds of `read_only`.
                _ => server.is_read_only |= is_on,
            }
        }

        server.logs_statements &= has_binary_log;
        Ok(server)
    }

    /// Returns the statements that can fail at a locked row instead of waiting, which needs MySQL 8 or MariaDB 10.3.
    pub(crate) fn no_wait(&self) -> NoWait {
        let is_old = ["5.", "10.1.", "10.2."]
            .iter()
            .any(|version| self.version.starts_with(version));
        if is_old {
            NoWait::Unsupported
        } else if self.is_mariadb() {
            NoWait::AllStatements
        } else {
            NoWait::Queries
        }
    }

    fn is_mariadb(&self) -> bool {
        self.version.contains("MariaDB")
    }
}

/// Prepares a new connection, so that the statements of a file mean the same on every server, whatever its defaults
/// are.
///
/// In strict mode, a value that does not fit its column is an error; otherwise the server would silently cut it.
/// `sql_select_limit` gets its largest value, so that no result loses rows. `wait_timeout` is short, because the
/// locks of a process that vanishes during a close remain until the server ends its idle connection.
pub(crate) async fn set_up(time_zone: Option<&TimeZone>, connection: &mut MySqlConnection) -> Result<Server, SqlError> {
    let modes = "set sql_mode = 'STRICT_TRANS_TABLES', sql_select_limit = 18446744073709551615";
    run_text(modes, connection).await?;
    if let Some(zone) = time_zone {
        set_time_zone(zone, connection).await?;
    }

    let server = Server::read(connection).await?;
    let isolation = if server.logs_statements {
        "repeatable read"
    } else {
        "read committed"
    };
    let set_isolation = format!("set session transaction isolation level {isolation}");
    run_text(&set_isolation, connection).await?;

    let statement_limit = if server.is_mariadb() {
        "max_statement_time = 30"
    } else {
        "max_execution_time = 30000"
    };
    let limits = format!(
        "set autocommit = 1, innodb_lock_wait_timeout = {LOCK_WAIT_S}, lock_wait_timeout = {LOCK_WAIT_S}, \
         wait_timeout = 30, {statement_limit}"
    );

    match raw_text(&limits, connection).await {
        // The missing variable decides instead of the version, because proxies report their own version.
        Err(error) if error_code(&error) == Some(UNKNOWN_VARIABLE) => Err(sql_error(error).within(&format!(
            "Overdue needs at least MySQL 5.7.8 or MariaDB 10.2, and the server is {}",
            server.version
        ))),
        Err(error) => Err(sql_error(error)),
        Ok(_) => Ok(server),
    }
}

/// Sets the session's zone. If the server lacks time zone tables, a zone with a constant offset is set by that offset.
async fn set_time_zone(zone: &TimeZone, connection: &mut MySqlConnection) -> Result<(), SqlError> {
    let statement = |zone: &str| format!("set time_zone = '{zone}'");
    let Err(error) = raw_text(&statement(zone.as_str()), connection).await else {
        return Ok(());
    };

    if error_code(&error) == Some(UNKNOWN_TIME_ZONE)
        && let Some(offset) = zone.constant_offset()
    {
        run_text(&statement(offset), connection).await?;
        return Ok(());
    }

    Err(sql_error(error))
}
