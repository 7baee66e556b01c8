//! Facts from the start of a process, as its heartbeat reports them.

use serde::{Deserialize, Serialize};

/// Configuration with which a process has started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Startup {
    /// Fingerprint of the shop file, if the process has one.
    pub shop_file: Option<String>,
    /// Program that can restart the process.
    pub supervisor: Supervisor,
}

/// Program that has started a process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Supervisor {
    /// systemd, with units that `overdue setup` manages.
    Setup,
    /// systemd, with the unit to restart.
    Systemd(String),
    /// Docker or Podman.
    Container,
    /// Kubernetes.
    Kubernetes,
    /// A shell, or any other program.
    Unknown,
}
