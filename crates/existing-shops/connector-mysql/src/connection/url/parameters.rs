//! Query parameters of a URL. Names are compared without case, `-` and `_`, because drivers spell them differently.

use percent_encoding::percent_decode_str;
use shop_file::TimeZone;
use url::Url;

/// Advice for URLs that cannot be read, most often because of their password.
pub(super) const ENCODING_ADVICE: &str =
    "in a password, write @ as %40, : as %3A, / as %2F, # as %23, & as %26 and % as %25";

/// Options that only configure another driver: character sets, pools, timeouts, caches, type conversions and logs.
/// Unlisted names are rejected, because a misspelled or unknown one may be meant to require TLS.
const IGNORED: &str = "
    charset collation encoding characterEncoding characterSetResults connectionCollation useUnicode binary_prefix
    pool pool_size pool_timeout pool_recycle pool_pre_ping max_overflow connection_limit queueLimit waitForConnections
    maxPoolSize minPoolSize checkout_timeout reaping_frequency
    reconnect autoReconnect autoReconnectForPools maxReconnects failOverReadOnly initialTimeout interactiveClient
    timeout connectTimeout socketTimeout readTimeout writeTimeout wait_timeout idle_timeout tcpKeepAlive tcpNoDelay
    cachePrepStmts prepStmtCacheSize prepStmtCacheSqlLimit useServerPrepStmts prepared_statements interpolateParams
    cacheCallableStmts cacheResultSetMetadata cacheServerConfiguration useLocalSessionState useLocalTransactionState
    elideSetAutoCommits maintainTimeStats useCursorFetch defaultFetchSize rewriteBatchedStatements useBulkStmts
    allowMultiQueries multipleStatements multiStatements useAffectedRows autocommit maxAllowedPacket
    compress useCompression local_infile allowLoadLocalInfile allowUrlInLocalInfile autoDeserialize
    zeroDateTimeBehavior tinyInt1isBit transformedBitIsBoolean yearIsDateType jdbcCompliantTruncation parseTime
    useTimezone useLegacyDatetimeCode useJDBCCompliantTimezoneShift forceConnectionTimeZoneToSession preserveInstants
    noDatetimeStringSync sendFractionalSeconds dateStrings supportBigNumbers bigNumberStrings decimalNumbers
    nullCatalogMeansCurrent nullDatabaseMeansCurrent nullNamePatternMatchesAll useInformationSchema databaseTerm
    useOldAliasMetadataBehavior noAccessToProcedureBodies createDatabaseIfNotExist pinGlobalTxToPhysicalConnection
    serverVersion auth_plugin permitMysqlScheme strict sql_mode
    logger profileSQL logSlowQueries queryInterceptors statementInterceptors connectionAttributes program_name";

/// Parameters that have not been taken yet, as they are written.
pub(super) struct Parameters<'a>(Vec<(&'a str, &'a str)>);

impl<'a> Parameters<'a> {
    pub(super) fn of(url: &'a Url) -> Self {
        // A URL from an XML file has `&amp;` between its parameters.
        let pairs = url
            .query()
            .unwrap_or_default()
            .split('&')
            .map(|pair| pair.trim_start_matches("amp;"))
            .filter(|pair| !pair.is_empty());

        Self(pairs.map(|pair| pair.split_once('=').unwrap_or((pair, ""))).collect())
    }

    /// Removes the parameters with any of these names, and returns the last value without decoding it.
    pub(super) fn take_raw(&mut self, names: &[&str]) -> Option<&'a str> {
        self.0
            .extract_if(.., |(name, _)| names.iter().any(|wanted| is_same_name(name, wanted)))
            .last()
            .map(|(_, value)| value)
    }

    /// Removes a parameter, and returns its decoded value.
    pub(super) fn take(&mut self, names: &[&str]) -> Result<Option<String>, String> {
        self.take_raw(names)
            .map(|value| decode(&value.replace('+', " ")))
            .transpose()
    }

    /// Removes a parameter that is true or false.
    pub(super) fn take_flag(&mut self, name: &str) -> Result<Option<bool>, String> {
        match self.take_raw(&[name]).map(str::to_lowercase).as_deref() {
            None => Ok(None),
            Some("true" | "yes" | "on" | "1") => Ok(Some(true)),
            Some("false" | "no" | "off" | "0") => Ok(Some(false)),
            Some(_) => Err(format!("the URL's parameter {name} must be true or false")),
        }
    }

    /// Removes the parameter with the zone in which the shop's driver writes times.
    pub(super) fn take_time_zone(&mut self) -> Result<Option<TimeZone>, String> {
        let Some(zone) = self.take_raw(&["serverTimezone", "connectionTimeZone", "timezone", "loc"]) else {
            return Ok(None);
        };
        if matches!(zone.to_lowercase().as_str(), "local" | "server" | "auto" | "disable") {
            return Ok(None);
        }

        TimeZone::parse(&decode(zone)?)
            .map(Some)
            .map_err(|rule| format!("the URL's time zone (serverTimezone) {rule}"))
    }

    /// Fails if a parameter is left that may matter.
    pub(super) fn reject_unknown(self) -> Result<(), String> {
        let is_ignored = |name: &str| IGNORED.split_whitespace().any(|ignored| is_same_name(name, ignored));

        match self.0.into_iter().find(|(name, _)| !is_ignored(name)) {
            None => Ok(()),
            // The name is not printed, because it may be the rest of a password with `&`.
            Some((_, "")) => Err(format!("the URL has a parameter without a value; {ENCODING_ADVICE}")),
            Some((name, _)) => Err(format!(
                "the URL's parameter {name} is not supported: remove it, and if it concerns TLS, use sslmode and PEM \
                 files in sslrootcert, sslcert and sslkey"
            )),
        }
    }
}

/// Decodes the percent escapes of a part of the URL.
pub(super) fn decode(text: &str) -> Result<String, String> {
    percent_decode_str(text)
        .decode_utf8()
        .map(|text| text.into_owned())
        .map_err(|_| format!("the URL is not UTF-8; {ENCODING_ADVICE}"))
}

fn is_same_name(one: &str, other: &str) -> bool {
    one.replace(['-', '_'], "")
        .eq_ignore_ascii_case(&other.replace(['-', '_'], ""))
}
