//! A shop that is open: its database, its payment gateway, and Overdue, which closes its orders.

use std::path::PathBuf;

use gateway_sim::Simulator;
use sqlx::mysql::MySqlConnectOptions;
use sqlx::{ConnectOptions as _, MySqlConnection};
use tests::{
    MySqlKind, MySqlServer, Process, World, alipay_environment, shop_file_text, shop_tables, simulator,
    wechat_environment,
};

use crate::shop_code::{ShopCode, run};

/// Time that customers have to pay, in seconds.
pub(crate) const TIMEOUT_S: u64 = 6;

/// Database of the shop, and that in which the ledger plays its orders again.
pub(crate) const SHOP: &str = "shop";
pub(crate) const LEDGER: &str = "ledger";

pub(crate) struct Stage {
    pub(crate) world: World,
    pub(crate) gateway: Simulator,
    credentials: Vec<(&'static str, String)>,
    port: u16,
    file: PathBuf,
}

impl Stage {
    /// Opens the shop. The server is returned apart, because it is killed while the shop goes on.
    pub(crate) async fn open<S: ShopCode>() -> (Self, MySqlServer) {
        let world = World::with_timeouts(&[&format!("{TIMEOUT_S}s")]).await;
        // A commit survives the end of the process, though not that of the machine.
        let server = MySqlServer::start(&world, MySqlKind::MariaDb, &["--innodb-flush-log-at-trx-commit=2"]).await;
        let text = shop_file_text(S::NAME);
        let minutes = text.lines().find(|line| line.starts_with("minutes = ")).unwrap();
        let file = std::env::temp_dir().join(format!("overdue-{}.toml", world.vhost));
        std::fs::write(
            &file,
            text.replace(minutes, &format!("minutes = {}", TIMEOUT_S as f64 / 60.0)),
        )
        .unwrap();

        let gateway = simulator().await;
        let credentials = if S::USES_V2_AND_CERTIFICATES {
            gateway.require_alipay_certificates();
            [gateway.wechat_v2_settings(), gateway.alipay_certificate_settings()].concat()
        } else {
            [wechat_environment(&gateway), alipay_environment(&gateway)].concat()
        };

        let stage = Self {
            world,
            gateway,
            credentials,
            port: server.port,
            file,
        };
        stage.create::<S>(SHOP).await;
        (stage, server)
    }

    /// Creates a database with the shop's tables before its first order.
    pub(crate) async fn create<S: ShopCode>(&self, name: &str) -> MySqlConnection {
        let mut connection = self.connect("mysql").await.unwrap();
        run(&mut connection, &format!("create database {name}; use {name}"))
            .await
            .unwrap();
        let sql = shop_tables(S::NAME);
        let (tables, _sample_rows) = sql.split_once("\ninsert ").unwrap();
        run(&mut connection, tables).await.unwrap();
        run(&mut connection, S::OPENING).await.unwrap();
        connection
    }

    /// Connects as the shop does.
    pub(crate) async fn connect(&self, database: &str) -> sqlx::Result<MySqlConnection> {
        let options = MySqlConnectOptions::new()
            .host("127.0.0.1")
            .port(self.port)
            .username("root")
            .database(database);
        options
            .timezone(Some("+08:00".to_owned()))
            .disable_statement_logging()
            .connect()
            .await
    }

    /// Starts Overdue as its users do, but with shorter waits.
    pub(crate) fn overdue(&self) -> Process {
        let mut command = self.world.command(&["run"]);
        for (setting, value) in [
            ("--sweep-every", "1s"),
            ("--sweep-grace", "4s"),
            ("--claim-lease", "4s"),
            ("--confirm-timeout", "3s"),
            ("--gateway-calls-per-second-max", "0"),
            ("--gateway-call-timeout", "2s"),
            ("--gateway-back-off-initial", "100ms"),
            ("--gateway-back-off-max", "1s"),
            ("--gateway-hold", "500ms"),
            ("--gateway-not-found-gap", "500ms"),
            ("--gateway-look-again-after", "2s"),
        ] {
            command.args([setting, value]);
        }
        command.envs(self.credentials.clone());
        let url = format!("mysql://root@127.0.0.1:{}/{SHOP}", self.port);
        command
            .env("OVERDUE_SHOP_FILE", &self.file)
            .env("OVERDUE_SHOP_DATABASE_URL", url);
        self.world.start_command(command)
    }

    pub(crate) async fn close(self) {
        std::fs::remove_file(&self.file).unwrap();
        self.world.close().await;
    }
}
