use super::*;

const FILE: &str = r#"
url = "mysql://overdue@db/shop"

[orders]
table = "orders"
id = "id"
waiting = "status = 0 -- new"
paid = "paid_at is not null"
created = "created_at"
minutes = 30
amount_minor = "total * 100"
currency = "CNY"

[close]
set = "status = 4"

[[close.step]]
rows = "select order_id, sku, n from lines where order_id in (:orders)"
must_change = [
    "update stock set free = free + :n where sku = :sku",
    "update goods set free = free + :n where sku = :sku",
]

[[close.step]]
may_change = ["insert into log (order_id) values (:order_id)"]
"#;

fn sample() -> ShopFile {
    ShopFile::parse("shop.toml", FILE).unwrap()
}

fn mistake(from: &str, to: &str) -> String {
    assert!(FILE.contains(from), "{from}");
    ShopFile::parse("shop.toml", &FILE.replacen(from, to, 1))
        .unwrap_err()
        .to_string()
}

#[test]
fn each_statement_knows_its_line() {
    let file = sample();
    let lines = file
        .close
        .steps
        .iter()
        .flat_map(|step| &step.changes)
        .map(|change| change.statement.line);
    assert_eq!(lines.collect::<Vec<_>>(), [20, 21, 25]);
    assert_eq!(
        (file.orders.minutes.text.as_str(), file.orders.currency.text.as_str()),
        ("30", "'CNY'")
    );
}

#[test]
fn a_table_may_have_a_keyword_for_its_name() {
    for (name, text) in [
        ("order", "`order`"),
        ("shop.order", "`shop`.`order`"),
        ("`order` o", "`order` o"),
    ] {
        let file = FILE.replace("table = \"orders\"", &format!("table = \"{name}\""));
        assert_eq!(ShopFile::parse("shop.toml", &file).unwrap().orders.table.text, text);
    }
}

#[test]
fn each_mistake_is_named_with_its_line() {
    for (from, to, line, word) in [
        ("set = \"status = 4\"", "set = \"status = :new\"", 15, "`:new`"),
        ("set = \"status = 4\"", "", 14, "set"),
        ("minutes = 30", "minuets = 30", 10, "minuets"),
        ("minutes = 30", "minutes = true", 10, ""),
        ("in (:orders)", "> 5", 18, ":orders"),
        ("in (:orders)", "= :order_id and 1 in (:orders)", 18, "`:order_id`"),
        (
            "insert into log (order_id) values (:order_id)",
            "drop table log",
            25,
            "`drop`",
        ),
        (
            "insert into log (order_id) values (:order_id)",
            "delete from log",
            25,
            ":order_id",
        ),
        ("may_change = [", "may_change = \"a\" # ", 25, "brackets"),
        ("may_change = [", "must_change = [] # ", 24, "may_change"),
        ("status = 0 -- new", "(status = 0", 7, "parenthesis"),
        ("[orders]", "time_zone = \"+08:00'; drop\"\n[orders]", 4, "time_zone"),
    ] {
        let mistake = mistake(from, to);
        assert!(
            mistake.starts_with(&format!("shop.toml, line {line}: ")) && mistake.contains(word),
            "{mistake}"
        );
    }
    assert!(
        ShopFile::parse("shop.toml", "\n")
            .unwrap_err()
            .to_string()
            .contains("overdue shop init")
    );
}

#[test]
fn all_blanks_are_listed_together_by_key() {
    let draft = FILE
        .replace("= 30", "= \"…\"")
        .replace("status = 4", "status=…")
        .replace("update goods", "update …");
    let error = ShopFile::parse("shop.toml", &draft).unwrap_err().to_string();

    let listed: Vec<_> = error.lines().skip(1).map(str::trim).collect();
    assert_eq!(
        listed,
        [
            "line 10: orders.minutes",
            "line 15: close.set",
            "line 21: close.step.must_change"
        ]
    );
}

#[test]
fn an_ellipsis_in_a_string_or_comment_is_not_a_blank() {
    let text = FILE.replace("status = 4", "status = 4, note = '…' -- …");
    assert!(ShopFile::parse("shop.toml", &text).is_ok());
}
