//! Progress on standard error. A terminal shows one line that changes; a file gets a new line every few seconds.

use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use reconcile::Progress;
use support::bilingual::Bilingual;
use support::both;
use support::language::Language;
use support::plural::counted;
use terminal::output::{escape, print_to_stderr, show_status};

const STATUS_EVERY: Duration = Duration::from_millis(100);

const LINE_EVERY: Duration = Duration::from_secs(5);

/// Throttled display of the current step.
pub(super) struct ProgressLine {
    language: Language,
    is_terminal: bool,
    shown_at: Mutex<Instant>,
}

impl ProgressLine {
    pub(super) fn new(language: Language) -> Self {
        Self {
            language,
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
            show_status(line(progress).get(self.language));
        } else {
            print_to_stderr(line(progress).get(self.language));
        }
    }
}

fn line(progress: Progress<'_>) -> Bilingual {
    match progress {
        Progress::Download(account, period) => {
            let (account, day) = (escape(account), period.since.date());
            both!("downloading {day} from {account}", "正在从 {account} 下载 {day} 的账单")
        }
        Progress::Rows(count) => {
            let rows = counted(count, "statement row");
            both!("read {rows}", "已读取 {count} 条账单记录")
        }
        Progress::Orders(count) => {
            let orders = counted(count, "order");
            both!("read {orders}", "已读取 {count} 个订单")
        }
        Progress::Checks(count) => {
            let differences = counted(count, "possible difference");
            both!("checked {differences}", "已核实 {count} 处可能的差异")
        }
    }
}
