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

fn error_after_replacing(from: &str, to: &str) -> String {
    assert!(FILE.contains(from), "{from}");
    ShopFile::parse("shop.toml", &FILE.replacen(from, to, 1))
        .unwrap_err()
        .to_string()
}

#[test]
fn each_statement_has_its_line_number() {
    let file = sample();
    let lines = file
        .close
        .statements()
        .unwrap()
        .steps
        .iter()
        .flat_map(|step| &step.changes)
        .map(|change| change.statement.line);

    assert_eq!(lines.collect::<Vec<_>>(), [20, 21, 25]);
}

#[test]
fn plain_minutes_and_currency_codes_become_sql() {
    let orders = sample().orders;

    assert_eq!(orders.due.expression().text, "30");
    assert_eq!(orders.amount.as_ref().unwrap().currency.text, "'CNY'");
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
fn errors_name_the_problem_and_its_line() {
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
        let error = error_after_replacing(from, to);

        assert!(error.starts_with(&format!("shop.toml, line {line}: ")), "{error}");
        assert!(error.contains(word), "{error}");
    }
}

#[test]
fn keys_that_need_each_other_are_named() {
    let smallest = "[orders]\ntable = 'o'\nid = 'id'\nwaiting = 's = 0'\npaid = 's = 1'\ncreated = 'at'\n";
    let parse = |keys: &str| ShopFile::parse("shop.toml", &format!("{smallest}{keys}\n[close]\nset = 's = 2'"));
    assert!(parse("deadline = 'until'").unwrap().orders.amount.is_none());

    for (keys, expected) in [
        ("", "needs the time to pay"),
        (
            "minutes = 1\ndeadline = 'until'",
            "line 8: `deadline` replaces `minutes`",
        ),
        ("minutes = 1\ncurrency = 'CNY'", "belong together"),
        ("minutes = 1\namount_minor = 'total'", "belong together"),
        (
            "minutes = 1\ntrades = 'select 1 where id in (:orders)'",
            "add `amount_minor`",
        ),
        ("minutes = 1\npaid_with = 'pay_no'", "add `amount_minor`"),
        ("minutes = 1\n[payment]\nset = 's = 1'", "add `amount_minor`"),
        (
            "minutes = 1\npublished_as = 'number'",
            "needs the column of the numbers",
        ),
        ("minutes = 1\npublished_as = 'order_sn'", "expected `id` or `number`"),
    ] {
        let error = parse(keys).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_empty_file_suggests_shop_init() {
    let error = ShopFile::parse("shop.toml", "\n").unwrap_err();
    assert!(error.to_string().contains("overdue shop init"));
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

#[test]
fn a_closed_row_is_recognized_by_the_constants_that_waiting_tests() {
    for (waiting, set, expected) in [
        ("status = 0", "status = 4, reason = 1, ended = now()", "status = 4"),
        (
            "STATUS = 0 and active",
            "status = -1, active = false",
            "status = -1 and active = false",
        ),
        (
            "status = 'new'",
            "status = 'it''s over'::state",
            "status = 'it''s over'::state",
        ),
        (
            "status = 0 and due > 0",
            "(status, due) = (4, null)",
            "status = 4 and due is null",
        ),
        ("not (status = 4)", "status = 4 -- closed", "status = 4"),
        ("ended is null", "status = 4, ended = now()", ""),
        ("status = 0", "status = status + 4", ""),
        ("due is not null", "due = null", ""),
        ("ended is null and locked = 0", "ended = now(), locked = 0", ""),
        ("exists (select 1 from pay p where p.status = 0)", "status = 4", ""),
    ] {
        let text = FILE
            .replace("mysql:", "postgres:")
            .replace("status = 4", set)
            .replace("status = 0 -- new", waiting);
        let file = ShopFile::parse("shop.toml", &text).unwrap();
        assert_eq!(file.closed.unwrap_or_default(), expected, "{waiting}; {set}");
    }
}

#[test]
fn only_is_a_condition_for_the_statements_of_a_payment() {
    let parse = |keys: &str| ShopFile::parse("shop.toml", &format!("{FILE}\n[payment]\n{keys}"));

    let file = parse("only = 'kind = 0'\nset = 'status = 1'").unwrap();
    assert_eq!(file.payment_condition().unwrap().text, "kind = 0");

    for (keys, expected) in [
        (
            "only = 'kind = :gateway'\nset = 'status = 1'",
            "`only`: it cannot have the parameter",
        ),
        ("only = ''\nset = 'status = 1'", "`only`: "),
        (
            "only = 'kind = 0'\nurl = 'http://127.0.0.1'",
            "`only` cannot be combined with `url`",
        ),
        ("only = 'kind = 0'", "needs either `url`, or `set`"),
    ] {
        let error = parse(keys).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn the_fingerprint_changes_with_settings_but_not_with_comments_or_layout() {
    for (from, to, is_same) in [
        ("\n", "\r\n", true),
        ("minutes = 30", "minutes=30 # as before", true),
        ("status = 0 -- new", "status=0 /* unpaid */", true),
        ("[close]", "[compare]\nignore = ['log']\n[close]", true),
        ("minutes = 30", "minutes = 60", false),
        ("overdue@db", "overdue:secret@db", false),
        ("free + :n", "free - :n", false),
        ("free + :n", "free + :n /*! + 1 */", false),
        ("may_change", "must_change", false),
    ] {
        let edited = ShopFile::parse("copy.toml", &FILE.replace(from, to)).unwrap();
        assert_eq!(edited.fingerprint == sample().fingerprint, is_same, "{to}");
    }
}

#[test]
fn the_first_line_beyond_a_limit_is_named() {
    let change = "'delete from log where id = :order_id',\n";
    let steps = |count| FILE.to_owned() + &format!("[[close.step]]\nmay_change = [{change}]\n").repeat(count);
    let changes = |count| format!("{FILE}[[close.step]]\nmay_change = [\n{}]", change.repeat(count));
    let nested = |count| FILE.replace("total", &format!("{}total{}", "(".repeat(count), ")".repeat(count)));
    let long = |count| FILE.replace("total * 100", &"1".repeat(count));

    for (at_limit, beyond, expected) in [
        (steps(198), steps(199), "line 620: a section can have at most 200 steps"),
        (
            changes(497),
            changes(498),
            "line 525: a section can have at most 500 changes",
        ),
        (
            nested(100),
            nested(101),
            "line 11: `amount_minor`: it exceeds the limit of 100",
        ),
        (
            long(65_536),
            long(65_537),
            "line 11: `amount_minor`: it exceeds the limit of 64 KiB",
        ),
    ] {
        ShopFile::parse("shop.toml", &at_limit).unwrap();
        let error = ShopFile::parse("shop.toml", &beyond).unwrap_err().0;
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_endless_file_is_rejected() {
    let error = ShopFile::read(Path::new("/dev/zero"), None).unwrap_err().0;
    assert!(error.contains("line 1: the file exceeds the limit"), "{error}");
}

#[test]
fn invisible_and_look_alike_characters_are_named_with_their_line() {
    for (from, to, line, name) in [
        ("minutes =", "minutes\u{a0}=", 10, "no-break space (U+00A0)"),
        ("    \"update goods", "\u{3000}\"update goods", 21, "full-width space"),
        ("\"CNY\"", "“CNY”", 12, "typographic quote"),
        ("db/shop", "db/shop\u{200b}", 2, "zero-width space"),
        ("total * 100", "total\u{a0}* 100", 11, "no-break space"),
        ("-- new", "--\u{a0}new", 7, "no-break space"),
        ("status = 4", "status = 'closed’", 15, "typographic quote"),
        ("sku, n", "sku，n", 18, "replace it with `,`"),
        (
            "\"status = 4\"",
            "'''\r\nnote = '\u{a0}',\r\n\u{a0}status = 4'''",
            17,
            "no-break space",
        ),
    ] {
        let error = error_after_replacing(from, to);
        assert!(
            error.contains(&format!("line {line}:")) && error.contains(name),
            "{error}"
        );
    }
}

#[test]
fn a_no_break_space_in_the_place_of_any_space_is_named() {
    for (position, _) in FILE.match_indices(' ') {
        let text = format!("{}\u{a0}{}", &FILE[..position], &FILE[position + 1..]);
        let error = ShopFile::parse("shop.toml", &text).unwrap_err().0;
        assert!(error.contains("no-break space"), "{error}");
    }
}

#[test]
fn strings_quoted_names_and_comments_may_have_any_character() {
    for (scheme, set) in [
        ("mysql", "金额（元） = 0"),
        (
            "mysql",
            "`金额（元）` = 0, 备注 = '超时，\u{a0}“关闭”' /* — */ -- it’s\u{a0}late",
        ),
        (
            "postgres",
            "\"金额（元）\" = 0, 备注 = $$，$$ || E'\u{a0}' --\u{a0}late",
        ),
    ] {
        let text = FILE
            .replace("mysql", scheme)
            .replace("\"status = 4\"", &format!("'''{set}''' #\u{a0}，"));
        let file = ShopFile::parse("shop.toml", &text).unwrap();

        assert!(file.close.statements().unwrap().set.statement.text.contains(set));
    }
}
