//! The database server's clock, against which deadlines are measured.

use std::time::Instant;

use sqlx::PgConnection;
use time::OffsetDateTime;

/// Time of a server, advanced by this machine's monotonic clock. The time left until a deadline must not depend on the
/// difference between two machines' clocks.
#[derive(Debug, Clone, Copy)]
pub struct ServerTime {
    /// Time that the server has reported.
    reported: OffsetDateTime,
    /// Moment on this machine at which `reported` was received.
    received_at: Instant,
}

impl ServerTime {
    /// Starts from the server's current time.
    #[must_use]
    pub fn from(reported: OffsetDateTime) -> Self {
        Self {
            reported,
            received_at: Instant::now(),
        }
    }

    /// Returns the server's current time.
    #[must_use]
    pub fn now(self) -> OffsetDateTime {
        self.reported + self.received_at.elapsed()
    }
}

/// Queries the server's current time.
pub async fn read_clock(connection: &mut PgConnection) -> Result<OffsetDateTime, sqlx::Error> {
    sqlx::query_scalar("select clock_timestamp()")
        .fetch_one(connection)
        .await
}
