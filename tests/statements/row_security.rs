//! `row_security.sql`: detecting row-level security that would hide rows from Overdue, and choosing the session's
//! `row_security` setting.

use database::{CallError, Client, DatabaseError, DatabaseUrl, PoolSettings, Purpose};
use tests::World;

/// Result of connecting as a user.
#[derive(Debug, PartialEq)]
enum Session {
    RowSecurityOn,
    RowSecurityOff,
    /// Overdue rejects the connection, because these tables hide rows from the user.
    HiddenRows(Vec<String>),
    Unexpected(String),
}

fn hidden_rows_in(table: &str) -> Session {
    Session::HiddenRows(vec![format!("public.{table}")])
}

/// Creates a user, runs `setup` with its name in place of `$user`, and asserts the result of connecting as that user.
/// The user is dropped afterwards, with its privileges and policies.
async fn assert_session(world: &World, setup: &str, expected: Session) {
    let user = format!("{}_user", world.vhost);
    let setup = setup.replace("$user", &user);
    world
        .execute(&format!("create user {user} password 'secret'; {setup}"))
        .await;

    let session = connect_as(world, &user).await;

    let drop_user = format!("reassign owned by {user} to current_user; drop owned by {user}; drop user {user}");
    world.execute(&drop_user).await;
    assert_eq!(session, expected, "{setup}");
}

async fn connect_as(world: &World, user: &str) -> Session {
    let (_, address) = world.database_url.rsplit_once('@').unwrap();
    let url = DatabaseUrl::parse(&format!("postgres://{user}:secret@{address}").into()).unwrap();
    let settings = PoolSettings {
        connections_max: 1,
        statement_timeout: world.statement_timeout,
        purpose: Purpose::Shop,
    };
    let client = Client::new(&url, &settings).unwrap();

    let result: Result<String, _> = client.query_value("select current_setting('row_security')", &[]).await;
    match result {
        Ok(setting) if setting == "on" => Session::RowSecurityOn,
        Ok(setting) if setting == "off" => Session::RowSecurityOff,
        Err(CallError::Unreachable(DatabaseError::HiddenRows(hidden))) => Session::HiddenRows(hidden.tables),
        other => Session::Unexpected(format!("{other:?}")),
    }
}

#[tokio::test]
async fn row_security_affects_the_users_of_a_table_unless_they_are_exempt() {
    let world = World::without_broker().await;

    let statements = "
        alter table payments enable row level security;
        alter table refunds enable row level security, force row level security";
    world.execute(statements).await;

    assert_session(&world, "grant select on payments to $user", hidden_rows_in("payments")).await;
    // Forced row security also applies to the owner.
    assert_session(&world, "alter table refunds owner to $user", hidden_rows_in("refunds")).await;

    for unaffected in [
        "grant select on orders to $user",
        "grant select on payments to $user; alter user $user bypassrls",
        "alter user $user superuser",
        "alter table payments owner to $user",
    ] {
        assert_session(&world, unaffected, Session::RowSecurityOff).await;
    }
    world.close().await;
}

/// Returns statements that grant privileges on `payments`, and replace its permissive policy.
fn grant_with_policy(privileges: &str, policy: &str) -> String {
    format!(
        "grant {privileges} on payments to $user;
         drop policy if exists wide on payments;
         create policy wide on payments {policy}"
    )
}

/// Returns a policy that passes all rows, followed by a restrictive one with this condition.
fn restricted_by(condition: &str) -> String {
    format!("to $user using (true); create policy narrow on payments as restrictive to $user using ({condition})")
}

