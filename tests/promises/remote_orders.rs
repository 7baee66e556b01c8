//! Orders stored in the shop's service close exactly once, even if the service fails or its responses are lost.

mod commands;
mod remote_store;

use std::sync::Arc;
use std::time::Duration;

use database::{Client, Purpose};
use lapin::BasicProperties;
use order::OrderId;
use periodic::Runner;
use secrecy::SecretString;
use serde_json::{Value, json};
use shop_orders::{RemoteStore, ShopServiceSettings};
use signed_http::{Environment, RandomNonce, SystemClock};
use store::orders::{CloseRequest, ItemReply, OrderStore};
use tests::{
    AmqpClient, Fault, Receiver, Roles, SHOP_KEY, ShopExchange, ShopService, Stock, World, eventually, read,
    remote_table,
};
use tokio::process::Command;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use worker::{Gateways, PipelineSettings, SharedStore, SharedTimers, Sweep, SweepSettings, UnknownOrders};

pub(crate) fn environment(shop: &ShopService) -> Environment {
    Environment {
        transport: Arc::new(shop.clone()),
        clock: Arc::new(SystemClock),
        nonce: Arc::new(RandomNonce::default()),
    }
}

pub(crate) fn settings() -> ShopServiceSettings {
    ShopServiceSettings {
        base_url: "http://127.0.0.1/shop".parse().unwrap(),
        key_id: SHOP_KEY.0.to_owned(),
        secret: SecretString::from(SHOP_KEY.1),
        old_secret: None,
        call_timeout: Duration::from_secs(5),
        calls_in_flight_max: 8,
    }
}

/// Configures the command to use the shop's service at `server`.
pub(crate) fn with_service(mut command: Command, server: &Receiver) -> Command {
    command
        .env("OVERDUE_SHOP_URL", server.url_of("/shop"))
        .env("OVERDUE_SHOP_KEY_ID", SHOP_KEY.0)
        .env("OVERDUE_SHOP_SECRET", SHOP_KEY.1);
    command
}

/// Creates a store for the shop's orders with no in-memory state, like that of a newly started process.
pub(crate) fn new_remote_store(world: &World, shop: &ShopService) -> Arc<RemoteStore> {
    remote_store_with_client(world.client(8, Purpose::Settle), shop)
}

/// Creates a store for the shop's orders that uses this database client.
pub(crate) fn remote_store_with_client(client: Client, shop: &ShopService) -> Arc<RemoteStore> {
    let service = shop_orders::ShopService::new(&settings(), environment(shop)).unwrap();
    Arc::new(RemoteStore::new(Arc::new(service), remote_table(client)))
}

/// A fake shop service, and a running worker that settles its orders.
pub(crate) struct RemoteFixture {
    pub(crate) world: World,
    pub(crate) shop: ShopService,
    pub(crate) amqp: AmqpClient,
    pub(crate) worker: Roles,
}

/// A sweep that runs in the test's process.
pub(crate) struct RunningSweep {
    shutdown: CancellationToken,
    task: JoinHandle<()>,
}

impl RunningSweep {
    pub(crate) async fn stop(self) {
        self.shutdown.cancel();
        self.task.await.unwrap();
    }
}

/// Starts a sweep of this shop's orders.
pub(crate) fn start_remote_sweep(world: &World, shop: &ShopService, gateways: &Gateways) -> RunningSweep {
    let shutdown = CancellationToken::new();
    let client = world.client(2, Purpose::Settle);
    let timers = SharedTimers::new(
        worker::timers::Timers::new(client.clone()),
        None,
        gateways.metrics(),
        shutdown.clone(),
    );
    let shared = SharedStore::new(new_remote_store(world, shop));
    let settings = SweepSettings {
        every: Duration::from_millis(100),
        grace: Duration::from_secs(1),
        ..SweepSettings::default()
    };

    let sweep = Sweep::new(
        shared,
        timers,
        client,
        gateways,
        settings,
        Runner::new(shutdown.clone()),
    );
    RunningSweep {
        task: tokio::spawn(sweep.run()),
        shutdown,
    }
}

