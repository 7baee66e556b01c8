//! Orders that live in a service of the shop. They close once, whatever that service answers, or does not.

use std::sync::Arc;
use std::time::Duration;

use database::{Client, Purpose};
use lapin::BasicProperties;
use order::OrderId;
use remote::{RemoteStore, ShopServiceSettings};
use secrecy::SecretString;
use serde_json::{Value, json};
use signed::{Environment, RandomNonce, SystemClock};
use store::{Actor, CloseRequest, ItemReply, OrderStore, RemoteOrderTable, StoreError};
use tests::{AmqpClient, Fault, Receiver, Roles, SHOP_KEY, ShopService, Stock, World, eventually, read};
use tokio::process::Command;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use worker::{Gateways, PipelineSettings, SharedStore, SharedTimers, Sweep, SweepSettings, UnknownOrders};

use crate::api::{Server, problem};

fn environment(shop: &ShopService) -> Environment {
    Environment {
        transport: Arc::new(shop.clone()),
        clock: Arc::new(SystemClock),
        nonce: Arc::new(RandomNonce::default()),
    }
}

fn settings() -> ShopServiceSettings {
    ShopServiceSettings {
        base_url: "http://127.0.0.1/shop".parse().unwrap(),
        key_id: SHOP_KEY.0.to_owned(),
        secret: SecretString::from(SHOP_KEY.1),
        old_secret: None,
        call_timeout: Duration::from_secs(5),
        calls_in_flight_max: 8,
    }
}

/// Returns the command with the settings of a shop's service that listens there.
pub(crate) fn with_service(mut command: Command, server: &Receiver) -> Command {
    command
        .env("OVERDUE_SHOP_URL", server.url_of("/shop"))
        .env("OVERDUE_SHOP_KEY_ID", SHOP_KEY.0);
    command.env("OVERDUE_SHOP_SECRET", SHOP_KEY.1);
    command
}

/// A store over this shop, as another process has it that knows nothing yet.
pub(crate) fn store(world: &World, shop: &ShopService) -> Arc<RemoteStore> {
    store_by(world.client(8, Purpose::Settle), shop)
}

/// A store over this shop that keeps its rows by this client.
pub(crate) fn store_by(client: Client, shop: &ShopService) -> Arc<RemoteStore> {
    let service = remote::ShopService::new(&settings(), environment(shop)).unwrap();
    Arc::new(RemoteStore::new(Arc::new(service), RemoteOrderTable::new(client)))
}

pub(crate) struct Scene {
    pub(crate) world: World,
    pub(crate) shop: ShopService,
    pub(crate) foreign: AmqpClient,
    pub(crate) worker: Roles,
}

/// A sweep at work inside the test.
pub(crate) struct Sweeping {
    shutdown: CancellationToken,
    task: JoinHandle<()>,
}

impl Sweeping {
    pub(crate) async fn stop(self) {
        self.shutdown.cancel();
        self.task.await.unwrap();
    }
}

/// Starts a sweep of this shop's orders.
pub(crate) fn sweeping(world: &World, shop: &ShopService, gateways: &Gateways) -> Sweeping {
    let shutdown = CancellationToken::new();
    let client = world.client(2, Purpose::Settle);
    let timers = SharedTimers::new(
        store::Timers::new(client.clone()),
        None,
        gateways.metrics(),
        shutdown.clone(),
    );
    let shared = SharedStore::new(store(world, shop));
    let settings = SweepSettings {
        every: Duration::from_millis(100),
        grace: Duration::from_secs(1),
        ..SweepSettings::default()
    };
    let sweep = Sweep::new(shared, timers, client, gateways, settings, shutdown.clone());
    Sweeping {
        task: tokio::spawn(sweep.run()),
        shutdown,
    }
}

impl Scene {
    pub(crate) async fn open() -> Self {
        Self::asking(Gateways::none()).await
    }

    pub(crate) async fn asking(gateways: Gateways) -> Self {
        let (world, shop) = (World::new().await, ShopService::default());
        let foreign = world.amqp_client().await;
        let unknown = UnknownOrders {
            attempts_max: 1,
            ..UnknownOrders::default()
        };
        let settings = PipelineSettings {
            unknown,
            ..PipelineSettings::default()
        };
        let worker = world.start_worker_with_store(store(&world, &shop), gateways, settings);
        Self {
            world,
            shop,
            foreign,
            worker,
        }
    }

