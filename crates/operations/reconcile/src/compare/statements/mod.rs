//! Reads the statements from files or gateways into the join.

mod empty_days;
mod plan;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use gateway_statements::{Contents, Period, Row, RowSender, Summary};
use support::both;
use time::OffsetDateTime;
use tokio::sync::mpsc;

use self::empty_days::EmptyDays;
pub(super) use self::plan::Plan;
use super::coverage::{Coverage, Rows};
use super::file_accounts::{FileAccounts, Owner, Owners};
use super::join::Join;
use super::request::{Progress, Reconciliation, Statements};
use crate::error::ReconcileError;
use crate::inputs::{Account, StatementError};
use crate::report::{Gap, GapKind};

/// Number of failed downloads in a row after which an account's other periods are skipped.
const FAILURES_MAX: usize = 3;

/// Adds the rows of all complete statements to the join, and a gap for every other statement.
pub(super) async fn read(
    request: &Reconciliation<'_>,
    join: &mut Join,
    gaps: &mut Vec<Gap>,
) -> Result<Coverage, ReconcileError> {
    let mut reader = Reader {
        request,
        join,
        gaps,
        coverage: Coverage::new(request.now),
    };

    match &request.statements {
        Statements::Files(paths, accounts) => {
            reader.read_files(paths, accounts).await?;
        }
        Statements::Download { since, until } => {
            for account in request.accounts {
                reader.download_all(&**account, *since, *until).await?;
            }
        }
    }

    Ok(reader.coverage)
}

/// Runs a source of rows, and passes each batch to `consume`.
pub(super) async fn receive<F: Future, E>(
    source: impl FnOnce(RowSender) -> F,
    mut consume: impl FnMut(Vec<Row>) -> Result<(), E>,
) -> Result<F::Output, E> {
    let (sender, mut receiver) = mpsc::channel(2);
    let consumer = async move {
        while let Some(rows) = receiver.recv().await {
            consume(rows)?;
        }
        Ok(())
    };

    let (output, consumed) = tokio::join!(source(sender), consumer);
    consumed.map(|()| output)
}

struct Reader<'a> {
    request: &'a Reconciliation<'a>,
    join: &'a mut Join,
    gaps: &'a mut Vec<Gap>,
    coverage: Coverage,
}

