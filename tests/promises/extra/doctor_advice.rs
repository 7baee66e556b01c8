//! The advice of `overdue doctor` works. Each test creates a problem on a running server, follows the advice, and
//! checks that the finding disappears.

mod views;

use lapin::options::{
    BasicConsumeOptions, ExchangeBindOptions, ExchangeUnbindOptions, QueueBindOptions, QueueDeclareOptions,
};
use lapin::types::FieldTable;
use lapin::{Channel, Connection, ConnectionProperties};
use reqwest::Method;
use serde_json::json;
use sqlx::{Connection as _, PgConnection};
use support::finding::Finding;
use tests::{SHOP_KEY, World, management, read};
use url::Url;

use crate::doctor::{doctor_command, run_doctor};
use crate::doctor_advice::{find_advice, query_string, wait_for_advice, wait_until_resolved};

const DUE_EXCHANGE: &str = "overdue.due";

/// Executes the SQL statements that the advice has in backticks. Of several alternatives, this takes the first.
async fn execute_advice(world: &World, advice: &str) {
    let first_alternative = advice.split(", or ").next().unwrap();
    let statements: Vec<&str> = first_alternative.split('`').skip(1).step_by(2).collect();
    assert!(!statements.is_empty(), "no statement in: {advice}");

    for statement in statements {
        world.execute(statement).await;
    }
}

async fn bind_queue(channel: &Channel, queue: &str, exchange: &str) {
    let options = QueueBindOptions::default();
    channel
        .queue_bind(
            queue.into(),
            exchange.into(),
            "#".into(),
            options,
            FieldTable::default(),
        )
        .await
        .unwrap();
}

async fn unbind_queue(channel: &Channel, queue: &str, exchange: &str) {
    channel
        .queue_unbind(queue.into(), exchange.into(), "#".into(), FieldTable::default())
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn harmful_queue_policies_are_reported_until_they_are_narrowed() {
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
        let advice = wait_for_advice(&world, object, problem).await;
        let policy_name = if kind == "policies" {
            "the policy tidy"
        } else {
            "the operator policy tidy"
        };
        assert!(advice.contains(policy_name), "{advice}");

        // Narrow the pattern as advised, so that it excludes Overdue's queues.
        management(Method::PUT, &[kind, &world.vhost, "tidy"], Some(policy("^shop"))).await;
        let effective_value = problem.split(',').next().unwrap();
        wait_until_resolved(&world, object, effective_value).await;
        management(Method::DELETE, &[kind, &world.vhost, "tidy"], None).await;
    }

    world.close().await;
}

