//! Settings of logs and traces, which `telemetry.rs` applies. `env.rs` describes the variables.

use clap::{Args, ValueEnum};
use url::Url;

use crate::env::{self, ArgExt as _};

/// Filter and format of the log, and the export of traces.
#[derive(Debug, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct LogSettings {
    #[arg(long = "log", variable = env::OVERDUE_LOG, default_value = "info", global = true, value_name = "FILTER")]
    pub filter: String,
    #[arg(long = "log-format", variable = env::OVERDUE_LOG_FORMAT, default_value = "text", global = true)]
    pub format: LogFormat,
    /// Maximum number of log lines that are buffered while standard error is not read. Further lines are dropped and
    /// counted, so that logging never blocks
    #[arg(long = "log-lines-max", default_value_t = 16_384, global = true, hide = true)]
    pub lines_max: usize,
    #[arg(long, variable = env::OVERDUE_OTLP_ENDPOINT, global = true, value_name = "URL")]
    pub otlp_endpoint: Option<Url>,
}

/// Format of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Readable text
    Text,
    /// One JSON object per line
    Json,
}
