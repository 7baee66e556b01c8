//! Error codes of MySQL and MariaDB (<https://mariadb.com/docs/server/reference/error-codes>).

// Logins and privileges.
pub(crate) const DATABASE_ACCESS_DENIED: u16 = 1044;
pub(crate) const ACCESS_DENIED: u16 = 1045;
pub(crate) const TABLE_ACCESS_DENIED: u16 = 1142;
pub(crate) const COLUMN_ACCESS_DENIED: u16 = 1143;
pub(crate) const SPECIFIC_ACCESS_DENIED: u16 = 1227;
pub(crate) const ROUTINE_ACCESS_DENIED: u16 = 1370;
pub(crate) const ACCESS_DENIED_NO_PASSWORD: u16 = 1698;

// Unknown names.
pub(crate) const NO_DATABASE_SELECTED: u16 = 1046;
pub(crate) const UNKNOWN_DATABASE: u16 = 1049;
pub(crate) const BAD_TABLE: u16 = 1051;
pub(crate) const UNKNOWN_COLUMN: u16 = 1054;
pub(crate) const UNKNOWN_TABLE: u16 = 1109;
pub(crate) const NO_SUCH_TABLE: u16 = 1146;
pub(crate) const UNKNOWN_VARIABLE: u16 = 1193;
pub(crate) const UNKNOWN_TIME_ZONE: u16 = 1298;
pub(crate) const UNKNOWN_ROUTINE: u16 = 1305;

// Invalid statements.
pub(crate) const AMBIGUOUS_COLUMN: u16 = 1052;
pub(crate) const SYNTAX_ERROR: u16 = 1064;
pub(crate) const UPDATED_TABLE_IN_SUBQUERY: u16 = 1093;
pub(crate) const WRONG_VALUE_FOR_VARIABLE: u16 = 1231;
pub(crate) const ILLEGAL_MIX_OF_COLLATIONS: u16 = 1267;
pub(crate) const CANNOT_CONVERT_STRING: u16 = 3854;
pub(crate) const IMPOSSIBLE_STRING_CONVERSION: u16 = 3988;
pub(crate) const NEEDS_ROW_BASED_BINLOG: u16 = 1665;

// Unavailable or read-only servers.
pub(crate) const TOO_MANY_CONNECTIONS: u16 = 1040;
pub(crate) const NODE_NOT_READY: u16 = 1047;
pub(crate) const SERVER_SHUTDOWN: u16 = 1053;
pub(crate) const TOO_MANY_USER_CONNECTIONS: u16 = 1203;
pub(crate) const USER_LIMIT_REACHED: u16 = 1226;
pub(crate) const READ_ONLY_OPTION: u16 = 1290;
pub(crate) const READ_ONLY_TRANSACTION: u16 = 1792;
pub(crate) const READ_ONLY_MODE: u16 = 1836;
pub(crate) const CONNECTION_KILLED: u16 = 1927;
pub(crate) const REPLICATION_HOOK_FAILED: u16 = 3100;

// Conflicts and other transient failures. Galera reports its conflicts as deadlocks.
pub(crate) const ROW_CHANGED_SINCE_READ: u16 = 1020;
pub(crate) const DEADLOCK: u16 = 1213;
pub(crate) const TABLE_DEFINITION_CHANGED: u16 = 1412;
pub(crate) const TOO_MANY_PREPARED_STATEMENTS: u16 = 1461;
pub(crate) const NEEDS_REPREPARE: u16 = 1615;
pub(crate) const GROUP_REPLICATION_CONFLICT: u16 = 3101;

// Timeouts.
pub(crate) const LOCK_WAIT_TIMEOUT: u16 = 1205;
pub(crate) const QUERY_INTERRUPTED: u16 = 1317;
pub(crate) const MARIADB_STATEMENT_TIMEOUT: u16 = 1969;
pub(crate) const MYSQL_STATEMENT_TIMEOUT: u16 = 3024;
pub(crate) const LOCK_NOWAIT: u16 = 3572;

// Rollbacks of XA transactions.
pub(crate) const XA_ROLLBACK: u16 = 1402;
pub(crate) const XA_TIMEOUT: u16 = 1613;
pub(crate) const XA_DEADLOCK: u16 = 1614;
