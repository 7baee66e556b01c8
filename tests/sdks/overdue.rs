//! A running `overdue` process that is configured for a simulated gateway.

use std::collections::HashMap;
use std::time::Duration;

use order::OrderId;
use serde_json::{Value, json};
use shop::NewOrder;
use tests::{Process, World, eventually};

use crate::gateway::{Gateway, http_client};

/// Overdue with its own database and queues.
pub(crate) struct Overdue {
    pub(crate) world: World,
    pub(crate) notify_url: String,
    pub(crate) process: Process,
    gateway: &'static str,
    settings: HashMap<String, String>,
}

impl Overdue {
    pub(crate) async fn start(gateway: &Gateway) -> Self {
        Self::with_settings(gateway.account.protocol().gateway, gateway.settings.clone()).await
    }

    pub(crate) async fn with_settings(gateway: &'static str, settings: HashMap<String, String>) -> Self {
        let world = World::new().await;
        world.add_stock("tea", 10).await;

        Self::run(world, gateway, settings, &[]).await
    }

    async fn run(world: World, gateway: &'static str, settings: HashMap<String, String>, arguments: &[&str]) -> Self {
        let mut command = world.command(&["run", "--listen", "127.0.0.1:0"]);
        command.args(arguments);
        command.args(["--sweep-every", "100ms", "--sweep-grace", "100ms"]);
        command.args(["--gateway-not-found-gap", "100ms"]);
        command.args(["--gateway-back-off-initial", "100ms", "--gateway-back-off-max", "500ms"]);
        command.envs(&settings);

        let process = world.start_command(command);
        let notify_url = format!("{}/payments/{gateway}/notify", process.http_base().await);

        Self {
            world,
            notify_url,
            process,
            gateway,
            settings,
        }
    }

    /// Kills the process with SIGKILL, and restarts it on another port.
    pub(crate) async fn kill_and_restart(self) -> Self {
        self.process.kill().await;

        Self::run(self.world, self.gateway, self.settings, &[]).await
    }

    /// Stops the process, and restarts it on another port with these additional arguments.
    pub(crate) async fn restart_with(self, arguments: &[&str]) -> Self {
        self.process.stop().await;

        Self::run(self.world, self.gateway, self.settings, arguments).await
    }

    /// Creates an order that is due in an hour, and records a payment attempt under its ID.
    pub(crate) async fn create_order(&self, id: &str) -> OrderId {
        let id = OrderId::new(id).unwrap();
        let gateway = self.gateway;
        let new_order = NewOrder {
            id: id.clone(),
            gateway: Some(gateway.to_owned()),
            ..self.world.new_order(&[("tea", 1)], Duration::from_hours(1))
        };

        self.world.create(&new_order).await.unwrap();
        shop::begin_prepay(&mut *self.world.connection().await, &id, gateway, None)
            .await
            .unwrap();

        id
    }

    /// Moves an order's deadline into the past, and waits until the order has the expected status.
    pub(crate) async fn expire_and_wait_for_status(&self, id: &OrderId, expected: &str) {
        self.world.set_deadline(id, -1.0).await;
        self.world.wait_for_status(id, expected).await;
    }

    /// Posts a notification with `headers` and `body`, and returns `status` and `body` of the response.
    pub(crate) async fn notify(&self, notification: &Value) -> Value {
        let mut request = http_client().post(&self.notify_url);
        for (name, value) in notification["headers"].as_object().unwrap() {
            request = request.header(name, value.as_str().unwrap());
        }

        let body = notification["body"].as_str().unwrap().to_owned();
        let response = tests::http::deliver(request.body(body)).await;
        json!({ "status": response.status().as_u16(), "body": response.text().await.unwrap() })
    }

    /// Waits until a refund has succeeded, and returns its number.
    pub(crate) async fn wait_for_refund(&self) -> String {
        let succeeded = "select count(*) from refunds where state = 'succeeded'";
        eventually("the refund succeeds", async || {
            self.world.query_i64(succeeded).await == 1
        })
        .await;

        sqlx::query_scalar("select refund_no from refunds")
            .fetch_one(&self.world.pool)
            .await
            .unwrap()
    }

    /// Stops the process, and audits orders, stock and payments.
    pub(crate) async fn finish(self) {
        self.process.stop().await;
        self.world.assert_audit_clean().await;
        self.world.close().await;
    }
}
