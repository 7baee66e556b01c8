//! Changes the environment of this process by executing it again, because `std::env::set_var` is unsafe once threads
//! are running.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

/// Replaces this process with one that has the same arguments, and the environment that `configure` sets up. Returns
/// only on failure.
pub fn restart_with(configure: impl FnOnce(&mut Command)) -> io::Error {
    let mut command = match std::env::current_exe() {
        Ok(program) => Command::new(program),
        Err(error) => return error,
    };

    command.args(std::env::args_os().skip(1));
    configure(&mut command);
    command.exec()
}
