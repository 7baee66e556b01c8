use sqlx::mysql::MySqlSslMode;

use super::*;

fn parsed(url: &str) -> Result<MySqlUrl, String> {
    MySqlUrl::parse(&url.into())
}

#[test]
fn a_url_names_user_host_and_database() {
    let url = parsed("mysql://overdue:p%40ss@db.internal/mall?sslmode=require").unwrap();
    assert_eq!(url.address(), "db.internal:3306/mall");
    assert!(matches!(url.options.get_ssl_mode(), MySqlSslMode::Required));

    let system = parsed("mysql://u@db.internal/mall?sslrootcert=system").unwrap();
    assert!(matches!(system.options.get_ssl_mode(), MySqlSslMode::VerifyIdentity));

    assert_eq!(
        parsed("mariadb://u@[::1]:3307/mall\n").unwrap().address(),
        "[::1]:3307/mall"
    );
    assert_eq!(
        parsed("mysql://u@localhost/mall?socket=/run/s.sock").unwrap().address(),
        "/run/s.sock/mall"
    );
}

#[test]
fn a_server_is_local_by_its_address_or_socket() {
    for url in [
        "mysql://u@localhost/mall",
        "mysql://u@[::1]:3307/mall",
        "mysql://u@db/mall?socket=/run/s.sock",
    ] {
        assert!(parsed(url).unwrap().is_local(), "{url}");
    }

    assert!(!parsed("mysql://u@db.internal/mall").unwrap().is_local());
}

#[test]
fn errors_name_the_problem_without_the_password() {
    for (url, word) in [
        ("jdbc:mysql://db:3306/mall?useSSL=false", "user=USER"),
        ("postgres://u:secret@db/mall", "mysql://"),
        ("mysql://u:secret@db", "database"),
        ("mysql://db/mall", "user"),
        ("mysql://u:secret#x@db/mall", "%23"),
        ("mysql://u:secret/x@db/mall", "%2F"),
        ("mysql://u:secret@db/mall?slmode=require", "slmode"),
        ("mysql://u:secret@db/mall?useSSL=maybe", "true or false"),
        ("mysql://u:secret@db/mall?useSSL=false&requireSSL=true", "contradict"),
        (
            "mysql://u:secret@db/mall?useSSL=true&verifyServerCertificate=true",
            "sslrootcert",
        ),
        (
            "mysql://u:secret@db/mall?trustCertificateKeyStorePassword=secret",
            "PEM",
        ),
        (
            "mysql://u:secret@db/mall?allowPublicKeyRetrieval=false",
            "sslmode=require",
        ),
        ("mysql://u:secret@db/mall?serverTimezone=a'b", "serverTimezone"),
        ("jdbc:mysql://db/mall?user=u&password=a&secret", "%26"),
        ("jdbc:mysql://a:3306,b:3306/mall?user=u&password=secret", "one host"),
        ("jdbc:mysql:replication://a/mall?user=u&password=secret", "mysql://"),
        ("mysql://u:secret@db/mall?sslmode=yes", "verify-full"),
        ("mysql://u:secret@db/mall?sslmode=VERIFY_CA", "sslrootcert"),
        (
            "mysql://u:secret@db/mall?sslmode=verify-ca&sslrootcert=system",
            "needs sslmode=verify-full",
        ),
        (
            "mysql://u:secret@db/mall?sslmode=require&sslrootcert=system",
            "needs sslmode=verify-full",
        ),
        (
            "mysql://u:secret@db/mall?sslmode=prefer&sslrootcert=system",
            "needs sslmode=verify-full",
        ),
        ("mysql://u:secret@db/mall?sslcert=a.pem", "sslkey"),
        (
            "mysql://u:secret@db/mall?sslrootcert=/nowhere/ca.pem",
            "/nowhere/ca.pem",
        ),
    ] {
        let error = parsed(url).unwrap_err();

        assert!(error.contains(word), "{url}: {error}");
        assert!(!error.contains("secret"), "{url}: {error}");
    }
}

#[test]
fn urls_of_other_drivers_are_accepted() {
    for (url, zone) in [
        (
            "jdbc:mysql://db:3306/mall?useUnicode=true&characterEncoding=utf-8&serverTimezone=Asia/Shanghai&user=u",
            Some("Asia/Shanghai"),
        ),
        (
            "jdbc:mysql://u@db/mall?allowPublicKeyRetrieval=true&amp;serverTimezone=GMT%2B8&",
            Some("+08:00"),
        ),
        ("JDBC:MariaDB://u@db/mall?connectionTimeZone=GMT+8", Some("+08:00")),
        (
            "jdbc:mysql://u@db/mall?connectionTimeZone=SERVER&rewriteBatchedStatements=true",
            None,
        ),
        ("mysql+pymysql://u@db/mall?charset=utf8", None),
        ("mysql2://u@db/mall?pool=5&encoding=utf8mb4&reconnect=true", None),
        (
            "mysql://u@db/mall?serverVersion=8.0.32&connection_limit=5&timezone=Z",
            Some("+00:00"),
        ),
    ] {
        let parsed = parsed(url).unwrap_or_else(|error| panic!("{url}: {error}"));

        assert_eq!(parsed.address(), "db:3306/mall", "{url}");
        assert_eq!(parsed.options.get_username(), "u", "{url}");
        assert_eq!(parsed.time_zone.as_ref().map(TimeZone::as_str), zone, "{url}");
    }
}

#[test]
fn tls_options_of_other_drivers_are_never_weakened() {
    let ca = concat!(env!("CARGO_MANIFEST_DIR"), "/../../base/network/samples/authority.pem");
    for (scheme, parameters, mode) in [
        ("jdbc:mysql", "useSSL=false", "Disabled"),
        ("jdbc:mysql", "verifyServerCertificate=false&useSSL=false", "Disabled"),
        ("jdbc:mysql", "requireSSL=false", "Preferred"),
        ("jdbc:mysql", "useSSL=true", "Required"),
        ("jdbc:mysql", "useSSL=false&sslMode=VERIFY_IDENTITY", "VerifyIdentity"),
        ("jdbc:mysql", "useSSL=true&sslmode=prefer", "Preferred"),
        (
            "jdbc:mysql",
            "verifyServerCertificate=true&useSSL=true&sslrootcert=CA",
            "VerifyCa",
        ),
        ("jdbc:mariadb", "useSsl=true", "VerifyIdentity"),
        ("jdbc:mariadb", "useSsl=true&trustServerCertificate=true", "Required"),
        ("mysql+pymysql", "ssl_ca=CA", "VerifyIdentity"),
        ("mysql+pymysql", "ssl_ca=CA&ssl_check_hostname=false", "VerifyCa"),
        ("mysql+pymysql", "ssl_disabled=True", "Disabled"),
        ("mysql2", "ssl_mode=required", "Required"),
        ("mysql2", "sslca=CA&sslverify=true", "VerifyIdentity"),
        ("mysql", "ssl-ca=CA", "VerifyCa"),
        ("mysql", "ssl=true", "VerifyIdentity"),
        ("mysql", "tls=skip-verify", "Required"),
        ("mysql", "sslaccept=strict", "VerifyIdentity"),
    ] {
        let url = format!("{scheme}://u@db/mall?{}", parameters.replace("CA", ca));
        let actual = parsed(&url).unwrap().options.get_ssl_mode();

        assert_eq!(format!("{actual:?}"), mode, "{url}");
    }
}
