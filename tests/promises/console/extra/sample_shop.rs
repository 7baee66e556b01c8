//! Test fixture: a shop whose orders cost 19.99 CNY at Alipay, and whose file cannot record a missed payment.

use gateway_sim::Simulator;
use serde_json::{Value, json};
use tests::{World, alipay_environment, eventually, repository, simulator};

use crate::console::stage::TestConsole;

const TABLE: &str = "
    create table sales (id bigint primary key, number text unique, trade_no text unique, status text default 'new',
                        placed_at timestamptz default now())";

pub(super) struct SampleShop {
    pub(super) world: World,
    pub(super) simulator: Simulator,
    pub(super) console: TestConsole,
}

impl SampleShop {
    pub(super) async fn open() -> Self {
        let world = World::new().await;
        let simulator = simulator().await;
        world.execute(TABLE).await;

        let file = repository("tests/promises/console/extra/sample_shop.toml");
        let gateway = alipay_environment(&simulator);
        let mut environment = vec![
            ("OVERDUE_SHOP_FILE", file.to_str().unwrap()),
            ("OVERDUE_SHOP_DATABASE_URL", world.database_url.as_str()),
            ("OVERDUE_SWEEP_EVERY", "200ms"),
        ];
        environment.extend(gateway.iter().map(|(name, value)| (*name, value.as_str())));

        let console = TestConsole::start_with(&world, &["run"], &environment).await;
        Self {
            world,
            simulator,
            console,
        }
    }

    /// Places three orders: the shop records the first payment and misses the second, and the third is too small.
    pub(super) async fn prepare_calls(&self, paid: u32, missed: u32, short: u32) {
        for (id, amount_minor) in [(paid, 1999), (missed, 1999), (short, 1500)] {
            self.place(id, amount_minor).await;
        }

        for id in [paid, missed, short] {
            self.hurry_until(&format!("payments where order_id = '{id}' and gateway = 'alipay'"))
                .await;
        }
        for id in [paid, missed, short] {
            assert!(self.simulator.ledger().pay(&trade_no(id)));
        }
        self.mark_as_paid(paid).await;

        self.hurry_until(&format!(
            "received_payments where order_id = '{paid}' and outcome = 'applied'"
        ))
        .await;
        for (id, cause) in [(missed, "missed_by_shop"), (short, "wrong_amount")] {
            self.hurry_until(&format!("refunds where order_id = '{id}' and cause = '{cause}'"))
                .await;
        }
    }

    /// Places an order whose customer has opened the cashier for this amount.
    pub(super) async fn place(&self, id: u32, amount_minor: i64) {
        let trade_no = trade_no(id);
        self.simulator.ledger().open(&trade_no, amount_minor, "CNY");

        let insert = format!("insert into sales values ({id}, '{}', '{trade_no}')", number(id));
        self.world.execute(&insert).await;
    }

    pub(super) async fn mark_as_paid(&self, id: u32) {
        self.world
            .execute(&format!("update sales set status = 'paid' where id = {id}"))
            .await;
    }

    /// Returns the numbers that the customer of a paid order can quote.
    pub(super) fn numbers(&self, id: u32) -> Value {
        let trade = self.simulator.ledger().trade(&trade_no(id)).unwrap();
        json!({ "number": number(id), "trade": trade_no(id), "transaction": trade.transaction_id })
    }

    pub(super) async fn close(self) {
        self.console.stop().await;
        self.world.close().await;
    }

    /// Skips the pauses between queries, and the shop's time to record a payment, until `rows` has a row.
    async fn hurry_until(&self, rows: &str) {
        eventually(rows, async || {
            for (table, assignment, condition) in [
                (
                    "received_payments",
                    "received_at = now() - interval '10 minutes'",
                    "decide_by is not null",
                ),
                (
                    "payments",
                    "ask_at = now(), early_at = case when ask_at = early_at then now() end",
                    "state = 'open' and ask_at > now()",
                ),
            ] {
                let free = format!("select ctid from {table} where {condition} for update skip locked");
                self.world
                    .execute(&format!("update {table} set {assignment} where ctid in ({free})"))
                    .await;
            }

            self.world.query_i64(&format!("select count(*) from {rows}")).await > 0
        })
        .await;
    }
}

pub(super) fn trade_no(id: u32) -> String {
    format!("PAY7730{id:04}")
}

fn number(id: u32) -> String {
    format!("SN2026{id:04}")
}
