//! URLs of other drivers and of hosting providers. They are only parsed.

use super::{Binding, DatabaseUrl, SslMode, Target};

fn parse(url: &str) -> Result<DatabaseUrl, String> {
    DatabaseUrl::parse_with_env(url, |_| None)
}

fn with_query(scheme: &str, query: &str) -> Result<DatabaseUrl, String> {
    parse(&format!("{scheme}://u:hunter2@db/shop?{query}"))
}

#[test]
fn tls_is_at_least_as_strict_as_in_the_original_driver() {
    use SslMode::{Disable, Prefer, Require, VerifyCa, VerifyFull};
    let (plain, jdbc, asyncpg) = ("postgresql", "jdbc:postgresql", "postgresql+asyncpg");

    for (scheme, query, expected) in [
        (plain, "sslaccept=accept_invalid_certs&connect_timeout=0", Prefer),
        (
            plain,
            "sslaccept=accept_invalid_certs&sslmode=require&sslcert=ca.pem",
            Require,
        ),
        (plain, "sslaccept=strict", VerifyFull),
        (plain, "sslaccept=strict&sslmode=require", VerifyFull),
        (plain, "ssl=true", VerifyFull),
        (plain, "ssl=true&application_name=sslmode=", VerifyFull),
        (plain, "ssl=0", Disable),
        (plain, "ssl=false&sslmode=require", Require),
        (plain, "ssl=no-verify", Require),
        (plain, "sslmode=no-verify", Require),
        (plain, "sslmode=require&uselibpqcompat=false", VerifyFull),
        (plain, "sslmode=require&supa=base-pooler.x&pgbouncer=true", Require),
        (plain, "requiressl=1&keepalives=1&gssencmode=disable", Require),
        (plain, "sslnegotiation=direct", VerifyFull),
        (plain, "sslmode=disable&sslmode=require", Require),
        (plain, "sslmode=require&ssl=disable", Require),
        (jdbc, "sslmode=prefer&ssl=true", Prefer),
        (jdbc, "ssl", VerifyFull),
        (jdbc, "ssl=false", Prefer),
        (jdbc, "ssl=true&sslmode=REQUIRE", Require),
        (
            jdbc,
            "ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory",
            Require,
        ),
        (
            jdbc,
            "sslmode=require&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory",
            VerifyFull,
        ),
        (asyncpg, "ssl=prefer", Prefer),
        (asyncpg, "ssl=require&sslrootcert=ca.pem", VerifyCa),
        (asyncpg, "ssl=verify_full", VerifyFull),
    ] {
        assert_eq!(
            with_query(scheme, query).map(|url| url.ssl.mode),
            Ok(expected),
            "{query}"
        );
    }

    let prisma = with_query(plain, "sslcert=ca.pem&sslaccept=strict").unwrap();
    assert_eq!((prisma.ssl.root, prisma.ssl.identity), (Some("ca.pem".into()), None));
}

#[test]
fn contradictions_and_unsupported_protections_are_rejected_with_advice() {
    for (query, advice) in [
        ("requiressl=1&sslmode=prefer", "keep only one"),
        ("sslaccept=strict&ssl=false", "keep only one"),
        ("sslaccept=strict&sslaccept=accept_invalid_certs", "keep only one"),
        ("sslmode=verify-full&sslaccept=accept_invalid_certs", "keep only one"),
        ("sslaccept=yes", "sslaccept=strict"),
        ("ssl=yes", "verify-full"),
        ("sslcert=ca.pem", "sslrootcert"),
        ("sslpassword=hunter2", "sslkey"),
        ("sslfactory=com.example.Pinned", "sslrootcert"),
        ("sslcrl=list.pem", "revocation"),
        ("ssl_min_protocol_version=TLSv1.3", "on the server"),
        ("require_auth=scram-sha-256", "channel_binding=require"),
        ("gssEncMode=require", "verify-full"),
        ("readOnly=true", "privileges"),
        ("options=endpoint%3Dep-a", "begins with ep-a"),
    ] {
        let error = with_query("postgres", query).unwrap_err();
        assert!(error.contains(advice) && !error.contains("hunter2"), "{query}: {error}");
    }
}

#[test]
fn schemas_become_the_search_path() {
    for (url, path) in [
        ("postgres://u@db/s?schema=Shop", "\"Shop\""),
        ("jdbc:postgresql://db/s?user=u&currentSchema=a,b", "a,b"),
        ("postgresql+psycopg://u:a?b&pool@db/s?options=-c+search_path%3Da", "a"),
        (
            "postgres://u@ep-a-pooler.neon.example/s?options=endpoint%3Dep-a%20-csearch_path=a",
            "a",
        ),
    ] {
        assert_eq!(
            parse(url).unwrap().settings,
            [("search_path".to_owned(), path.to_owned())]
        );
    }
}

#[test]
fn server_choices_are_translated() {
    let jdbc = with_query("jdbc:postgresql", "targetServerType=secondary&channelBinding=require").unwrap();
    assert_eq!((jdbc.target, jdbc.binding), (Some(Target::Standby), Binding::Require));

    let sqlalchemy = parse("postgresql+psycopg://u@/shop?host=a:1&host=b:2").unwrap();
    assert_eq!(sqlalchemy.address(), "a:1, b:2");
}
