use std::cell::Cell;
use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};

use demo::Progress;
use shop::Counts;
use support::plural::counted;
use terminal::output::{print, show_status};

/// Interval between lines if the output is not a terminal.
const LINE_EVERY: Duration = Duration::from_secs(5);

/// Shows the progress of the demo. A terminal shows one line that changes; a file gets a new line every few seconds.
pub(super) struct ProgressLine {
    printed_at: Cell<Instant>,
}

impl ProgressLine {
    pub(super) fn new() -> Self {
        Self {
            printed_at: Cell::new(Instant::now()),
        }
    }

    pub(super) fn show(&self, progress: Progress) {
        let Progress::Running(counts) = progress else {
            show_status("");
            return;
        };

        let line = line(counts);
        show_status(&line);

        if !stderr().is_terminal() && self.printed_at.get().elapsed() >= LINE_EVERY {
            print(line);
            self.printed_at.set(Instant::now());
        }
    }
}

fn line(counts: Counts) -> String {
    let Counts {
        pending,
        paid,
        cancelled,
        closed,
        ..
    } = counts;
    let orders = pending + paid + cancelled + closed;
    format!(
        "{}: {pending} pending, {paid} paid, {cancelled} cancelled, {closed} closed",
        counted(orders, "order")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_of_the_largest_demo_fits_into_a_line() {
        let counts = Counts {
            pending: 10_000,
            paid: 40_000,
            cancelled: 10_000,
            closed: 40_000,
            refunded: 9_999,
        };

        assert!(line(counts).len() < 80, "{}", line(counts));
    }
}
