//! Statements that a gateway offers as one file per day, which WeChat Pay and Alipay call bills.

use gateway_statements::{BEIJING, Contents, Period, RowSender, Schedule, Summary};
use support::bilingual::Bilingual;
use support::both;
use time::{Date, Duration, OffsetDateTime};
use tokio::fs::File;

use crate::gateway::{GatewayError, Pacer, StatementError, call_paced};

/// Result of one attempt to download a bill. `None` means that the gateway reports no bill for the day.
pub(crate) type Download = Result<Option<File>, StatementError>;

/// Pause after a limit on the requests for bills. Alipay asks for a minute.
const LIMIT_PAUSE: std::time::Duration = std::time::Duration::from_secs(61);

const LIMIT_PAUSES_MAX: u32 = 2;

/// The daily bills of one gateway. The times are those of [`Schedule::Daily`].
pub(crate) struct Bills {
    pub(crate) gateway: &'static str,
    pub(crate) ready_after: Duration,
    pub(crate) kept_for: Duration,
    /// Time after the end of a day during which "no bill" may also mean that the bill is late.
    pub(crate) may_be_late_for: Duration,
}

impl Bills {
    pub(crate) fn schedule(&self) -> Schedule {
        Schedule::Daily {
            zone: BEIJING,
            ready_after: self.ready_after,
            kept_for: self.kept_for,
        }
    }

    /// Sends the rows of the day on which the period starts. A retry repeats all of `download`, because URLs expire.
    pub(crate) async fn read<F: Future<Output = Download>>(
        &self,
        period: Period,
        now: OffsetDateTime,
        pacer: &dyn Pacer,
        rows: RowSender,
        download: impl Fn(Date) -> F,
    ) -> Result<Summary, StatementError> {
        let date = period.since.to_offset(BEIJING).date();
        let day = Period::day(date, BEIJING);

        let file = match waiting_out_limits(pacer, || download(date)).await {
            Ok(Some(file)) => file.into_std().await,
            Ok(None) if now - day.until >= self.ready_after => return Ok(self.without_bill(day, now)),
            Ok(None) => return Err(StatementError::NotReady),
            // Gateways reject the current day as an invalid parameter.
            Err(StatementError::Gateway(GatewayError::Misconfigured(_) | GatewayError::Rejected { .. }))
                if now < day.until =>
            {
                return Err(StatementError::NotReady);
            }
            Err(error) => return Err(error),
        };

        let parts = gateway_statements::read_file(file, String::new(), rows)
            .await
            .map_err(|error| StatementError::Invalid(error.for_download()))?;
        if let Some(problem) = self.mismatch(day, &parts) {
            return Err(StatementError::Invalid(format!("the downloaded file {problem}")));
        }

        Ok(self.summary(day, parts.into_iter().find_map(|part| part.doubt)))
    }

    /// Returns the summary of a day whose bill is due, but does not exist.
    fn without_bill(&self, day: Period, now: OffsetDateTime) -> Summary {
        if now - day.until < self.may_be_late_for {
            let date = day.since.date();
            let doubt = both!(
                "there is no statement for {date}, which means no trades or a delay; try again tomorrow",
                "{date} 没有账单，可能是当日无交易，也可能是账单延迟；请明天重试",
            );
            return self.summary(day, Some(doubt));
        }

        Summary {
            is_assumed_empty: self.may_be_late_for.is_positive(),
            ..self.summary(day, None)
        }
    }

    /// Describes how the statements in a file differ from the requested one.
    fn mismatch(&self, day: Period, parts: &[Summary]) -> Option<&'static str> {
        // A bill without rows may have no period, and a row from around midnight adds the adjacent day.
        let covers_day = |period: &Period| period.encloses(day);
        let has_day = |part: &Summary| part.periods.is_empty() || part.periods.iter().any(covers_day);

        if parts.is_empty() || parts.iter().any(|part| part.gateway != self.gateway) {
            Some("is not a statement of this gateway")
        } else if parts.iter().any(|part| part.contents != Contents::All) {
            Some("lists only payments or only refunds")
        } else if !parts.iter().all(has_day) {
            Some("does not cover the requested day")
        } else {
            None
        }
    }

    fn summary(&self, day: Period, doubt: Option<Bilingual>) -> Summary {
        Summary {
            doubt,
            ..Summary::new(self.gateway, vec![day])
        }
    }
}

