//! Commands that install missing servers. This crate only prints them.

use sysinfo::System;

use crate::server::Server;

/// Folder below the home directory, or below a clone, in which the servers of conda-forge are looked for.
pub(crate) const CONDA_PREFIX: &str = ".local/overdue-servers";

/// Returns the ways to install these servers on this machine.
pub(crate) fn advice(servers: &[Server]) -> String {
    let mut platforms = vec![System::distribution_id()];
    platforms.extend(System::distribution_id_like());

    let conda = format!("  micromamba create -p ~/{CONDA_PREFIX} -c conda-forge postgresql rabbitmq-server");
    match platforms.iter().find_map(|platform| native_command(platform, servers)) {
        Some(native) => format!("Install with:\n  {native}\nor, without root (also with mamba or conda):\n{conda}"),
        None => format!("Install with your package manager, or with micromamba, mamba or conda:\n{conda}"),
    }
}

/// Returns the command of a platform's package manager. `platform` is an `ID` of `/etc/os-release`, or `macos`.
fn native_command(platform: &str, servers: &[Server]) -> Option<String> {
    let (command, postgres, rabbitmq) = match platform {
        "debian" | "ubuntu" => ("sudo apt-get install", "postgresql", "rabbitmq-server"),
        "fedora" => ("sudo dnf install", "postgresql-server", "rabbitmq-server"),
        "macos" => ("brew install", "postgresql@17", "rabbitmq"),
        _ => return None,
    };
    let package = |server: &Server| match server {
        Server::Postgres => postgres,
        Server::RabbitMq => rabbitmq,
    };

    Some(format!(
        "{command} {}",
        servers.iter().map(package).collect::<Vec<_>>().join(" ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_fits_the_platform_and_names_only_missing_servers() {
        assert_eq!(
            native_command("ubuntu", &Server::ALL).unwrap(),
            "sudo apt-get install postgresql rabbitmq-server"
        );
        assert_eq!(
            native_command("fedora", &[Server::Postgres]).unwrap(),
            "sudo dnf install postgresql-server"
        );
        assert_eq!(
            native_command("macos", &[Server::RabbitMq]).unwrap(),
            "brew install rabbitmq"
        );
        assert_eq!(native_command("nixos", &Server::ALL), None);
    }
}
