//! Python with the packages of `requirements.txt`.

use tests::repository;
use tokio::process::Command;

/// Returns the command that runs a script of this folder.
pub(super) fn python(script: &str) -> Command {
    let packages = repository("target/applications/stripe");
    assert!(
        packages.is_dir(),
        "Stripe's SDK is missing: run `scripts/applications stripe`"
    );

    let mut command = Command::new("python3");
    command.arg(repository("tests/sdks/stripe").join(script));

    // The developer's own credentials and proxies must not reach the SDK.
    command
        .env_clear()
        .envs(std::env::vars_os().filter(|(name, _)| name == "PATH" || name == "HOME"));
    command.env("PYTHONPYCACHEPREFIX", packages.join("bytecode"));
    command.env(
        "PYTHONPATH",
        std::env::join_paths([packages, repository("examples/stripe")]).unwrap(),
    );

    command
}
