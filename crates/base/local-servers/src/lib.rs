//! Private instances of PostgreSQL and RabbitMQ on free ports of 127.0.0.1, with all their files in one directory.
//! `overdue dev` and `overdue demo` call this library; the Makefile calls it through `scripts/local` and `main.rs`.
//! Read `search` for how the programs are found, then `servers`, which drives `postgres` and `rabbitmq`.

mod account;
mod certificates;
mod files;
mod install;
mod location;
mod ports;
mod postgres;
mod process;
mod rabbitmq;
mod scram;
mod search;
mod server;
mod servers;
mod state;

pub use files::{shell_quote, write_private};
pub use ports::PortReservation;
pub use process::{is_running, user_id};
pub use search::{Programs, Search};
pub use server::{Profile, Server};
pub use servers::Servers;
pub use state::{Ports, State, random_hex};
