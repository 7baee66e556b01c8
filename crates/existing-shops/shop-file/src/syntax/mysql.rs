//! Facts about MySQL's syntax that the analysis of statements depends on.

/// Openings of comments whose content the server executes.
pub(crate) const EXECUTABLE_COMMENTS: [&str; 2] = ["/*!", "/*M!"];

/// Words between the verb of a change and its table.
pub(crate) const MODIFIERS: [&str; 5] = ["low_priority", "high_priority", "delayed", "ignore", "quick"];

/// Time units that the parser does not know.
pub(crate) const COMPOUND_UNITS: [&str; 7] = [
    "year_month",
    "day_hour",
    "day_minute",
    "day_second",
    "hour_minute",
    "hour_second",
    "minute_second",
];

/// Function whose result depends on the directly preceding statement.
pub(crate) const ROW_COUNT: &str = "row_count";

/// Scalar functions that are built into every supported server, so that no stored function can take their name.
pub(super) const SCALARS: &str = "\
    abs adddate addtime ascii bin ceil ceiling char char_length character_length coalesce concat \
    concat_ws conv convert_tz crc32 curdate current_date current_time current_timestamp curtime date date_add \
    date_format date_sub datediff day dayofmonth dayofweek elt field find_in_set floor format from_unixtime greatest \
    hex hour if ifnull instr isnull json_array json_contains json_extract json_insert json_length json_object \
    json_remove json_replace json_set json_unquote json_valid last_day lcase least left length localtime \
    localtimestamp locate lower lpad ltrim md5 mid minute mod month now nullif pow power repeat replace reverse right \
    round rpad rtrim second sha1 sha2 sign str_to_date subdate substr substring substring_index subtime sysdate time \
    timediff timestamp timestampadd timestampdiff to_days trim truncate ucase unhex unix_timestamp upper utc_date \
    utc_time utc_timestamp values week weekday year";

/// Scalar functions that some servers lack, and that shops then define themselves.
pub(super) const NEWER_SCALARS: &str =
    "bin_to_uuid json_overlaps json_value regexp_like regexp_replace regexp_substr uuid_to_bin";

pub(super) const AGGREGATES: &str = "avg bit_and bit_or bit_xor count group_concat max min sum";