    pub(crate) async fn due(&self, id: &str) {
        self.foreign.publish_due(id.as_bytes()).await;
    }

    pub(crate) async fn is(&self, id: &str, status: &str) {
        eventually(&format!("{id} is {status}"), async || self.shop.status(id) == status).await;
    }

    pub(crate) async fn count(&self, query: &str) -> i64 {
        self.world.query_i64(query).await
    }

    /// An event of this type about this order, under this many IDs.
    pub(crate) async fn announced(&self, event: &str, id: &str) -> i64 {
        let of_one = format!("select count(*) from outbox where event = '{event}' and order_id = '{id}'");
        let of_many = format!(
            "select count(*) from outbox, json_array_elements(data) e where event = 'batch' and e->>'event' = '{event}' and e->>'order_id' = '{id}'"
        );
        self.count(&of_one).await + self.count(&of_many).await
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

pub(crate) async fn load(store: &dyn OrderStore, ids: &[&str]) -> Vec<CloseRequest> {
    let ids: Vec<OrderId> = ids.iter().map(|text| id(text)).collect();
    let loaded = store.load(&ids, None).await.unwrap();
    let closing = |id: &OrderId| {
        let ItemReply::Done(loaded) = &loaded.items[id] else {
            panic!("{:?}", loaded.items[id])
        };
        let (deadline, revision) = (loaded.facts.deadline, loaded.revision.clone());
        CloseRequest {
            id: id.clone(),
            deadline,
            revision,
            payments: Vec::new(),
            recheck: None,
        }
    };
    ids.iter().map(closing).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thousand_orders_close_there_and_are_on_record_here() {
    let scene = Scene::open().await;
    let ids: Vec<String> = (0..1000).map(|number| format!("SO/{number}")).collect();
    for id in &ids {
        scene.shop.add_order(id, -1);
    }
    scene.shop.change("SO/7", |order| order.status = "paid".to_owned());
    scene.shop.change("SO/8", |order| order.status = "cancelled".to_owned());
    for part in ids.chunks(250) {
        let body = json!({ "v": 1, "orders": part }).to_string();
        scene
            .foreign
            .publish(
                "overdue.due",
                "30m.payment",
                body.as_bytes(),
                BasicProperties::default(),
            )
            .await;
    }
    scene.due("nobody-knows-me").await;
    let closed = "select count(*) from orders where status = 'closed'";
    eventually("all are closed", async || scene.count(closed).await == 998).await;
    assert_eq!(
        scene.shop.stock(),
        Stock::available(998).reserved(2),
        "the stock is back, once for each"
    );
    assert_eq!(
        scene
            .count(
                "select count(*) from order_log where to_status = 'closed' and idempotency_key like 'payment-timeout:%'"
            )
            .await,
        998
    );
    assert_eq!(
        scene.count("select count(*) from order_items").await,
        0,
        "stock is the shop's"
    );
    assert_eq!(
        (
            scene.announced("order.closed", "SO/9").await,
            scene.announced("order.closed", "SO/7").await
        ),
        (1, 0)
    );
    let of = |id: &str| format!("select count(*) from orders where id = '{id}' and status = 'paid'");
    assert_eq!(scene.count(&of("SO/7")).await, 1);
    assert_eq!(scene.foreign.take_parked(1).await[0].reason(), "unknown_order");
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_changes_after_it_was_loaded_is_not_closed_on_what_was_known() {
    let scene = Scene::open().await;
    scene.shop.add_order("paid", -1);
    scene.shop.before_settle(|orders| {
        let order = orders.get_mut("paid").unwrap();
        (order.status, order.revision) = ("paid".to_owned(), order.revision + 1);
    });
    scene.due("paid").await;
    eventually("it is paid here, too", async || {
        scene
            .count("select count(*) from orders where id = 'paid' and status = 'paid'")
            .await
            == 1
    })
    .await;
    assert_eq!(scene.shop.status("paid"), "paid");
    scene.shop.add_order("extended", -1);
    scene.shop.before_settle(|orders| {
        let order = orders.get_mut("extended").unwrap();
        order.payment_deadline += time::Duration::hours(1);
        order.revision += 1;
    });
    scene.due("extended").await;
    let later =
        "select count(*) from orders where id = 'extended' and payment_deadline > now() + interval '50 minutes'";
    eventually("the new deadline is known here", async || scene.count(later).await == 1).await;
    assert_eq!(scene.shop.status("extended"), "pending");
    // A touch that changes neither status nor deadline is a change.
    scene.shop.add_order("touched", -1);
    scene
        .shop
        .before_settle(|orders| orders.get_mut("touched").unwrap().revision += 1);
    scene.due("touched").await;
    scene.is("touched", "closed").await;
    scene.close().await;
}

/// The process that has closed an order ends before it could write that down. The next finds it closed, and by its key.
#[tokio::test(flavor = "multi_thread")]
async fn a_close_that_was_not_written_down_is_found_by_its_key() {
    let (world, shop) = (World::new().await, ShopService::default());
    shop.add_order("ours", -1);
    shop.add_order("theirs", -1);
    let died = store(&world, &shop);
    let closings = load(&*died, &["ours", "theirs"]).await;
    shop.inject_fault("/orders/settle", Fault::ResponseLost, 1);
    let by = Actor::on_timeout("worker");
    died.settle(&closings[..1], &by, None).await.unwrap_err();
    shop.change("theirs", |order| order.status = "closed".to_owned());
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'pending'")
            .await,
        2
    );
    let next = store(&world, &shop);
    // As long as the shop does not say whose it was, it is nobody's.
    for fault in [
        Fault::OmitOrder("ours".to_owned()),
        Fault::OverrideOutcome("later".to_owned()),
    ] {
        shop.inject_fault("/orders/settle", fault, 1);
        let loaded = next.load(&[id("ours")], None).await.unwrap();
        assert!(
            matches!(loaded.items[&id("ours")], ItemReply::Later(_) | ItemReply::Locked(_)),
            "{loaded:?}"
        );
        assert_eq!(
            world
                .query_i64("select count(*) from orders where id = 'ours' and status = 'pending'")
                .await,
            1
        );
    }
    let loaded = next.load(&[id("ours"), id("theirs")], None).await.unwrap();
    assert_eq!(loaded.items.len(), 2);
    let status = async |id: &str| {
        world
            .query_i64(&format!(
                "select count(*) from orders where id = '{id}' and status = 'closed'"
            ))
            .await
    };
    assert_eq!((status("ours").await, status("theirs").await), (1, 0));
    let log =
        "select count(*) from order_log where order_id = 'ours' and idempotency_key like 'payment-timeout:ours:%'";
    assert_eq!(world.query_i64(log).await, 1);
    let events = "select count(*) from outbox where event = 'order.closed' and order_id = 'ours' or data::text like '%payment-timeout:ours:%'";
    assert_eq!(world.query_i64(events).await, 1);
    // Those who ask again change nothing.
    next.load(&[id("ours"), id("theirs")], None).await.unwrap();
    assert_eq!((world.query_i64(log).await, world.query_i64(events).await), (1, 1));
    world.execute("delete from outbox").await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// The key of its close is made of order and deadline: the next close would be answered as done before.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_opened_again_needs_another_deadline() {
    let (world, shop) = (World::new().await, ShopService::default());
    shop.add_order("a", -5);
    let store = store(&world, &shop);
    let by = Actor::on_timeout("worker");
    let closings = load(&*store, &["a"]).await;
    assert!(matches!(
        store.settle(&closings, &by, None).await.unwrap().items[&id("a")],
        ItemReply::Done(_)
    ));
    shop.change("a", |order| order.status = "pending".to_owned());
    let loaded = store.load(&[id("a")], None).await.unwrap();
    let ItemReply::Refused(why) = &loaded.items[&id("a")] else {
        panic!("{loaded:?}")
    };
    assert!(why.contains("another deadline"), "{why}");
    shop.change("a", |order| order.payment_deadline += time::Duration::seconds(1));
    let closings = load(&*store, &["a"]).await;
    assert!(matches!(
        store.settle(&closings, &by, None).await.unwrap().items[&id("a")],
        ItemReply::Done(_)
    ));
    assert_eq!(shop.status("a"), "closed");
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'closed'")
            .await,
        1
    );
    // Another process has closed it, after the look and before the key is seen: that is no opening again.
    shop.change("a", |order| {
        (order.status, order.payment_deadline) = ("pending".to_owned(), closings[0].deadline.instant());
    });
    shop.before_load(|orders| orders.get_mut("a").unwrap().status = "closed".to_owned(), 2);
    let raced = store.load(&[id("a")], None).await.unwrap();
    assert!(matches!(raced.items[&id("a")], ItemReply::Changed), "{raced:?}");
    // Opened again in time, and then moved back to the deadline on which it was closed.
    let closed_on = closings[0].deadline.instant();
    shop.change("a", |order| {
        (order.status, order.payment_deadline) = ("pending".to_owned(), closed_on + time::Duration::seconds(1));
    });
    load(&*store, &["a"]).await;
    shop.change("a", |order| order.payment_deadline = closed_on);
    let loaded = store.load(&[id("a")], None).await.unwrap();
    let ItemReply::Refused(why) = &loaded.items[&id("a")] else {
        panic!("{loaded:?}")
    };
    assert!(why.contains("another deadline"), "{why}");
    world.close().await;
}

/// It is asked by its key whether it closed the order for us. As long as it does not say so, nothing is settled; and it is not asked for ever.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_the_shop_closed_and_does_not_explain_waits_like_any_other() {
    let (world, shop) = (World::new().await, ShopService::default());
    shop.add_order("a", -5);
    let store = store(&world, &shop);
    load(&*store, &["a"]).await;
    shop.change("a", |order| order.status = "closed".to_owned());
    let told = async |fault| {
        shop.inject_fault("/orders/settle", fault, 1);
        store
            .load(&[id("a")], None)
            .await
            .unwrap()
            .items
            .remove(&id("a"))
            .unwrap()
    };
    assert!(matches!(
        told(Fault::OverrideOutcome("locked".to_owned())).await,
        ItemReply::Locked(_)
    ));
    assert!(matches!(
        told(Fault::OverrideOutcome("refused".to_owned())).await,
        ItemReply::Refused(_)
    ));
    assert!(matches!(
        told(Fault::OverrideOutcome("twice".to_owned())).await,
        ItemReply::Locked(_)
    ));
    assert!(matches!(
        told(Fault::OmitOrder("a".to_owned())).await,
        ItemReply::Locked(_)
    ));
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'pending'")
            .await,
        1
    );
    load(&*store, &["a"]).await;
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'cancelled'")
            .await,
        1
    );
    world.close().await;
}

