//! Test fixture: a shop that stores its orders in Overdue's tables, and takes payments with Stripe.

use std::time::Duration;

use gateway_sim::{Ledger, Simulator, State};
use http::HeaderMap;
use order::OrderId;
use tests::{Process, World, eventually, fast_gateway_command, fast_gateway_settings, gateways, simulator};
use tokio::process::Command;
use worker::{NotificationError, NotificationOutcome};

pub(super) struct StripeShop {
    pub(super) world: World,
    pub(super) simulator: Simulator,
}

impl StripeShop {
    pub(super) async fn open() -> Self {
        let world = World::new().await;
        world.add_stock("tea", 100).await;
        Self {
            world,
            simulator: simulator().await,
        }
    }

    pub(super) fn ledger(&self) -> &Ledger {
        self.simulator.ledger()
    }

    pub(super) fn trade_state(&self, trade_no: &str) -> State {
        self.ledger().trade(trade_no).unwrap().state
    }

    pub(super) fn command(&self) -> Command {
        let mut command = fast_gateway_command(&self.world, &self.simulator, "relay,worker,sweep");
        command.envs(self.simulator.stripe_settings());
        command
    }

    pub(super) fn start(&self) -> Process {
        self.world.start_command(self.command())
    }

    /// Creates a trade at Stripe, and an order for it that is due in an hour.
    pub(super) async fn checkout(&self, trade_no: &str) -> OrderId {
        self.ledger().open(trade_no, 1999, "CNY");
        self.create_order_for(trade_no).await
    }

    /// As `checkout`, without creating the trade.
    pub(super) async fn create_order_for(&self, trade_no: &str) -> OrderId {
        let id = self.world.create_order("tea", Duration::from_hours(1)).await.id;
        self.record_trade(&id, trade_no).await;
        id
    }

    /// Records a Stripe ID as a trade of the order.
    pub(super) async fn record_trade(&self, id: &OrderId, trade_no: &str) {
        self.world
            .execute(&format!("select overdue_begin_payment('{id}', 'stripe', '{trade_no}')"))
            .await;
    }

    /// Makes all orders and trades a week old, and the orders overdue.
    pub(super) async fn let_a_week_pass(&self) {
        let backdate = "
            update payments set created_at = now() - interval '8 days';
            update orders set created_at = now() - interval '8 days', payment_deadline = now() - interval '7 days'";
        self.world.execute(backdate).await;
    }

    /// Counts `rows`, which is a table name with an optional `where` clause.
    pub(super) async fn count(&self, rows: &str) -> i64 {
        self.world.query_i64(&format!("select count(*) from {rows}")).await
    }

    pub(super) async fn wait_for_rows(&self, count: i64, rows: &str) {
        eventually(&format!("{count} rows are in {rows}"), async || {
            self.count(rows).await == count
        })
        .await;
    }

    /// As `wait_for_rows`, while skipping the pauses between the sweep's queries.
    pub(super) async fn sweep_until(&self, count: i64, rows: &str) {
        let skip_pause = "update payments set ask_at = now()
                          where ctid = any(array(select ctid from payments for update skip locked))";

        eventually(&format!("{count} rows are in {rows}"), async || {
            self.world.execute(skip_pause).await;
            self.count(rows).await == count
        })
        .await;
    }

    /// Delivers Stripe's event for the current state of the trade.
    pub(super) async fn notify(&self, trade_no: &str) -> Result<NotificationOutcome, NotificationError> {
        self.deliver(self.simulator.stripe_notification(trade_no)).await
    }

    pub(super) async fn deliver(
        &self,
        (headers, body): (HeaderMap, Vec<u8>),
    ) -> Result<NotificationOutcome, NotificationError> {
        self.world
            .notifications(&gateways(&self.simulator, fast_gateway_settings()))
            .handle("stripe", &headers, &body)
            .await
    }

    /// Stops the program, and checks the audit.
    pub(super) async fn finish(self, process: Process) {
        process.stop().await;
        self.world.assert_audit_clean().await;
        self.world.close().await;
    }
}
