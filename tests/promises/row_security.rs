//! Row-level security hides rows without an error. Overdue must detect that, and not act on incomplete data.

use std::time::Duration;

use database::{CallError, Client, Purpose, SqlxPool};
use tests::{DatabaseRoles, World, eventually};

use crate::database::RESPONSE_TIMEOUT;
use crate::doctor::{doctor_command, findings};

const COUNT: &str = "select count(*) from payments join orders on id = order_id";

/// Returns the number of rows, or the reason why they cannot be read.
async fn count_rows(client: &Client) -> Result<i64, String> {
    let row = client
        .with_connection(async |client| client.query_one(COUNT, &[]).await)
        .await;
    match row {
        Ok(row) => Ok(row.get(0)),
        Err(CallError::Unreachable(error)) => Err(error.to_string()),
        Err(error) => panic!("the reason is not named: {error}"),
    }
}

/// Like `count_rows`. With sqlx, the first error after a policy change may be PostgreSQL's own.
async fn count_rows_with_sqlx(pool: &SqlxPool) -> Result<i64, String> {
    let mut connection = pool.get().await.map_err(|error| error.to_string())?;
    sqlx::query_scalar(COUNT)
        .fetch_one(&mut *connection)
        .await
        .map_err(|error| error.to_string())
}

/// Each change also applies to sessions that are already open.
#[tokio::test(flavor = "multi_thread")]
async fn a_session_sees_all_rows_or_names_the_table_that_hides_them() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    world
        .execute(&format!(
            "insert into payments (order_id, gateway) values ('{}', 'http')",
            order.id
        ))
        .await;

    let roles = DatabaseRoles::create(&world).await;
    let client = roles.client("worker", Purpose::Settle);
    let url = database::DatabaseUrl::parse(&roles.url("worker").as_str().into()).unwrap();
    let settings = database::PoolSettings {
        connections_max: 1,
        statement_timeout: RESPONSE_TIMEOUT,
        purpose: Purpose::Relay,
    };
    let pool = SqlxPool::new(&url, &settings).unwrap();
    assert_eq!(count_rows(&client).await, Ok(1));
    assert_eq!(count_rows_with_sqlx(&pool).await, Ok(1));

    // Each step is a statement, and the table whose rows are hidden after it.
    let steps = [
        (
            "alter table payments enable row level security",
            Some("public.payments"),
        ),
        (
            "create policy mine on payments for select to USER using (true)",
            Some("public.payments"),
        ),
        ("create policy ours on payments to ROLE using (true)", None),
        (
            "create policy less on payments as restrictive using (gateway <> 'http')",
            Some("public.payments"),
        ),
        ("drop policy less on payments", None),
        (
            "alter policy ours on payments using (order_id <> '')",
            Some("public.payments"),
        ),
        ("alter table payments disable row level security", None),
        // A view shows what its owner sees, here an administrator.
        (
            "alter table orders rename to shop_orders; create view orders as select * from shop_orders;
             alter table shop_orders enable row level security; grant select, update on orders, shop_orders to USER",
            None,
        ),
        (
            "alter view orders set (security_invoker = true)",
            Some("public.shop_orders"),
        ),
        ("alter role USER bypassrls", None),
    ];

    let user = DatabaseRoles::login(&world, "worker");
    for (step, hidden_table) in steps {
        let role = format!("{}_worker", world.vhost);
        world.execute(&step.replace("USER", &user).replace("ROLE", &role)).await;

        let result = count_rows(&client).await;
        let Some(table) = hidden_table else {
            assert_eq!(result, Ok(1), "{step}");
            eventually("sqlx sees the row, too", async || {
                count_rows_with_sqlx(&pool).await == Ok(1)
            })
            .await;
            continue;
        };

        let reason = result.expect_err(step);
        assert!(
            reason.contains(&format!("row security hides rows of {table} from the user {user}")),
            "{step}: {reason}"
        );
        assert!(
            reason.contains(&format!("`alter table {table} disable row level security`")),
            "{step}: {reason}"
        );
        assert!(count_rows_with_sqlx(&pool).await.is_err(), "{step}");
        eventually("sqlx names the table, too", async || {
            count_rows_with_sqlx(&pool).await == Err(reason.clone())
        })
        .await;
    }

    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trigger_of_the_shop_may_write_to_a_table_with_policies() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.overdue_order("tea").await;
    let roles = DatabaseRoles::create(&world).await;
    world
        .execute(&format!(
            "create table notes (order_id text); alter table notes enable row level security;
             create policy anybody on notes for insert with check (true); grant insert on notes to {};
             create function note() returns trigger language plpgsql
                 as $$ begin insert into notes values (new.id); return null; end $$;
             create trigger note after update on orders for each row execute function note()",
            DatabaseRoles::login(&world, "worker")
        ))
        .await;

    let process = roles.start("worker", &["run", "--only", "worker"]);
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;

    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(world.query_i64("select count(*) from notes").await, 1);

    process.kill().await;
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_wait_while_a_table_hides_rows_and_close_afterwards() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let first = world.overdue_order("tea").await;
    let second = world.overdue_order("tea").await;
    let roles = DatabaseRoles::create(&world).await;
    let amqp = world.amqp_client().await;

    let process = roles.start("worker", &["run", "--only", "worker", "--listen", "127.0.0.1:0"]);
    amqp.publish_due(first.id.as_str().as_bytes()).await;
    world.wait_for_status(&first.id, "closed").await;

    world.execute("alter table payments enable row level security").await;
    amqp.publish_due(second.id.as_str().as_bytes()).await;
    let message = "row security hides rows of public.payments from the user";
    process.wait_for_log(message).await;

    let ready = tests::http::get(format!("{}/readyz", process.http_base().await))
        .await
        .unwrap();
    assert_eq!(ready.status().as_u16(), 503);
    assert!(ready.text().await.unwrap().contains(message));

    let mut new_process = roles.start("worker", &["run", "--only", "sweep"]);
    assert_eq!(new_process.wait_for_exit().await.code(), Some(3));
    assert!(new_process.log_text().contains(message), "{}", new_process.log_text());

    let mut command = doctor_command(&world);
    command.env("OVERDUE_DATABASE_URL", roles.url("worker"));
    let found = findings(command).await;
    assert!(
        found
            .iter()
            .any(|finding| finding.object == "row security" && finding.problem.contains(message)),
        "{found:?}"
    );
    assert_eq!(world.status(&second.id).await, "pending");

    world.execute("alter table payments disable row level security").await;
    world.wait_for_status(&second.id, "closed").await;
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);

    process.kill().await;
    roles.drop().await;
    world.assert_audit_clean().await;
    world.close().await;
}
