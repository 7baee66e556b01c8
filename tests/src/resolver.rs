use std::path::Path;

use tokio::process::Command;

use crate::repository;

/// Makes a command resolve host names with `resolver/hosts` only. The names there look remote but resolve to this
/// machine, so that the process never contacts another machine, even if the check under test is broken.
///
/// # Panics
/// If `libnss-wrapper` is not installed.
pub fn use_own_resolver(command: &mut Command) -> &mut Command {
    let library = format!("/usr/lib/{}-linux-gnu/libnss_wrapper.so", std::env::consts::ARCH);
    assert!(
        Path::new(&library).is_file(),
        "libnss-wrapper is missing: `make test-all` installs it"
    );

    command
        .env("LD_PRELOAD", library)
        .env("NSS_WRAPPER_HOSTS", repository("tests/src/resolver/hosts"))
}
