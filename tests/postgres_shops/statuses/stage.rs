//! Test fixture: the shop of `shop.rs` with free-text statuses and payments at Stripe. Order N has the trade `pi_N`.

use std::ops::Deref;

use gateway_sim::{Ledger, Simulator, State};
use tests::{Process, World, eventually, simulator};

use crate::shop::Shop;

/// Line of the file that defines cancelled orders.
pub(crate) const CANCELLED: &str = r#"cancelled = '''"orderStatus" in ('EXPIRED', 'CANCELLED') '''"#;

pub(crate) struct Stage {
    pub(super) shop: Shop,
    simulator: Simulator,
}

impl Deref for Stage {
    type Target = Shop;

    fn deref(&self) -> &Shop {
        &self.shop
    }
}

impl Stage {
    pub(crate) async fn open(world: World) -> Self {
        let shop = Shop::empty(world).await;
        shop.execute(
            r#"alter table "Order" alter "orderStatus" type text, add minutes numeric default 30;
               create table attempts (order_id bigint, trade_no text primary key)"#,
        )
        .await;

        let trades = r#"trades = '''select *, 'stripe' as gateway from "Shop".attempts where order_id in (:orders)'''"#;
        shop.edit_file("minutes = 30", &format!("minutes = 'minutes'\n{CANCELLED}\n{trades}"));
        Self {
            shop,
            simulator: simulator().await,
        }
    }

    /// Lets orders share a trade. `paid_with` names the payment of an order, and `recorded_with` the one that Overdue
    /// has recorded. The file reads and writes them as requested.
    pub(crate) async fn use_joint_payments(&self, names_payments: bool, records_payments: bool) {
        self.execute(
            r#"alter table "Order" add paid_with text, add recorded_with text;
               alter table attempts drop constraint attempts_pkey, add primary key (order_id, trade_no);
               create index on attempts (trade_no)"#,
        )
        .await;

        let of_orders = "where order_id in (:orders)";
        let of_trades = format!(r#"where trade_no in (select trade_no from "Shop".attempts {of_orders})"#);
        self.edit_file(of_orders, &of_trades);

        if names_payments {
            self.edit_file("[close]", "paid_with = 'paid_with'\n[close]");
        }
        if records_payments {
            let set = r#""orderStatus" = 'PAID', paid_with = :transaction_id, recorded_with = :transaction_id"#;
            self.append_to_file(&format!("[payment]\nset = '''{set}'''"));
        }
    }

    pub(crate) async fn run(&self) -> Process {
        self.start(self.settings()).await
    }

    pub(crate) fn run_roles(&self, roles: &str) -> Process {
        let mut command = self.command(&["run", "--only", roles]);
        command.envs(self.settings());
        self.world.start_command(command)
    }

    pub(crate) fn settings(&self) -> Vec<(&'static str, String)> {
        let mut settings = self.simulator.stripe_settings();
        settings.extend([
            ("OVERDUE_SWEEP_EVERY", "200ms".to_owned()),
            ("OVERDUE_STRIPE_CALLS_PER_SECOND_MAX", "0".to_owned()),
            ("OVERDUE_LISTEN", "127.0.0.1:0".to_owned()),
        ]);
        settings
    }

    pub(crate) async fn finish(self) {
        self.shop.finish().await;
    }

    /// Returns whether a command has succeeded, and its output with single spaces.
    pub(crate) async fn cli(&self, arguments: &[&str]) -> (bool, String) {
        let output = self
            .command(arguments)
            .envs(self.simulator.stripe_settings())
            .output()
            .await
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (
            output.status.success(),
            text.split_whitespace().collect::<Vec<_>>().join(" "),
        )
    }

    pub(crate) fn ledger(&self) -> &Ledger {
        self.simulator.ledger()
    }

    pub(crate) fn trade_state(&self, id: u32) -> State {
        self.ledger().trade(&format!("pi_{id}")).unwrap().state
    }

    /// Places an order together with its trade.
    pub(crate) async fn checkout(&self, id: u32, status: &str) {
        self.ledger().open(&format!("pi_{id}"), 1999, "CNY");
        self.execute(&format!(
            r#"insert into "Order" (id, "orderStatus") values ({id}, '{status}');
               insert into attempts values ({id}, 'pi_{id}')"#
        ))
        .await;
    }

    /// Changes an order, and sends a message for it instead of waiting for the next poll.
    pub(crate) async fn update(&self, id: u32, assignments: &str) {
        self.execute(&format!(
            r#"update "Order" set {assignments} where id = {id};
               insert into public.outbox (order_id, due_at) values ('{id}', now())"#
        ))
        .await;
    }

    pub(crate) async fn set_status(&self, id: u32, status: &str) {
        self.update(id, &format!(r#""orderStatus" = '{status}'"#)).await;
    }

    /// Waits until Overdue's copy has this status.
    pub(crate) async fn wait_for_copy(&self, id: u32, status: &str) {
        self.wait_for_row(&format!(
            "orders where id = '{id}' and overdue_shop_status(id, status) = '{status}'"
        ))
        .await;
    }

    pub(crate) async fn count(&self, rows: &str) -> i64 {
        self.world.query_i64(&format!("select count(*) from {rows}")).await
    }

    /// Skips all pauses between queries and rechecks until `select … from {rows}` finds a row.
    pub(crate) async fn hurry_until(&self, rows: &str) {
        eventually(rows, async || {
            for (table, assignment) in [
                ("payments", "ask_at = now()"),
                (
                    "refunds",
                    "next_attempt_at = now(), created_at = now() - interval '1 minute'",
                ),
                ("shop_rechecks", "due_at = least(due_at, now())"),
                ("shop_closes", "recorded_at = recorded_at - interval '1 minute'"),
            ] {
                let free = format!("select ctid from {table} for update skip locked");
                self.world
                    .execute(&format!("update {table} set {assignment} where ctid in ({free})"))
                    .await;
            }
            self.count(rows).await > 0
        })
        .await;
    }
}