impl Reader<'_> {
    async fn read_files(&mut self, paths: &[PathBuf], accounts: &FileAccounts) -> Result<(), ReconcileError> {
        let mut empty_days = EmptyDays::default();
        let mut has_balance_refunds = false;

        for path in paths {
            for summary in self.read_file(path, accounts).await? {
                empty_days.observe(path, &summary);
                has_balance_refunds |= summary.contents == Contents::BalanceRefunds;
                self.add_file_summary(path, summary, accounts)?;
            }
        }

        for (path, summary, gap) in empty_days.finish(accounts) {
            self.add_gap(gap);
            self.add_file_summary(&path, summary, accounts)?;
        }

        self.note_partial_contents(has_balance_refunds);
        Ok(())
    }

    async fn read_file(&mut self, path: &Path, accounts: &FileAccounts) -> Result<Vec<Summary>, ReconcileError> {
        let mut owners = Owners::new(path, accounts);
        let name = path.to_string_lossy().into_owned();

        let source = |rows| async move { gateway_statements::read_file(File::open(path)?, name, rows).await };
        let summaries = receive(source, |rows| self.add_file_rows(rows, &mut owners)).await?;

        summaries.map_err(|error| ReconcileError::File {
            path: path.to_owned(),
            error,
        })
    }

    fn add_file_summary(
        &mut self,
        path: &Path,
        mut summary: Summary,
        accounts: &FileAccounts,
    ) -> Result<(), ReconcileError> {
        if summary.doubt.is_none() && summary.periods.is_empty() {
            return Ok(());
        }

        // A statement without rows names no merchant.
        if summary.merchants.is_empty() {
            summary.merchants.insert(None);
        }

        let mut owners = Owners::new(path, accounts);
        for merchant in &summary.merchants {
            let owner = owners.of(&summary.gateway, *merchant)?;
            if let Owner::Assumed(gateway) = owner {
                self.coverage.assumed.insert(gateway.clone(), path.to_owned());
            }
            for gateway in owner.gateways() {
                self.add_summary(gateway, &summary);
            }
        }
        Ok(())
    }

    /// Adds each row once for every account that it may belong to. Its group merges the copies.
    fn add_file_rows(&mut self, rows: Vec<Row>, owners: &mut Owners<'_>) -> Result<(), ReconcileError> {
        for row in rows {
            let gateways = owners.of(&row.gateway, row.merchant)?.gateways();
            for (row, gateway) in std::iter::repeat_n(row, gateways.len()).zip(gateways) {
                self.join.add_row(row, gateway, None)?;
            }
        }

        (self.request.progress)(Progress::Rows(self.join.rows() as u64));
        Ok(())
    }

    /// Adds a gap for each gateway whose files have only refunds for some time, since these cannot show a difference.
    fn note_partial_contents(&mut self, has_balance_refunds: bool) {
        let reason = both!(
            "a statement lists only refunds; add that of the payments",
            "有账单只列出退款；请加入付款的账单",
        );

        if has_balance_refunds && self.coverage.span().is_none() {
            self.add_gap(Gap::new(GapKind::Doubt, reason.clone()));
        }
        for (gateway, periods) in self.coverage.periods() {
            if self.coverage.of(&gateway, Rows::Payments) != periods {
                self.add_gap(Gap::new(GapKind::Doubt, reason.clone()).at(&gateway));
            }
        }
    }

    async fn download_all(
        &mut self,
        account: &dyn Account,
        since: OffsetDateTime,
        until: Option<OffsetDateTime>,
    ) -> io::Result<()> {
        let name = account.name();
        let Some(schedule) = account.schedule() else {
            let reason = both!("this gateway has no statements", "该支付网关不提供账单");
            self.add_gap(Gap::new(GapKind::OutOfScope, reason).at(name));
            return Ok(());
        };

        let plan = Plan::new(schedule, since, until, self.request.now);
        let gap = |kind, reason, period| Gap::new(kind, reason).at(name).during(period);

        if let Some(period) = plan.expired {
            let reason = both!(
                "the statements are too old to download; export them from the merchant portal",
                "账单过旧，已无法下载；请从商户平台导出"
            );
            self.add_gap(gap(GapKind::Expired, reason, period));
        }

        let mut failures = 0;
        for period in plan.periods {
            if failures == FAILURES_MAX {
                self.coverage.distrust(account.gateway(), period);
                let reason = both!(
                    "skipped, because the previous downloads failed",
                    "因之前的下载失败而跳过"
                );
                self.add_gap(gap(GapKind::Failed, reason, period));
                continue;
            }

            match self.download(account, period).await? {
                Some(StatementError::Gateway(_)) => failures += 1,
                Some(StatementError::Limited(_)) => failures = FAILURES_MAX,
                _ => failures = 0,
            }
        }

        if let Some(period) = plan.not_due {
            let reason = both!("the statement is not due yet", "尚未到出账单的时间");
            self.add_gap(gap(GapKind::OutOfScope, reason, period));
        }
        Ok(())
    }

    /// Reads one statement, and returns its error.
    async fn download(&mut self, account: &dyn Account, period: Period) -> io::Result<Option<StatementError>> {
        let name = account.name();
        let checkpoint = self.join.checkpoint();
        (self.request.progress)(Progress::Download(name, period));

        let source = |rows| account.statement(period, rows);
        let result = receive(source, |rows| self.add_rows(rows, account)).await?;

        match &result {
            Ok(summary) => self.add_summary(account.gateway(), summary),
            Err(error) => {
                self.join.discard_rows_since(checkpoint);
                self.coverage.distrust(account.gateway(), period);
                self.add_gap(failure_gap(error).at(name).during(period));
            }
        }
        Ok(result.err())
    }

    fn add_rows(&mut self, rows: Vec<Row>, account: &dyn Account) -> io::Result<()> {
        for row in rows {
            self.join.add_row(row, account.gateway(), Some(account.name()))?;
        }

        (self.request.progress)(Progress::Rows(self.join.rows() as u64));
        Ok(())
    }

    fn add_summary(&mut self, gateway: &str, summary: &Summary) {
        self.coverage.add(gateway, summary);

        if let Some(doubt) = &summary.doubt {
            self.add_gap(Gap::new(GapKind::Doubt, doubt.clone()).at(gateway));
        }
        if let Some(limitation) = &summary.limitation {
            self.add_gap(Gap::new(GapKind::OutOfScope, limitation.clone()).at(gateway));
        }
        if let (true, [period]) = (summary.is_assumed_empty, &summary.periods[..]) {
            let reason = both!(
                "the gateway has no statement, which is taken to mean that there were no trades",
                "支付网关没有账单，视为没有交易"
            );
            self.add_gap(Gap::new(GapKind::OutOfScope, reason).at(gateway).during(*period));
        }
        if let count @ 1.. = summary.pending_payments {
            let reason = both!(
                "payments that have not succeeded or failed yet: {count}",
                "尚无结果的付款：{count} 笔"
            );
            self.gaps.push(Gap {
                period: summary.periods.first().copied(),
                ..Gap::new(GapKind::Pending, reason).at(gateway)
            });
        }
    }

    /// Adds a new gap, or extends the previous one if it has the same cause.
    fn add_gap(&mut self, gap: Gap) {
        if self.gaps.contains(&gap) {
            return;
        }

        let has_same_cause =
            |last: &&mut Gap| (last.kind, &last.gateway, &last.reason) == (gap.kind, &gap.gateway, &gap.reason);
        let previous = self.gaps.last_mut().filter(has_same_cause);

        match (previous.map(|last| &mut last.period), gap.period) {
            (Some(Some(previous)), Some(next)) if previous.until == next.since => previous.until = next.until,
            _ => self.gaps.push(gap),
        }
    }
}

fn failure_gap(error: &StatementError) -> Gap {
    match error {
        StatementError::NotReady => Gap::new(GapKind::NotReady, both!("{error}", "账单尚未生成")),
        StatementError::Limited(code) => Gap::new(
            GapKind::Failed,
            both!("{error}", "支付网关限制了账单请求的频率（{code}）；请几分钟后重试"),
        ),
        StatementError::Invalid(_) | StatementError::Gateway(_) => {
            Gap::new(GapKind::Failed, both!("{error}", "下载失败：{error}"))
        }
    }
}