/// An order that the shop had, and has no more, waits for nothing here; and once it is there again, it closes.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_the_shop_has_no_more_is_overdue_nowhere() {
    let (world, shop) = (World::new().await, ShopService::default());
    for id in ["a", "b"] {
        shop.add_order(id, -100);
    }
    let store = store(&world, &shop);
    load(&*store, &["a", "b"]).await;
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'pending'")
            .await,
        2
    );
    let order = shop.remove_order("a");
    assert!(matches!(
        store.load(&[id("a"), id("b")], None).await.unwrap().items[&id("a")],
        ItemReply::Unknown
    ));
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'pending' and id = 'b'")
            .await,
        1
    );
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'cancelled' and id = 'a'")
            .await,
        1
    );
    shop.restore_order("a", order);
    let closings = load(&*store, &["a"]).await;
    let closed = store
        .settle(&closings, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert!(matches!(closed.items[&id("a")], ItemReply::Done(_)), "{closed:?}");
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'closed' and id = 'a'")
            .await,
        1
    );
    world.close().await;
}

/// Nobody settles again what may have been settled, without a look.
#[tokio::test(flavor = "multi_thread")]
async fn a_call_without_an_answer_is_not_made_again_blindly() {
    let (world, shop) = (World::new().await, ShopService::default());
    shop.add_order("a", -1);
    let store = store(&world, &shop);
    let closings = load(&*store, &["a"]).await;
    shop.inject_fault("/orders/settle", Fault::Timeout, 1);
    let by = Actor::on_timeout("worker");
    store.settle(&closings, &by, None).await.unwrap_err();
    // The shop opens it anew meanwhile: the same call would close it on what was known before.
    shop.change("a", |order| order.amount_minor = 1);
    let (loads, settles) = (shop.calls("/orders/load"), shop.calls("/orders/settle"));
    let again = store.settle(&closings, &by, None).await.unwrap();
    assert!(matches!(again.items[&id("a")], ItemReply::Changed));
    assert_eq!(
        (shop.calls("/orders/load"), shop.calls("/orders/settle")),
        (loads + 1, settles)
    );
    assert_eq!(shop.status("a"), "pending");
    world.close().await;
}

