//! A refund is requested only while its payment is surplus, or after an operator's decision about it.

use gateway_clients::{PaymentGateway as _, RefundRequest};
use gateway_sim::{Ledger, Simulator};
use order::{Money, OrderId};
use serde_json::Value;
use store::orders::{Actor, ItemReply, Payment};
use tests::{Roles, World, eventually, fast_gateway_settings, gateways};
use worker::PipelineSettings;

use super::world_with_simulator;
use crate::helpers::count_rows;

/// Orders that were paid twice. The order `ID` keeps the trade `pi_ID_1`, and `pi_ID_2` has a refund that is due.
struct PaidTwice {
    world: World,
    simulator: Simulator,
}

impl PaidTwice {
    /// Takes the ID of each order, and the gateway of its first payment. The second one is at Stripe.
    async fn new(orders: &[(&str, &str)]) -> Self {
        let (world, simulator) = world_with_simulator().await;
        let fixture = Self { world, simulator };

        for (id, gateway) in orders {
            let insert = format!(
                "insert into orders (id, amount_minor, currency, payment_deadline)
                 values ('{id}', 1999, 'CNY', now() + interval '1 hour')"
            );
            fixture.world.execute(&insert).await;
            fixture.pay(id, gateway, &format!("pi_{id}_1")).await;
            fixture.pay(id, "stripe", &format!("pi_{id}_2")).await;
        }
        fixture
    }

    async fn pay(&self, order: &str, gateway: &str, trade_no: &str) {
        self.ledger().open(trade_no, 1999, "CNY");
        assert!(self.ledger().pay(trade_no));

        let id = OrderId::new(order).unwrap();
        let transaction_id = self.ledger().trade(trade_no).unwrap().transaction_id.unwrap();
        let payments = [Payment {
            payer: None,
            is_accepted: false,
            id: id.clone(),
            gateway: gateway.into(),
            trade_no: trade_no.into(),
            refund_no: gateway_clients::refund_no(&id, gateway, &transaction_id),
            receipt: order::Receipt {
                transaction_id,
                paid_at: None,
                amount: price(),
                combined: false,
            },
        }];

        let store = self.world.store();
        eventually("the payment is recorded", async || {
            let reply = store.pay(&payments, &Actor::on_timeout("test"), None).await;
            reply.is_ok_and(|reply| matches!(reply.items[&id], ItemReply::Done(_)))
        })
        .await;
    }

    fn ledger(&self) -> &Ledger {
        self.simulator.ledger()
    }

    fn start_worker(&self) -> Roles {
        let gateways = gateways(&self.simulator, fast_gateway_settings());
        self.world
            .start_worker_with_gateways(gateways, PipelineSettings::default())
    }

    /// Waits until the refund of an order meets a condition, and skips the pauses between reviews.
    async fn wait_for(&self, order: &str, condition: &str) {
        let hurry = format!(
            "update refunds set next_attempt_at = now(), created_at = now() - interval '1 minute'
             where order_id = '{order}' and state = 'needs_person'"
        );
        let rows = format!("refunds where order_id = '{order}' and {condition}");

        eventually(&rows, async || {
            self.world.execute(&hurry).await;
            count_rows(&self.world, &rows).await == 1
        })
        .await;
    }

