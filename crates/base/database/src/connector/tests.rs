use super::*;

const STATEMENT_TIMEOUT: Duration = Duration::from_secs(30);

/// Driver that records its attempts. By default, they all fail as if the server were down.
#[derive(Default)]
struct FakeDriver {
    /// Server that accepts connections without TLS.
    working_host: &'static str,
    /// Server whose failures are permanent.
    misconfigured_host: &'static str,
    allows_fallback: bool,
    /// Attempts so far, such as `a:1 tls`.
    attempts: Mutex<Vec<String>>,
}

impl Driver for FakeDriver {
    type Connection = ();

    async fn open(&self, attempt: &Attempt) -> Result<(), AttemptFailure> {
        let transport = if attempt.tls.is_some() { "tls" } else { "plain" };
        self.attempts.lock().push(format!("{} {transport}", attempt.address));

        if attempt.address == self.working_host && attempt.tls.is_none() {
            return Ok(());
        }
        Err(AttemptFailure {
            allows_fallback: self.allows_fallback,
            is_permanent: attempt.address == self.misconfigured_host,
            ..AttemptFailure::temporary("no".to_owned())
        })
    }
}

fn connect(url: &str, driver: &impl Driver<Connection = ()>) -> Result<(), DatabaseError> {
    let url = DatabaseUrl::parse(&url.into()).unwrap();
    let connector = Connector::new(&url, Purpose::Shop, STATEMENT_TIMEOUT).unwrap();

    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(connector.connect(driver))
}

#[test]
fn hosts_are_tried_in_order_and_all_are_named_in_the_error() {
    let driver = FakeDriver::default();

    let error = connect("postgres://u:p@a:1,b:2/d?sslmode=disable", &driver).unwrap_err();

    assert_eq!(driver.attempts.into_inner(), ["a:1 plain", "b:2 plain"]);
    assert_eq!(
        error.to_string(),
        "cannot use the database at a:1, b:2: a:1: no; b:2: no"
    );
}

#[test]
fn error_is_permanent_only_if_all_hosts_fail_permanently() {
    let driver = FakeDriver {
        misconfigured_host: "a:1",
        ..FakeDriver::default()
    };

    let one_host = connect("postgres://u:p@a:1/d?sslmode=disable", &driver);
    let two_hosts = connect("postgres://u:p@a:1,b:2/d?sslmode=disable", &driver);

    assert!(matches!(one_host, Err(DatabaseError::Rejected { .. })));
    assert!(matches!(two_hosts, Err(DatabaseError::Unreachable { .. })));
}

#[test]
fn last_successful_host_is_tried_first() {
    let attempts_to_reach = |working_host| {
        let driver = FakeDriver {
            working_host,
            allows_fallback: true,
            ..FakeDriver::default()
        };
        connect("postgres://u:p@old:1,new:2/d", &driver).unwrap();
        driver.attempts.into_inner()
    };
    let old = ["old:1 tls", "old:1 plain"];
    let new = ["new:2 tls", "new:2 plain"];

    assert_eq!(attempts_to_reach("new:2"), [old, new].concat());
    assert_eq!(attempts_to_reach("new:2"), new);
    assert_eq!(attempts_to_reach("old:1"), [new, old].concat());
}

fn failed_attempts(sslmode: &str, driver: FakeDriver) -> Vec<String> {
    connect(&format!("postgres://u:p@a:1/d?sslmode={sslmode}"), &driver).unwrap_err();
    driver.attempts.into_inner()
}

#[test]
fn rejected_attempt_falls_back_if_sslmode_allows_it() {
    let rejecting = || FakeDriver {
        allows_fallback: true,
        ..FakeDriver::default()
    };

    assert_eq!(failed_attempts("prefer", rejecting()), ["a:1 tls", "a:1 plain"]);
    assert_eq!(failed_attempts("allow", rejecting()), ["a:1 plain", "a:1 tls"]);
    assert_eq!(failed_attempts("require", rejecting()), ["a:1 tls"]);
}

