//! Facts about MySQL's syntax that the analysis of statements depends on.

use sqlparser::dialect::MySqlDialect;

pub(crate) const GRAMMAR: MySqlDialect = MySqlDialect {};

/// Openings of comments whose content the server executes.
pub(crate) const EXECUTABLE_COMMENTS: [&str; 2] = ["/*!", "/*M!"];

/// Words between the verb of a change and its table.
pub(crate) const MODIFIERS: [&str; 5] = ["low_priority", "high_priority", "delayed", "ignore", "quick"];

/// Time units that the parser does not know.
pub(crate) const COMPOUND_UNITS: [&str; 7] =
    ["year_month", "day_hour", "day_minute", "day_second", "hour_minute", "hour_second", "minute_second"];

/// Function whose result depends on the directly preceding statement.
pub(crate) const ROW_COUNT: &str = "row_count";

/// Inputs of a function.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FunctionKind {
    /// Only its arguments and the clock.
    Scalar,
    /// Several rows.
    Aggregate,
    /// Possibly the state of the session or of tables, which it does not change.
    ReadOnly,
    /// Anything: it may be a stored function that reads and changes tables.
    Unknown,
}

/// Scalar functions that are built into every supported server, so that no stored function can take their name.
const SCALARS: &str = "abs adddate addtime ascii bin ceil ceiling char char_length character_length coalesce concat \
    concat_ws conv convert_tz crc32 curdate current_date current_time current_timestamp curtime date date_add \
    date_format date_sub datediff day dayofmonth dayofweek elt field find_in_set floor format from_unixtime greatest \
    hex hour if ifnull instr isnull json_array json_contains json_extract json_insert json_length json_object \
    json_remove json_replace json_set json_unquote json_valid last_day lcase least left length localtime \
    localtimestamp locate lower lpad ltrim md5 mid minute mod month now nullif pow power repeat replace reverse right \
    round rpad rtrim second sha1 sha2 sign str_to_date subdate substr substring substring_index subtime sysdate time \
    timediff timestamp timestampadd timestampdiff to_days trim truncate ucase unhex unix_timestamp upper utc_date \
    utc_time utc_timestamp values week weekday year";

/// Scalar functions that some servers lack, and that shops then define themselves.
const NEWER_SCALARS: &str = "bin_to_uuid json_overlaps json_value regexp_like regexp_replace regexp_substr uuid_to_bin";

const AGGREGATES: &str = "avg bit_and bit_or bit_xor count group_concat max min sum";

impl FunctionKind {
    /// Classifies a call by its name in lower case, including any quotes and database.
    pub(crate) fn of(name: &str, has_arguments: bool) -> Self {
        let is_among = |names: &str| names.split(' ').any(|known| known == name);

        match name {
            _ if is_among(SCALARS) => Self::Scalar,
            _ if is_among(AGGREGATES) => Self::Aggregate,
            ROW_COUNT | "last_insert_id" if !has_arguments => Self::ReadOnly,
            _ if is_among(NEWER_SCALARS) => Self::ReadOnly,
            _ => Self::Unknown,
        }
    }
}

/// Returns a name as a quoted identifier.
pub fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}
