//! Logins to the database of another application, with the same URLs, TLS and failover as for Overdue's own.

use sqlx::PgConnection;
use support::boxed;

use crate::connector::Connector;
use crate::session::Target;
use crate::sqlx_pool::SqlxManager;
use crate::text_query::TextQuery as _;
use crate::tokio_pool::TokioManager;
use crate::{DatabaseError, DatabaseUrl};

/// Source of connections to which no session setting has been applied.
pub struct ExternalDatabase {
    url: DatabaseUrl,
    connector: Connector,
    manager: SqlxManager,
}

impl ExternalDatabase {
    /// Reads the URL's certificates, without connecting.
    pub fn new(url: DatabaseUrl) -> Result<Self, DatabaseError> {
        let connector = Connector::external(&url)?;
        Ok(Self {
            url,
            manager: SqlxManager::new(connector.clone())?,
            connector,
        })
    }

    /// Returns a source that accepts a user with `default_transaction_read_only`. It still rejects a standby.
    pub fn for_reads(&self) -> Result<Self, DatabaseError> {
        self.reading_from(Target::PrimaryForReads)
    }

    /// As [`Self::for_reads`], but also accepts a standby.
    pub fn for_reports(&self) -> Result<Self, DatabaseError> {
        self.reading_from(Target::Any)
    }

    fn reading_from(&self, target: Target) -> Result<Self, DatabaseError> {
        let connector = self.connector.for_reads(target);
        Ok(Self {
            url: self.url.clone(),
            manager: SqlxManager::new(connector.clone())?,
            connector,
        })
    }

    /// Returns hosts, ports and database, for messages.
    pub fn address(&self) -> String {
        format!("{}/{}", self.url.address(), self.name())
    }

    /// Returns the name of the database.
    pub fn name(&self) -> &str {
        &self.url.database
    }

    /// Returns the URL's session settings, which the caller must apply.
    pub fn settings(&self) -> &[(String, String)] {
        &self.url.settings
    }

    /// Connects to the first suitable server.
    #[boxed]
    pub async fn connect(&self) -> Result<PgConnection, DatabaseError> {
        Ok(self.connector.connect(&self.manager).await?.into_inner())
    }

    /// Returns the time zone of the URL, or else the one that new sessions get.
    pub async fn default_time_zone(&self) -> Result<String, DatabaseError> {
        if let Some((_, zone)) = self
            .settings()
            .iter()
            .rfind(|(name, _)| name.eq_ignore_ascii_case("TimeZone"))
        {
            return Ok(zone.clone());
        }

        // The other driver is needed, because sqlx logs in with UTC.
        let manager = TokioManager::new(self.connector.clone())?;
        let mut connection = self.connector.connect(&manager).await?;

        match connection.query_text("show timezone").await {
            Ok(rows) => Ok(rows.into_iter().flatten().flatten().collect()),
            Err(failure) => Err(DatabaseError::Unreachable {
                address: self.url.address(),
                reason: failure.reason,
            }),
        }
    }
}
