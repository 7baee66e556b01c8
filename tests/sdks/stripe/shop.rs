//! Test fixture: a shop that uses Stripe's SDK, with a running Overdue.

use std::collections::HashMap;
use std::time::Duration;

use order::OrderId;
use serde_json::{Value, json};
use tests::eventually;

use super::python::python;
use crate::merchant::Merchant;
use crate::overdue::Overdue;

/// Kind of object that a shop creates at Stripe.
#[derive(Clone, Copy)]
pub(super) enum Flow {
    PaymentIntent,
    Checkout,
}

impl Flow {
    pub(super) const ALL: [Self; 2] = [Self::PaymentIntent, Self::Checkout];

    pub(super) fn example_function(self) -> &'static str {
        match self {
            Self::PaymentIntent => "begin_payment_intent",
            Self::Checkout => "begin_checkout",
        }
    }

    pub(super) fn sdk_service(self) -> &'static str {
        match self {
            Self::PaymentIntent => "payment_intents",
            Self::Checkout => "checkout.sessions",
        }
    }

    pub(super) fn closed_status(self) -> &'static str {
        match self {
            Self::PaymentIntent => "canceled",
            Self::Checkout => "expired",
        }
    }
}

/// Shop that serves one test.
pub(super) struct Shop {
    pub(super) overdue: Overdue,
    pub(super) merchant: Merchant,
}

impl Shop {
    pub(super) async fn start(settings: Vec<(&str, String)>) -> Self {
        let settings: HashMap<_, _> = settings
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect();
        let overdue = Overdue::with_settings("stripe", settings.clone()).await;

        let mut command = python("merchant.py");
        command
            .envs(settings)
            .env("OVERDUE_DATABASE_URL", &overdue.world.database_url);

        Self {
            overdue,
            merchant: Merchant::spawn(command),
        }
    }

    /// Creates an order that is due in an hour.
    pub(super) async fn create_order(&self) -> OrderId {
        self.overdue.world.create_order("tea", Duration::from_hours(1)).await.id
    }

    /// Starts a payment with the example code, and returns the Stripe ID that it recorded.
    pub(super) async fn start_payment(&mut self, flow: Flow, order: &OrderId) -> String {
        let url_or_secret = self
            .merchant
            .call("example", &json!([flow.example_function(), order.as_str()]))
            .await;

        sqlx::query_scalar("select trade_no from payments where order_id = $1 and strpos($2, trade_no) > 0")
            .bind(order.as_str())
            .bind(url_or_secret.as_str())
            .fetch_one(&self.overdue.world.pool)
            .await
            .expect("the ID is committed before the customer can pay")
    }

    /// Calls a method of the SDK that must succeed.
    pub(super) async fn call_sdk(&mut self, method: &str, arguments: Value) -> Value {
        self.merchant.call("sdk", &json!([method, arguments])).await
    }

    pub(super) async fn retrieve(&mut self, flow: Flow, id: &str) -> Value {
        self.call_sdk(&format!("{}.retrieve", flow.sdk_service()), json!([id]))
            .await
    }

    pub(super) async fn intent_status(&mut self, intent: &str) -> Value {
        self.retrieve(Flow::PaymentIntent, intent).await["status"].take()
    }

    pub(super) async fn refunds(&mut self, intent: &str) -> Vec<Value> {
        let list = self
            .call_sdk("refunds.list", json!([{ "payment_intent": intent }]))
            .await;
        list["data"].as_array().unwrap().clone()
    }

    /// Waits until Overdue has completed a refund, which must be the only one of the PaymentIntent.
    pub(super) async fn assert_refunded_once(&mut self, intent: &str) {
        let refund_no = self.overdue.wait_for_refund().await;
        let refunds = self.refunds(intent).await;

        assert_eq!(refunds.len(), 1, "{refunds:?}");
        assert_eq!(refunds[0]["amount"], 1999);
        assert_eq!(refunds[0]["metadata"]["overdue_refund_no"], refund_no);
    }

    /// Waits until an order is paid, which must be by this PaymentIntent.
    pub(super) async fn assert_paid_by(&self, order: &OrderId, intent: &str) {
        let world = &self.overdue.world;
        world.wait_for_status(order, "paid").await;

        let query = sqlx::query_scalar("select transaction_id from orders where id = $1").bind(order.as_str());
        let transaction_id: String = query.fetch_one(&world.pool).await.unwrap();
        assert_eq!(transaction_id, intent);
    }

    /// Asserts that an authorization outlasts the order's deadline, and that `overdue order cancel` releases it.
    pub(super) async fn assert_authorized_until_cancelled(&mut self, order: &OrderId, intent: &str) {
        let world = &self.overdue.world;
        let authorizations = format!("select count(under_way_at) from payments where order_id = '{order}'");
        world.set_deadline(order, -1.0).await;
        eventually("Overdue has seen the authorization", async || {
            world.query_i64(&authorizations).await == 1
        })
        .await;

        assert_eq!(world.status(order).await, "pending");
        assert_eq!(self.intent_status(intent).await, "requires_capture");

        let output = self.overdue.world.run_cli(&["order", "cancel", order.as_str()]).await;
        assert!(output.status.success(), "{output:?}");
        eventually("the authorization is released", async || {
            self.intent_status(intent).await == "canceled"
        })
        .await;

        let open = format!("select count(*) from payments where order_id = '{order}' and state = 'open'");
        eventually("the release is recorded", async || {
            self.overdue.world.query_i64(&open).await == 0
        })
        .await;
        self.assert_no_rows(&["refunds"]).await;
    }

    pub(super) async fn assert_no_rows(&self, tables: &[&str]) {
        for table in tables {
            let count = format!("select count(*) from {table}");
            assert_eq!(self.overdue.world.query_i64(&count).await, 0, "{table}");
        }
    }

    /// Checks that no order was parked and no client secret was logged, then stops and audits Overdue.
    pub(super) async fn finish(self) {
        self.assert_no_rows(&["parked"]).await;
        assert!(!self.overdue.process.log_text().contains("_secret_"));

        self.overdue.finish().await;
    }
}
