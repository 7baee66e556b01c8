//! Progress on standard error. A terminal shows one line that changes; a file gets a new line every few seconds.

use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use reconcile::Progress;
use support::plural::counted;
use terminal::output::{escape, print_to_stderr, show_status};

const STATUS_EVERY: Duration = Duration::from_millis(100);

const LINE_EVERY: Duration = Duration::from_secs(5);

/// Throttled display of the current step.
pub(super) struct ProgressLine {
    is_terminal: bool,
    shown_at: Mutex<Instant>,
}

impl ProgressLine {
    pub(super) fn new() -> Self {
        Self {
            is_terminal: stderr().is_terminal(),
            shown_at: Mutex::new(Instant::now()),
        }
    }

    pub(super) fn show(&self, progress: Progress<'_>) {
        let interval = match (self.is_terminal, progress) {
            // A download can take long without another report.
            (true, Progress::Download(..)) => Duration::ZERO,
            (true, _) => STATUS_EVERY,
            (false, _) => LINE_EVERY,
        };

        let mut shown_at = self.shown_at.lock();
        if shown_at.elapsed() < interval {
            return;
        }
        *shown_at = Instant::now();

        if self.is_terminal {
            show_status(line(progress));
        } else {
            print_to_stderr(line(progress));
        }
    }
}

fn line(progress: Progress<'_>) -> String {
    match progress {
        Progress::Download(account, period) => format!("downloading {} from {}", period.since.date(), escape(account)),
        Progress::Rows(count) => format!("read {}", counted(count, "statement row")),
        Progress::Orders(count) => format!("read {}", counted(count, "order")),
        Progress::Checks(count) => format!("checked {}", counted(count, "possible difference")),
    }
}
