//! [`World`], the fixture of most integration tests. Each submodule adds the methods for one job.

mod amqp;
mod commands;
mod gate;
mod lifecycle;
mod orders;
mod postgres;
mod roles;

use std::path::PathBuf;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use broker::Topology;
use order::Lanes;
use sqlx::PgPool;

pub use self::gate::Gate;
pub use self::roles::Roles;

/// A migrated database and a virtual host with the topology, isolated from all other tests.
pub struct World {
    /// Name of the virtual host, and also of the database.
    pub vhost: String,
    /// Connections for assertions, and for changing data as a shop would.
    pub pool: PgPool,
    /// `postgres://…` of this world's database.
    pub database_url: String,
    /// `amqp://…` of this world's virtual host.
    pub amqp_url: String,
    /// The lanes that are declared.
    pub lanes: Lanes,
    /// Program that commands run, if it is not the one that was built with the tests.
    program: Option<PathBuf>,
    /// Value of `OVERDUE_PAYMENT_TIMEOUTS` for commands.
    timeouts: String,
    /// The topology with which later tests can reuse the virtual host; `None` if it was created empty.
    reusable_topology: Option<Topology>,
    /// False if the world has only a database.
    has_vhost: bool,
    /// How long in-process roles wait for a response from the database.
    pub response_timeout: Duration,
    /// Statement timeout of in-process roles.
    pub statement_timeout: Duration,
    next_order_number: AtomicU32,
}
