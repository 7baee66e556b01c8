//! `overdue healthcheck`: requests `/healthz` or `/readyz` of a running process, for containers without a shell.

use std::error::Error;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use reqwest::Client;
use settings::failure::Failure;
use settings::{address, env};
use terminal::output::print;

/// Maximum time for the response of the process.
const TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Address at which the process serves HTTP, as in its own settings
    #[arg(long, env = env::OVERDUE_LISTEN.name, value_parser = address, value_name = "ADDRESS:PORT")]
    listen: SocketAddr,
    /// Check that the process can do its work (/readyz), not only that it is alive (/healthz). Do not use this check to
    /// restart processes: it also fails while a server is unavailable
    #[arg(long)]
    ready: bool,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let path = if args.ready { "readyz" } else { "healthz" };
    let url = format!("http://{}/{path}", connect_address(args.listen));

    // Without TLS, no certificates are needed.
    let client = Client::builder()
        .no_proxy()
        .timeout(TIMEOUT)
        .tls_certs_only([])
        .build()
        .map_err(anyhow::Error::from)?;
    let to_failure = |error: reqwest::Error| {
        let cause = if error.is_timeout() {
            format!("no response within {} s", TIMEOUT.as_secs())
        } else {
            root_cause(&error)
        };
        Failure::negative(format!("{url}: {cause}"))
    };

    let response = client.get(&url).send().await.map_err(to_failure)?;
    let status = response.status();
    let text = response.text().await.map_err(to_failure)?;
    if status.is_success() {
        print(text.trim_end());
        return Ok(());
    }

    Err(Failure::negative(format!(
        "{url} returned {}: {}",
        status.as_u16(),
        text.trim_end()
    )))
}

/// Returns the innermost cause of an error. The outer ones only repeat the URL.
fn root_cause(mut error: &dyn Error) -> String {
    while let Some(cause) = error.source() {
        error = cause;
    }
    error.to_string()
}

/// Returns the address to connect to: `listen` itself, or the loopback address if the process listens at all addresses.
fn connect_address(listen: SocketAddr) -> SocketAddr {
    let ip = match listen.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, listen.port())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_listens_at_all_addresses_is_reached_at_loopback() {
        for (listen, expected) in [
            ("0.0.0.0:8080", "127.0.0.1:8080"),
            ("[::]:8080", "[::1]:8080"),
            ("10.0.0.7:80", "10.0.0.7:80"),
        ] {
            assert_eq!(connect_address(listen.parse().unwrap()), expected.parse().unwrap());
        }
    }
}
