//! Built-in functions of PostgreSQL whose effects the analysis of statements can rely on.

/// Functions whose result depends only on their arguments and the clock, or is random.
pub(super) const SCALARS: &str = "\
    abs age array array_append array_cat array_length array_position array_remove array_to_string btrim cardinality \
    ceil ceiling char_length clock_timestamp coalesce concat concat_ws current_date current_time current_timestamp \
    date date_part date_trunc decode div encode floor format gen_random_uuid generate_series greatest \
    json_array_elements json_array_elements_text json_array_length json_build_array json_build_object json_each \
    json_each_text json_extract_path_text json_to_recordset jsonb_array_elements jsonb_array_elements_text \
    jsonb_array_length jsonb_build_array jsonb_build_object jsonb_each jsonb_each_text jsonb_extract_path_text \
    jsonb_path_exists jsonb_set jsonb_strip_nulls jsonb_to_recordset jsonb_typeof least left length localtime \
    localtimestamp lower lpad ltrim make_interval md5 mod now nullif power regexp_replace repeat replace right round \
    row row_to_json rpad rtrim sign split_part starts_with statement_timestamp string_to_array strpos substr timezone \
    to_char to_date to_json to_jsonb to_number to_timestamp transaction_timestamp trunc unnest upper";

pub(super) const AGGREGATES: &str = "\
    array_agg avg bit_and bit_or bool_and bool_or count every json_agg json_object_agg jsonb_agg jsonb_object_agg max \
    min string_agg sum";
