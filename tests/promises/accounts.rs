//! Switching to another merchant account at a payment gateway, and running on a copy of another database.

use std::sync::Arc;
use std::time::Duration;

use database::Purpose;
use gateway_clients::{PaymentGateway, SignedHttp, SignedHttpSettings};
use gateway_sim::{SERVICE_KEY, Simulator, State};
use order::OrderId;
use shop::NewOrder;
use signed_http::Environment;
use tests::{
    EndpointFile, Process, Receiver, World, endpoint, eventually, fast_gateway_command, fast_gateway_settings,
    simulator,
};
use tokio::process::Command;
use worker::Gateways;

use crate::commands::{assert_exit, assert_success};
use crate::money::{gateway_trade_state, wait_for_trade_state};

/// Returns the URL of a simulator's payment service. Overdue treats each host name as a separate account.
fn account_url(simulator: &Simulator, host: &str) -> String {
    simulator.service_url().replace("127.0.0.1", host)
}

/// Returns a command that uses this account as the default gateway, for orders without a row in `payments`.
fn run_command(world: &World, simulator: &Simulator, account_url: &str) -> Command {
    let mut command = fast_gateway_command(world, simulator, "relay,worker,sweep");
    command
        .args(["--gateway", "http"])
        .env("OVERDUE_HTTP_GATEWAY_URL", account_url);
    command
}

async fn start_and_wait(world: &World, command: Command) -> Process {
    let process = world.start_command(command);
    process.wait_for_log("running").await;
    process
}

/// Starts and stops a process, which records its gateway accounts in the database.
async fn register_accounts(world: &World, command: Command) {
    start_and_wait(world, command).await.stop().await;
}