/// Driver for a server without TLS that rejects the password.
struct WrongPassword;

impl Driver for WrongPassword {
    type Connection = ();

    async fn open(&self, attempt: &Attempt) -> Result<(), AttemptFailure> {
        let is_tls = attempt.tls.is_some();
        let reason = if is_tls { "no TLS" } else { "wrong password" };

        Err(AttemptFailure {
            allows_fallback: is_tls,
            is_permanent: true,
            ..AttemptFailure::temporary(reason.to_owned())
        })
    }
}

/// Server without TLS that rejects a password with the code of its access rules, as with LDAP.
struct PlainServer;

impl Driver for PlainServer {
    type Connection = ();

    async fn open(&self, attempt: &Attempt) -> Result<(), AttemptFailure> {
        WrongPassword.open(attempt).await.map_err(|failure| AttemptFailure {
            allows_fallback: true,
            lacks_tls: attempt.tls.is_some(),
            ..failure
        })
    }
}

#[test]
fn missing_tls_is_reported_only_if_it_is_required() {
    for (mode, reason) in [
        ("prefer", "wrong password"),
        ("allow", "wrong password"),
        ("require", "no TLS"),
    ] {
        let error = connect(&format!("postgres://u:p@a:1/d?sslmode={mode}"), &PlainServer).unwrap_err();

        assert_eq!(error.to_string(), format!("cannot use the database at a:1: {reason}"));
    }
}

#[test]
fn wrong_password_is_reported_without_the_failure_of_optional_tls() {
    let error = connect("postgres://u:p@a:1/d?sslmode=prefer", &WrongPassword).unwrap_err();

    assert_eq!(error.to_string(), "cannot use the database at a:1: wrong password");
}

#[test]
fn fallback_is_skipped_if_the_server_is_down() {
    assert_eq!(failed_attempts("prefer", FakeDriver::default()), ["a:1 tls"]);
    assert_eq!(failed_attempts("allow", FakeDriver::default()), ["a:1 plain"]);
}

#[test]
fn settings_are_quoted_and_applied_in_order() {
    let settings = [
        ("search_path".to_owned(), "it's, public".to_owned()),
        ("work_mem".to_owned(), "1MB".to_owned()),
    ];

    assert_eq!(
        setup_sql(&settings, "select x"),
        "begin isolation level read committed; \
         select set_config('search_path', 'it''s, public', false), set_config('work_mem', '1MB', false); \
         commit; select x"
    );
}

#[test]
fn standby_url_is_rejected_for_writing() {
    let url = DatabaseUrl::parse(&"postgres://u:p@a/d?target_session_attrs=standby".into()).unwrap();

    assert!(Connector::new(&url, Purpose::Settle, STATEMENT_TIMEOUT).is_err());
    assert!(Connector::new(&url, Purpose::Replica, STATEMENT_TIMEOUT).is_ok());
}

#[test]
fn session_settings_that_overdue_sets_are_rejected() {
    for (setting, advice, suits_shop) in [
        ("statement-timeout=5", Some("--statement-timeout"), true),
        ("timezone=Asia/Shanghai", Some("time_zone"), true),
        ("timezone=utc", None, true),
        ("plan_cache_mode=auto", Some("remove it"), false),
        ("tcp_keepalives_idle=5", Some("remove it"), false),
    ] {
        let url = DatabaseUrl::parse(&format!("postgres://u:p@a/d?options=--{setting}").into()).unwrap();

        match Connector::new(&url, Purpose::Shop, STATEMENT_TIMEOUT) {
            Ok(_) => assert_eq!(advice, None, "{setting}"),
            Err(error) => assert!(error.to_string().contains(advice.unwrap()), "{error}"),
        }
        assert_eq!(Connector::external(&url).is_ok(), suits_shop, "{setting}");
    }
}