#[tokio::test]
async fn policies_must_pass_every_row_for_each_command_that_the_user_may_run() {
    let world = World::without_broker().await;

    world.execute("alter table payments enable row level security").await;

    let sufficient = [
        grant_with_policy("all", "to $user using (true)"),
        grant_with_policy("select", "for select to $user using (true)"),
        grant_with_policy("all", &restricted_by("true")),
        grant_with_policy("all", "using (true)"),
    ];
    for setup in sufficient {
        assert_session(&world, &setup, Session::RowSecurityOn).await;
    }

    // `combined` is a boolean column, so a policy that tests it passes only some rows.
    let insufficient = [
        grant_with_policy("all", "to $user using (combined)"),
        grant_with_policy("select, insert", "for select to $user using (true)"),
        grant_with_policy("select, delete", "for select to $user using (true)"),
        grant_with_policy("select, update", "to $user using (true) with check (combined)"),
        grant_with_policy("all", &restricted_by("combined")),
        grant_with_policy("all", "to current_user using (true)"),
    ];
    for setup in insufficient {
        assert_session(&world, &setup, hidden_rows_in("payments")).await;
    }
    world.close().await;
}

const AS_CALLER: &str = "security_invoker = true";
const AS_OWNER: &str = "security_invoker = false";

/// Returns statements that define `orders` as a view that also reads `source`, and let the user read it.
fn view_reading(source: &str, options: &str) -> String {
    format!(
        "create or replace view orders with ({options}) as
         select * from shop_orders where exists (select from {source});
         grant select on orders to $user;"
    )
}

#[tokio::test]
async fn a_view_hides_rows_only_if_it_reads_a_table_with_row_security_as_an_affected_user() {
    let world = World::without_broker().await;

    // Object IDs are unique only per catalog, so after `pg_upgrade` a function (`twin`) can have the ID of a table.
    let statements = "
        alter table orders rename to shop_orders;
        create table customers (id text collate \"C\");
        alter table customers enable row level security;
        create materialized view snapshot as select id from customers;
        create view report as select id from customers;
        create function twin() returns text language sql as 'select null';
        update pg_proc set oid = 'customers'::regclass where proname = 'twin'";
    world.execute(statements).await;

    let affected = [
        view_reading("customers", AS_CALLER),
        view_reading("customers", AS_OWNER) + "alter view orders owner to $user",
    ];
    for setup in affected {
        assert_session(&world, &setup, hidden_rows_in("customers")).await;
    }

    let unaffected = [
        view_reading("customers", AS_OWNER),
        view_reading("shop_orders", AS_CALLER),
        view_reading("snapshot", AS_CALLER) + "alter materialized view snapshot owner to $user",
        view_reading("twin()", AS_CALLER),
    ];
    for setup in unaffected {
        assert_session(&world, &setup, Session::RowSecurityOff).await;
    }
    world.close().await;
}

#[tokio::test]
async fn only_triggers_of_the_shop_make_a_session_rely_on_the_policies_of_other_tables() {
    let world = World::without_broker().await;

    world
        .execute("create table customers (); alter table customers enable row level security")
        .await;

    // Overdue's own triggers and foreign keys do not count.
    assert_session(&world, "", Session::RowSecurityOff).await;

    let trigger = "
        create function notify_customer() returns trigger language plpgsql as 'begin return new; end';
        create trigger notify after update on orders for each row execute function notify_customer()";
    assert_session(&world, trigger, Session::RowSecurityOn).await;
    world.close().await;
}

#[tokio::test]
async fn the_check_of_all_users_covers_only_logins_with_one_of_overdues_roles() {
    let world = World::without_broker().await;

    let name = &world.vhost;
    let role = format!("overdue_{name}");
    let member = format!("{name}_member");
    let group = format!("{name}_group");
    let stranger = format!("{name}_stranger");
    let namesake = format!("overdue_{name}_namesake");
    let all = format!("{role}, {member}, {group}, {stranger}, {namesake}");

    let statements = format!(
        "create role {role}; create user {member} in role {role}; create role {group} in role {role};
         create user {stranger}; create user {namesake};
         grant select on payments to {all}; alter table payments enable row level security"
    );
    world.execute(&statements).await;

    let hidden = world.client(1, Purpose::Shop).hidden_rows().await;
    world.execute(&format!("drop owned by {all}; drop role {all}")).await;

    let users: Vec<_> = hidden.unwrap().into_iter().map(|hidden| hidden.user).collect();
    assert_eq!(users, [member]);
    world.close().await;
}