/// More orders are asked about than the service takes at once, and one of the calls fails.
#[tokio::test(flavor = "multi_thread")]
async fn what_the_service_has_answered_counts_although_another_call_failed() {
    let (world, shop) = (World::new().await, ShopService::default());
    shop.items_max(10);
    let names: Vec<String> = (0..30).map(|number| format!("o-{number}")).collect();
    names.iter().for_each(|id| shop.add_order(id, -1));
    let store = store(&world, &shop);
    // It takes fewer calls at a time.
    shop.inject_fault("/orders/load", Fault::Status(429), 1);
    let ids: Vec<OrderId> = names.iter().map(|name| id(name)).collect();
    let loaded = store.load(&ids, None).await.unwrap();
    let later = loaded
        .items
        .values()
        .filter(|item| matches!(item, ItemReply::Later(_)))
        .count();
    let done = loaded
        .items
        .values()
        .filter(|item| matches!(item, ItemReply::Done(_)))
        .count();
    assert_eq!((later, done), (10, 20));
    // It fails over one order. Fewer are to be settled at a time then, until that one stands alone.
    let closings = load(&*store, &names.iter().map(String::as_str).collect::<Vec<_>>()).await;
    shop.inject_fault("/orders/settle", Fault::Poisoned(500, "o-15".to_owned()), usize::MAX);
    let by = Actor::on_timeout("worker");
    let failed = store.settle(&closings, &by, None).await;
    assert!(matches!(failed, Err(StoreError::Slow(_))), "{failed:?}");
    let closed = "select count(*) from orders where status = 'closed'";
    assert_eq!(
        (shop.stock(), world.query_i64(closed).await),
        (Stock::available(20).reserved(10), 20),
        "what was done is on record"
    );
    let others: Vec<CloseRequest> = closings
        .into_iter()
        .filter(|closing| closing.id != id("o-15"))
        .collect();
    let settled = store.settle(&others, &by, None).await.unwrap();
    assert!(
        settled.items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{settled:?}"
    );
    assert_eq!(
        (shop.stock(), world.query_i64(closed).await),
        (Stock::available(29).reserved(1), 29),
        "each once"
    );
    world.close().await;
}

