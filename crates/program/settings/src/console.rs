//! Settings for logging in to the console. `env.rs` describes the variables.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::Args;
use console::{Access, TrustedProxy, Users};

use crate::env::{self, ArgExt as _};
use crate::failure::Failure;

/// Access to the console at /console.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Console")]
pub struct ConsoleSettings {
    #[arg(long, variable = env::OVERDUE_CONSOLE_USERS_FILE, value_name = "FILE")]
    console_users_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_CONSOLE_TRUST_HEADER, value_name = "HEADER=ADDRESS,...")]
    #[arg(value_parser = trusted_proxy)]
    console_trust_header: Option<TrustedProxy>,
}

impl ConsoleSettings {
    /// Returns the rules for access to the console.
    pub fn access(&self) -> Result<Access, Failure> {
        let invalid = |error| format!("cannot read the users of the console (OVERDUE_CONSOLE_USERS_FILE): {error}");
        let users = match &self.console_users_file {
            Some(file) => Users::read(file).map_err(invalid).map_err(Failure::settings)?,
            None => Users::none(),
        };

        Ok(Access::new(users, self.console_trust_header.clone()))
    }
}

/// Parses `HEADER=ADDRESS,...`: the header in which a proxy names the authenticated user, and the proxy's addresses.
fn trusted_proxy(text: &str) -> Result<TrustedProxy, String> {
    let (header, addresses) = text
        .split_once('=')
        .ok_or("use the form HEADER=ADDRESS,..., such as X-Forwarded-User=10.0.0.5")?;

    let header = header
        .trim()
        .parse()
        .map_err(|_| format!("{header:?} is not a valid header name"))?;
    let addresses = addresses.split(',').map(ip_address).collect::<Result<_, _>>()?;

    Ok(TrustedProxy { header, addresses })
}

fn ip_address(text: &str) -> Result<IpAddr, String> {
    let address: IpAddr = text
        .trim()
        .parse()
        .map_err(|_| format!("{text:?} is not an IP address"))?;
    Ok(address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trusted_proxy_is_a_header_and_addresses() {
        let proxy = trusted_proxy("X-Forwarded-User=10.0.0.5, ::ffff:10.0.0.6").unwrap();

        assert_eq!(proxy.header, "x-forwarded-user");
        assert_eq!(
            proxy.addresses,
            ["10.0.0.5".parse::<IpAddr>().unwrap(), "10.0.0.6".parse().unwrap()]
        );
    }

    #[test]
    fn malformed_trusted_proxy_is_rejected() {
        for bad in [
            "X-User",
            "=10.0.0.5",
            "X User=10.0.0.5",
            "X-User=",
            "X-User=10.0.0.0/8",
            "X-User=proxy.local",
        ] {
            assert!(trusted_proxy(bad).is_err(), "{bad}");
        }
    }
}
