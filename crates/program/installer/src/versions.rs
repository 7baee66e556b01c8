//! Versions of PostgreSQL, RabbitMQ and systemd on which Overdue runs.

use anyhow::{Context as _, Result, bail, ensure};

const POSTGRESQL_MIN: u32 = 15;

/// First version with the specifier `%d`, which the units use for their credentials.
const SYSTEMD_MIN: u32 = 251;

/// Checks PostgreSQL's `server_version`.
pub(crate) fn check_postgresql(version: &str) -> Result<()> {
    ensure!(
        major("PostgreSQL", version)? >= POSTGRESQL_MIN,
        "PostgreSQL {version} is too old: upgrade it to {POSTGRESQL_MIN} or later, or name a database on a newer \
         server with --database-url-file"
    );
    Ok(())
}

pub(crate) fn check_rabbitmq(version: &str) -> Result<()> {
    major("RabbitMQ", version)?;

    if let Some(finding) = broker::version_finding(version) {
        bail!("{finding}");
    }
    Ok(())
}

pub(crate) fn check_systemd(version: &str) -> Result<()> {
    ensure!(
        major("systemd", version)? >= SYSTEMD_MIN,
        "systemd {version} is too old: the units need {SYSTEMD_MIN} or later. Upgrade the system, or start the \
         processes yourself (docs/guides/other-installations.md#several-machines)"
    );
    Ok(())
}

/// Returns the first number in a version.
fn major(product: &str, version: &str) -> Result<u32> {
    version
        .split(|character: char| !character.is_ascii_digit())
        .find_map(|number| number.parse().ok())
        .with_context(|| format!("{product} reports no version number, but {version:?}: use a released build"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_limit(check: fn(&str) -> Result<()>, rejected: &[&str], accepted: &[&str]) {
        for version in rejected {
            let error = check(version).expect_err(version).to_string();
            assert!(error.contains(version), "{error}");
        }
        for version in accepted {
            check(version).unwrap();
        }
    }

    #[test]
    fn old_and_unknown_versions_are_rejected() {
        assert_limit(
            check_postgresql,
            &["9.6.24", "14.19 (Ubuntu 14.19-1)", ""],
            &["15.0", "18beta1"],
        );
        assert_limit(check_rabbitmq, &["3.9.27", "3.13.1", ""], &["3.10.8", "4.0.5"]);
        assert_limit(
            check_systemd,
            &["250.3-2~bpo11+1", ""],
            &["251", "252-51.el9", "v255.4"],
        );
    }

    #[test]
    fn the_package_requires_the_same_systemd() {
        assert!(include_str!("../../../overdue/Cargo.toml").contains(&format!("systemd (<< {SYSTEMD_MIN})")));
    }
}
