//! Translates the URL parameters of other drivers to libpq's: Prisma, JDBC, asyncpg, SQLAlchemy and node-postgres, and
//! the additions of hosting providers. `tls_requests.rs` combines those that concern TLS.

/// Parameters that only tune the pools, caches, time limits, sockets and logs of a driver, in lower case. The
/// paragraphs are for libpq, Prisma, JDBC, Python and Node.js, and other frameworks and providers.
const IGNORED: &str = "
    client_encoding fallback_application_name keepalives keepalives_count keepalives_idle keepalives_interval
    load_balance_hosts max_protocol_version sslcompression tcp_user_timeout

    connection_limit max_connection_lifetime max_idle_connection_lifetime pgbouncer pool_timeout
    single_use_connections socket_timeout statement_cache_size

    adaptivefetch adaptivefetchmaximum adaptivefetchminimum allowencodingchanges applicationname
    assumeminserverversion autosave binarytransfer binarytransferdisable binarytransferenable cancelsignaltimeout
    cleanupsavepoints connecttimeout databasemetadatacachefields databasemetadatacachefieldsmib defaultrowfetchsize
    disablecolumnsanitiser escapesyntaxcallmode groupstartupparameters gssresponsetimeout hideunprivilegedobjects
    hostrecheckseconds loadbalancehosts loggerfile loggerlevel logintimeout logservererrordetail
    logunclosedconnections maxresultbuffer maxsendbuffersize preferquerymode preparedstatementcachequeries
    preparedstatementcachesizemib preparethreshold protocolversion quotereturningidentifiers readonlymode
    receivebuffersize rewritebatchedinserts sendbuffersize sockettimeout sslresponsetimeout stringtype tcpkeepalive
    tcpnodelay unknownlength xmlfactoryfactory

    async_fallback command_timeout connectiontimeoutmillis idle_in_transaction_session_timeout idle_timeout
    idletimeoutmillis keepalive lock_timeout max max_cacheable_statement_size max_cached_statement_lifetime
    prepare_threshold prepared_statement_cache_size query_timeout statement_timeout timeout

    autoreconnect characterencoding charset encoding pool pool_size prepared_statements serverversion supa useunicode
    workaround";

/// Driver that a URL was written for, as far as its scheme reveals it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    /// Plain scheme, which Prisma and node-postgres use too.
    Libpq,
    Jdbc,
    SqlAlchemy,
}

impl Dialect {
    /// Recognizes schemes such as `postgres`, `jdbc:postgresql` and `postgresql+asyncpg`.
    pub(super) fn of_scheme(scheme: &str) -> Option<Self> {
        let scheme = scheme.to_lowercase();
        let (dialect, database) = match (scheme.strip_prefix("jdbc:"), scheme.split_once('+')) {
            (Some(database), _) => (Self::Jdbc, database),
            (None, Some((database, _))) => (Self::SqlAlchemy, database),
            (None, None) => (Self::Libpq, scheme.as_str()),
        };

        matches!(database, "postgres" | "postgresql" | "pgsql" | "postgis").then_some(dialect)
    }
}

/// Returns libpq's form of a parameter, or `None` if it has no effect. `name` is in lower case. An unknown parameter is
/// returned unchanged.
pub(super) fn translate(name: &str, value: String) -> Option<(&str, String)> {
    let lower_value = value.to_lowercase();

    match (name, lower_value.as_str()) {
        ("database", _) => Some(("dbname", value)),
        ("schema", _) => Some(("search_path", format!("\"{}\"", value.replace('"', "\"\"")))),
        ("currentschema", _) => Some(("search_path", value)),
        ("channelbinding", _) => Some(("channel_binding", lower_value)),
        ("sslmode", "no-verify") => Some((name, "require".to_owned())),
        ("sslmode" | "ssl", _) => Some((name, lower_value.replace('_', "-"))),
        ("targetservertype", "primary" | "master") => Some(("target_session_attrs", "primary".to_owned())),
        ("targetservertype", "secondary" | "slave") => Some(("target_session_attrs", "standby".to_owned())),

        // These values allow what Overdue does anyway.
        ("targetservertype", "any" | "preferprimary" | "prefersecondary" | "preferslave")
        | ("gssencmode", "disable" | "allow" | "prefer")
        | ("readonly" | "usessl", "false")
        | ("requiressl" | "gssdelegation", "0")
        | ("ssl_min_protocol_version", "tlsv1" | "tlsv1.1" | "tlsv1.2")
        | ("ssl_max_protocol_version", "tlsv1.3")
        | ("sslcertmode", "allow")
        | ("sslfactory", "org.postgresql.ssl.libpqfactory" | "org.postgresql.ssl.jdbc4.libpqfactory")
        | ("sslnegotiation", "postgres")
        | ("sslsni", "1")
        | ("uselibpqcompat", "true") => None,

        _ if IGNORED.split_whitespace().any(|ignored| ignored == name) => None,
        _ => Some((name, value)),
    }
}

/// Returns advice for a parameter whose name or value is not supported. `name` is in lower case.
pub(super) fn advice(name: &str) -> &'static str {
    match name {
        "sslidentity" | "sslpassword" | "sslpasswordcallback" | "sslcertmode" => {
            "name the client certificate and its unencrypted key as PEM files, with sslcert and sslkey"
        }
        "sslaccept" => "write sslaccept=strict or sslaccept=accept_invalid_certs",
        "sslcrl" | "sslcrldir" => "Overdue reads no revocation lists; remove it if sslmode=verify-full suffices",
        "ssl_min_protocol_version" | "ssl_max_protocol_version" => {
            "Overdue offers TLS 1.2 and 1.3; remove it, and set the limit on the server"
        }
        "require_auth" | "requireauth" => "to enforce SCRAM, write channel_binding=require instead",
        "gssencmode" | "gsslib" | "krbsrvname" | "kerberosservername" | "requirepeer" => {
            "use a password and sslmode=verify-full instead"
        }
        "hostaddr" | "service" | "socketfactory" => "name the server as in postgres://user@host:port/database",
        "targetservertype" => "write targetServerType=primary",
        "readonly" => "remove it, and restrict the user's privileges instead",
        "servertimezone" => "remove it, and set `time_zone` in the shop file",
        _ if name.contains("ssl") => "write sslmode=verify-full instead, with sslrootcert=FILE for a private CA",
        _ => "correct or remove it; docs/reference/configuration.md lists the parameters",
    }
}