/// What was said by both sides is as the document says.
pub(crate) fn as_described(shop: &ShopService) {
    let document: Value = serde_json::from_str(&read("docs/order-service.openapi.json")).unwrap();
    let valid = |schema: &Value, value: &Value| {
        let whole = json!({ "$ref": schema["$ref"], "components": document["components"] });
        let schema = jsonschema::options()
            .should_validate_formats(true)
            .build(&whole)
            .unwrap();
        let errors: Vec<String> = schema.iter_errors(value).map(|error| error.to_string()).collect();
        assert!(errors.is_empty(), "{value}: {errors:?}");
    };
    let mut paths = std::collections::BTreeSet::new();
    for (path, asked, answered) in shop.exchanges() {
        let call = &document["paths"][&path]["post"];
        valid(&call["requestBody"]["content"]["application/json"]["schema"], &asked);
        valid(
            &call["responses"]["207"]["content"]["application/json"]["schema"],
            &answered,
        );
        paths.insert(path);
    }
    for call in document["paths"].as_object().unwrap().values() {
        for content in [
            &call["post"]["requestBody"]["content"],
            &call["post"]["responses"]["207"]["content"],
        ] {
            let content = &content["application/json"];
            content
                .get("example")
                .into_iter()
                .for_each(|example| valid(&content["schema"], example));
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
        "each call of the document was made"
    );
}

/// One of a page is garbled.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_spoils_a_page_of_the_sweep_spoils_itself_alone() {
    let (world, shop) = (World::new().await, ShopService::default());
    for number in 0..9 {
        shop.add_order(&format!("o-{number}"), -5);
    }
    shop.inject_fault("/orders/overdue", Fault::MissingDeadline("o-4".to_owned()), usize::MAX);
    let sweep = sweeping(&world, &shop, &Gateways::none());
    eventually("all are closed", async || shop.stock() == Stock::available(9)).await;
    sweep.stop().await;
    world.close().await;
}

