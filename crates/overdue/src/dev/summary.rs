//! The text that `overdue dev` prints when it is ready.

use std::net::SocketAddr;
use std::path::Path;

use local_servers::{Ports, shell_quote};
use store::mode::Mode;

use super::args::{Args, DEFAULT_DIRECTORY};

const CREATE_AN_ORDER: &str = "overdue stock add tea 10
  overdue order create A-1 --item tea=2 --payment-timeout 5s
  sleep 6; overdue order show A-1";

/// Returns the mode, the addresses, and the commands to try next.
pub(super) fn summary(args: &Args, mode: Mode, address: SocketAddr, ports: Ports) -> String {
    let settings = &args.run.roles;
    let (mode, commands) = if mode == Mode::Watching {
        (
            "is in a dry run: it changes no order until `overdue go-live`. Timers still fire.",
            "overdue watch",
        )
    } else if settings.shop.is_set() {
        ("closes the unpaid orders of your shop.", "overdue doctor")
    } else {
        ("closes unpaid orders.", CREATE_AN_ORDER)
    };

    let directory = if args.data_dir == Path::new(DEFAULT_DIRECTORY) {
        String::new()
    } else {
        format!(" --data-dir {}", shell_quote(&args.data_dir.to_string_lossy()))
    };

    let Ports { postgres, amqp, .. } = ports;
    format!(
        "Overdue is ready and {mode}
  Console     http://{address}/console
  HTTP API    http://{address}
  PostgreSQL  127.0.0.1:{postgres}
  RabbitMQ    127.0.0.1:{amqp}

Try this in a second terminal, in the same folder:
  eval \"$(overdue dev env{directory})\"
  {commands}"
    )
}
