//! `overdue setup` from the built package, on a clean Debian system with systemd and Debian's servers.

mod archive;
mod daily_use;
mod faults;
mod first_run;
mod interruptions;
mod machine;
mod mall;
mod release_gate;
mod shared_servers;
mod upgrade;

pub(crate) use self::archive::from_archive;
pub(crate) use self::first_run::five_commands;
pub(crate) use self::interruptions::interrupted;
pub(crate) use self::release_gate::release_gate;
pub(crate) use self::shared_servers::shared_servers;
pub(crate) use self::upgrade::upgrade;
