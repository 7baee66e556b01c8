//! Types that all parts of this crate share.

use std::fmt;

/// One of the two servers that Overdue needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Server {
    /// The database.
    Postgres,
    /// The broker.
    RabbitMq,
}

impl Server {
    /// Both servers.
    pub const ALL: [Self; 2] = [Self::Postgres, Self::RabbitMq];

    /// Returns the name of the server's package in Debian and in conda-forge.
    pub fn package(self) -> &'static str {
        match self {
            Self::Postgres => "postgresql",
            Self::RabbitMq => "rabbitmq-server",
        }
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Postgres => "PostgreSQL",
            Self::RabbitMq => "RabbitMQ",
        })
    }
}

/// Use for which the servers are configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Profile {
    /// One deployment: little memory, and no TLS.
    Development,
    /// Tests and benchmarks: many connections, large buffers, and TLS, which needs the program `openssl`.
    Tests,
}
