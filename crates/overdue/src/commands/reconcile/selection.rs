//! The arguments that select the statements: files, or a period to download.

use std::path::{Path, PathBuf};

use gateway_statements::Schedule;
use reconcile::{FileAccounts, Statements};
use settings::failure::Failure;
use settings::{check_period, point_in_zone};
use shop_types::GatewayName;
use terminal::output::{escape, timestamp};
use time::{OffsetDateTime, UtcOffset};

// The times stay text until the gateways, and thus the zone, are known.
#[derive(Debug, clap::Args)]
pub(super) struct Selection {
    /// Statements of WeChat Pay, Alipay or Stripe as CSV or XLSX, zipped or not. They need no credentials
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Account that the files belong to, such as alipay:app, if there are several and the files do not name theirs.
    /// Repeat it for Alipay applications that share a statement
    #[arg(long = "account", value_parser = GatewayName::parse, value_name = "GATEWAY", requires = "files")]
    accounts: Vec<String>,
    /// Download the statements from this time on: 2026-11-01, or a duration before now such as 30days. Without an
    /// offset, the zone is Beijing time if WeChat Pay or Alipay is configured, and otherwise UTC
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Download the statements before this time, so November ends with 2026-12-01; default: all that are ready
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
}

impl Selection {
    /// Returns the selected statements. `schedules` are those of the accounts with credentials, and `known` is as in
    /// [`FileAccounts`].
    pub(super) fn statements(
        &self,
        schedules: &[Schedule],
        known: &[(String, String)],
        now: OffsetDateTime,
    ) -> Result<Statements, Failure> {
        match (&self.files[..], self.since.as_deref(), self.until.as_deref()) {
            ([], Some(since), until) => download(since, until, schedules, now),
            ([], None, _) => Err(Failure::settings(
                "name a statement file, or a period to download such as `--since 30days`; see \
                 docs/reference/reconciliation.md",
            )),
            (files, None, None) => {
                files.iter().try_for_each(|file| check_file(file))?;

                let accounts = FileAccounts {
                    known: known.to_vec(),
                    given: self.accounts.clone(),
                };
                Ok(Statements::Files(files.to_vec(), accounts))
            }
            _ => Err(Failure::settings(
                "files are always compared in full: omit --since and --until, or omit the files to download that \
                 period",
            )),
        }
    }
}

fn download(
    since: &str,
    until: Option<&str>,
    schedules: &[Schedule],
    now: OffsetDateTime,
) -> Result<Statements, Failure> {
    if schedules.is_empty() {
        return Err(Failure::settings(
            "--since needs the credentials of WeChat Pay, Alipay or Stripe (docs/reference/payments.md#credentials); \
             without them, name a statement file from the merchant portal instead",
        ));
    }

    let parse = |flag, text| {
        point_in_zone(text, zone_of_days(schedules), now)
            .map_err(|expected| Failure::settings(format!("invalid value '{}' for {flag}: {expected}", escape(text))))
    };
    let since = parse("--since", since)?;
    let until = until.map(|text| parse("--until", text)).transpose()?;

    check_period(Some(since), until)?;
    if since >= now {
        return Err(Failure::settings(format!(
            "--since ({}) must be in the past: give an earlier date, or a duration such as 30days",
            timestamp(since)
        )));
    }

    Ok(Statements::Download {
        since,
        until: until.map(|until| until.min(now)),
    })
}

/// Returns the zone in which a date is exactly one daily statement.
fn zone_of_days(schedules: &[Schedule]) -> UtcOffset {
    let daily = schedules.iter().find_map(|schedule| match schedule {
        Schedule::Daily { zone, .. } => Some(*zone),
        Schedule::Continuous => None,
    });

    daily.unwrap_or(UtcOffset::UTC)
}

/// Rejects a wrong path before any file is read, because that can take a while.
fn check_file(path: &Path) -> Result<(), Failure> {
    let problem = match path.metadata() {
        Ok(metadata) if metadata.is_file() => return Ok(()),
        Ok(metadata) if metadata.is_dir() => {
            format!(
                "this is a directory; name its files, as in {}",
                path.join("*").display()
            )
        }
        Ok(_) => "this is a pipe or device; save the statement to a file first".to_owned(),
        Err(error) => format!("{error}; check the path of the statement"),
    };

    Err(Failure::settings(escape(&format!("{}: {problem}", path.display()))))
}

#[cfg(test)]
mod tests {
    use time::Duration;
    use time::macros::{datetime, offset};

    use super::*;

    const NOW: OffsetDateTime = datetime!(2026-11-08 0:00 UTC);

    const DAILY: Schedule = Schedule::Daily {
        zone: offset!(+8),
        ready_after: Duration::HOUR,
        kept_for: Duration::WEEK,
    };

    #[test]
    fn a_date_is_a_day_of_the_statements_and_the_period_ends_by_now() {
        for (text, schedule, expected) in [
            ("2026-11-01", DAILY, datetime!(2026-11-01 0:00 +8)),
            ("2026-11-01Z", DAILY, datetime!(2026-11-01 0:00 UTC)),
            ("7days", DAILY, datetime!(2026-11-01 0:00 UTC)),
            ("2026-11-01", Schedule::Continuous, datetime!(2026-11-01 0:00 UTC)),
        ] {
            let selected = download(text, Some("2026-12-01"), &[Schedule::Continuous, schedule], NOW);

            let Ok(Statements::Download { since, until }) = selected else {
                panic!("{selected:?}")
            };
            assert_eq!((since, until), (expected, Some(NOW)), "{text}");
        }
    }

    #[test]
    fn an_unusable_selection_gets_advice() {
        for (file, since, until, advice) in [
            (None, None, None, "name a statement file"),
            (None, None, Some("1d"), "--since 30days"),
            (None, Some("30"), None, "expected a valid date"),
            (None, Some("2026-11-09"), None, "must be in the past"),
            (None, Some("2026-11-01"), Some("2026-11-01"), "give the next one"),
            (Some("bill.csv"), Some("1d"), None, "omit --since"),
            (Some("missing.csv"), None, None, "check the path"),
            (Some("."), None, None, "as in ./*"),
        ] {
            let selection = Selection {
                accounts: Vec::new(),
                files: Vec::from_iter(file.map(PathBuf::from)),
                since: since.map(str::to_owned),
                until: until.map(str::to_owned),
            };

            let message = selection.statements(&[DAILY], &[], NOW).unwrap_err().to_string();
            assert!(message.contains(advice), "{message}");
        }
    }
}
