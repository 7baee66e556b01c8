//! Creates and deletes worlds.

use std::path::Path;
use std::str::FromStr;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use broker::Topology;
use order::{Lane, Lanes, Shards};
use sqlx::postgres::{PgConnectOptions, PgPoolOptions};

use super::World;
use crate::provision::{
    close_database, delete_vhost, new_name, new_vhost, open_database, prepare_broker, prepare_servers,
};
use crate::servers::with_path;
use crate::{env, vhosts};

impl World {
    /// Creates a world with the standard lanes.
    pub async fn new() -> Self {
        Self::with_timeouts(&[]).await
    }

    /// Creates a world with the standard lanes, plus lanes for these payment timeouts.
    pub async fn with_timeouts(timeouts: &[&str]) -> Self {
        prepare_servers().await;
        let standard = Topology::new(&standard_lanes_with(&[]));
        prepare_broker(Some(&standard)).await;

        let spare = vhosts::take(&standard).await;
        let has_all_lanes = spare.is_some() && timeouts.is_empty();
        let name = match spare {
            Some(name) => name,
            None => new_vhost().await,
        };

        let world = Self::with_name(name, timeouts).await;
        if !has_all_lanes {
            broker::declare(&Topology::new(&world.lanes), &world.broker())
                .await
                .expect("the topology can be declared");
        }

        Self {
            reusable_topology: Some(standard),
            ..world
        }
    }

    /// Creates a world whose standard lanes have `shards` queues each.
    pub async fn sharded(shards: u16) -> Self {
        let mut world = Self::new().await;
        world.reshard(shards).await;
        world
    }

    /// Changes the number of queues per lane, and declares the new queues.
    pub async fn reshard(&mut self, shards: u16) {
        self.lanes = self.lanes.clone().sharded(Shards::new(shards).expect("some shards"));
        broker::declare(&Topology::new(&self.lanes), &self.broker())
            .await
            .expect("the topology can be declared");
    }

    /// Creates a world whose virtual host is empty.
    pub async fn without_topology(timeouts: &[&str]) -> Self {
        prepare_servers().await;
        prepare_broker(Some(&Topology::new(&standard_lanes_with(&[])))).await;
        Self::with_name(new_vhost().await, timeouts).await
    }

    /// Creates a world whose schema and topology are those of this program, which its commands also run.
    pub async fn installed_by(program: &Path, timeouts: &[&str]) -> Self {
        let world = Self {
            program: Some(program.to_owned()),
            ..Self::without_topology(timeouts).await
        };

        world.execute("drop schema public cascade; create schema public").await;
        for arguments in [&["migrate"][..], &["topology", "declare"]] {
            let output = world.run_cli(arguments).await;
            assert!(output.status.success(), "{arguments:?}: {output:?}");
        }
        world
    }

    /// Creates a world that has only a database, for tests of SQL statements and functions.
    pub async fn without_broker() -> Self {
        prepare_servers().await;
        Self {
            has_vhost: false,
            ..Self::with_name(new_name(), &[]).await
        }
    }

    async fn with_name(name: String, timeouts: &[&str]) -> Self {
        let amqp_url = with_path(&env("OVERDUE_AMQP_URL"), &name);
        open_database(&name).await;

        let database_url = with_path(&env("OVERDUE_DATABASE_URL"), &name);
        let options = PgConnectOptions::from_str(&database_url).expect("a URL");
        // Some tests queue hundreds of customers for a connection. The default of 30 s would limit their total time.
        let pool = PgPoolOptions::new()
            .max_connections(8)
            .acquire_timeout(Duration::from_mins(5))
            .connect_lazy_with(options);

        let lanes = standard_lanes_with(timeouts);
        let timeouts = if timeouts.is_empty() {
            "30m".to_owned()
        } else {
            timeouts.join(",")
        };

        Self {
            vhost: name,
            pool,
            database_url,
            amqp_url,
            lanes,
            program: None,
            timeouts,
            reusable_topology: None,
            has_vhost: true,
            response_timeout: Duration::from_secs(35),
            statement_timeout: Duration::from_secs(30),
            next_order_number: AtomicU32::new(0),
        }
    }

    /// Leaves the database and the virtual host to later tests, or deletes them if they cannot be reused. The worlds of
    /// failed tests are deleted by the next run.
    pub async fn close(self) {
        self.pool.close().await;
        close_database(&self.vhost).await;

        let is_reused = match &self.reusable_topology {
            Some(topology) => vhosts::give_back(&self.vhost, topology).await,
            None => false,
        };
        if self.has_vhost && !is_reused {
            delete_vhost(&self.vhost).await;
        }
    }
}

fn standard_lanes_with(timeouts: &[&str]) -> Lanes {
    let lanes: Vec<Lane> = timeouts.iter().map(|text| text.parse().expect("a lane")).collect();
    Lanes::standard(&lanes)
}
