use super::*;

fn parse(url: &str) -> DatabaseUrl {
    DatabaseUrl::parse_with_env(url, |_| None).unwrap()
}

fn parse_error(url: &str) -> String {
    DatabaseUrl::parse_with_env(url, |_| None).unwrap_err()
}

fn addresses(url: &str) -> Vec<String> {
    parse(url).hosts.iter().map(Host::address).collect()
}

fn password(url: &DatabaseUrl) -> Option<&str> {
    url.hosts[0].password.as_ref().map(ExposeSecret::expose_secret)
}

#[test]
fn all_host_forms_are_parsed() {
    for (url, expected) in [
        ("postgres://u@db/shop", vec!["db:5432"]),
        ("postgresql://u@192.0.2.7:5433/shop", vec!["192.0.2.7:5433"]),
        ("postgres://u@[::1]:5433/shop", vec!["[::1]:5433"]),
        ("postgres://u@[2001:db8::7]/shop", vec!["[2001:db8::7]:5432"]),
        ("postgres://u@a:1,b,[::1]:3/shop", vec!["a:1", "b:5432", "[::1]:3"]),
        ("postgres://u@a:1,b,[::1]:3/shop?port=2", vec!["a:2", "b:2", "[::1]:2"]),
        ("postgres://u@:6432/shop?host=/tmp", vec!["/tmp/.s.PGSQL.6432"]),
        ("postgres://u@a:6432/shop?host=b", vec!["b:6432"]),
        ("postgres://u@/shop?host=a,b&port=1,2", vec!["a:1", "b:2"]),
        (
            "postgres://u@%2Fvar%2Frun%2Fpostgresql/shop",
            vec!["/var/run/postgresql/.s.PGSQL.5432"],
        ),
        ("postgres://u@/shop?host=/tmp&port=5433", vec!["/tmp/.s.PGSQL.5433"]),
    ] {
        assert_eq!(addresses(url), expected, "{url}");
    }
}

#[test]
fn invalid_hosts_are_rejected() {
    for (url, fragment) in [
        ("postgres://u@/shop", "host is missing"),
        ("postgres://u@::1/shop", "[::1]"),
        ("postgres://u@a,b/shop?port=1,2,3", "2 hosts and 3 ports"),
        ("postgres://u@db:http/shop", "a port is not a number"),
        ("postgres://u@a:1,b:2/shop?host=c", "1 host and 2 ports"),
        ("postgres://u@[::1/shop", "bracket"),
    ] {
        assert!(parse_error(url).contains(fragment), "{url}: {}", parse_error(url));
    }
}

#[test]
fn user_password_and_database_are_decoded() {
    let url = parse("postgres://a%40b:p%40ss%2F@db/sh%20op?application_name=x");

    assert_eq!(url.user, "a@b");
    assert_eq!(password(&url), Some("p@ss/"));
    assert_eq!(url.database, "sh op");
    assert_eq!(url.application_name, "x");

    assert_eq!(parse("postgres://u@db").database, "u", "as in libpq");
    assert_eq!(password(&parse("postgres://u:p?w@db/shop")), Some("p?w"), "as in libpq");
    assert!(parse_error("postgres://u:100%@db/shop").contains("%25"));
}

#[test]
fn errors_do_not_reveal_the_password() {
    for url in [
        "postgres://u:aB/cD@db/shop",
        "postgres://u:aB@cD@db/shop",
        "postgres://u:aB/c?D@db=cD",
        "postgres://u:1/Q?aB&cD@db:1/shop",
    ] {
        let error = parse_error(url);
        assert!(!error.contains("aB") && !error.contains("cD"), "{error}");
    }
}

#[test]
fn sslmode_is_interpreted_as_in_libpq() {
    let mode = |parameters: &str| parse(&format!("postgres://u@db/shop?{parameters}")).ssl.mode;

    assert_eq!(mode(""), SslMode::Prefer);
    assert_eq!(mode("sslmode=allow"), SslMode::Allow);
    assert_eq!(mode("sslmode=require"), SslMode::Require);
    assert_eq!(mode("sslmode=require&sslrootcert=ca.pem"), SslMode::VerifyCa);
    assert_eq!(mode("sslrootcert=system"), SslMode::VerifyFull);
    assert_eq!(parse("postgres://u@db/shop?sslrootcert=system").ssl.root, None);

    assert!(parse_error("postgres://u@db/shop?sslmode=require&sslrootcert=system").contains("verify-full"));
    assert!(parse_error("postgres://u@db/shop?sslmode=yes").contains("verify-full"));
    assert!(parse_error("postgres://u@db/shop?sslcert=me.pem").contains("sslkey"));
}

#[test]
fn required_channel_binding_needs_tls() {
    let read = |parameters: &str| {
        let url = parse(&format!("postgres://u@db/shop?{parameters}"));
        (url.binding, url.ssl.mode)
    };

    assert_eq!(
        read("sslmode=require&channel_binding=require"),
        (Binding::Require, SslMode::Require)
    );
    assert_eq!(read("channel_binding=require"), (Binding::Require, SslMode::Require));
    assert_eq!(read("channel_binding=disable"), (Binding::Disable, SslMode::Prefer));
    assert_eq!(read(""), (Binding::Prefer, SslMode::Prefer));
    assert!(parse_error("postgres://u@/shop?host=/tmp&channel_binding=require").contains("Unix-domain socket"));
}

