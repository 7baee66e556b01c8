//! Configures the address and the first user of the console.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::path::Path;

use anyhow::{Result, anyhow, bail};
use settings::env::{self, Variable};
use settings::failure::Failure;
use settings::{Role, address};

use crate::layout::{self, CONSOLE_USERS};
use crate::services;
use crate::steps::Steps;

/// Ports for a new console. Shops often use those from 8080 on, and may be stopped during the setup.
const PORTS: Range<u16> = 8470..8500;

const USER: &str = "admin";
const PASSWORD_FILE: &str = "/etc/overdue/logins/console-password";

/// Fails if the console could not listen at a requested address.
pub(crate) fn check_address(requested: Option<SocketAddr>) -> Result<(), Failure> {
    let Some(requested) = requested else { return Ok(()) };

    // The running console occupies its own port.
    let is_own_port = installed_address()?.is_some_and(|installed| installed.port() == requested.port());
    let port_to_test = if is_own_port { 0 } else { requested.port() };
    let bound = TcpListener::bind((requested.ip(), port_to_test));

    let problem = if requested.port() < 1024 {
        "the services cannot use ports below 1024".to_owned()
    } else if let Err(error) = bound {
        error.to_string()
    } else {
        return Ok(());
    };
    Err(Failure::settings(format!(
        "--console-listen {requested}: {problem}; choose another address"
    )))
}

/// Adds the settings that the console lacks, and returns its address and login as text.
pub(crate) fn configure(steps: &Steps, requested: Option<SocketAddr>) -> Result<String> {
    let known = requested.or(installed_address()?);
    let is_configured_by_hand = services::has_override(Role::Console)?;
    if known.is_none() && is_configured_by_hand {
        return Ok("Console:  see `systemctl cat overdue@console`".to_owned());
    }

    let address = known.map_or_else(free_address, Ok)?;
    steps.set(
        &layout::role_file(Role::Console),
        env::OVERDUE_LISTEN,
        &address.to_string(),
    )?;

    let has_proxy = installed(env::OVERDUE_CONSOLE_TRUST_HEADER)?.is_some();
    let login = match installed(env::OVERDUE_CONSOLE_USERS_FILE)? {
        Some(file) if file != CONSOLE_USERS => format!("the users in {file}"),
        None if has_proxy || is_configured_by_hand => "as you have configured it".to_owned(),
        _ => create_user(steps)?,
    };
    Ok(format!("Console:  http://{address}/console\nLogin:    {login}"))
}

/// Creates the users file unless it exists. Only a new password is shown, so that logs of later runs do not contain it.
fn create_user(steps: &Steps) -> Result<String> {
    let mut login = format!("{USER}, whose first password is in {PASSWORD_FILE}");

    if !layout::exists(CONSOLE_USERS)? {
        let password = local_servers::random_hex()?;
        let hash = console::hash_password(&password).map_err(|error| anyhow!("cannot hash the password: {error}"))?;

        steps.write(Path::new(PASSWORD_FILE), format!("{password}\n"), 0o600)?;
        steps.write(
            Path::new(CONSOLE_USERS),
            format!("[{USER}]\nrole = \"act\"\npassword = \"{hash}\"\n"),
            0o640,
        )?;
        login = format!("{USER}, password {password} (also in {PASSWORD_FILE})");
    }

    steps.set(
        &layout::role_file(Role::Console),
        env::OVERDUE_CONSOLE_USERS_FILE,
        CONSOLE_USERS,
    )?;
    Ok(login)
}

fn free_address() -> Result<SocketAddr> {
    for port in PORTS {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        match TcpListener::bind(address) {
            Ok(_) => return Ok(address),
            Err(error) if error.kind() == ErrorKind::AddrInUse => {}
            Err(error) => bail!("the console cannot listen at {address}: {error}; use --console-listen"),
        }
    }
    bail!("no port is free for the console: use --console-listen")
}

fn installed_address() -> Result<Option<SocketAddr>> {
    Ok(installed(env::OVERDUE_LISTEN)?.and_then(|text| address(&text).ok()))
}

/// Returns a setting of the console.
fn installed(variable: Variable) -> Result<Option<String>> {
    let mut variables = layout::variables(&layout::settings_file())?;
    variables.extend(layout::variables(&layout::role_file(Role::Console))?);
    Ok(variables.remove(variable.name))
}
