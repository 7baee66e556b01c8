//! A shop with its gateway, and containers that run against it as plain processes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use gateway_sim::{API_V2_KEY, MCHID, Simulator, State};
use serde_json::Value;
use tests::manual::{code_blocks, section};
use tests::{Process, World, eventually};
use tokio::process::Command;

use crate::tools::run_checked;

const SHOP_FILE: &str = r#"
[orders]
table = "orders"
id = "id"
waiting = "status = 'new'"
paid = "status = 'paid'"
created = "created_at"
backdated = true
minutes = 30
amount_minor = "1999"
currency = "CNY"
trades = "select id as order_id, 'wechat' as gateway, 'trade-' || id as trade_no from orders where id in (:orders)"

[close]
set = "status = 'closed'"
"#;

/// A container as Compose or Helm has rendered it.
pub(super) struct Container {
    pub(super) arguments: Vec<String>,
    pub(super) environment: BTreeMap<String, String>,
    /// Paths on this machine, by their paths in the container.
    pub(super) mounts: BTreeMap<String, PathBuf>,
}

impl Container {
    fn host_path(&self, path: &str) -> PathBuf {
        let mounted = self.mounts.iter().rev().find_map(|(target, source)| {
            let rest = Path::new(path).strip_prefix(target).ok()?;
            Some(source.iter().chain(rest).collect())
        });

        mounted.unwrap_or_else(|| format!("/not-mounted{path}").into())
    }
}

/// The shop's database and gateway, and empty servers for Overdue.
pub(super) struct Shop {
    overdue: World,
    database: World,
    gateway: Simulator,
}

impl Shop {
    pub(super) async fn new() -> Self {
        let overdue = World::without_topology(&[]).await;
        let database = World::without_broker().await;
        for world in [&overdue, &database] {
            world.execute("drop schema public cascade; create schema public").await;
        }

        database
            .execute("create table orders (id serial primary key, status text, created_at timestamptz)")
            .await;
        // `shop check` needs a waiting order.
        database.execute("insert into orders values (1, 'new', now())").await;

        Self {
            overdue,
            database,
            gateway: tests::simulator().await,
        }
    }

    pub(super) fn file(&self) -> String {
        format!("url = \"{}\"\n{SHOP_FILE}", self.database.database_url)
    }

    pub(super) fn write_keys(&self, folder: &Path) {
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("wechat-v2-key"), API_V2_KEY).unwrap();
        fs::copy(
            self.gateway.keys().merchant_p12_file(),
            folder.join("apiclient_cert.p12"),
        )
        .unwrap();
    }

    pub(super) fn write_urls(&self, folder: &Path) {
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("database-url"), &self.overdue.database_url).unwrap();
        fs::write(folder.join("amqp-url"), &self.overdue.amqp_url).unwrap();
        fs::write(folder.join("management-url"), tests::env("OVERDUE_MANAGEMENT_URL")).unwrap();
    }

    /// Runs the jobs to their end and starts the roles, in the given order.
    pub(super) async fn start(&self, containers: impl IntoIterator<Item = &Container>) -> Vec<Process> {
        let mut roles = Vec::new();

        for container in containers {
            let mut command = self.command(container, &container.arguments);
            if container.arguments[0] == "run" {
                let role = self.overdue.start_command(command);
                role.wait_for_log("running").await;
                roles.push(role);
            } else {
                run_checked(&mut command).await;
            }
        }

        roles
    }

    /// Returns a command in a container. Its gateway is the simulator, and its port is a free one.
    pub(super) fn command(&self, container: &Container, arguments: &[impl AsRef<str>]) -> Command {
        let on_host = |value: &str| {
            if value.starts_with('/') {
                container.host_path(value)
            } else {
                value.into()
            }
        };

        let mut command = Command::new(tests::binary());
        command
            .args(arguments.iter().map(|argument| on_host(argument.as_ref())))
            .env_clear()
            .envs(container.environment.iter().map(|(name, value)| (name, on_host(value))))
            .envs(tests::ISOLATION)
            .env("OVERDUE_WECHAT_BASE_URL", self.gateway.tls_url())
            .env("OVERDUE_WECHAT_MIN_CLOSE_AGE", "0s")
            .env("OVERDUE_CA_FILE", self.gateway.keys().ca_file())
            .env("OVERDUE_LISTEN", "127.0.0.1:0")
            .kill_on_drop(true);
        command
    }

    /// Places an order, and checks that it and its trade stay open until `go-live` runs in this container.
    pub(super) async fn order_closes_only_after_go_live(&self, container: &Container) {
        let closed = "select count(*) from orders where status = 'closed'";
        let recorded = "select count(*) from watched_orders where decision = 'close'";
        let is_closed = async || self.database.query_i64(closed).await == 1;
        let is_recorded = async || self.overdue.query_i64(recorded).await == 1;
        assert!(self.is_watched().await, "the processes have started without a watch");

        self.gateway.ledger().open("trade-2", 1999, "CNY");
        self.database
            .execute("insert into orders values (2, 'new', now() - interval '29 min 58 s')")
            .await;
        eventually("the watch has recorded a close", is_recorded).await;
        assert!(!is_closed().await);

        // `--force` accepts the blockers of so short a dry run.
        run_checked(&mut self.command(container, &["go-live", "--yes", "--force"])).await;
        eventually("the order is closed", is_closed).await;
        assert_eq!(
            self.gateway.ledger().trade("trade-2").expect("the trade").state,
            State::Closed
        );
    }

    pub(super) async fn is_watched(&self) -> bool {
        self.overdue
            .query_i64("select count(*) from watch_mode where ended_at is null")
            .await
            == 1
    }

    pub(super) async fn close(self, roles: Vec<Process>) {
        for role in roles {
            role.stop().await;
        }

        self.overdue.close().await;
        self.database.close().await;
    }
}

/// Returns the code blocks of an example, with the simulator's merchant number.
pub(super) fn example(heading: &str, language: &str) -> Vec<String> {
    code_blocks(
        &section("docs/guides/containers.md", heading).replace("1900000001", MCHID),
        language,
    )
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(super) fn text(value: &Value) -> String {
    value
        .as_str()
        .unwrap_or_else(|| panic!("{value} is not a string"))
        .to_owned()
}
