//! What `overdue doctor` says of the servers as they are, not as they were set up; and that its advice, followed to the letter,
//! ends the trouble.

use lapin::options::{
    BasicConsumeOptions, ExchangeBindOptions, ExchangeUnbindOptions, QueueBindOptions, QueueDeclareOptions,
};
use lapin::types::FieldTable;
use lapin::{Connection, ConnectionProperties};
use reqwest::Method;
use serde_json::json;
use sqlx::{Connection as _, PgConnection};
use tests::{SHOP_KEY, World, management, read};
use url::Url;

use crate::doctor::{doctor, report};
use crate::doctor_advice::{advice, is_gone, look, text};

/// Runs each command of SQL that the advice has in backquotes, up to the word "or".
async fn follow(world: &World, advice: &str) {
    let first = advice.split(", or ").next().unwrap();
    let commands: Vec<&str> = first.split('`').skip(1).step_by(2).collect();
    assert!(!commands.is_empty(), "no command in: {advice}");
    for command in commands {
        world.execute(command).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_are_named_with_their_harm_and_narrowing_them_helps() {
    let world = World::new().await;
    let due = "queue overdue.v1.due.payment";
    for (kind, definition, object, problem) in [
        (
            "policies",
            json!({ "overflow": "drop-head" }),
            "queue overdue.v1.delay.30m",
            "the effective overflow is \"drop-head\", not \"reject-publish\": messages may be lost",
        ),
        (
            "policies",
            json!({ "max-length-bytes": 1000 }),
            due,
            "the effective max-length-bytes is 1000, not null: a full queue",
        ),
        (
            "policies",
            json!({ "dead-letter-routing-key": "x" }),
            "queue overdue.v1.delay.5s",
            "the effective dead-letter-routing-key is \"x\", not null: messages are not routed",
        ),
        (
            "operator-policies",
            json!({ "message-ttl": 1000 }),
            "queue overdue.v1.delay.30m",
            "the effective message-ttl is 1000, not 1800000",
        ),
        (
            "operator-policies",
            json!({ "delivery-limit": 2 }),
            due,
            "the effective delivery-limit is 2, not 20",
        ),
    ] {
        let policy = |pattern: &str| json!({ "pattern": pattern, "definition": definition, "apply-to": "queues" });
        management(Method::PUT, &[kind, &world.vhost, "tidy"], Some(policy(".*"))).await;
        let advice = advice(&world, object, problem).await;
        let named = if kind == "policies" {
            "the policy tidy"
        } else {
            "the operator policy tidy"
        };
        assert!(advice.contains(named), "{advice}");
        // As the advice has it: so that it does not match overdue.*
        management(Method::PUT, &[kind, &world.vhost, "tidy"], Some(policy("^shop"))).await;
        is_gone(&world, object, problem.split(',').next().unwrap()).await;
        management(Method::DELETE, &[kind, &world.vhost, "tidy"], None).await;
    }
    // An alternate exchange makes publishers believe that what fits no lane was routed.
    let policy =
        json!({ "pattern": "^overdue", "definition": { "alternate-exchange": "amq.fanout" }, "apply-to": "exchanges" });
    management(Method::PUT, &["policies", &world.vhost, "rest"], Some(policy)).await;
    let said = advice(&world, "exchange overdue.lanes", "alternate exchange").await;
    assert!(said.contains("narrow the policy rest"), "{said}");
    management(Method::DELETE, &["policies", &world.vhost, "rest"], None).await;
    is_gone(&world, "exchange overdue.lanes", "alternate").await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bindings_and_consumers_of_others_are_named() {
    let world = World::new().await;
    let channel = world.amqp_client().await.channel;
    let nothing = FieldTable::default;
    // Round and round: what is due goes into its lane again.
    let (due, lanes) = ("overdue.due", "overdue.lanes");
    channel
        .exchange_bind(
            lanes.into(),
            due.into(),
            "#".into(),
            ExchangeBindOptions::default(),
            nothing(),
        )
        .await
        .unwrap();
    let loops = "binding overdue.due -> overdue.lanes (#)";
    assert_eq!(advice(&world, loops, "or in a loop").await, "remove it");
    channel
        .exchange_unbind(
            lanes.into(),
            due.into(),
            "#".into(),
            ExchangeUnbindOptions::default(),
            nothing(),
        )
        .await
        .unwrap();
    is_gone(&world, loops, "").await;
    // The same without an exchange.
    let lane = "overdue.v1.delay.5s";
    channel
        .queue_bind(
            lane.into(),
            due.into(),
            "#".into(),
            QueueBindOptions::default(),
            nothing(),
        )
        .await
        .unwrap();
    advice(&world, "binding overdue.due -> overdue.v1.delay.5s (#)", "or in a loop").await;
    channel
        .queue_unbind(lane.into(), due.into(), "#".into(), nothing())
        .await
        .unwrap();
    // A second queue that takes letters.
    let queue = QueueDeclareOptions::default();
    channel
        .queue_declare("audit-copy".into(), queue, nothing())
        .await
        .unwrap();
    channel
        .queue_bind(
            "audit-copy".into(),
            due.into(),
            "#".into(),
            QueueBindOptions::default(),
            nothing(),
        )
        .await
        .unwrap();
    let copies = "binding overdue.due -> audit-copy (#)";
    assert_eq!(advice(&world, copies, "copies Overdue's messages").await, "remove it");
    channel
        .queue_unbind("audit-copy".into(), due.into(), "#".into(), nothing())
        .await
        .unwrap();
    is_gone(&world, copies, "").await;
    // Events are for everybody.
    let events = "overdue.events".into();
    channel
        .queue_bind(
            "audit-copy".into(),
            events,
            "#".into(),
            QueueBindOptions::default(),
            nothing(),
        )
        .await
        .unwrap();
    // A second consumer that takes letters away.
    let connection = Connection::connect(&world.amqp_url, ConnectionProperties::default())
        .await
        .unwrap();
    let thief = connection.create_channel().await.unwrap();
    let options = BasicConsumeOptions::default();
    let _taking = thief
        .basic_consume("overdue.v1.due.payment".into(), "thief".into(), options, nothing())
        .await
        .unwrap();
    let said = advice(&world, "queue overdue.v1.due.payment", "has a foreign consumer").await;
    assert!(said.contains("stop that consumer"), "{said}");
    connection.close(200, "OK".into()).await.unwrap();
    is_gone(&world, "queue overdue.v1.due.payment", "has a foreign consumer").await;
    assert!(look(&world, "binding", "").await.is_none());
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_that_it_advises_end_troubles_of_the_database() {
    let world = World::new().await;
    // Somebody else with the sweep's key.
    let mut squatter = PgConnection::connect(&world.database_url).await.unwrap();
    sqlx::query("set application_name = 'nightly batch'")
        .execute(&mut squatter)
        .await
        .unwrap();
    sqlx::query("select pg_advisory_lock(8031718527447950625)")
        .execute(&mut squatter)
        .await
        .unwrap();
    let said = advice(&world, "sweep", "application \"nightly batch\"").await;
    follow(&world, &said).await;
    is_gone(&world, "sweep", "another program").await;
    // A crash would take back what was confirmed: for the database, for one user in it.
    let database = text(&world, "select current_database()::text").await;
    let user = text(&world, "select current_user::text").await;
    for set in [
        format!("alter database {database} set synchronous_commit = off"),
        format!("alter role {user} in database {database} set synchronous_commit = off"),
    ] {
        world.execute(&set).await;
        let said = advice(&world, "setting synchronous_commit", "is off for").await;
        follow(&world, &said).await;
        is_gone(&world, "setting synchronous_commit", "").await;
    }
    // A trigger of our name that stands on another table, or is switched off.
    world
        .execute(
            "alter table orders disable trigger order_ended; create table other (status text);
        create trigger order_ended after update of status on other for each row execute function overdue_order_ended()",
        )
        .await;
    let said = advice(&world, "trigger order_ended", "on the table orders").await;
    follow(&world, &said).await;
    is_gone(&world, "trigger order_ended", "").await;
    world.execute("alter table orders disable trigger order_moved").await;
    let said = advice(&world, "trigger order_moved", "manual changes").await;
    follow(&world, &said).await;
    is_gone(&world, "trigger order_moved", "").await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_swallows_or_refuses_every_close_is_named_before_anything_is_late() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", std::time::Duration::from_secs(3600)).await;
    let row = "create function shop_rule() returns trigger language plpgsql as $$ begin return null; end $$;
         create trigger shop_rule before update on orders for each row execute function shop_rule()";
    let rule = "create rule shop_rule as on update to orders do instead nothing";
    let refusal = "create function shop_rule() returns trigger language plpgsql as $$ begin raise exception 'closed for stocktaking'; end $$;
         create trigger shop_rule before update on orders for each row execute function shop_rule()";
    for (plant, problem, mend) in [
        (
            row,
            "something discards the change (trigger shop_rule)",
            "drop trigger shop_rule on orders; drop function shop_rule",
        ),
        (
            rule,
            "something discards the change (rule shop_rule)",
            "drop rule shop_rule on orders",
        ),
        (
            refusal,
            "closed for stocktaking",
            "drop trigger shop_rule on orders; drop function shop_rule",
        ),
    ] {
        world.execute(plant).await;
        let said = advice(&world, "orders", problem).await;
        assert!(said.contains("trigger"), "{said}");
        world.execute(mend).await;
        is_gone(&world, "orders", problem).await;
    }
    assert_eq!(world.status(&order.id).await, "pending", "nothing was changed");
    assert_eq!(
        world
            .query_i64("select count(*) from order_log where to_status = 'closed'")
            .await,
        0
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rights_that_a_role_lacks_are_named_with_the_grant() {
    let world = World::new().await;
    world.execute(&read("docs/database-roles.sql")).await;
    assert!(
        look(&world, "role", "").await.is_none(),
        "with the file alone, nothing is missing"
    );
    for (revoke, role, problem) in [
        (
            "revoke update (closed_at) on orders from overdue_worker",
            "role overdue_worker",
            "update (closed_at) on orders",
        ),
        (
            "revoke insert on order_log from overdue_worker",
            "role overdue_worker",
            "insert on order_log",
        ),
        (
            "revoke delete on outbox from overdue_relay",
            "role overdue_relay",
            "delete on outbox",
        ),
    ] {
        world.execute(revoke).await;
        let said = advice(&world, role, problem).await;
        follow(&world, &said).await;
        is_gone(&world, role, problem).await;
    }
    // The worker's user keeps no row of an order in the shop's service, unless it has the role for that.
    let user = format!("{}_worker", world.vhost);
    world
        .execute(&format!("create user {user} password 'tea' in role overdue_worker"))
        .await;
    assert!(look(&world, &user, "").await.is_none(), "orders are here");
    // It may not read all that the doctor looks at.
    let mut url: Url = world.database_url.parse().unwrap();
    url.set_username(&user).unwrap();
    url.set_password(Some("tea")).unwrap();
    let mut command = doctor(&world);
    command.env("OVERDUE_DATABASE_URL", url.as_str());
    let said = report(command).await;
    let refused = said
        .iter()
        .find(|[_, problem, _]| problem.contains("permission denied"))
        .expect("it is refused");
    assert!(refused[2].contains("overdue_operator"), "{refused:?}");
    let told = async || {
        let mut doctor = doctor(&world);
        doctor
            .env("OVERDUE_SHOP_URL", "http://127.0.0.1:9")
            .env("OVERDUE_SHOP_SECRET", SHOP_KEY.1);
        report(doctor)
            .await
            .into_iter()
            .find(|[object, ..]| *object == format!("user {user}"))
    };
    let [_, problem, advice] = told().await.expect("the user is named");
    assert!(problem.contains("may not write the rows"), "{problem}");
    follow(&world, &advice).await;
    assert_eq!(told().await, None);
    world.execute(&format!("drop role {user}")).await;
    world.close().await;
}

/// A shop's own tables, with IDs that are numbers and UUIDs, behind views: orders close, and what reads a whole table is named.
#[tokio::test(flavor = "multi_thread")]
async fn views_over_other_types_work_and_a_look_up_without_an_index_is_named() {
    let world = World::new().await;
    world
        .execute(
            "drop table order_items, orders, inventory cascade;
             create schema shop;
             create table shop.orders (id bigint primary key, state text not null default 'pending', amount numeric(12, 2) not null,
                 currency text not null default 'CNY', pay_until timestamp not null, created_at timestamptz default now(),
                 paid_at timestamptz, closed_at timestamptz, transaction_id text);
             create table shop.items (order_id bigint not null, sku uuid not null, quantity integer not null);
             create index on shop.items ((order_id::text));
             create table shop.stock (sku uuid primary key, available integer not null, reserved integer not null);
             create index on shop.stock ((sku::text));
             create view orders as select id::text as id, state as status, (amount * 100)::bigint as amount_minor, currency,
                 pay_until at time zone 'UTC' as payment_deadline, created_at, paid_at, closed_at, transaction_id from shop.orders;
             create view order_items as select order_id::text as order_id, sku::text as sku_id, quantity from shop.items;
             create view inventory as select sku::text as sku_id, available, reserved from shop.stock;
             insert into shop.stock values ('9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11', 0, 2);
             insert into shop.orders (id, amount, pay_until, state) select n, 19.99, now() at time zone 'UTC' + interval '1 day', 'paid' from generate_series(1, 20000) n;
             insert into shop.orders (id, amount, pay_until) values (842317, 19.99, now() at time zone 'UTC' - interval '1 second');
             insert into shop.items values (842317, '9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11', 2);
             analyze shop.orders",
        )
        .await;
    let said = advice(&world, "orders.id", "reads all of shop.orders, about 20001 rows").await;
    let statement = said.split('`').nth(1).unwrap();
    assert_eq!(statement, "create index concurrently on shop.orders (((id)::text))");
    world.execute(statement).await;
    world.execute("analyze shop.orders").await;
    is_gone(&world, "orders.id", "reads all of").await;
    // So does what the sweep looks for.
    // Where PostgreSQL would refuse an index, the view is to be written in another way.
    let deadline = async |expression: &str| {
        let view = format!(
            "drop view orders; create view orders as select id::text as id, state as status, (amount * 100)::bigint as amount_minor,
                 currency, {expression} as payment_deadline, created_at, paid_at, closed_at, transaction_id from shop.orders"
        );
        world.execute(&view).await;
    };
    deadline("pay_until::timestamptz").await;
    let said = advice(&world, "orders.payment_deadline", "reads all of shop.orders").await;
    assert!(
        said.contains("cannot create an index on") && said.contains("pay_until at time zone 'UTC'"),
        "{said}"
    );
    deadline("pay_until at time zone 'UTC'").await;
    let said = advice(&world, "orders.payment_deadline", "reads all of shop.orders").await;
    world.execute(said.split('`').nth(1).unwrap()).await;
    world.execute("analyze shop.orders").await;
    is_gone(&world, "orders.payment_deadline", "reads all of").await;
    let process = world.start(&["run", "--only", "worker"]);
    world.amqp_client().await.publish_due(b"842317").await;
    let closed = "select count(*) from shop.orders, shop.stock where id = 842317 and state = 'closed' and available = 2 and reserved = 0";
    tests::eventually("it closes, and its stock is back", async || {
        world.query_i64(closed).await == 1
    })
    .await;
    process.terminate().await;
    for (change, words) in [
        ("drop view orders; create view orders as select id, state as status, (amount * 100)::bigint as amount_minor, currency,
            pay_until at time zone 'UTC' as payment_deadline, created_at, paid_at, closed_at, transaction_id from shop.orders", "orders.id is of the type bigint; it must be text or varchar; a view can cast it (id::text)"),
        ("drop view orders; create view orders as select id::text as id, state as status, amount as amount_minor, currency,
            pay_until as payment_deadline, created_at, paid_at, closed_at, transaction_id from shop.orders", "orders.payment_deadline is of the type timestamp without time zone"),
    ] {
        world.execute(change).await;
        let refused = world.run_cli(&["run", "--only", "worker"]).await;
        let said = String::from_utf8_lossy(&refused.stderr);
        assert_eq!(refused.status.code(), Some(4), "{said}");
        assert!(said.contains(words), "{said}");
    }
    world.close().await;
}
