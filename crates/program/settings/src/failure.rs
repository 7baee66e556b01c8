//! `Failure`, the error that every command returns to `main`, and the exit code for each error of the other crates.

use std::fmt::{self, Display};
use std::process::ExitCode;
use std::time::Duration;

use broker::{BrokerError, ManagementError, PublishError};
use connector::{ConnectorError, ErrorKind};
use database::{DatabaseError, SchemaError, means_busy};
use doctor::DoctorError;
use gateway_clients::config::ConfigError;
use helpdesk::HelpdeskError;
use order_actions::ChangeError;
use reconcile::ReconcileError;
use shop::{OrderError, SqlError};
use store::StoreError;
use terminal::output::{escape, print_error, run_within};
use worker::CheckError;

/// Maximum time for writing the error message. The write blocks if standard error is a full pipe, and the process must
/// still exit.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Error of a command, with its exit code.
#[derive(Debug)]
pub struct Failure {
    kind: Kind,
    /// True if a server is temporarily unavailable, so that a retry may succeed.
    is_outage: bool,
    message: String,
}

/// Exit codes other than 0. `EXIT_CODES` describes them to users.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A check failed, or an order was rejected.
    Negative = 1,
    /// A setting is invalid. clap exits with this code, too.
    Settings = 2,
    /// A server cannot be reached, or denied access.
    Unreachable = 3,
    /// The schema or the topology does not fit this version.
    Mismatch = 4,
    /// The process was stopped before its work was finished, or a comparison or check reached no conclusion.
    Unfinished = 5,
    /// Any other error.
    Other = 10,
}

/// The part of `--help` that explains the exit codes.
pub const EXIT_CODES: &str = "Exit codes:
  0  success
  1  a check failed, or an order or an ID was rejected
  2  a setting or an argument is invalid
  3  a server denied access or cannot be reached; `run` waits for servers that cannot be reached
  4  schema or topology does not match this version, or another deployment owns the virtual host
  5  the shutdown timeout expired (unfinished messages are delivered again),
     `shop compare`, `shop test-hook`, `order check` or `reconcile` reached no conclusion,
     or `resume` found an order locked
 10  any other error";

impl Failure {
    /// Creates a failure that a retry does not resolve.
    pub fn new(kind: Kind, message: impl Display) -> Self {
        Self {
            kind,
            is_outage: false,
            message: message.to_string(),
        }
    }

    /// Creates the failure of a check, or for a rejected order.
    pub fn negative(message: impl Display) -> Self {
        Self::new(Kind::Negative, message)
    }

    /// Creates the failure for an invalid setting.
    pub fn settings(message: impl Display) -> Self {
        Self::new(Kind::Settings, message)
    }

    /// Creates a failure that has no exit code of its own.
    pub fn other(message: impl Display) -> Self {
        Self::new(Kind::Other, message)
    }

    /// Creates the failure for a server that is temporarily unavailable.
    pub fn outage(message: impl Display) -> Self {
        Self {
            is_outage: true,
            ..Self::new(Kind::Unreachable, message)
        }
    }

    /// Creates the failure of a process that received a signal to stop while it was still starting.
    pub fn stopped() -> Self {
        Self::new(Kind::Unfinished, "stopped before the start")
    }

    /// Creates a failure without a message, for a command whose output already ends with the reason.
    pub fn silent(kind: Kind) -> Self {
        Self::new(kind, "")
    }

    /// Adds a line with advice to the message.
    pub fn with_advice(self, advice: &str) -> Self {
        Self {
            message: format!("{self}\n{advice}"),
            ..self
        }
    }

    /// Returns true if a server cannot be reached, or denied access.
    pub fn is_unreachable(&self) -> bool {
        self.kind == Kind::Unreachable
    }

    /// Returns true if a server is temporarily unavailable, so that a retry may succeed.
    pub fn is_outage(&self) -> bool {
        self.is_outage
    }

    /// Returns true if a request to stop has interrupted the work.
    pub fn is_stop(&self) -> bool {
        self.kind == Kind::Unfinished
    }

    /// Prints the error message and returns the exit code.
    pub fn report(self) -> ExitCode {
        if !self.message.is_empty() {
            run_within(REPORT_TIMEOUT, move || print_error(&self.message));
        }
        ExitCode::from(self.kind as u8)
    }
}

impl Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<anyhow::Error> for Failure {
    fn from(error: anyhow::Error) -> Self {
        Self::other(error)
    }
}

impl From<BrokerError> for Failure {
    fn from(error: BrokerError) -> Self {
        let kind = match error {
            BrokerError::BadUrl(_) | BrokerError::BadCertificates { .. } => Kind::Settings,
            BrokerError::Topology(_) | BrokerError::QueueLimit(_) => Kind::Mismatch,
            BrokerError::Timeout { .. }
            | BrokerError::Unreachable { .. }
            | BrokerError::ChannelClosed { .. }
            | BrokerError::NotTrusted { .. }
            | BrokerError::Blocked
            | BrokerError::ConnectionLimit(_)
            | BrokerError::AccessRefused(_) => Kind::Unreachable,
            BrokerError::QueueNotStarted(_) | BrokerError::Protocol(_) => Kind::Other,
        };

        Self {
            is_outage: error.is_outage(),
            ..Self::new(kind, error)
        }
    }
}

impl From<ManagementError> for Failure {
    fn from(error: ManagementError) -> Self {
        let kind = if matches!(error, ManagementError::BadUrl(_)) {
            Kind::Settings
        } else {
            Kind::Unreachable
        };

        Self::new(kind, error)
    }
}

