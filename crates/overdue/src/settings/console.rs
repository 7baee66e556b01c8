use std::net::IpAddr;
use std::path::PathBuf;

use clap::Args;
use console::{Access, TrustedProxy, Users};
use http::HeaderName;

use super::env::{self, ArgExt as _};
use crate::failure::Failure;

/// Access to the console at /console.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Console")]
pub(crate) struct ConsoleSettings {
    #[arg(long, variable = env::OVERDUE_CONSOLE_USERS_FILE, value_name = "FILE")]
    console_users_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_CONSOLE_TRUST_HEADER, value_name = "HEADER=ADDRESS,...")]
    #[arg(value_parser = trusted)]
    console_trust_header: Option<Trusted>,
}

/// Header with the name of a user, and the addresses of the proxies that may set it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Trusted {
    header: HeaderName,
    addresses: Vec<IpAddr>,
}

impl ConsoleSettings {
    /// Returns the rules for access to the console.
    pub(crate) fn access(&self) -> Result<Access, Failure> {
        let users = match &self.console_users_file {
            Some(file) => {
                let invalid = |error| {
                    Failure::settings(format!(
                        "cannot read the users of the console (OVERDUE_CONSOLE_USERS_FILE): {error}"
                    ))
                };
                Users::read(file).map_err(invalid)?
            }
            None => Users::none(),
        };
        let proxy = self.console_trust_header.clone();
        Ok(Access::new(users, proxy.map(|Trusted { header, addresses }| TrustedProxy { header, addresses })))
    }
}

fn trusted(text: &str) -> Result<Trusted, String> {
    let (header, addresses) =
        text.split_once('=').ok_or("use the form HEADER=ADDRESS,..., such as X-Forwarded-User=10.0.0.5")?;
    let header = header.trim().parse().map_err(|_| format!("{header:?} is not a valid header name"))?;
    let address = |text: &str| {
        let address: IpAddr = text.trim().parse().map_err(|_| format!("{text:?} is not an IP address"))?;
        Ok(address.to_canonical())
    };
    Ok(Trusted { header, addresses: addresses.split(',').map(address).collect::<Result<_, String>>()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trusted_proxy_is_a_header_and_addresses() {
        let both = trusted("X-Forwarded-User=10.0.0.5, ::ffff:10.0.0.6").unwrap();
        assert_eq!(both.header, "x-forwarded-user");
        assert_eq!(both.addresses, ["10.0.0.5".parse::<IpAddr>().unwrap(), "10.0.0.6".parse().unwrap()]);
        for bad in ["X-User", "=10.0.0.5", "X User=10.0.0.5", "X-User=", "X-User=10.0.0.0/8", "X-User=proxy.local"] {
            assert!(trusted(bad).is_err(), "{bad}");
        }
    }
}
