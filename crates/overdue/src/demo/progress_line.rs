use std::convert::Infallible;
use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};

use shop::Counts;

use crate::failure::Failure;
use crate::output::{print, show_status};

/// Time between two lines if the output is not a terminal.
const LINE_EVERY: Duration = Duration::from_secs(5);

/// Shows the progress of the demo until it is dropped. A terminal shows one line that changes; a file gets a new line
/// every few seconds.
pub(super) async fn show_progress(counts: impl AsyncFn() -> Result<Counts, Failure>) -> Result<Infallible, Failure> {
    let mut printed_at = Instant::now();
    loop {
        let line = line(counts().await?);
        show_status(&line);
        if !stderr().is_terminal() && printed_at.elapsed() >= LINE_EVERY {
            print(line);
            printed_at = Instant::now();
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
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
    format!("{orders} orders: {pending} pending, {paid} paid, {cancelled} cancelled, {closed} closed")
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