impl From<PublishError> for Failure {
    fn from(error: PublishError) -> Self {
        match error {
            PublishError::Broker(error) => error.into(),
            PublishError::Unroutable(_) => Self::new(Kind::Mismatch, error),
            PublishError::Rejected | PublishError::Unconfirmed(_) | PublishError::Unsent(_) | PublishError::Blocked => {
                Self::new(Kind::Unreachable, error)
            }
        }
    }
}

impl From<SchemaError> for Failure {
    fn from(error: SchemaError) -> Self {
        match &error {
            SchemaError::Database(cause) => Self {
                is_outage: is_outage(cause),
                ..Self::new(Kind::Unreachable, &error)
            },
            _ => Self::new(Kind::Mismatch, error),
        }
    }
}

impl From<OrderError> for Failure {
    fn from(error: OrderError) -> Self {
        match error {
            OrderError::Database(error) => error.into(),
            error => Self::new(Kind::Negative, error),
        }
    }
}

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Self {
        let message = doctor::describe_sql_error(&error);
        let is_outage = is_outage(&error);
        let Some(server_error) = error.as_database_error() else {
            return Self {
                is_outage,
                ..Self::new(Kind::Unreachable, message)
            };
        };

        match server_error.code().as_deref() {
            // A privilege is missing.
            Some("42501") => Self::new(Kind::Unreachable, message),
            // Overdue's SQL functions raise these with a message for users: an invalid timer (OV004), a view with two
            // rows for one key (OV006), unwritten stock (OV008).
            Some("OV004" | "OV006" | "OV008") => Self::negative(server_error.message()),
            // A dry run rejects the change.
            Some("OV007") => Self::negative(store::sql::WATCHING),
            _ => Self {
                is_outage,
                ..Self::other(message)
            },
        }
    }
}

/// Returns true if the connection broke, or the server cannot execute the statement now.
fn is_outage(error: &SqlError) -> bool {
    match error.as_database_error() {
        Some(server_error) => server_error.code().is_some_and(|code| means_busy(&code)),
        None => matches!(
            error,
            SqlError::Io(_) | SqlError::PoolTimedOut | SqlError::WorkerCrashed
        ),
    }
}

impl From<DatabaseError> for Failure {
    fn from(error: DatabaseError) -> Self {
        match error {
            DatabaseError::BadUrl(_) | DatabaseError::BadCertificates { .. } | DatabaseError::SharedSessions { .. } => {
                Self::settings(error)
            }
            DatabaseError::Unreachable { .. } => Self::outage(error),
            DatabaseError::Rejected { .. } | DatabaseError::HiddenRows(_) => Self::new(Kind::Unreachable, error),
        }
    }
}

impl From<worker::BulkError> for Failure {
    fn from(error: worker::BulkError) -> Self {
        match error {
            worker::BulkError::Store(error) => error.into(),
            worker::BulkError::Broker(error) => error.into(),
            stopped @ worker::BulkError::Stopped => Self::new(Kind::Unfinished, stopped),
        }
    }
}

impl From<ConnectorError> for Failure {
    /// A mistake in the shop file or the URL is an invalid setting. Denied access and all other errors count as an
    /// unreachable server.
    fn from(error: ConnectorError) -> Self {
        let kind = match error.kind {
            ErrorKind::Misconfigured if !error.is_access_denied => Kind::Settings,
            _ => Kind::Unreachable,
        };

        Self::new(kind, error)
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Watching => Self::negative(error),
            StoreError::Unavailable(_) | StoreError::Busy(_) | StoreError::Slow(_) => Self::outage(error),
            StoreError::Misconfigured(_) | StoreError::Rejected(_) => Self::new(Kind::Unreachable, error),
        }
    }
}

impl From<HelpdeskError> for Failure {
    fn from(error: HelpdeskError) -> Self {
        match error {
            HelpdeskError::Store(error) => error.into(),
            HelpdeskError::Order(error) => error.into(),
        }
    }
}

impl From<ChangeError> for Failure {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Rejected(reason) => Self::negative(escape(&reason.to_string())),
            ChangeError::Order(error) => error.into(),
            ChangeError::Read(error) => error.into(),
            ChangeError::Connection(error) => error.into(),
        }
    }
}

impl From<CheckError> for Failure {
    fn from(error: CheckError) -> Self {
        match error {
            CheckError::UnknownOrder(_) | CheckError::Invalid(..) => Self::negative(error),
            CheckError::Busy(..) => Self::new(Kind::Unfinished, error),
            CheckError::Store(error) => error.into(),
        }
    }
}

impl From<ReconcileError> for Failure {
    fn from(error: ReconcileError) -> Self {
        match error {
            ReconcileError::File { .. } | ReconcileError::Account { .. } => Self::settings(escape(&error.to_string())),
            ReconcileError::Shop(error) => error.into(),
            ReconcileError::Store(error) => error.into(),
            ReconcileError::TemporaryFile(_) => Self::other(error),
        }
    }
}

impl From<DoctorError> for Failure {
    fn from(error: DoctorError) -> Self {
        match error {
            DoctorError::CopiedDatabase(message) => Self::settings(message),
            DoctorError::ForeignVhost(message) => Self::new(Kind::Mismatch, message),
            DoctorError::CannotMark(message) => Self::negative(message),
            DoctorError::Broker(error) => error.into(),
            DoctorError::Database(error) => error.into(),
            DoctorError::Sql(error) => error.into(),
            DoctorError::Store(error) => error.into(),
        }
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        Self::settings(error)
    }
}
