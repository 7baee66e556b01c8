//! Sets up logs and traces. Log lines pass through a bounded queue to a thread that writes them to standard error, so
//! that logging never blocks; if the queue is full, lines are dropped. Lines are counted on both sides of the queue, so
//! that the program can wait for the last ones before it exits.

use std::io::{self, IsTerminal, Stderr, Write, stderr};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use settings::failure::Failure;
use settings::{LogFormat, LogSettings};
use tracing_appender::non_blocking::{ErrorCounter, NonBlocking, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::filter::Directive;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer};

use crate::log_filter::log_filter;

/// Maximum time for writing the last lines of the log, because standard error may be blocked.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Guard of the thread that writes the log: the thread ends when the guard is dropped.
static WRITER: OnceLock<WorkerGuard> = OnceLock::new();

/// Number of log lines that were dropped because the queue was full.
static DROPPED: OnceLock<ErrorCounter> = OnceLock::new();

/// Number of log lines that were handed to the queue, including the dropped ones.
static LOGGED: AtomicU64 = AtomicU64::new(0);
/// Number of log lines that have left the queue for standard error.
static WRITTEN: AtomicU64 = AtomicU64::new(0);

/// Queue to the thread that writes the log. Counts the lines that enter it.
#[derive(Clone)]
struct LogQueue(NonBlocking);

/// Standard error. Counts the lines that were written to it in `write_all`, which the thread calls once per line.
struct LogOutput(Stderr);

