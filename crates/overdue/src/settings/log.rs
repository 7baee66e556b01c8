//! Settings of logs and traces, which `telemetry.rs` applies. `env.rs` describes the variables.

use clap::{Args, ValueEnum};
use url::Url;

use super::env::{self, ArgExt as _};

#[derive(Debug, Args)]
pub(crate) struct LogSettings {
    #[arg(long = "log", variable = env::OVERDUE_LOG, default_value = "info", global = true, value_name = "FILTER")]
    pub(crate) filter: String,
    #[arg(long = "log-format", variable = env::OVERDUE_LOG_FORMAT, default_value = "text", global = true)]
    pub(crate) format: LogFormat,
    /// Maximum number of log lines that are buffered while standard error is not read. Further lines are dropped and
    /// counted, so that logging never blocks
    #[arg(long = "log-lines-max", default_value_t = 16_384, global = true, hide = true)]
    pub(crate) lines_max: usize,
    #[arg(long, variable = env::OVERDUE_OTLP_ENDPOINT, global = true, value_name = "URL")]
    pub(crate) otlp_endpoint: Option<Url>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum LogFormat {
    /// Readable text
    Text,
    /// One JSON object per line
    Json,
}