impl RemoteFixture {
    pub(crate) async fn start() -> Self {
        Self::start_with_gateways(Gateways::none()).await
    }

    pub(crate) async fn start_with_gateways(gateways: Gateways) -> Self {
        let world = World::new().await;
        let shop = ShopService::default();
        let client = world.amqp_client().await;

        let unknown = UnknownOrders {
            attempts_max: 1,
            ..UnknownOrders::default()
        };
        let settings = PipelineSettings {
            unknown,
            ..PipelineSettings::default()
        };
        let worker = world.start_worker_with_store(new_remote_store(&world, &shop), gateways, settings);

        Self {
            world,
            shop,
            amqp: client,
            worker,
        }
    }

    pub(crate) async fn publish_due(&self, id: &str) {
        self.amqp.publish_due(id.as_bytes()).await;
    }

    pub(crate) async fn wait_for_shop_status(&self, id: &str, status: &str) {
        eventually(&format!("{id} is {status}"), async || self.shop.status(id) == status).await;
    }

    pub(crate) async fn count(&self, query: &str) -> i64 {
        self.world.query_i64(query).await
    }

    /// Counts the order's events of this type in the outbox, including those in batches.
    pub(crate) async fn event_count(&self, event: &str, id: &str) -> i64 {
        let single = format!("select count(*) from outbox where event = '{event}' and order_id = '{id}'");
        let batched = format!(
            "select count(*) from outbox, json_array_elements(data) e
             where event = 'batch' and e->>'event' = '{event}' and e->>'order_id' = '{id}'"
        );
        self.count(&single).await + self.count(&batched).await
    }

    pub(crate) async fn close(self) {
        self.worker.stop().await;
        self.world.execute("delete from outbox").await;
        self.world.assert_audit_clean().await;
        self.world.close().await;
    }
}

pub(crate) fn id(text: &str) -> OrderId {
    OrderId::new(text).unwrap()
}