impl Write for LogQueue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        LOGGED.fetch_add(1, Ordering::Relaxed);
        self.0.write(line)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl Write for LogOutput {
    fn write(&mut self, part: &[u8]) -> io::Result<usize> {
        self.0.write(part)
    }

    fn write_all(&mut self, line: &[u8]) -> io::Result<()> {
        let result = self.0.write_all(line);
        WRITTEN.fetch_add(1, Ordering::Relaxed);
        result
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Returns the number of log lines that were dropped because standard error was blocked.
pub(crate) fn dropped_lines() -> u64 {
    DROPPED.get().map_or(0, |dropped| dropped.dropped_lines() as u64)
}

/// Waits until all lines of the log are written, for at most `FLUSH_TIMEOUT`.
pub(crate) fn write_last_lines() {
    let until = Instant::now() + FLUSH_TIMEOUT;
    let is_written = || WRITTEN.load(Ordering::Relaxed) + dropped_lines() >= LOGGED.load(Ordering::Relaxed);

    while !is_written() && Instant::now() < until {
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Sends panics to the log. The default hook writes to standard error directly, which may block.
pub fn log_panics() {
    std::panic::set_hook(Box::new(|panic| {
        tracing::error!(backtrace = %std::backtrace::Backtrace::force_capture(), "{panic}");
        // A panic of the main thread ends the program, and with it the thread that writes the log.
        if std::thread::current().name() == Some("main") {
            write_last_lines();
        }
    }));
}

/// Exporter of traces. Keep it until the program ends, and call `finish` to send the remaining traces.
pub struct Telemetry {
    #[cfg(feature = "otel")]
    traces: Option<opentelemetry_sdk::trace::SdkTracerProvider>,
}

/// Starts logs and traces.
///
/// Logs go to standard error, because standard output has the results of commands. `quiet` replaces the default filter
/// by one for warnings. Traces go to the collector, if the settings name one.
pub fn init(settings: &LogSettings, quiet: bool) -> Result<Telemetry, Failure> {
    let directives = if quiet && settings.filter == "info" {
        "warn"
    } else {
        settings.filter.as_str()
    };
    let (filter, ignored) = build_filter(directives);

    let writer = start_log_thread(settings.lines_max);
    let log_layer = tracing_subscriber::fmt::layer()
        .with_writer(move || writer.clone())
        .log_internal_errors(false)
        .with_ansi(stderr().is_terminal());
    let log_layer = match settings.format {
        LogFormat::Text => log_layer.with_filter(filter).boxed(),
        LogFormat::Json => log_layer.json().with_filter(filter).boxed(),
    };

    let registry = tracing_subscriber::registry().with(log_layer);
    #[cfg(feature = "otel")]
    let traces = settings.otlp_endpoint.as_ref().map(provider).transpose()?;
    #[cfg(feature = "otel")]
    let registry = registry.with(traces.as_ref().map(|traces| {
        use opentelemetry::trace::TracerProvider;
        let own_spans = tracing_subscriber::filter::filter_fn(|metadata| metadata.target() == trace::TARGET);
        tracing_opentelemetry::layer()
            .with_tracer(traces.tracer("overdue"))
            .with_filter(own_spans)
    }));
    registry.init();

    if !ignored.is_empty() {
        let ignored = ignored.join(",");
        let advice = "use off, error, warn, info, debug or trace, or a filter such as info,overdue_worker=debug";
        tracing::warn!(
            ignored,
            advice,
            "a part of the log filter (--log, OVERDUE_LOG) is invalid and ignored"
        );
    }

    if !cfg!(feature = "otel") && settings.otlp_endpoint.is_some() {
        let advice =
            "this build cannot export traces: build it with `--features overdue/otel`, or omit --otlp-endpoint";
        return Err(Failure::settings(advice));
    }

    Ok(Telemetry {
        #[cfg(feature = "otel")]
        traces,
    })
}

/// Returns the log filter, with noisy libraries silenced, and the invalid directives that it ignores.
fn build_filter(directives: &str) -> (EnvFilter, Vec<String>) {
    // A directive for a module of lapin would take precedence over `lapin=off` below.
    let allowed: Vec<&str> = directives
        .split(',')
        .filter(|directive| !directive.trim_start().starts_with("lapin"))
        .collect();
    let (filter, ignored) = log_filter(&allowed.join(","));

    let overrides = [
        // lapin logs whole messages with their bodies at WARN, and at ERROR repeats errors that it returns.
        "lapin=off",
        // sqlx logs statements below WARN.
        "sqlx=warn",
        // The spans of traces are exported, not logged.
        "overdue::trace=off",
        "opentelemetry=off",
    ];
    let filter = overrides
        .into_iter()
        .flat_map(str::parse::<Directive>)
        .fold(filter, EnvFilter::add_directive);

    (filter, ignored)
}

/// Starts the thread that writes the log, and returns its queue.
fn start_log_thread(lines_max: usize) -> LogQueue {
    let (writer, guard) = NonBlockingBuilder::default()
        .buffered_lines_limit(lines_max)
        .thread_name("log")
        .finish(LogOutput(stderr()));

    let _ = DROPPED.set(writer.error_counter());
    let _ = WRITER.set(guard);
    LogQueue(writer)
}

#[cfg(feature = "otel")]
fn provider(endpoint: &url::Url) -> Result<opentelemetry_sdk::trace::SdkTracerProvider, Failure> {
    use opentelemetry_otlp::{Protocol, WithExportConfig, WithHttpConfig};

    let invalid = |error: &dyn std::fmt::Display| Failure::settings(format!("--otlp-endpoint is invalid: {error}"));

    // A blocking client can only be built on a thread that runs no async tasks.
    let url = endpoint.clone();
    let client = std::thread::spawn(move || network::http::blocking_client_to(&url, Duration::from_secs(10)))
        .join()
        .map_err(|_| invalid(&"no HTTP client"))?
        .map_err(|error| invalid(&error))?;

    let exporter = opentelemetry_otlp::SpanExporter::builder()
        .with_http()
        .with_http_client(client)
        .with_protocol(Protocol::HttpJson)
        .with_endpoint(endpoint.as_str())
        .build()
        .map_err(|error| invalid(&error))?;

    let resource = opentelemetry_sdk::Resource::builder()
        .with_service_name(service_name())
        .build();
    Ok(opentelemetry_sdk::trace::SdkTracerProvider::builder()
        .with_batch_exporter(exporter)
        .with_resource(resource)
        .build())
}

/// Returns the service name from `OTEL_SERVICE_NAME` or `OTEL_RESOURCE_ATTRIBUTES`, or `overdue` if neither has one.
#[cfg(feature = "otel")]
fn service_name() -> opentelemetry::Value {
    use opentelemetry_sdk::resource::{ResourceDetector, SdkProvidedResourceDetector};

    match SdkProvidedResourceDetector.detect().get(&"service.name".into()) {
        // The OpenTelemetry specification defines this prefix for the SDK's fallback.
        Some(name) if !name.as_str().starts_with("unknown_service") => name,
        _ => "overdue".into(),
    }
}

impl Telemetry {
    /// Sends the remaining traces and writes the last lines of the log.
    pub fn finish(self) {
        #[cfg(feature = "otel")]
        if let Some(traces) = self.traces {
            // The error is ignored because the program must end even if the collector cannot be reached.
            let _ = traces.shutdown_with_timeout(Duration::from_secs(3));
        }
        write_last_lines();
    }
}
