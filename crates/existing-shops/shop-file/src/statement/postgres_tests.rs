use super::tests::{normalized_sql, table_names};
use super::*;
use crate::catalog::Catalog;

fn parse(text: &str) -> Statement {
    Statement::parse(text, 1, Syntax::Postgres).unwrap()
}

#[test]
fn casts_slices_operators_and_quotes_are_not_parameters() {
    for (text, expected) in [
        (
            "select :a::text, b::int, :C::\"State\"[], tags[1:n], tags[:i], array[:d,:e]",
            "a C i d e",
        ),
        (
            "select j?:a, j ?| :b, j->>:c, j#>>:d, j@>:e, j||:f, j#-:g, j @? '$.x ? (@ > 1)', f(x=>:h), -:i, 1<:j",
            "a b c d e f g h i j",
        ),
        ("select $$:a;'$$, $q$ $$ :b $q$, :c, x$y$, :d, $$$$, :e", "c d e"),
        (
            r"select '\', :a, E'\':b', :c, e'\\', U&'\0061:d', :e, E'\u00e4', :f",
            "a c e f",
        ),
        (
            "select \":a\", \"x\"\":b\" /* /* :c */ :d */, :e --:f\n, 5 # :g --\r, :h",
            "e g h",
        ),
    ] {
        assert_eq!(
            parse(text).parameters().collect::<Vec<_>>().join(" "),
            expected,
            "{text}"
        );
    }
}

#[test]
fn positional_parameters_and_comments_next_to_operators_are_rejected() {
    for (text, expected) in [
        ("select $1", "`$1`"),
        ("j->--:i\n:j", "space"),
        ("j||/* :k */:l", "space"),
    ] {
        let error = Statement::parse(text, 1, Syntax::Postgres).unwrap_err();
        assert!(error.contains(expected), "{text}");
    }
}

#[test]
fn only_the_first_table_changes_and_unquoted_names_are_in_lower_case() {
    for (text, all, changed) in [
        (
            "UPDATE Shop.\"Stock\" s set (a, b) = (1, 2) from Line l where l.id = s.id",
            "shop.Stock,line",
            "shop.Stock",
        ),
        ("update only s set n = 1", "s", "s"),
        ("delete from a using b, c where a.id = b.id", "a,b,c", "a"),
        (
            "insert into a as x select 1 from b on conflict (id) do update set n = excluded.n",
            "a,b",
            "a",
        ),
        (
            "select 1 from a, jsonb_array_elements(a.items) i, unnest(a.tags) t where exists (select from b)",
            "a,b",
            "",
        ),
    ] {
        let statement = parse(text);
        let changed_tables = statement.changed_tables(&Catalog::new());

        assert_eq!(table_names(statement.tables()), all, "{text}");
        assert_eq!(table_names(changed_tables), changed, "{text}");
    }
}

#[test]
fn matched_rows_are_selected_from_all_joined_tables() {
    for (text, expected) in [
        (
            "update a set x = y is distinct from 1 from b where a.id = b.id returning x",
            "a , b where a.id = b.id",
        ),
        (
            "delete from a using b join c using (id) returning 1",
            "a , b join c using (id)",
        ),
    ] {
        let query = parse(text).select_matched("1", Parameters::default()).unwrap();
        assert_eq!(normalized_sql(&query), format!("select 1 from {expected}"));
    }
}

#[test]
fn whole_row_references_and_distinct_on_are_detected() {
    let outline = |text| parse(text).outline.unwrap();

    assert!(outline("select to_jsonb(s) from skus s").reads_all_columns);
    assert!(outline("select to_jsonb(s.*) from skus s").reads_all_columns);
    assert!(outline("select b from skus s (a, b)").reads_all_columns);
    assert!(outline("select distinct on (sku) sku from items").depends_on_row_set);
}

#[test]
fn a_change_within_a_query_is_detected() {
    assert!(parse("with a as (delete from b returning id) select id from a").has_nested_change());
    assert!(parse("with a as (select 1) update b set n = 1 returning id").has_nested_change());
    assert!(!parse("select id from a where id in (1) for update").has_nested_change());
}