/// Loads the orders, and returns the requests that would close them in their current state.
pub(crate) async fn load_close_requests(store: &dyn OrderStore, ids: &[&str]) -> Vec<CloseRequest> {
    let ids: Vec<OrderId> = ids.iter().map(|text| id(text)).collect();
    let loaded = store.sync(&ids, None).await.unwrap();

    let close_request = |id: &OrderId| {
        let ItemReply::Done(loaded) = &loaded.items[id] else {
            panic!("{:?}", loaded.items[id])
        };

        CloseRequest {
            id: id.clone(),
            deadline: loaded.facts.deadline,
            revision: loaded.revision.clone(),
            payments: Vec::new(),
            recheck: None,
        }
    };
    ids.iter().map(close_request).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thousand_orders_are_closed_in_the_shop_and_recorded_locally() {
    let fixture = RemoteFixture::start().await;
    let ids: Vec<String> = (0..1000).map(|number| format!("SO/{number}")).collect();
    for id in &ids {
        fixture.shop.add_order(id, -1);
    }
    fixture.shop.change("SO/7", |order| order.status = "paid".to_owned());
    fixture
        .shop
        .change("SO/8", |order| order.status = "cancelled".to_owned());

    for part in ids.chunks(250) {
        let body = json!({ "v": 1, "orders": part }).to_string();
        fixture
            .amqp
            .publish(
                "overdue.due",
                "30m.payment",
                body.as_bytes(),
                BasicProperties::default(),
            )
            .await;
    }
    fixture.publish_due("nobody-knows-me").await;

    let closed = "select count(*) from orders where status = 'closed'";
    eventually("all are closed", async || fixture.count(closed).await == 998).await;
    assert_eq!(
        fixture.shop.stock(),
        Stock::available(998).reserved(2),
        "the stock is released once per order"
    );
    let logged_closes =
        "select count(*) from order_log where to_status = 'closed' and idempotency_key like 'payment-timeout:%'";
    assert_eq!(fixture.count(logged_closes).await, 998);
    assert_eq!(
        fixture.count("select count(*) from order_items").await,
        0,
        "the shop manages the stock"
    );

    assert_eq!(fixture.event_count("order.closed", "SO/9").await, 1);
    assert_eq!(fixture.event_count("order.closed", "SO/7").await, 0);

    let paid = "select count(*) from orders where id = 'SO/7' and status = 'paid'";
    assert_eq!(fixture.count(paid).await, 1);
    assert_eq!(fixture.amqp.take_parked(1).await[0].reason(), "unknown_order");
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_paid_after_the_load_is_not_closed() {
    let fixture = RemoteFixture::start().await;
    fixture.shop.add_order("paid", -1);
    fixture.shop.before_settle(|orders| {
        let order = orders.get_mut("paid").unwrap();
        order.status = "paid".to_owned();
        order.revision += 1;
    });

    fixture.publish_due("paid").await;

    let paid = "select count(*) from orders where id = 'paid' and status = 'paid'";
    eventually("the local copy is paid", async || fixture.count(paid).await == 1).await;
    assert_eq!(fixture.shop.status("paid"), "paid");
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_extended_after_the_load_is_not_closed() {
    let fixture = RemoteFixture::start().await;
    fixture.shop.add_order("extended", -1);
    fixture.shop.before_settle(|orders| {
        let order = orders.get_mut("extended").unwrap();
        order.payment_deadline += time::Duration::hours(1);
        order.revision += 1;
    });

    fixture.publish_due("extended").await;
    let later =
        "select count(*) from orders where id = 'extended' and payment_deadline > now() + interval '50 minutes'";
    eventually("the local copy is extended", async || fixture.count(later).await == 1).await;
    assert_eq!(fixture.shop.status("extended"), "pending");
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_still_closes_if_only_its_revision_changes_after_the_load() {
    let fixture = RemoteFixture::start().await;
    fixture.shop.add_order("touched", -1);
    fixture
        .shop
        .before_settle(|orders| orders.get_mut("touched").unwrap().revision += 1);

    fixture.publish_due("touched").await;
    fixture.wait_for_shop_status("touched", "closed").await;
    fixture.close().await;
}

/// Asserts that all requests and responses, and the document's own examples, match the OpenAPI document.
pub(crate) fn assert_calls_match_openapi(shop: &ShopService) {
    let document: Value = serde_json::from_str(&read("docs/order-service.openapi.json")).unwrap();
    let assert_valid = |schema: &Value, value: &Value| {
        let whole = json!({ "$ref": schema["$ref"], "components": document["components"] });
        let schema = jsonschema::options()
            .should_validate_formats(true)
            .build(&whole)
            .unwrap();
        let errors: Vec<String> = schema.iter_errors(value).map(|error| error.to_string()).collect();
        assert!(errors.is_empty(), "{value}: {errors:?}");
    };

    let mut paths = std::collections::BTreeSet::new();
    for ShopExchange {
        path,
        request,
        response,
    } in shop.exchanges()
    {
        let call = &document["paths"][&path]["post"];
        assert_valid(&call["requestBody"]["content"]["application/json"]["schema"], &request);
        assert_valid(
            &call["responses"]["207"]["content"]["application/json"]["schema"],
            &response,
        );
        paths.insert(path);
    }

    for call in document["paths"].as_object().unwrap().values() {
        for content in [
            &call["post"]["requestBody"]["content"],
            &call["post"]["responses"]["207"]["content"],
        ] {
            let content = &content["application/json"];
            if let Some(example) = content.get("example") {
                assert_valid(&content["schema"], example);
            }
        }
    }

    let described: Vec<&String> = document["paths"]
        .as_object()
        .unwrap()
        .keys()
        .filter(|path| *path != "/probe")
        .collect();
    assert_eq!(
        paths.iter().collect::<Vec<_>>(),
        described,
        "every documented path was called"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_malformed_order_in_a_sweep_page_does_not_block_the_others() {
    let world = World::new().await;
    let shop = ShopService::default();
    for number in 0..9 {
        shop.add_order(&format!("o-{number}"), -5);
    }
    shop.inject_fault("/orders/overdue", Fault::MissingDeadline("o-4".to_owned()), usize::MAX);

    let sweep = start_remote_sweep(&world, &shop, &Gateways::none());
    eventually("all are closed", async || shop.stock() == Stock::available(9)).await;

    sweep.stop().await;
    world.close().await;
}