/// Creates an order, and its unpaid trade at the simulator.
async fn create_order(world: &World, simulator: &Simulator, id: &str) -> OrderId {
    let new_order = NewOrder {
        id: OrderId::new(id).unwrap(),
        ..world.new_order(&[("tea", 1)], Duration::from_hours(1))
    };
    let order = world.create(&new_order).await.unwrap();

    simulator.ledger().open(id, 1999, "CNY");
    order.id
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_stays_with_the_account_that_created_it() {
    let world = World::new().await;
    let old = simulator().await;
    let new = simulator().await;
    world.add_stock("tea", 10).await;

    let old_account = account_url(&old, "127.0.0.1");
    let new_account = account_url(&new, "localhost");
    register_accounts(&world, run_command(&world, &old, &old_account)).await;
    let paid = create_order(&world, &old, "paid-there").await;
    let late = create_order(&world, &old, "paid-late").await;
    let unpaid = create_order(&world, &old, "unpaid").await;

    // The account cannot be replaced until an operator runs `gateway forget`, which lists its open trades.
    let output = run_command(&world, &new, &new_account).output().await.unwrap();
    assert_exit(&output, 2, "OVERDUE_PREVIOUS_");
    let output = world.run_cli(&["gateway", "forget", "http"]).await;
    assert_exit(&output, 1, "paid-there");

    // Without the settings of the old account, its orders stay pending.
    let new_account_only = start_and_wait(&world, run_command(&world, &new, &new_account)).await;
    for id in [&paid, &late] {
        assert!(old.ledger().pay(id.as_str()));
    }
    world.cancel(&late).await.unwrap();
    for id in [&paid, &unpaid] {
        world.set_deadline(id, 0.0).await;
    }

    new_account_only.wait_for_log("the payment gateway http@").await;
    assert_eq!(world.status(&paid).await, "pending");
    assert_eq!(world.status(&unpaid).await, "pending");
    new_account_only.stop().await;

    // With the settings of both accounts, the old account's trades are queried, closed and refunded there.
    let mut command = run_command(&world, &new, &new_account);
    command
        .env("OVERDUE_PREVIOUS_HTTP_GATEWAY_URL", &old_account)
        .env("OVERDUE_PREVIOUS_HTTP_GATEWAY_KEY_ID", SERVICE_KEY.0)
        .env("OVERDUE_PREVIOUS_HTTP_GATEWAY_SECRET", SERVICE_KEY.1);
    let process = start_and_wait(&world, command).await;

    world.wait_for_status(&paid, "paid").await;
    world.wait_for_status(&unpaid, "closed").await;
    assert_eq!(gateway_trade_state(&old, unpaid.as_str()), State::Closed);
    wait_for_trade_state(&old, late.as_str(), State::Refunded).await;

    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_at_a_defunct_account_are_parked() {
    let world = World::new().await;
    let old = simulator().await;
    let new = simulator().await;
    world.add_stock("tea", 10).await;
    register_accounts(&world, run_command(&world, &old, &account_url(&old, "127.0.0.1"))).await;
    let id = create_order(&world, &old, "at-a-gone-account").await;
    assert!(old.ledger().pay(id.as_str()));

    let gone = world.run_cli(&["gateway", "forget", "http", "--gone"]).await;
    assert_success(&gone);
    let process = start_and_wait(&world, run_command(&world, &new, &account_url(&new, "localhost"))).await;
    world.set_deadline(&id, 0.0).await;

    let parked = "select count(*) from parked where reason = 'account_gone'";
    eventually("the message is parked", async || world.query_i64(parked).await == 1).await;
    assert_eq!(world.status(&id).await, "pending");

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changing_the_default_gateway_keeps_open_trades_at_the_old_one() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 10).await;
    let command = run_command(&world, &simulator, &account_url(&simulator, "127.0.0.1"));
    let process = start_and_wait(&world, command).await;
    let id = create_order(&world, &simulator, "at-the-default").await;
    assert!(simulator.ledger().pay(id.as_str()));

    let output = world.run_cli(&["gateway", "default", "none"]).await;
    assert_exit(&output, 1, "at-the-default");
    let changed = world.run_cli(&["gateway", "default", "none", "--keep-trades"]).await;
    assert_success(&changed);

    world.set_deadline(&id, 0.0).await;
    world.wait_for_status(&id, "paid").await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copied_database_does_not_close_the_trades_of_the_original() {
    let world = World::new().await;
    let simulator = simulator().await;
    let receiver = Receiver::start().await;
    world.add_stock("tea", 10).await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    let new_command = || {
        let mut command = fast_gateway_command(&world, &simulator, "relay,worker,sweep,webhooks");
        command.args(["--gateway", "http"]).env("OVERDUE_WEBHOOKS", file.path());
        command
    };

    let declared = world
        .command(&["topology", "declare"])
        .env("OVERDUE_WEBHOOKS", file.path())
        .output()
        .await
        .unwrap();
    assert_success(&declared);
    register_accounts(&world, new_command()).await;
    let copied = create_order(&world, &simulator, "of-the-original").await;

    // In a copy, the recorded owner does not match the database's own identifiers.
    let simulate_copy = "update gateways set owner = '1/2/3'; update registered_services set owner = '1/2/3'";
    world.execute(simulate_copy).await;
    assert_exit(&new_command().output().await.unwrap(), 2, "--copy");
    for arguments in [&["gateway", "forget", "http"][..], &["gateway", "default", "none"]] {
        assert_exit(&world.run_cli(arguments).await, 1, "forget http --copy");
    }

    // The copy starts once it has forgotten the gateways and claimed the webhook endpoints.
    for name in ["http", "wechat", "alipay"] {
        let forgotten = world.run_cli(&["gateway", "forget", name, "--copy"]).await;
        assert_success(&forgotten);
    }
    assert_exit(&new_command().output().await.unwrap(), 2, "webhook endpoints: shop");
    let claimed = world.run_cli(&["topology", "claim"]).await;
    assert_success(&claimed);

    let process = start_and_wait(&world, new_command()).await;
    world.set_deadline(&copied, 0.0).await;
    world.wait_for_status(&copied, "closed").await;
    assert_eq!(
        gateway_trade_state(&simulator, copied.as_str()),
        State::NotPaid,
        "its customer can still pay"
    );

    // A restored database is claimed without forgetting its gateways, so it still closes its trades.
    let own = create_order(&world, &simulator, "of-its-own").await;
    process.stop().await;
    world.execute(simulate_copy).await;
    assert_success(&world.run_cli(&["topology", "claim"]).await);

    let process = start_and_wait(&world, new_command()).await;
    world.set_deadline(&own, 0.0).await;
    wait_for_trade_state(&simulator, own.as_str(), State::Closed).await;

    process.stop().await;
    world.close().await;
}

/// Returns the name and the client of the simulator's payment service at this host.
fn http_gateway(simulator: &Simulator, host: &str) -> (String, Arc<dyn PaymentGateway>) {
    let settings = SignedHttpSettings {
        base_url: account_url(simulator, host).parse().unwrap(),
        ..tests::service_settings(simulator)
    };
    let environment = Environment::system(Duration::from_secs(2)).unwrap();
    let client = SignedHttp::new(&settings, environment).unwrap();

    ("http".to_owned(), Arc::new(client))
}

/// Registers the gateways as a process does at startup.
async fn register_gateways(database: &database::Client, gateways: &Gateways) {
    let conflicts = store::money::gateways::register_gateways(database, &gateways.entries(), Some("http")).await;
    assert_eq!(conflicts.unwrap(), []);

    gateways.assign(
        &store::money::gateways::registered_gateways(database).await.unwrap(),
        &store::deployment_identity::DeploymentIdentity::default(),
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_repeated_after_an_account_change_is_not_refunded_again() {
    let world = World::without_broker().await;
    let old = simulator().await;
    let new = simulator().await;
    world.add_stock("tea", 10).await;
    let database = world.client(2, Purpose::Shop);
    let paid = create_order(&world, &old, "paid-before").await;
    let late = create_order(&world, &old, "late-before").await;

    // At the old account, one payment is credited and the late one is refunded.
    let before = Gateways::new([http_gateway(&old, "127.0.0.1")].into(), fast_gateway_settings());
    register_gateways(&database, &before).await;
    world.cancel(&late).await.unwrap();
    let mut notifications = Vec::new();
    for id in [&paid, &late] {
        assert!(old.ledger().pay(id.as_str()));
        notifications.push(old.service_notification(id.as_str()));
    }
    for (headers, body) in &notifications {
        world
            .notifications(&before)
            .handle("http", headers, body)
            .await
            .unwrap();
    }

    let refunds = "select count(*) from refunds";
    assert_eq!(world.status(&paid).await, "paid");
    assert_eq!(world.query_i64(refunds).await, 1);
    world
        .execute("update refunds set state = 'succeeded', succeeded_at = now()")
        .await;

    // The account changes, and the old one repeats both notifications.
    let previous = vec![http_gateway(&old, "127.0.0.1")];
    let current = [http_gateway(&new, "localhost")].into();
    let after = Gateways::with_previous(current, previous, fast_gateway_settings());
    register_gateways(&database, &after).await;
    for (headers, body) in &notifications {
        world.notifications(&after).handle("http", headers, body).await.unwrap();
    }

    assert_eq!(world.query_i64(refunds).await, 1);

    world.assert_audit_clean().await;
    world.close().await;
}