    async fn cli(&self, arguments: &str) -> String {
        let output = self.world.run_cli(&Vec::from_iter(arguments.split(' '))).await;
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Stops the worker, and asserts the trades that Overdue has refunded.
    async fn finish(self, worker: Roles, refunded: &[&str]) {
        worker.stop().await;

        let mut trades = Vec::from_iter(self.ledger().refunds().into_values().map(|refund| refund.trade_no));
        trades.sort();
        assert_eq!(trades, refunded);
        self.world.close().await;
    }
}

const HELD: &str = "state = 'needs_person' and obstacle = 'kept_payment_changed'";
const REFUNDED: &str = "state = 'succeeded' and resolution is null";

fn price() -> Money {
    Money {
        minor: 1999,
        currency: "CNY".into(),
    }
}

fn refund_no(order: &str) -> String {
    gateway_clients::refund_no(&OrderId::new(order).unwrap(), "stripe", &format!("pi_{order}_2"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_payment_is_refunded_only_if_the_first_is_intact_or_unqueried() {
    let whole = ["wechat", "alipay", "stripe", "http"].map(|gateway| (gateway, gateway));
    let changed = [
        &whole[..],
        &[("part", "stripe"), ("notified", "alipay"), ("disputed", "stripe")],
    ]
    .concat();
    let kept = [("intact", "wechat"), ("wallet", "wallet")];
    let shop = PaidTwice::new(&[&changed[..], &kept].concat()).await;

    for (order, _) in whole {
        shop.ledger().refund_manually(&format!("pi_{order}_1"));
    }
    assert!(shop.ledger().refund_part_manually("pi_part_1", 500));
    assert!(shop.ledger().dispute("pi_disputed_1"));

    // Only the notification shows a partial refund at Alipay.
    assert!(shop.ledger().refund_part_manually("pi_notified_1", 500));
    let (headers, body) = shop.simulator.alipay_notification("pi_notified_1");
    let notifications = shop
        .world
        .notifications(&gateways(&shop.simulator, fast_gateway_settings()));
    let deliver = async || notifications.handle("alipay", &headers, &body).await.is_ok();
    eventually("the notification is accepted", deliver).await;

    let worker = shop.start_worker();
    for (order, _) in changed {
        shop.wait_for(order, HELD).await;
    }
    for (order, _) in kept {
        shop.wait_for(order, REFUNDED).await;
    }
    shop.finish(worker, &["pi_intact_2", "pi_wallet_2"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_decision_about_one_payment_ends_its_hold_and_only_refunds_are_listed() {
    let orders = ["retried", "returned", "accepted", "resolved"];
    let shop = PaidTwice::new(&orders.map(|order| (order, "stripe"))).await;
    for order in orders {
        shop.ledger().refund_manually(&format!("pi_{order}_1"));
    }
    let worker = shop.start_worker();
    for order in orders {
        shop.wait_for(order, HELD).await;
    }

    let output = shop.cli("refunds retry --all").await;
    assert_eq!(
        output.matches("because it is held (kept_payment_changed)").count(),
        4,
        "{output}"
    );

    shop.cli(&format!("refunds retry {}", refund_no("retried"))).await;
    shop.cli(&format!("refunds resolve {} --note agreed", refund_no("resolved")))
        .await;
    shop.cli("order return-payment returned --reason agreed").await;
    shop.cli("order accept-payment accepted --reason agreed").await;
    shop.wait_for("retried", REFUNDED).await;
    shop.wait_for("returned", REFUNDED).await;

    let count_json = async |command| {
        serde_json::from_str::<Vec<Value>>(&shop.cli(command).await)
            .unwrap()
            .len()
    };
    assert_eq!(count_json("refunds list --state succeeded --json").await, 2);
    assert_eq!(count_json("refunds list --json").await, 4);
    assert_eq!(shop.cli("refunds list").await.matches("succeeded").count(), 2);
    for order in ["accepted", "resolved"] {
        let shown = shop.cli(&format!("order show {order}")).await;
        assert!(!shown.contains("succeeded"), "{shown}");
    }

    let shown = shop.cli("order show accepted").await;
    assert!(
        shown.contains("pi_accepted_1: left_to_shop (returned_by_shop)"),
        "{shown}"
    );
    assert!(shown.contains("pi_accepted_2: applied"), "{shown}");
    shop.finish(worker, &["pi_retried_2", "pi_returned_2"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_whose_response_was_lost_is_followed_up_in_spite_of_a_hold() {
    let shop = PaidTwice::new(&[("lost", "stripe")]).await;
    let request = RefundRequest {
        trade_no: "pi_lost_2".into(),
        transaction_id: "pi_lost_2".into(),
        refund_no: refund_no("lost"),
        amount: price(),
        reason: String::new(),
    };
    let stripe = tests::stripe(&shop.simulator, std::time::Duration::from_mins(1));
    stripe.refund(&request).await.unwrap();
    shop.ledger().refund_manually("pi_lost_1");
    shop.world
        .execute("alter table refunds add check (state <> 'needs_person')")
        .await;

    let worker = shop.start_worker();

    shop.wait_for("lost", REFUNDED).await;
    shop.finish(worker, &["pi_lost_2"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unverified_refund_is_held_after_a_day_and_a_review_changes_only_its_advice() {
    let shop = PaidTwice::new(&[("a", "wechat")]).await;
    let name_trade = |number: &str| format!("update payments set trade_no = '{number}' where gateway = 'wechat'");
    let without_triggers = |update| format!("begin; set local session_replication_role = replica; {update}; commit");
    shop.world
        .execute(&without_triggers(name_trade("not_at_the_gateway")))
        .await;

    let worker = shop.start_worker();
    shop.wait_for("a", "state = 'requested' and problem like '%cannot be checked%'")
        .await;
    shop.world
        .execute("update refunds set created_at = now() - interval '1 day'")
        .await;
    shop.wait_for("a", "obstacle = 'surplus_unverified'").await;

    shop.world.execute(&without_triggers(name_trade("pi_a_1"))).await;
    shop.wait_for("a", "state = 'needs_person' and obstacle = 'surplus_now'")
        .await;

    // Staff refund both payments at the gateway, and leave the order paid.
    shop.ledger().refund_manually("pi_a_1");
    shop.wait_for("a", HELD).await;
    shop.ledger().refund_manually("pi_a_2");
    shop.wait_for("a", REFUNDED).await;
    shop.wait_for("a", "state = 'needs_person' and cause = 'paid_after_refund'")
        .await;
    shop.finish(worker, &[]).await;
}