/// With an alternate exchange, publishers do not notice that a message matches no lane.
#[tokio::test(flavor = "multi_thread")]
async fn an_alternate_exchange_policy_is_reported() {
    let world = World::new().await;
    let policy =
        json!({ "pattern": "^overdue", "definition": { "alternate-exchange": "amq.fanout" }, "apply-to": "exchanges" });
    management(Method::PUT, &["policies", &world.vhost, "rest"], Some(policy)).await;

    let fix = wait_for_advice(&world, "exchange overdue.lanes", "alternate exchange").await;
    assert!(fix.contains("narrow the policy rest"), "{fix}");

    management(Method::DELETE, &["policies", &world.vhost, "rest"], None).await;
    wait_until_resolved(&world, "exchange overdue.lanes", "alternate").await;

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bindings_that_route_due_messages_back_into_lanes_are_reported() {
    let world = World::new().await;
    let channel = world.amqp_client().await.channel;
    let lanes = "overdue.lanes";

    // A loop through the exchange of the lanes.
    channel
        .exchange_bind(
            lanes.into(),
            DUE_EXCHANGE.into(),
            "#".into(),
            ExchangeBindOptions::default(),
            FieldTable::default(),
        )
        .await
        .unwrap();
    let binding = "binding overdue.due -> overdue.lanes (#)";
    assert_eq!(wait_for_advice(&world, binding, "or in a loop").await, "remove it");

    channel
        .exchange_unbind(
            lanes.into(),
            DUE_EXCHANGE.into(),
            "#".into(),
            ExchangeUnbindOptions::default(),
            FieldTable::default(),
        )
        .await
        .unwrap();
    wait_until_resolved(&world, binding, "").await;

    // A loop directly into one lane.
    let lane = "overdue.v1.delay.5s";
    bind_queue(&channel, lane, DUE_EXCHANGE).await;
    wait_for_advice(&world, "binding overdue.due -> overdue.v1.delay.5s (#)", "or in a loop").await;

    unbind_queue(&channel, lane, DUE_EXCHANGE).await;
    wait_until_resolved(&world, "binding", "").await;

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_queue_may_receive_events_but_not_due_messages() {
    let world = World::new().await;
    let channel = world.amqp_client().await.channel;
    let queue = "audit-copy";
    channel
        .queue_declare(queue.into(), QueueDeclareOptions::default(), FieldTable::default())
        .await
        .unwrap();

    bind_queue(&channel, queue, "overdue.events").await;
    bind_queue(&channel, queue, DUE_EXCHANGE).await;
    let binding = "binding overdue.due -> audit-copy (#)";
    assert_eq!(
        wait_for_advice(&world, binding, "copies Overdue's messages").await,
        "remove it"
    );

    // The binding to events remains, and is not reported.
    unbind_queue(&channel, queue, DUE_EXCHANGE).await;
    wait_until_resolved(&world, binding, "").await;
    assert!(find_advice(&world, "binding", "").await.is_none());

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_foreign_consumer_of_the_due_queue_is_reported() {
    let world = World::new().await;
    let connection = Connection::connect(&world.amqp_url, ConnectionProperties::default())
        .await
        .unwrap();
    let channel = connection.create_channel().await.unwrap();
    let options = BasicConsumeOptions::default();
    let _consumer = channel
        .basic_consume(
            "overdue.v1.due.payment".into(),
            "thief".into(),
            options,
            FieldTable::default(),
        )
        .await
        .unwrap();

    let fix = wait_for_advice(&world, "queue overdue.v1.due.payment", "has a foreign consumer").await;
    assert!(fix.contains("stop that consumer"), "{fix}");

    connection.close(200, "OK".into()).await.unwrap();
    wait_until_resolved(&world, "queue overdue.v1.due.payment", "has a foreign consumer").await;

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_advice_frees_the_sweep_lock_from_another_program() {
    let world = World::new().await;
    let mut other_program = PgConnection::connect(&world.database_url).await.unwrap();
    sqlx::query("set application_name = 'nightly batch'")
        .execute(&mut other_program)
        .await
        .unwrap();
    // The key of the lock that elects the sweep's leader.
    sqlx::query("select pg_advisory_lock(8031718527447950625)")
        .execute(&mut other_program)
        .await
        .unwrap();

    let fix = wait_for_advice(&world, "sweep", "application \"nightly batch\"").await;
    execute_advice(&world, &fix).await;
    wait_until_resolved(&world, "sweep", "another program").await;

    world.close().await;
}

/// Without synchronous commits, a crash can lose transactions that were confirmed.
#[tokio::test(flavor = "multi_thread")]
async fn the_advice_enables_synchronous_commit_for_a_database_or_user() {
    let world = World::new().await;
    let database = query_string(&world, "select current_database()::text").await;
    let user = query_string(&world, "select current_user::text").await;

    for set in [
        format!("alter database {database} set synchronous_commit = off"),
        format!("alter role {user} in database {database} set synchronous_commit = off"),
    ] {
        world.execute(&set).await;
        let fix = wait_for_advice(&world, "setting synchronous_commit", "is off for").await;
        execute_advice(&world, &fix).await;
        wait_until_resolved(&world, "setting synchronous_commit", "").await;
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_advice_enables_disabled_triggers() {
    let world = World::new().await;

    // A trigger of the same name on another table must not hide the problem.
    let disable = "
        alter table orders disable trigger order_ended;
        create table other (status text);
        create trigger order_ended after update of status on other for each row execute function overdue_order_ended()";
    world.execute(disable).await;
    let fix = wait_for_advice(&world, "trigger order_ended", "on the table orders").await;
    execute_advice(&world, &fix).await;
    wait_until_resolved(&world, "trigger order_ended", "").await;

    world.execute("alter table orders disable trigger order_moved").await;
    let fix = wait_for_advice(&world, "trigger order_moved", "manual changes").await;
    execute_advice(&world, &fix).await;
    wait_until_resolved(&world, "trigger order_moved", "").await;

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn triggers_and_rules_that_prevent_closing_are_reported_before_an_order_is_due() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", std::time::Duration::from_secs(3600)).await;

    let discarding_trigger = "
        create function shop_rule() returns trigger language plpgsql as $$ begin return null; end $$;
        create trigger shop_rule before update on orders for each row execute function shop_rule()";
    let discarding_rule = "create rule shop_rule as on update to orders do instead nothing";
    let raising_trigger = "
        create function shop_rule() returns trigger language plpgsql as $$
        begin raise exception 'closed for stocktaking'; end $$;
        create trigger shop_rule before update on orders for each row execute function shop_rule()";

    for (create, problem, remove) in [
        (
            discarding_trigger,
            "something discards the change (trigger shop_rule)",
            "drop trigger shop_rule on orders; drop function shop_rule",
        ),
        (
            discarding_rule,
            "something discards the change (rule shop_rule)",
            "drop rule shop_rule on orders",
        ),
        (
            raising_trigger,
            "closed for stocktaking",
            "drop trigger shop_rule on orders; drop function shop_rule",
        ),
    ] {
        world.execute(create).await;
        let fix = wait_for_advice(&world, "orders", problem).await;
        assert!(fix.contains("trigger"), "{fix}");

        world.execute(remove).await;
        wait_until_resolved(&world, "orders", problem).await;
    }

    // The doctor's trial closes have changed nothing.
    assert_eq!(world.status(&order.id).await, "pending");
    let logged_closes = "select count(*) from order_log where to_status = 'closed'";
    assert_eq!(world.query_i64(logged_closes).await, 0);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_advice_grants_missing_privileges() {
    let world = World::new().await;
    world.execute(&read("docs/database-roles.sql")).await;
    assert!(
        find_advice(&world, "role", "").await.is_none(),
        "the documented roles have all privileges"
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
        let fix = wait_for_advice(&world, role, problem).await;
        execute_advice(&world, &fix).await;
        wait_until_resolved(&world, role, problem).await;
    }

    let user = format!("{}_worker", world.vhost);
    world
        .execute(&format!("create user {user} password 'tea' in role overdue_worker"))
        .await;
    assert!(
        find_advice(&world, &user, "").await.is_none(),
        "the worker role suffices for local orders"
    );
    assert_doctor_needs_the_operator_role(&world, &user).await;
    assert_remote_orders_need_another_role(&world, &user).await;

    world.execute(&format!("drop role {user}")).await;
    world.close().await;
}

async fn assert_doctor_needs_the_operator_role(world: &World, worker_user: &str) {
    let mut url: Url = world.database_url.parse().unwrap();
    url.set_username(worker_user).unwrap();
    url.set_password(Some("tea")).unwrap();
    let mut command = doctor_command(world);
    command.env("OVERDUE_DATABASE_URL", url.as_str());

    let Finding { advice, .. } = run_doctor(command)
        .await
        .into_iter()
        .find(|finding| finding.problem.contains("permission denied"))
        .expect("a query is denied");

    assert!(advice.contains("overdue_operator"), "{advice}");
}

/// If orders are in the shop's service, the worker must also be able to write Overdue's copies of them.
async fn assert_remote_orders_need_another_role(world: &World, user: &str) {
    let find_user_problem = async || {
        let mut command = doctor_command(world);
        command
            .env("OVERDUE_SHOP_URL", "http://127.0.0.1:9")
            .env("OVERDUE_SHOP_SECRET", SHOP_KEY.1);
        run_doctor(command)
            .await
            .into_iter()
            .find(|finding| finding.object == format!("user {user}"))
    };

    let Finding { problem, advice, .. } = find_user_problem().await.expect("the user is reported");
    assert!(problem.contains("may not write the rows"), "{problem}");

    execute_advice(world, &advice).await;
    assert_eq!(find_user_problem().await, None);
}
