//! Each role works under a user with the rights of its own, and is refused what it does not need: in RabbitMQ
//! (`rabbitmq/users.json`) and in PostgreSQL (`docs/database-roles.sql`).

use std::time::Duration;

use broker::{BrokerUser, users};
use database::{Client, DatabaseUrl, PoolSettings, Purpose};
use lapin::options::{
    BasicConsumeOptions, BasicPublishOptions, ExchangeDeclareOptions, QueueDeclareOptions, QueuePurgeOptions,
};
use lapin::types::FieldTable;
use lapin::{BasicProperties, Connection, ConnectionProperties, ExchangeKind};
use reqwest::Method;
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use store::{OrderStore as _, StoreError};
use tests::{
    EndpointFile, Process, Receiver, Reply, ShopService, World, endpoint, eventually, fast_gateway_settings, gateways,
    management, read, simulator,
};
use url::Url;
use worker::PipelineSettings;

use crate::remote_orders::store_by;
use crate::remote_payments::trade;

const PASSWORD: &str = "secret-of-a-test";

/// Creates one of the users for this world alone, and gives its URL.
async fn broker_user(world: &World, user: &BrokerUser) -> String {
    let name = format!("{}-{}", world.vhost, user.name);
    management(
        Method::PUT,
        &["users", &name],
        Some(json!({ "password": PASSWORD, "tags": user.tags })),
    )
    .await;
    let rights = json!({ "configure": user.configure, "write": user.write, "read": user.read });
    management(Method::PUT, &["permissions", &world.vhost, &name], Some(rights)).await;
    let mut url: Url = world.amqp_url.parse().unwrap();
    url.set_username(&name).unwrap();
    url.set_password(Some(PASSWORD)).unwrap();
    url.to_string()
}

/// A file with one endpoint.
async fn delete_users(world: &World) {
    for user in users() {
        management(
            Method::DELETE,
            &["users", &format!("{}-{}", world.vhost, user.name)],
            None,
        )
        .await;
    }
}

fn user(name: &str) -> BrokerUser {
    users().into_iter().find(|user| user.name == name).unwrap()
}

