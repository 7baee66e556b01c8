//! Chooses free ports, and reserves them until their servers listen.

use std::net::{Ipv4Addr, TcpStream, UdpSocket};
use std::ops::Range;
use std::time::Duration;

use anyhow::{Result, bail};

use crate::process;
use crate::state::Ports;

/// Ports that servers may get. Systems take the ports of clients from a higher range.
const PORTS: Range<u16> = 20_000..32_000;

/// Time for which a killed server may keep its port after it has left the list of processes.
const RELEASE_MAX: Duration = Duration::from_secs(2);

/// Ports that no concurrent start chooses while this value lives.
///
/// A server needs seconds to open its TCP port, which looks free until then. The UDP port with the same number serves
/// as a lock: it is not in the server's way, works across users, and is released if this process dies.
#[derive(Debug, Default)]
pub struct PortReservation {
    /// Ports of the last start, which are not given to another server.
    previous: Ports,
    locks: Vec<UdpSocket>,
}

impl PortReservation {
    pub(crate) fn new(previous: Ports) -> Self {
        Self {
            previous,
            locks: Vec::new(),
        }
    }

    /// Reserves the port of a stopped server, or a free one if it has none or another program has taken it.
    pub(crate) fn keep_or_replace(&mut self, port: u16) -> Result<u16> {
        if port == 0 {
            return self.any();
        }
        if process::wait_until(RELEASE_MAX, || self.try_reserve(port)) {
            return Ok(port);
        }

        let replacement = self.any()?;
        eprintln!("port {port} is taken by another program; using {replacement} instead");
        Ok(replacement)
    }

    /// Reserves a random free port.
    pub fn any(&mut self) -> Result<u16> {
        let Ports {
            postgres,
            amqp,
            amqps,
            management,
            distribution,
            epmd,
        } = self.previous;
        let previous = [postgres, amqp, amqps, management, distribution, epmd];

        for _ in PORTS {
            let port = PORTS.start + getrandom::u32()? as u16 % (PORTS.end - PORTS.start);
            if !previous.contains(&port) && self.try_reserve(port) {
                return Ok(port);
            }
        }

        bail!(
            "found no free port on 127.0.0.1 between {} and {}",
            PORTS.start,
            PORTS.end
        )
    }

    fn try_reserve(&mut self, port: u16) -> bool {
        // The lock comes first, because its last holder releases it only after the server has opened the port.
        let Ok(lock) = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)) else {
            return false;
        };
        if is_open(port) {
            return false;
        }

        self.locks.push(lock);
        true
    }
}

/// Returns true if a program accepts connections on this port of 127.0.0.1.
pub(crate) fn is_open(port: u16) -> bool {
    TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_port_is_not_chosen_again_before_or_after_its_server_listens() {
        let mut first_start = PortReservation::default();
        let mut second_start = PortReservation::default();

        let port = first_start.any().unwrap();
        assert!(!second_start.try_reserve(port));

        let _server = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        drop(first_start);
        assert!(!second_start.try_reserve(port));
    }

    #[test]
    fn a_stopped_server_keeps_its_port() {
        let port = PortReservation::default().any().unwrap();

        let mut restart = PortReservation::new(Ports {
            postgres: port,
            ..Ports::default()
        });

        assert_eq!(restart.keep_or_replace(port).unwrap(), port);
    }
}