/// Where orders live is the same for every process.
#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_looks_for_orders_elsewhere_than_the_others_does_not_start() {
    let world = World::new().await;
    world.add_stock("tea", 2).await;
    let elsewhere = [
        ("OVERDUE_SHOP_URL", "http://127.0.0.1:9/shop"),
        ("OVERDUE_SHOP_SECRET", SHOP_KEY.1),
    ];
    drop(Server::start(&world, &elsewhere).await);
    let told = async |arguments: &[&str], code: i32| {
        let output = world.run_cli(arguments).await;
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {said}");
        said
    };
    for arguments in [
        &["run", "--only", "sweep"][..],
        &["run", "--only", "api", "--listen", "127.0.0.1:0"],
    ] {
        let said = told(arguments, 2).await;
        assert!(
            said.contains("OVERDUE_SHOP_URL is not set here") && said.contains("overdue shop forget"),
            "{said}"
        );
    }
    let said = told(&["order", "cancel", "A-1"], 2).await;
    assert!(said.contains("in the shop's service"), "{said}");
    world.create_order("tea", Duration::from_secs(3600)).await;
    let said = told(&["book", "forget"], 1).await;
    assert!(said.contains("1 orders of the shop's service are pending"), "{said}");
    told(&["book", "forget", "--cancel-pending"], 0).await;
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'cancelled'")
            .await,
        1
    );
    // Nobody takes orders of the database for orders of the shop.
    world.create_order("tea", Duration::from_secs(3600)).await;
    let mut run = world.command(&["run", "--only", "sweep"]);
    let refused = run.envs(elsewhere).output().await.unwrap();
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(
        refused.status.code() == Some(2) && said.contains("orders in this database are pending"),
        "{said}"
    );
    drop(Server::start(&world, &[]).await);
    let said = told(&["book", "forget", "--cancel-pending"], 1).await;
    assert!(said.contains("1 orders in this database are pending"), "{said}");
    let mut run = world.command(&["run", "--only", "sweep"]);
    let refused = run.envs(elsewhere).output().await.unwrap();
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(refused.status.code() == Some(2) && said.contains("unset it"), "{said}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_the_shop_are_not_created_or_changed_here() {
    let world = World::new().await;
    let elsewhere = [
        ("OVERDUE_SHOP_URL", "http://127.0.0.1:9/shop"),
        ("OVERDUE_SHOP_SECRET", SHOP_KEY.1),
    ];
    let server = Server::start(&world, &elsewhere).await;
    let new = json!({ "id": "A-1", "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1, "currency": "CNY" });
    problem(&server.post("/orders", new).await, 409, "orders-elsewhere");
    problem(
        &server.post("/orders/A-1/pay", json!({})).await,
        409,
        "orders-elsewhere",
    );
    problem(
        &server.post("/orders/A-1/cancel", json!({})).await,
        409,
        "orders-elsewhere",
    );
    let unseen = server.get("/orders/A-1").await;
    problem(&unseen, 404, "unknown-order");
    assert!(
        unseen.1["detail"].as_str().unwrap().contains("has not been seen here"),
        "{}",
        unseen.1
    );
    for arguments in [
        &["create", "A-1", "--item", "tea=1"][..],
        &["pay", "A-1"],
        &["cancel", "A-1"],
        &["reopen", "A-1", "--reason", "r"],
    ] {
        let mut command = world.command(&["order"]);
        let refused = command.args(arguments).envs(elsewhere).output().await.unwrap();
        let said = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert!(
            refused.status.code() == Some(2) && said.contains("in the shop's service at 127.0.0.1"),
            "{said}"
        );
    }
    let refused = world.run_cli(&["stock", "add", "tea", "1"]).await;
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(
        refused.status.code() == Some(2) && said.contains("stores the orders and their stock"),
        "{said}"
    );
    let mut doctor = world.command(&["doctor"]);
    let said = doctor.envs(elsewhere).output().await.unwrap();
    let said = String::from_utf8_lossy(&said.stdout).into_owned();
    assert!(
        said.contains("the shop's service at 127.0.0.1:9: the shop's service cannot be used now"),
        "{said}"
    );
    let mut half = world.command(&["run"]);
    let refused = half
        .env("OVERDUE_SHOP_URL", "https://127.0.0.1:9")
        .output()
        .await
        .unwrap();
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(
        refused.status.code() == Some(2) && said.contains("OVERDUE_SHOP_SECRET"),
        "{said}"
    );
    world.close().await;
}