/// Whether this user is refused to do this.
pub(crate) enum Deed {
    Publish(&'static str),
    Consume(&'static str),
    Declare,
    DeclareQueue,
    Purge(&'static str),
}

pub(crate) async fn is_refused(url: &str, deed: &Deed) -> bool {
    let connection = Connection::connect(url, ConnectionProperties::default()).await.unwrap();
    let channel = connection.create_channel().await.unwrap();
    let nothing = FieldTable::default;
    let outcome = match deed {
        Deed::Publish(exchange) => {
            channel.tx_select().await.unwrap();
            let (options, properties) = (BasicPublishOptions::default(), BasicProperties::default());
            drop(
                channel
                    .basic_publish((*exchange).into(), "x".into(), options, b"", properties)
                    .await,
            );
            channel.tx_rollback().await
        }
        Deed::Consume(queue) => {
            let options = BasicConsumeOptions::default();
            channel
                .basic_consume((*queue).into(), "".into(), options, nothing())
                .await
                .map(drop)
        }
        Deed::Declare => {
            let options = ExchangeDeclareOptions::default();
            channel
                .exchange_declare("overdue.mine".into(), ExchangeKind::Fanout, options, nothing())
                .await
        }
        Deed::DeclareQueue => channel
            .queue_declare("overdue.mine".into(), QueueDeclareOptions::default(), nothing())
            .await
            .map(drop),
        Deed::Purge(queue) => channel
            .queue_purge((*queue).into(), QueuePurgeOptions::default())
            .await
            .map(drop),
    };
    match outcome {
        Ok(()) => false,
        Err(error) => {
            // Of a channel that is just being closed lapin does not know yet why.
            let text = error.to_string();
            assert!(
                text.contains("ACCESS_REFUSED") || text.contains("invalid channel state"),
                "{error}"
            );
            true
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_works_under_the_users_of_the_broker() {
    let (world, simulator) = (World::without_topology(&["2s"]).await, simulator().await);
    let [publisher, relay_user, worker, operator] = [
        "overdue-publisher",
        "overdue-relay",
        "overdue-worker",
        "overdue-operator",
    ]
    .map(user);
    let timers = broker_user(&world, &user("overdue-timers")).await;
    let webhooks_user = broker_user(&world, &user("overdue-webhooks")).await;
    let [publisher, relay_user, worker, operator] = [
        broker_user(&world, &publisher).await,
        broker_user(&world, &relay_user).await,
        broker_user(&world, &worker).await,
        broker_user(&world, &operator).await,
    ];
    let command = |url: &str, arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.env("OVERDUE_AMQP_URL", url);
        command
    };
    // The operator declares and looks.
    for arguments in [
        &["topology", "declare"][..],
        &["topology", "verify"],
        &["parked", "list"],
    ] {
        let output = command(&operator, arguments).output().await.unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    }
    for url in [&publisher, &relay_user, &worker] {
        assert_eq!(
            command(url, &["topology", "declare"])
                .output()
                .await
                .unwrap()
                .status
                .code(),
            Some(3)
        );
    }
    // The roles work: an early order waits on, an unpaid one closes, one at a gateway is asked for, nonsense is parked.
    world.add_stock("tea", 10).await;
    let relay = world.start_command(command(&relay_user, &["run", "--only", "relay"]));
    let mut with_gateway = command(&worker, &["run", "--only", "worker"]);
    with_gateway.envs(tests::wechat_environment(&simulator));
    let worker_process = world.start_command(with_gateway);
    let at_gateway = world.order_at_gateway(&simulator, &[]).await;
    let order = world.create_order("tea", Duration::from_secs(2)).await;
    let foreign = world.amqp_client().await;
    foreign.publish_due(at_gateway.id.as_str().as_bytes()).await;
    foreign.publish_due(b"not an\tID").await;
    world.set_deadline(&order.id, 3.0).await;
    let again = world.create_order("tea", Duration::from_secs(2)).await;
    let arm = br#"{"v":1,"arm":[{"kind":"sms","subject":"1","due":"2020-01-01T00:00:00Z"}]}"#;
    let connection = Connection::connect(&timers, ConnectionProperties::default())
        .await
        .unwrap();
    let channel = connection.create_channel().await.unwrap();
    let (options, properties) = (BasicPublishOptions::default(), BasicProperties::default());
    drop(
        channel
            .basic_publish("overdue.commands".into(), "".into(), options, arm, properties)
            .await
            .unwrap(),
    );
    eventually("a timer that was commanded fires", async || {
        world
            .query_i64("select count(*) from timers where state = 'fired'")
            .await
            == 1
    })
    .await;
    world.wait_for_status(&at_gateway.id, "closed").await;
    world.wait_for_status(&order.id, "closed").await;
    world.wait_for_status(&again.id, "closed").await;
    let held = async || {
        world
            .query_i64("select count(*) from parked where state = 'held'")
            .await
    };
    eventually("nonsense is parked", async || held().await == 1).await;
    eventually("events and timeouts are sent", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    // And the operator sends in again, and drops.
    for arguments in [
        &["parked", "requeue", "--all"][..],
        &["parked", "drop", "--all", "--yes"],
    ] {
        eventually("it is parked, or parked again", async || held().await == 1).await;
        let output = command(&operator, arguments).output().await.unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        if arguments[1] == "requeue" {
            worker_process.wait_for_log("settled").await;
        }
    }
    // Events are delivered, come back by a lane, and are parked.
    let receiver = Receiver::start().await;
    receiver.respond_with(|received| Reply::status(if received.event()["id"] == "refused" { 422 } else { 204 }));
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    let mut declare = command(&operator, &["topology", "declare", "--webhooks", file.path()]);
    assert!(declare.output().await.unwrap().status.success());
    let webhooks = world.start_command(command(
        &webhooks_user,
        &["run", "--only", "webhooks", "--webhooks", file.path()],
    ));
    webhooks.wait_for_log("running").await;
    for event in [
        r#"{"id":"refused","type":"order.closed"}"#,
        r#"{"id":"fine","type":"order.closed"}"#,
    ] {
        foreign
            .publish(
                "overdue.events",
                "order.closed",
                event.as_bytes(),
                BasicProperties::default(),
            )
            .await;
    }
    eventually("both were sent", async || receiver.received().len() == 2).await;
    foreign.wait_for_message_count("overdue.v1.webhook.shop", 0).await;
    for process in [relay, worker_process, webhooks] {
        assert!(!process.log_text().contains("refused access"), "{}", process.log_text());
        process.kill().await;
    }

    for (url, deed) in [
        (&publisher, Deed::Publish("overdue.parked")),
        (&publisher, Deed::Publish("overdue.events")),
        (&publisher, Deed::Publish("overdue.lanes")),
        (&publisher, Deed::Publish("overdue.commands")),
        (&webhooks_user, Deed::Publish("overdue.events")),
        (&webhooks_user, Deed::Consume("overdue.v1.due.payment")),
        (&timers, Deed::Publish("overdue.delay")),
        (&timers, Deed::Publish("overdue.events")),
        (&timers, Deed::Consume("overdue.v1.commands")),
        (&relay_user, Deed::Publish("overdue.delay")),
        (&relay_user, Deed::Consume("overdue.v1.parked")),
        (&publisher, Deed::Publish("overdue.due")),
        (&publisher, Deed::Consume("overdue.v1.due.payment")),
        (&publisher, Deed::Consume("overdue.v1.parked")),
        (&publisher, Deed::Declare),
        (&publisher, Deed::Purge("overdue.v1.due.payment")),
        (&worker, Deed::Publish("overdue.delay")),
        (&worker, Deed::Publish("overdue.due")),
        (&worker, Deed::Publish("overdue.events")),
        (&worker, Deed::Consume("overdue.v1.delay.30m")),
        (&worker, Deed::Consume("overdue.v2.foreign.30m")),
        (&worker, Deed::DeclareQueue),
        (&worker, Deed::Purge("overdue.v1.delay.30m")),
    ] {
        assert!(is_refused(url, &deed).await);
    }
    assert!(
        !is_refused(&relay_user, &Deed::Publish("overdue.events")).await,
        "the test can tell"
    );
    delete_users(&world).await;
    world.close().await;
}

#[tokio::test]
async fn the_users_in_the_repository_are_those_of_the_code() {
    let written: Value = serde_json::from_str(&read("rabbitmq/users.json")).unwrap_or_default();
    assert!(
        written == broker::user_definitions("/"),
        "rabbitmq/users.json is old: run `make definitions`"
    );
}

/// Takes every right from PUBLIC, as guides to a secure database ask.
pub(crate) const NOTHING_FOR_PUBLIC: &str = "revoke execute on all functions in schema public from public; revoke all on all tables in schema public from public;
    revoke all on schema public from public; revoke usage on language plpgsql, sql from public;
    do $$ begin execute format('revoke all on database %I from public', current_database()); end $$";

/// Functions that only functions with the rights of their owner call.
const INNER_FUNCTIONS: [&str; 15] = [
    "overdue_add_guard",
    "overdue_begin_watch",
    "overdue_caller",
    "overdue_delete_orders",
    "overdue_end_watch",
    "overdue_has_moved_stock",
    "overdue_is_close_request",
    "overdue_knows",
    "overdue_move_trades",
    "overdue_needed",
    "overdue_prunable",
    "overdue_refuse_while_watching",
    "overdue_replace_account",
    "overdue_restores",
    "overdue_return_sold",
];

/// The roles of `docs/database-roles.sql`, in this world's database alone, with a user in each. PUBLIC has no rights.
pub(crate) struct DatabaseRoles<'a> {
    pub(crate) world: &'a World,
}

impl<'a> DatabaseRoles<'a> {
    const NAMES: [&'static str; 8] = [
        "relay", "worker", "mirror", "api", "operator", "timers", "webhooks", "console",
    ];

    pub(crate) async fn create(world: &'a World) -> Self {
        world.execute(NOTHING_FOR_PUBLIC).await;
        // Roles belong to all databases of a server, and other tests must not see these.
        let mut script = include_str!("../../docs/database-roles.sql").to_owned();
        for role in Self::NAMES {
            script = script.replace(&format!("overdue_{role}"), &format!("{}_{role}", world.vhost));
        }
        for _ in 0..2 {
            world.execute(&script).await;
        }
        for role in Self::NAMES {
            let (name, login) = (format!("{}_{role}", world.vhost), Self::login(world, role));
            world
                .execute(&format!("create user {login} password '{PASSWORD}' in role {name}"))
                .await;
        }
        Self { world }
    }

    pub(crate) fn login(world: &World, role: &str) -> String {
        format!("{}_{role}_1", world.vhost)
    }

    pub(crate) fn url(&self, role: &str) -> String {
        let mut url: Url = self.world.database_url.parse().unwrap();
        url.set_username(&Self::login(self.world, role)).unwrap();
        url.set_password(Some(PASSWORD)).unwrap();
        url.to_string()
    }

    pub(crate) fn client(&self, role: &str, purpose: Purpose) -> Client {
        let url = DatabaseUrl::parse(&self.url(role).as_str().into()).unwrap();
        let settings = PoolSettings {
            connections_max: 4,
            statement_timeout: Duration::from_secs(9),
            purpose,
        };
        Client::new(&url, &settings).unwrap()
    }

    pub(crate) fn start(&self, role: &str, arguments: &[&str]) -> Process {
        let mut command = self.world.command(arguments);
        command.env("OVERDUE_DATABASE_URL", self.url(role));
        self.world.start_command(command)
    }

    pub(crate) async fn is_refused(&self, role: &str, statement: &str) -> bool {
        let mut connection = PgConnection::connect(&self.url(role)).await.unwrap();
        let mut transaction = connection.begin().await.unwrap();
        match sqlx::raw_sql(AssertSqlSafe(statement)).execute(&mut *transaction).await {
            Ok(_) => false,
            Err(error) => {
                let code = error
                    .as_database_error()
                    .and_then(|error| error.code().map(|code| code.into_owned()));
                assert_eq!(code.as_deref(), Some("42501"), "{role}: {statement}: {error}");
                true
            }
        }
    }

    pub(crate) async fn drop(self) {
        for role in Self::NAMES {
            let (name, login) = (format!("{}_{role}", self.world.vhost), Self::login(self.world, role));
            self.world
                .execute(&format!("drop owned by {login}, {name}; drop role {login}"))
                .await;
        }
        for role in Self::NAMES {
            self.world
                .execute(&format!("drop role {}_{role}", self.world.vhost))
                .await;
        }
    }
}

/// A function that a role lacks stops it where PUBLIC may execute none. Functions of triggers need no right.
#[tokio::test(flavor = "multi_thread")]
async fn every_function_is_granted_to_a_role_or_called_by_other_functions_alone() {
    let world = World::without_broker().await;
    let roles = DatabaseRoles::create(&world).await;
    let without_role: Vec<String> = sqlx::query_scalar(
        "select proname::text from pg_proc where starts_with(proname, 'overdue_') and prorettype <> 'trigger'::regtype
           and not exists (select from aclexplode(proacl) where grantee not in (0, proowner) and privilege_type = 'EXECUTE')
         order by proname",
    )
    .fetch_all(&world.pool)
    .await
    .unwrap();
    assert_eq!(
        without_role, INNER_FUNCTIONS,
        "grant new functions in docs/database-roles.sql to the roles that call them"
    );
    roles.drop().await;
    world.close().await;
}

/// Closed, paid, opened again, cancelled by the shop, paid too late: with the rights of worker and mirror.
#[tokio::test(flavor = "multi_thread")]
async fn orders_of_a_shops_service_need_the_role_of_the_mirror_and_no_more() {
    let (world, simulator, shop) = (World::new().await, simulator().await, ShopService::default());
    let roles = DatabaseRoles::create(&world).await;
    let store = store_by(roles.client("worker", Purpose::Settle), &shop);
    let refused = store.ready().await;
    assert!(
        matches!(&refused, Err(StoreError::Misconfigured(why)) if why.contains("permission denied for table orders")),
        "{refused:?}"
    );
    let login = DatabaseRoles::login(&world, "worker");
    world.execute(&format!("grant {}_mirror to {login}", world.vhost)).await;
    store.ready().await.unwrap();

    let worker = world.start_worker_with_store(
        store,
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    let foreign = world.amqp_client().await;
    for id in ["closed", "paid", "late", "cancelled"] {
        trade(&shop, &simulator, id);
    }
    simulator.ledger().pay("trade-paid");
    shop.change("late", |order| order.status = "closed".to_owned());
    simulator.ledger().pay("trade-late");
    shop.change("cancelled", |order| order.status = "cancelled".to_owned());
    for id in ["closed", "paid", "late", "cancelled"] {
        foreign.publish_due(id.as_bytes()).await;
    }
    let counts = async |query: &str, count| {
        eventually(query, async || world.query_i64(query).await == count).await;
    };
    counts(
        "select count(*) from orders where id = 'closed' and status = 'closed'",
        1,
    )
    .await;
    counts("select count(*) from orders where id = 'paid' and status = 'paid'", 1).await;
    counts(
        "select count(*) from orders where id = 'cancelled' and status = 'cancelled'",
        1,
    )
    .await;
    counts(
        "select count(*) from refunds where order_id = 'late' and state = 'succeeded'",
        1,
    )
    .await;
    for id in ["closed", "cancelled"] {
        shop.change(id, |order| {
            (order.status, order.payment_deadline) = (
                "pending".to_owned(),
                order.payment_deadline + time::Duration::milliseconds(500),
            );
        });
        foreign.publish_due(id.as_bytes()).await;
    }
    counts(
        "select count(*) from order_log where to_status = 'closed' and order_id in ('closed', 'cancelled')",
        3,
    )
    .await;
    // A new order takes the ID of the paid one.
    shop.add_order("paid", -1);
    shop.change("paid", |order| {
        order.created_at = Some(order.payment_deadline - time::Duration::days(2))
    });
    foreign.publish_due(b"paid").await;
    counts("select count(*) from orders where id = 'paid' and status = 'closed'", 1).await;
    worker.stop().await;
    for statement in [
        "update orders set id = 'x'",
        "delete from orders",
        "insert into order_items select * from order_items",
    ] {
        assert!(
            roles.is_refused("worker", statement).await,
            "the worker may {statement}"
        );
    }
    roles.drop().await;
    world.close().await;
}
