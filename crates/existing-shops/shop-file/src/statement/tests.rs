use super::*;
use crate::catalog::Catalog;

fn parse(text: &str) -> Statement {
    Statement::parse(text, 1, Syntax::MySql).unwrap()
}

/// Returns the names of the tables, separated by commas.
pub(super) fn table_names<'a>(tables: impl IntoIterator<Item = &'a TableUse>) -> String {
    let names: Vec<_> = tables.into_iter().map(|table| table.name.to_string()).collect();
    names.join(",")
}

/// Returns the SQL of a query with single spaces.
pub(super) fn normalized_sql(query: &Query) -> String {
    let sql = query.render(Value::to_string);
    sql.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn parameters_are_found_outside_of_strings_and_comments() {
    for (text, expected) in [
        ("set a=a-:n, b=-:x where id<:b and c>=:order", "n x b order"),
        (
            "select ':a', \":b\", `:c`, '\\':d', 'it''s :e' -- :f\n, :g # :h\n /* :i */ /*! :j */",
            "g",
        ),
        (
            "select 5--:a, @x:=1, '茶\r\n🍵', :数量, a$b$, $c, t._d, 1st, j->>'$.a', 0x1f, b'1' --",
            "a 数量",
        ),
        ("select 1 -- a\r:b\n, 2 --\n, :c /* /* */, :d#e", "c d"),
    ] {
        assert_eq!(
            parse(text).parameters().collect::<Vec<_>>().join(" "),
            expected,
            "{text}"
        );
    }
}

#[test]
fn the_text_is_kept_and_a_trailing_comment_is_ended() {
    let statement = parse("UPDATE  s SET note = '茶:sku' where id = :Sku -- :sku");
    let row = Row(vec![("sku".into(), Value::Text("' or 1".to_owned()))]);

    let query = statement.query(Parameters::of(&row)).unwrap();
    assert_eq!(
        query.render(|_| "?".into()),
        "UPDATE  s SET note = '茶:sku' where id = ? -- :sku\n"
    );
    assert_eq!(statement.query(Parameters::default()).unwrap_err(), "Sku");
}

#[test]
fn only_one_complete_statement_is_accepted() {
    assert_eq!(parse(" select ';?'; -- one").text, "select ';?'");

    for text in [
        "",
        ";",
        "select 1; drop table t",
        "select ?",
        "select 'a",
        "(1",
        "1)",
        "select /* a",
        "select `a",
    ] {
        assert!(Statement::parse(text, 1, Syntax::MySql).is_err(), "{text}");
    }
}

#[test]
fn read_and_changed_tables_are_found() {
    for (text, all, changed) in [
        (
            "select 1 from a join `shop`.`b c` b on 1, d where x in (select y from e) for update",
            "a,shop.b c,d,e",
            "",
        ),
        (
            "select 1 from json_table('[]', '$' columns (a int path '$')) j, t lock in share mode",
            "t",
            "",
        ),
        (
            "with a as (select 1 from a), b as (select 1 from dual) select 1 from a, b",
            "a",
            "",
        ),
        (
            "update ignore s set n = (select 1 from t) order by id limit :n",
            "s,t",
            "s",
        ),
        ("update a, b set a.x = b.x", "a,b", "a"),
        (
            "insert log (a) select extract(year_month from at) from o",
            "log,o",
            "log",
        ),
        (
            "insert into log set a = trim(both 'x' from b), c = substring(d from 2)",
            "log",
            "log",
        ),
        (
            "insert into s values (1) on duplicate key update n = values(n)",
            "s",
            "s",
        ),
        ("replace into s (a) values (1)", "s", "s"),
        ("delete l from line l join s on s.id = l.sku", "line,s", "line"),
        ("delete quick from l using line l join s using (id)", "line,s", "line"),
    ] {
        let statement = parse(text);
        let changed_tables = statement.changed_tables(&Catalog::new());

        assert_eq!(table_names(statement.tables()), all, "{text}");
        assert_eq!(table_names(changed_tables), changed, "{text}");
    }
}

#[test]
fn matched_rows_are_selected_unless_that_has_side_effects() {
    for (text, expected) in [
        (
            "update ignore a set x = f(1), a.order = 2 where id = 1 limit 1",
            Some("a where id = 1 limit 1"),
        ),
        (
            "delete a from a join b using (id) where b.x = 1",
            Some("a join b using (id) where b.x = 1"),
        ),
        (
            "delete from a using a, b where a.id = last_insert_id()",
            Some("a, b where a.id = last_insert_id()"),
        ),
        ("update a set x = 1 where id = shop.next_id()", None),
        ("update a set x = 1 where (@n := @n + 1) < 3", None),
        ("insert into a values (1)", None),
    ] {
        let query = parse(text).select_matched("1", Parameters::default());
        let sql = query.as_ref().map(normalized_sql);

        assert_eq!(sql, expected.map(|rest| format!("select 1 from {rest}")), "{text}");
    }
}

#[test]
fn huge_statements_are_accepted_without_being_parsed() {
    let below_limit = format!("select 1{}", "+1".repeat(990));
    let too_long = format!("select 1{}", "+1".repeat(50_000));
    let too_deep = format!("select {}1{}", "(select ".repeat(200), ")".repeat(200));

    assert_eq!(parse(&below_limit).action(), Some(Action::Select));
    assert_eq!(parse(&too_long).action(), None);
    assert_eq!(parse(&too_deep).action(), None);
}
