use clap::{Args, ValueEnum};
use url::Url;

#[derive(Debug, Args)]
pub(crate) struct LogSettings {
    /// Filter of the log: off, error, warn, info, debug, trace, or levels for modules such as
    /// `info,overdue_worker=debug`
    #[arg(long = "log", env = "OVERDUE_LOG", default_value = "info", global = true, value_name = "FILTER")]
    pub(crate) filter: String,
    /// Format of the log, which is written to standard error
    #[arg(long = "log-format", env = "OVERDUE_LOG_FORMAT", default_value = "text", global = true)]
    pub(crate) format: LogFormat,
    /// Maximum number of log lines that are buffered while standard error is not read. Further lines are dropped and
    /// counted, so that logging never blocks
    #[arg(long = "log-lines-max", default_value_t = 16_384, global = true, hide = true)]
    pub(crate) lines_max: usize,
    /// URL of the collector that receives traces by OTLP over HTTP (JSON): `http://collector:4318/v1/traces`. Needs a
    /// build with the feature `otel`
    #[arg(long = "otlp-endpoint", env = "OVERDUE_OTLP_ENDPOINT", global = true, value_name = "URL")]
    pub(crate) otlp_endpoint: Option<Url>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum LogFormat {
    /// Readable text
    Text,
    /// One JSON object per line
    Json,
}
