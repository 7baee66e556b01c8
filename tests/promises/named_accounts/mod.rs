//! Two merchant accounts at each provider: the plain one, and one named `app`.

mod notifications;
mod payments;
mod reconciliation;
mod settings;
mod shared_merchant;

use std::process::Output;
use std::time::Duration;

use gateway_sim::{Simulator, State};
use http::{HeaderMap, StatusCode};
use order::OrderId;
use shop::NewOrder;
use tests::{Process, World, eventually, fast_gateway_command, named_environment};
use tokio::process::Command;

use crate::money::world_with_simulator;

struct TwoAccounts {
    world: World,
    plain: Simulator,
    app: Simulator,
}

impl TwoAccounts {
    /// Returns two merchants with separate ledgers.
    async fn new() -> Self {
        let (world, plain) = world_with_simulator().await;
        let app = plain.add_merchant("app").unwrap();
        Self { world, plain, app }
    }

    /// Returns two applications that find each other's trades.
    async fn of_one_merchant() -> Self {
        let (world, plain) = world_with_simulator().await;
        let app = plain.add_application("app").unwrap();
        Self { world, plain, app }
    }

    /// Returns a command with the settings of all six accounts.
    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.world.command(arguments);
        command
            .envs(self.plain.settings())
            .envs(self.plain.stripe_settings())
            .envs(named_environment("app", &self.app));
        command
    }

    async fn run(&self, arguments: &[&str]) -> Output {
        output_of(&mut self.command(arguments)).await
    }

    fn run_command(&self, roles: &str) -> Command {
        let mut command = fast_gateway_command(&self.world, &self.plain, roles);
        command
            .args(["--listen", "127.0.0.1:0"])
            .envs(self.plain.stripe_settings())
            .envs(named_environment("app", &self.app));
        command
    }

    async fn start(&self) -> Process {
        self.start_command(self.run_command("relay,worker,sweep,api")).await
    }

    async fn start_command(&self, command: Command) -> Process {
        let process = self.world.start_command(command);
        process.wait_for_log("running").await;
        process
    }

    fn merchant(&self, gateway: &str) -> &Simulator {
        if gateway.ends_with(":app") {
            &self.app
        } else {
            &self.plain
        }
    }

    /// Creates an order that is due in an hour, with an open trade of this number at each gateway.
    async fn order(&self, id: &str, gateways: &[&str], trade_no: &str) -> OrderId {
        let new = NewOrder {
            id: OrderId::new(id).unwrap(),
            ..self.world.new_order(&[("tea", 1)], Duration::from_hours(1))
        };
        self.world.create(&new).await.unwrap();

        for gateway in gateways {
            let mut connection = self.world.connection().await;
            shop::begin_prepay(&mut connection, &new.id, gateway, Some(trade_no))
                .await
                .unwrap();

            let ledger = self.merchant(gateway).ledger();
            ledger.open(trade_no, 1999, "CNY");
            if gateway.starts_with("alipay") {
                ledger.set_gateway(trade_no, gateway_sim::Gateway::Alipay);
            }
        }
        new.id
    }

    /// Creates two orders with one trade number: an unpaid one at the plain account, and one that is paid at `app`.
    async fn colliding_orders(&self, provider: &str, trade_no: &str) -> (OrderId, OrderId) {
        let named = format!("{provider}:app");
        let unpaid = self.order(&format!("{provider}-unpaid"), &[provider], trade_no).await;
        let paid = self.order(&format!("{provider}-paid"), &[&named], trade_no).await;

        self.pay(&named, trade_no);
        (unpaid, paid)
    }

    fn pay(&self, gateway: &str, trade_no: &str) {
        assert!(self.merchant(gateway).ledger().pay(trade_no));
    }

    fn trade_state(&self, gateway: &str, trade_no: &str) -> State {
        self.merchant(gateway).ledger().trade(trade_no).unwrap().state
    }

    async fn count(&self, rows: &str) -> i64 {
        self.world.query_i64(&format!("select count(*) from {rows}")).await
    }

    async fn wait_for(&self, count: i64, rows: &str) {
        eventually(&format!("{count} of {rows}"), async || self.count(rows).await == count).await;
    }

    async fn finish(self, process: Process) {
        process.stop().await;
        self.world.assert_audit_clean().await;
        self.world.close().await;
    }
}

/// Runs a command that must exit by itself.
async fn output_of(command: &mut Command) -> Output {
    let output = tokio::time::timeout(Duration::from_mins(2), command.output());
    output.await.expect("the command exits").unwrap()
}

async fn notify(process: &Process, gateway: &str, (headers, body): (HeaderMap, Vec<u8>)) -> StatusCode {
    let url = format!("{}/payments/{gateway}/notify", process.http_base().await);
    let request = tests::http::client().post(url).headers(headers).body(body);

    tests::http::deliver(request).await.status()
}
