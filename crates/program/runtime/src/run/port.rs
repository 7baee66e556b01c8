//! The HTTP port of a process. It is bound before any server is contacted, so that health checks get a response during
//! the start. `http.rs` serves it afterwards.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;

use api::{Listener, Token};
use broker::{Management, Topology};
use console::Access;
use database::DatabaseUrl;
use settings::failure::Failure;
use settings::{HttpSettings, Role};

/// The port on which the process serves HTTP, and the settings for it.
pub(super) struct Port {
    pub(super) listener: Listener,
    pub(super) address: SocketAddr,
    pub(super) token: Option<Token>,
    pub(super) management: Option<Management>,
    pub(super) read_database: Option<DatabaseUrl>,
    /// The users of the console and the queues that it shows; `None` if the console is not served.
    pub(super) console: Option<(Access, Topology)>,
}

impl Port {
    /// Checks the settings and binds the port, unless it is `open` already. Returns `None` if no address is set and
    /// none of `roles` needs one.
    pub(super) async fn bind(
        settings: &HttpSettings,
        roles: &[Role],
        open: Option<Listener>,
    ) -> Result<Option<Self>, Failure> {
        let Some(address) = settings.listen else {
            return match roles.iter().find(|role| matches!(role, Role::Api | Role::Console)) {
                None => Ok(None),
                Some(role) => Err(Failure::settings(format!(
                    "the role {} needs --listen ADDRESS:PORT (OVERDUE_LISTEN), for example 127.0.0.1:8080",
                    role.name()
                ))),
            };
        };

        let token = settings.token()?;
        if roles.contains(&Role::Api) && token.is_none() && !address.ip().is_loopback() {
            return Err(Failure::settings(format!(
                "--listen {address} can be reached from other machines: set OVERDUE_API_TOKEN, or listen on 127.0.0.1"
            )));
        }

        let management = settings.management.management()?;
        let read_database = settings.read_database()?;

        let bound = match open {
            Some(listener) => listener.address().map(|address| (listener, address)),
            None => listen(address, settings.allows_other_port).await,
        };
        let (listener, address) = bound.map_err(|error| bind_failure(address, &error))?;

        Ok(Some(Self {
            listener,
            address,
            token,
            management,
            read_database,
            console: None,
        }))
    }

    /// Returns the rules for access to the console. `None` means that it is not served, because no users are configured
    /// and other machines may connect, directly or through a proxy. If `is_required`, that is an error.
    pub(super) fn console_access(&self, settings: &HttpSettings, is_required: bool) -> Result<Option<Access>, Failure> {
        let access = settings.console.access()?;

        // With a token, clients may come from other machines through a proxy on this machine.
        let is_private = self.address.ip().is_loopback() && self.token.is_none();
        if access.identifies_users() || is_private {
            return Ok(Some(access));
        }

        let address = self.address;
        if is_required {
            return Err(Failure::settings(format!(
                "--listen {address} can be reached from other machines, or an API token is set: configure the users of \
                 the console (OVERDUE_CONSOLE_USERS_FILE), or listen on 127.0.0.1 without a token"
            )));
        }

        let reason = "other machines can connect or an API token is set, and no users are configured \
                      (OVERDUE_CONSOLE_USERS_FILE)";
        tracing::info!("there is no console at {address}: {reason}");
        Ok(None)
    }
}

/// Opens the port, and returns its address. If that fails and `allows_other_port` is true, binds port 0, so that the
/// system chooses a free one. Searching for a free port first would let another process take it before the bind.
async fn listen(address: SocketAddr, allows_other_port: bool) -> io::Result<(Listener, SocketAddr)> {
    let listener = match Listener::bind(address).await {
        Err(_) if allows_other_port => Listener::bind(SocketAddr::new(address.ip(), 0)).await?,
        bound => bound?,
    };

    let address = listener.address()?;
    Ok((listener, address))
}

fn bind_failure(address: SocketAddr, error: &io::Error) -> Failure {
    let message = format!("cannot listen on {address}: {error}");

    match error.kind() {
        // A retry may succeed: the program that uses the port may end, and a machine that starts may not
        // have its address yet.
        ErrorKind::AddrInUse => Failure::other(format!("{message}; choose another port with --listen")),
        ErrorKind::AddrNotAvailable => Failure::other(message),
        _ => Failure::settings(message),
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use settings::ManagementSettings;

    use super::*;

    #[tokio::test]
    async fn another_port_is_used_if_the_preferred_one_is_taken() {
        let other_program = TcpListener::bind("127.0.0.1:0").unwrap();
        let preferred = other_program.local_addr().unwrap();
        let settings = HttpSettings::preferring(preferred, ManagementSettings::default());

        let port = Port::bind(&settings, &[Role::Console], None).await.unwrap().unwrap();

        assert_eq!(port.address.ip(), preferred.ip());
        assert_ne!(port.address.port(), preferred.port());
        TcpStream::connect(port.address).unwrap();
    }
}
