//! `row_security.sql`: the users from whom tables hide rows, and the sessions that need `row_security = on`.

use database::{CallError, Client, DatabaseError, DatabaseUrl, PoolSettings, Purpose};
use tests::World;

/// Runs each case's statements for a new user, whom they call `$user`, and compares the state of that user's session:
/// its setting `row_security`, or the tables that hide rows from it. The user's rights and policies end with the case.
async fn assert_sessions(world: &World, cases: &[(&str, &str, &str)]) {
    let user = format!("{}_user", world.vhost);
    for (case, statements, expected) in cases {
        world
            .execute(&format!(
                "create user {user} password 'secret'; {}",
                statements.replace("$user", &user)
            ))
            .await;
        let found = session(world, &user).await;
        world
            .execute(&format!(
                "reassign owned by {user} to current_user; drop owned by {user}; drop user {user}"
            ))
            .await;
        assert_eq!(found, *expected, "{case}");
    }
}

async fn session(world: &World, user: &str) -> String {
    let (_, place) = world.database_url.rsplit_once('@').unwrap();
    let url = DatabaseUrl::parse(&format!("postgres://{user}:secret@{place}").into()).unwrap();
    let settings = PoolSettings {
        connections_max: 1,
        statement_timeout: world.statement_timeout,
        purpose: Purpose::Shop,
    };
    let client = Client::new(&url, &settings).unwrap();
    match client.query_value("select current_setting('row_security')", &[]).await {
        Ok(setting) => setting,
        Err(CallError::Unreachable(DatabaseError::HiddenRows(hidden))) => hidden.tables.join(" "),
        Err(error) => error.to_string(),
    }
}

#[tokio::test]
async fn row_security_affects_the_users_of_a_table_unless_they_are_exempt() {
    let world = World::without_broker().await;
    world
        .execute(
            "alter table payments enable row level security;
             alter table refunds enable row level security, force row level security",
        )
        .await;
    let cases = [
        ("reader", "grant select on payments to $user", "public.payments"),
        ("reader of another table", "grant select on orders to $user", "off"),
        (
            "reader with bypassrls",
            "grant select on payments to $user; alter user $user bypassrls",
            "off",
        ),
        ("superuser", "alter user $user superuser", "off"),
        ("owner", "alter table payments owner to $user", "off"),
        (
            "owner under forced row security",
            "alter table refunds owner to $user",
            "public.refunds",
        ),
    ];
    assert_sessions(&world, &cases).await;
    world.close().await;
}

#[tokio::test]
async fn policies_must_pass_every_row_for_each_command_that_the_user_may_run() {
    let world = World::without_broker().await;
    world.execute("alter table payments enable row level security").await;
    let hidden = "public.payments";
    let restricted =
        |by| format!("to $user using (true); create policy narrow on payments as restrictive to $user using ({by})");
    let cases = [
        ("constant", "all", "to $user using (true)", "on"),
        ("conditional", "all", "to $user using (combined)", hidden),
        (
            "only for reading, of a reader",
            "select",
            "for select to $user using (true)",
            "on",
        ),
        (
            "only for reading, of an inserter",
            "select, insert",
            "for select to $user using (true)",
            hidden,
        ),
        (
            "only for reading, of a deleter",
            "select, delete",
            "for select to $user using (true)",
            hidden,
        ),
        (
            "conditional for new rows",
            "select, update",
            "to $user using (true) with check (combined)",
            hidden,
        ),
        ("with a constant restriction", "all", &restricted("true"), "on"),
        ("with a conditional restriction", "all", &restricted("combined"), hidden),
        ("for another role", "all", "to current_user using (true)", hidden),
        ("for everybody", "all", "using (true)", "on"),
    ];
    for (case, rights, policy, expected) in cases {
        let statements = format!(
            "grant {rights} on payments to $user; drop policy if exists wide on payments; create policy wide on payments {policy}"
        );
        assert_sessions(&world, &[(case, &statements, expected)]).await;
    }
    world.close().await;
}

#[tokio::test]
async fn a_view_hides_rows_only_if_it_reads_a_table_with_row_security_as_an_affected_user() {
    let world = World::without_broker().await;
    // Object IDs are unique only within one catalogue, so that a function can have that of a table after `pg_upgrade`.
    world
        .execute(
            "alter table orders rename to shop_orders;
             create table customers (id text collate \"C\");
             alter table customers enable row level security;
             create materialized view snapshot as select id from customers;
             create view report as select id from customers;
             create function twin() returns text language sql as 'select null';
             update pg_proc set oid = 'customers'::regclass where proname = 'twin'",
        )
        .await;
    let hidden = "public.customers";
    let cases = [
        ("as the caller", true, "customers", "", hidden),
        ("as an exempt owner", false, "customers", "", "off"),
        (
            "as an affected owner",
            false,
            "customers",
            "alter view orders owner to $user",
            hidden,
        ),
        ("beside another view", true, "shop_orders", "", "off"),
        (
            "from a stored copy",
            true,
            "snapshot",
            "alter materialized view snapshot owner to $user",
            "off",
        ),
        ("from a function with the table's object ID", true, "twin()", "", "off"),
    ];
    for (case, is_invoker, source, ownership, expected) in cases {
        let statements = format!(
            "create or replace view orders with (security_invoker = {is_invoker}) as
             select * from shop_orders where exists (select from {source});
             grant select on orders to $user; {ownership}"
        );
        assert_sessions(&world, &[(case, &statements, expected)]).await;
    }
    world.close().await;
}

#[tokio::test]
async fn only_triggers_of_the_shop_make_a_session_rely_on_the_policies_of_other_tables() {
    let world = World::without_broker().await;
    world
        .execute("create table customers (); alter table customers enable row level security")
        .await;
    let trigger = "create function notify_customer() returns trigger language plpgsql as 'begin return new; end';
                   create trigger notify after update on orders for each row execute function notify_customer()";
    let cases = [
        ("Overdue's triggers and foreign keys", "", "off"),
        ("a trigger of the shop", trigger, "on"),
    ];
    assert_sessions(&world, &cases).await;
    world.close().await;
}

#[tokio::test]
async fn the_check_of_all_users_covers_only_logins_with_one_of_overdues_roles() {
    let world = World::without_broker().await;
    let name = &world.vhost;
    let (role, member, group) = (
        format!("overdue_{name}"),
        format!("{name}_member"),
        format!("{name}_group"),
    );
    let (stranger, namesake) = (format!("{name}_stranger"), format!("overdue_{name}_namesake"));
    let all = format!("{role}, {member}, {group}, {stranger}, {namesake}");
    world
        .execute(&format!(
            "create role {role}; create user {member} in role {role}; create role {group} in role {role};
             create user {stranger}; create user {namesake};
             grant select on payments to {all}; alter table payments enable row level security"
        ))
        .await;
    let hidden = world.client(1, Purpose::Shop).hidden_rows().await;
    world.execute(&format!("drop owned by {all}; drop role {all}")).await;
    let users: Vec<_> = hidden.unwrap().into_iter().map(|hidden| hidden.user).collect();
    assert_eq!(users, [member]);
    world.close().await;
}