async fn waiting_out_limits<F: Future<Output = Download>>(pacer: &dyn Pacer, download: impl Fn() -> F) -> Download {
    for _ in 0..LIMIT_PAUSES_MAX {
        match call_paced(pacer, &download).await {
            Err(StatementError::Limited(code)) => {
                tracing::warn!(
                    code,
                    "the gateway limits the requests for statements; waiting for a minute"
                );
                tokio::time::sleep(LIMIT_PAUSE).await;
            }
            result => return result,
        }
    }

    call_paced(pacer, download).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fakes::{FakePacer, statement_error_kind, yesterday};

    const BILLS: Bills = Bills {
        gateway: "wechat",
        ready_after: Duration::hours(10),
        kept_for: Duration::WEEK,
        may_be_late_for: Duration::DAY,
    };

    /// Requests a bill this long after the end of its day. Without an error, the gateway reports that there is none.
    async fn read(age: Duration, error: Option<GatewayError>, pacer: &FakePacer) -> Result<Summary, &'static str> {
        let (rows, _receiver) = tokio::sync::mpsc::channel(1);
        let download = |_| std::future::ready(error.clone().map_or(Ok(None), |error| Err(error.into())));

        let result = BILLS
            .read(yesterday(), yesterday().until + age, pacer, rows, download)
            .await;
        result.map_err(statement_error_kind)
    }

    #[tokio::test]
    async fn a_missing_bill_is_empty_only_after_its_usual_time() {
        let bad_date = GatewayError::Misconfigured(String::new());
        let bad_key = GatewayError::Unauthenticated(String::new());

        for (age, error, expected) in [
            (BILLS.may_be_late_for, None, Ok((true, false))),
            (BILLS.ready_after, None, Ok((false, true))),
            (BILLS.ready_after - Duration::SECOND, None, Err("not_ready")),
            (Duration::ZERO, Some(bad_date.clone()), Err("misconfigured")),
            (-Duration::SECOND, Some(bad_date), Err("not_ready")),
            (-Duration::SECOND, Some(bad_key), Err("unauthenticated")),
        ] {
            let result = read(age, error, &FakePacer::default()).await;
            let result = result.map(|summary| (summary.is_assumed_empty, summary.doubt.is_some()));

            assert_eq!(result, expected, "{age}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_temporary_failures_are_retried() {
        for (error, attempts) in [
            (GatewayError::Transient(String::new()), 4),
            (GatewayError::RateLimited(String::new()), 4),
            (GatewayError::Unauthenticated(String::new()), 1),
        ] {
            let pacer = FakePacer::default();

            assert_eq!(
                read(Duration::DAY, Some(error.clone()), &pacer).await,
                Err(error.kind())
            );
            assert_eq!(*pacer.waits.lock(), attempts);
            assert_eq!(*pacer.errors.lock(), vec![error; attempts]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_limit_on_bills_is_waited_out_with_one_request_per_minute() {
        for (limited_s, expected, requests) in [(50, Ok(()), 2), (110, Ok(()), 3), (600, Err("limited"), 3)] {
            let (pacer, start) = (FakePacer::default(), tokio::time::Instant::now());
            let download = || async {
                if start.elapsed().as_secs() < limited_s {
                    return Err(StatementError::Limited(String::new()));
                }
                Ok(None)
            };

            let result = waiting_out_limits(&pacer, download).await;

            assert_eq!(result.map(drop).map_err(statement_error_kind), expected);
            assert_eq!(*pacer.waits.lock(), requests);
        }
    }

    #[test]
    fn a_bill_must_have_all_rows_of_the_requested_day_and_gateway() {
        let is_accepted = |change: fn(&mut Summary)| {
            let mut summary = BILLS.summary(yesterday(), None);
            change(&mut summary);
            BILLS.mismatch(yesterday(), &[summary]).is_none()
        };

        assert!(is_accepted(|bill| bill.periods.clear()));
        assert!(is_accepted(|bill| bill.periods[0].since -= Duration::DAY));
        assert!(!is_accepted(|bill| bill.periods[0].since += Duration::HOUR));
        assert!(!is_accepted(|bill| bill.periods[0].until -= Duration::HOUR));
        assert!(!is_accepted(|bill| bill.gateway = "alipay".to_owned()));
        assert!(!is_accepted(|bill| bill.contents = Contents::Payments));
    }
}