#[test]
fn all_forms_of_session_settings_are_parsed() {
    let settings = |options: &str| session_settings(options, &[]).unwrap();
    let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());

    assert_eq!(
        settings(r"-c search_path=shop+a,\ b -cgeqo=off --work-mem=5MB"),
        [
            pair("search_path", "shop+a, b"),
            pair("geqo", "off"),
            pair("work_mem", "5MB")
        ]
    );

    let url = parse("postgres://u@db/shop?options=-c%20work_mem%3D1MB&search_path=shop");
    assert_eq!(url.settings, [pair("work_mem", "1MB"), pair("search_path", "shop")]);
    assert!(parse_error("postgres://u@db/shop?options=-d%205").contains("-d"));
    let repeated = parse("postgres://u@db/shop?options=-c%20geqo%3Don&options=-c%20work_mem%3D1MB");
    assert_eq!(
        repeated.settings,
        [pair("work_mem", "1MB")],
        "as in libpq, the last one wins"
    );
}

#[test]
fn unsupported_parameters_and_variables_are_rejected_by_name() {
    for (url, fragment) in [
        ("mysql://u@db/shop", "mysql"),
        ("db/shop", "postgres://"),
        ("postgres://u@db/shop?colour=red", "colour"),
        ("postgres://u@db/shop?hostaddr=192.0.2.7", "hostaddr"),
        ("postgres://u@db/shop?channel_binding=always", "channel_binding=always"),
        (
            "postgres://u@db/shop?sslmode=disable&channel_binding=require",
            "sslmode=disable",
        ),
        ("postgres://u@db/shop?channel_binding=", "channel_binding"),
        ("postgres://u@db/shop?sslmode", "sslmode"),
        ("postgres://u@db/shop?sslmode=", "sslmode"),
        ("postgres://u@db/shop?target_session_attrs=", "target_session_attrs"),
        ("postgres://u@db/shop?sslmode=verify-ca", "sslrootcert"),
        ("postgres://u@db/shop?connect_timeout=soon", "connect_timeout=soon"),
        ("postgres://u@db/shop?target_session_attrs=best", "best"),
    ] {
        assert!(parse_error(url).contains(fragment), "{url}: {}", parse_error(url));
    }

    for name in UNSUPPORTED_VARIABLES {
        let error = DatabaseUrl::parse_with_env("postgres://u@db/shop", |variable| {
            (variable == name).then(|| "x".to_owned())
        });
        assert!(error.unwrap_err().contains(name));
    }
}

#[test]
fn environment_variables_fill_missing_url_parts() {
    let variables = |name: &str| {
        let value = match name {
            "PGHOST" => "a,/tmp",
            "PGPORT" => "1,2",
            "PGUSER" => "shopkeeper",
            "PGPASSWORD" => "secret",
            "PGDATABASE" => "shop",
            "PGSSLMODE" => "disable",
            "PGAPPNAME" => "x",
            "PGCONNECT_TIMEOUT" => "7",
            "PGOPTIONS" => "-c search_path=a -c geqo=off",
            "PGTARGETSESSIONATTRS" => "read-write",
            _ => return None,
        };
        Some(value.to_owned())
    };

    let url = DatabaseUrl::parse_with_env("postgres://", variables).unwrap();
    assert_eq!(
        url.hosts.iter().map(Host::address).collect::<Vec<_>>(),
        ["a:1", "/tmp/.s.PGSQL.2"]
    );
    assert!(url.hosts[0].password.is_some());
    assert_eq!(url.user, "shopkeeper");
    assert_eq!(url.database, "shop");
    assert_eq!(url.ssl.mode, SslMode::Disable);
    assert_eq!(url.connect_timeout, Duration::from_secs(7));
    assert_eq!(url.target, Some(Target::Primary));

    let url = DatabaseUrl::parse_with_env("postgres://u@db:7/d?options=-c%20search_path%3Db", variables).unwrap();
    assert_eq!(
        url.settings.len(),
        1,
        "as in libpq, PGOPTIONS only where the URL has none"
    );
    assert_eq!(url.address(), "db:7");
    assert_eq!(url.user, "u");
    assert_eq!(
        url.settings.last().map(|(_, value)| value.as_str()),
        Some("b"),
        "the URL's"
    );
}

#[test]
fn only_this_machine_is_local() {
    for (url, local) in [
        ("postgres://u@localhost/d", true),
        ("postgres://u@127.0.0.2,[::1]/d", true),
        ("postgres://u@/d?host=/tmp", true),
        ("postgres://u@localhost,db/d", false),
        ("postgres://u@localhost/d?host=db", false),
    ] {
        assert_eq!(parse(url).is_local(), local, "{url}");
    }
}
