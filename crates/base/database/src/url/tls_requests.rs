//! Parameters by which other drivers turn on TLS or the verification of certificates. Together they yield one
//! `sslmode`, which protects at least as well as that driver would.

use super::dialects::Dialect;

/// TLS parameters of a URL other than `sslmode`. Texts are parameters, for error messages.
#[derive(Default)]
pub(super) struct TlsRequests {
    /// Mode that applies if the URL has no `sslmode`.
    default_mode: Option<&'static str>,
    /// Value of `ssl`, unless it turns TLS off.
    ssl: Option<String>,
    needs_tls: Option<String>,
    needs_verification: Option<String>,
    skips_verification: Option<String>,
    /// True if the URL has Prisma's `sslaccept`. Prisma's `sslcert` names the CA instead of a client certificate.
    pub(super) is_prisma: bool,
}

impl TlsRequests {
    /// Adds a parameter, whose `name` is in lower case. Returns false if the name or the value is unknown.
    pub(super) fn add(&mut self, name: &str, value: &str, dialect: Dialect) -> bool {
        let parameter = Some(format!("{name}={value}"));

        match (name, value) {
            ("ssl", "" | "true" | "1") => self.ssl = Some("true".to_owned()),
            ("sslnegotiation", "direct") => {
                self.default_mode = Some("verify-full");
                self.needs_tls = parameter;
            }
            // JDBC still prefers TLS.
            ("ssl", "false" | "0") if dialect == Dialect::Jdbc => {}
            ("ssl", "false" | "0") => self.default_mode = self.default_mode.or(Some("disable")),
            ("ssl", "no-verify") => self.ssl = Some("require".to_owned()),
            // asyncpg's `ssl` takes the values of `sslmode`.
            ("ssl", mode) => self.ssl = Some(mode.to_owned()),
            ("requiressl", "1") => {
                self.default_mode = self.default_mode.or(Some("require"));
                self.needs_tls = parameter;
            }
            ("sslaccept", "strict")
            | ("sslfactory", "org.postgresql.ssl.DefaultJavaSSLFactory")
            | ("uselibpqcompat", "false") => self.needs_verification = parameter,
            ("sslaccept", "accept_invalid_certs") | ("sslfactory", "org.postgresql.ssl.NonValidatingFactory") => {
                self.skips_verification = parameter;
            }
            _ => return false,
        }

        self.is_prisma |= name == "sslaccept";
        true
    }

    /// Returns true if the URL accepts any certificate.
    pub(super) fn skips_verification(&self) -> bool {
        self.skips_verification.is_some()
    }

    /// Combines the parameters with the URL's `sslmode`. An invalid mode is returned unchanged.
    pub(super) fn mode(&self, sslmode: Option<&str>) -> Result<Option<String>, String> {
        if let (Some(needs), Some(skips)) = (&self.needs_verification, &self.skips_verification) {
            return Err(contradiction(needs, skips));
        }

        // `sslmode` takes precedence over `ssl`, as in JDBC.
        match (self.ssl.as_deref(), sslmode) {
            (Some("true"), Some("require" | "verify-ca" | "verify-full")) => {}
            (Some(ssl), Some(mode)) if ssl != mode => {
                warn_of_override(&format!("sslmode={mode}"), &format!("ssl={ssl}"))
            }
            _ => {}
        }

        let (sslmode, default_mode) = match self.ssl.as_deref() {
            Some("true") => (sslmode, Some("verify-full")),
            ssl => (sslmode.or(ssl), self.default_mode),
        };
        let mode = sslmode.or(match default_mode {
            Some("verify-full") if self.skips_verification() => Some("require"),
            mode => mode,
        });
        let opposed = match mode {
            Some("disable") => self.needs_tls.as_ref().or(self.needs_verification.as_ref()),
            Some("allow" | "prefer") => self.needs_tls.as_ref(),
            Some("verify-ca" | "verify-full") => self.skips_verification.as_ref(),
            _ => None,
        };
        if let Some(parameter) = opposed {
            let other = sslmode.map_or_else(|| "ssl=false".to_owned(), |mode| format!("sslmode={mode}"));
            return Err(contradiction(parameter, &other));
        }

        let is_weaker = matches!(mode, None | Some("allow" | "prefer" | "require" | "verify-ca"));
        if is_weaker && self.needs_verification.is_some() {
            return Ok(Some("verify-full".to_owned()));
        }
        Ok(mode.map(str::to_owned))
    }
}

/// Logs that one TLS parameter of a URL takes precedence over another, which may have protected more.
pub(super) fn warn_of_override(applied: &str, ignored: &str) {
    tracing::warn!(
        applied,
        ignored,
        "a database URL has TLS parameters that contradict each other: remove one"
    );
}

/// Returns the error for two parameters that exclude each other.
fn contradiction(first: &str, second: &str) -> String {
    format!("{first} contradicts {second}: keep only one; the safest choice is sslmode=verify-full")
}
