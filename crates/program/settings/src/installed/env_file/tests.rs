use super::*;

fn parse(text: &str) -> EnvFile {
    EnvFile::parse(text.as_bytes(), Path::new("overdue.env"))
}

#[test]
fn values_follow_the_rules_of_systemd() {
    for (text, expected) in [
        (" A = 1h 30m \r\n", Some("1h 30m")),
        ("A=pa$s # word", Some("pa$s # word")),
        ("A=it's\nB=2", Some("it's")),
        ("A='two\nlines\\'", Some("two\nlines\\")),
        (r#"A="a\"b\n" 'c'"#, Some(r#"a"b\nc"#)),
        ("A=15m,\\\n30m", Some("15m,30m")),
        ("\u{feff}# comment\nA=1\n\u{a0}\nA=茶", Some("茶")),
        ("A=1\nA=\n#A=2\n;A=3", None),
    ] {
        let file = parse(text);
        assert_eq!(file.variables.get("A").map(String::as_str), expected, "{text:?}");
        assert!(file.problems.is_empty(), "{text:?}");
    }
}

#[test]
fn ignored_lines_are_reported_without_their_values() {
    let known = BTreeSet::from([env::OVERDUE_API_TOKEN.to_string()]);

    for (text, cause) in [
        ("\nexport A=secret", "line 2"),
        ("\u{feff}A=secret", "UTF-8"),
        ("A\0=\0s\0", "UTF-8"),
        ("A: secret", "NAME=value"),
        ("A: secret==", "NAME=value"),
        ("1A=secret", "NAME=value"),
        ("A\u{a0}=secret", "invisible"),
        ("overdue_api_token=secret\nhttps_proxy=x", "upper case"),
        ("OVERDEU_API_TOKEN=secret", "spelling"),
        ("A='x\nOVERDUE_API_TOKEN=secret", "quote of line 1"),
        ("A=1 OVERDUE_API_TOKEN=secret", "new line"),
        ("# C:\\\nOVERDUE_API_TOKEN=secret", "backslash"),
    ] {
        let lines = parse(text).ignored_lines(&known);
        assert_eq!(lines.len(), 1, "{text:?}");

        let message = lines[0].to_string();
        assert!(message.contains(cause) && !message.contains("secret"), "{message}");
        assert!(!lines[0].asks_for_watch, "{text:?}");
    }
}

#[test]
fn mistyped_requests_for_a_dry_run_are_recognized() {
    let asks_for_watch = |text: &str| parse(text).problems.iter().any(|line| line.asks_for_watch);

    for start in [
        "OVERDUE_WATCH: ",
        "OVERDUE_WATCH ",
        "OVERDUE_WATCH＝",
        "OVERDUE WATCH=",
        "OVER\u{200b}DUE_WATCH=",
        "\u{feff}OVERDUE_WATCH=",
        "export OVERDUE_WATCH=",
        "- OVERDUE_WATCH=",
        "Environment=OVERDUE_WATCH=",
        "overdue_wacth=",
        "overdue_dry_run=",
        "OVERDU_WATCH=",
        "DRY_RUN=",
        "A=1OVERDUE_WATCH=",
        "A=\"1\nOVERDUE_WATCH=",
        "A=1\\\nOVERDUE_WATCH=",
    ] {
        assert!(asks_for_watch(&format!("{start}true # or false")), "{start:?}");
        assert!(!asks_for_watch(&format!("{start}false")), "{start:?}");
    }

    assert!(!asks_for_watch("#OVERDUE_WATCH: true\nOVERDUE_WATCH=true"));
}
