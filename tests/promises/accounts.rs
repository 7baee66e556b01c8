//! Accounts at payment gateways that change, and databases that are copies of others.

use std::process::Output;
use std::sync::Arc;
use std::time::Duration;

use database::Purpose;
use gateway_sim::{SERVICE_KEY, Simulator, State};
use order::OrderId;
use payment::{PaymentGateway, SignedHttp, SignedHttpSettings};
use shop::NewOrder;
use signed::Environment;
use tests::{
    EndpointFile, Process, Receiver, World, endpoint, eventually, fast_gateway_command, fast_gateway_settings,
    simulator,
};
use tokio::process::Command;
use worker::Gateways;

use crate::money::{state, trade_becomes};

/// Account at the payment service of a simulator. The same simulator has two of them, by the names of its host.
fn account(simulator: &Simulator, host: &str) -> String {
    simulator.service_url().replace("127.0.0.1", host)
}

/// A process whose orders without a row in `payments` are paid at this account.
fn process(world: &World, simulator: &Simulator, account: &str) -> Command {
    let mut command = fast_gateway_command(world, simulator, "relay,worker,sweep");
    command
        .args(["--gateway", "http"])
        .env("OVERDUE_HTTP_GATEWAY_URL", account);
    command
}

async fn started(world: &World, command: Command) -> Process {
    let process = world.start_command(command);
    process.wait_for_log("running").await;
    process
}

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

async fn order(world: &World, simulator: &Simulator, id: &str) -> OrderId {
    let new = world.new_order(&[("tea", 1)], Duration::from_secs(3600));
    let order = world
        .create(&NewOrder {
            id: OrderId::new(id).unwrap(),
            ..new
        })
        .await
        .unwrap();
    simulator.ledger().open(id, 1999, "CNY");
    order.id
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_belongs_to_the_account_where_it_began() {
    let (world, old, new) = (World::new().await, simulator().await, simulator().await);
    world.add_stock("tea", 10).await;
    let (old_account, new_account) = (account(&old, "127.0.0.1"), account(&new, "localhost"));
    started(&world, process(&world, &old, &old_account)).await.stop().await;
    let paid = order(&world, &old, "paid-there").await;
    let late = order(&world, &old, "paid-late").await;
    let unpaid = order(&world, &old, "unpaid").await;
    // Another account may take its place only if an operator allows it, and the trades stay.
    let refused = process(&world, &new, &new_account).output().await.unwrap();
    assert!(
        refused.status.code() == Some(2) && said(&refused).contains("OVERDUE_PREVIOUS_"),
        "{refused:?}"
    );
    let kept = world.run_cli(&["gateway", "forget", "http"]).await;
    assert!(
        kept.status.code() == Some(1) && said(&kept).contains("paid-there"),
        "{kept:?}"
    );
    let alone = started(&world, process(&world, &new, &new_account)).await;
    for id in [&paid, &late] {
        assert!(old.ledger().pay(id.as_str()));
    }
    world.cancel(&late).await.unwrap();
    for id in [&paid, &unpaid] {
        world.set_deadline(id, 0.0).await;
    }
    alone.wait_for_log("the payment gateway http@").await;
    assert_eq!(
        (world.status(&paid).await, world.status(&unpaid).await),
        ("pending".to_owned(), "pending".to_owned())
    );
    alone.stop().await;
    // With the settings of both, each account is queried about its own trades, and refunds the money that it has.
    let mut both = process(&world, &new, &new_account);
    both.env("OVERDUE_PREVIOUS_HTTP_GATEWAY_URL", &old_account);
    both.env("OVERDUE_PREVIOUS_HTTP_GATEWAY_KEY_ID", SERVICE_KEY.0);
    both.env("OVERDUE_PREVIOUS_HTTP_GATEWAY_SECRET", SERVICE_KEY.1);
    let both = started(&world, both).await;
    world.wait_for_status(&paid, "paid").await;
    world.wait_for_status(&unpaid, "closed").await;
    assert_eq!(state(&old, unpaid.as_str()), State::Closed);
    trade_becomes(&old, late.as_str(), State::Refunded).await;
    both.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_decides_about_orders_at_an_account_that_is_gone() {
    let (world, old, new) = (World::new().await, simulator().await, simulator().await);
    world.add_stock("tea", 10).await;
    started(&world, process(&world, &old, &account(&old, "127.0.0.1")))
        .await
        .stop()
        .await;
    let id = order(&world, &old, "at-a-gone-account").await;
    assert!(old.ledger().pay(id.as_str()));
    let gone = world.run_cli(&["gateway", "forget", "http", "--gone"]).await;
    assert!(gone.status.success(), "{gone:?}");
    let process = started(&world, process(&world, &new, &account(&new, "localhost"))).await;
    world.set_deadline(&id, 0.0).await;
    let parked = "select count(*) from parked where reason = 'account_gone'";
    eventually("it is parked", async || world.query_i64(parked).await == 1).await;
    assert_eq!(world.status(&id).await, "pending");
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_default_gateway_leaves_the_payments_that_began_where_they_are() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 10).await;
    let process = started(&world, process(&world, &simulator, &account(&simulator, "127.0.0.1"))).await;
    let id = order(&world, &simulator, "at-the-default").await;
    assert!(simulator.ledger().pay(id.as_str()));
    let refused = world.run_cli(&["gateway", "default", "none"]).await;
    assert!(
        refused.status.code() == Some(1) && said(&refused).contains("at-the-default"),
        "{refused:?}"
    );
    let changed = world.run_cli(&["gateway", "default", "none", "--keep-trades"]).await;
    assert!(changed.status.success(), "{changed:?}");
    world.set_deadline(&id, 0.0).await;
    world.wait_for_status(&id, "paid").await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_database_leaves_the_customers_of_the_original_alone() {
    let (world, simulator, receiver) = (World::new().await, simulator().await, Receiver::start().await);
    world.add_stock("tea", 10).await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    let run = || {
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
    assert!(declared.status.success(), "{declared:?}");
    started(&world, run()).await.stop().await;
    let copied = order(&world, &simulator, "of-the-original").await;
    // As in a copy, whose tables have other numbers than those of the original.
    let copy = "update gateways set owner = '1/2/3'; update registered_services set owner = '1/2/3'";
    world.execute(copy).await;
    let refused = run().output().await.unwrap();
    assert!(
        refused.status.code() == Some(2) && said(&refused).contains("--copy"),
        "{refused:?}"
    );
    for arguments in [&["gateway", "forget", "http"][..], &["gateway", "default", "none"]] {
        let refused = world.run_cli(arguments).await;
        assert!(
            refused.status.code() == Some(1) && said(&refused).contains("forget http --copy"),
            "{refused:?}"
        );
    }
    for name in ["http", "wechat", "alipay"] {
        let forgotten = world.run_cli(&["gateway", "forget", name, "--copy"]).await;
        assert!(forgotten.status.success(), "{forgotten:?}");
    }
    let refused = run().output().await.unwrap();
    assert!(
        refused.status.code() == Some(2) && said(&refused).contains("webhook endpoints: shop"),
        "{refused:?}"
    );
    let claimed = world.run_cli(&["topology", "claim"]).await;
    assert!(claimed.status.success(), "{claimed:?}");
    let process = started(&world, run()).await;
    world.set_deadline(&copied, 0.0).await;
    world.wait_for_status(&copied, "closed").await;
    assert_eq!(
        state(&simulator, copied.as_str()),
        State::NotPaid,
        "its customer can still pay"
    );
    // After a restore, the payments are this database's own.
    let own = order(&world, &simulator, "of-its-own").await;
    process.stop().await;
    world.execute(copy).await;
    assert!(world.run_cli(&["topology", "claim"]).await.status.success());
    let process = started(&world, run()).await;
    world.set_deadline(&own, 0.0).await;
    trade_becomes(&simulator, own.as_str(), State::Closed).await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_that_comes_again_after_a_change_of_account_refunds_nothing_twice() {
    let (world, old, new) = (World::new().await, simulator().await, simulator().await);
    world.add_stock("tea", 10).await;
    let client = |simulator: &Simulator, host: &str| -> Arc<dyn PaymentGateway> {
        let settings = SignedHttpSettings {
            base_url: account(simulator, host).parse().unwrap(),
            ..tests::service_settings(simulator)
        };
        Arc::new(SignedHttp::new(&settings, Environment::system(Duration::from_secs(2)).unwrap()).unwrap())
    };
    let database = world.client(2, Purpose::Shop);
    let register = async |gateways: &Gateways| {
        assert_eq!(
            store::register_gateways(&database, &gateways.entries(), Some("http"))
                .await
                .unwrap(),
            []
        );
        gateways.assign(&store::registered_gateways(&database).await.unwrap(), &[]);
    };
    let (paid, late) = (
        order(&world, &old, "paid-before").await,
        order(&world, &old, "late-before").await,
    );
    let before = Gateways::new(
        [("http".to_owned(), client(&old, "127.0.0.1"))].into(),
        fast_gateway_settings(),
    );
    register(&before).await;
    world.cancel(&late).await.unwrap();
    let mut notifications = Vec::new();
    for id in [&paid, &late] {
        assert!(old.ledger().pay(id.as_str()));
        notifications.push(old.service_notification(id.as_str()));
    }
    for (headers, body) in &notifications {
        world.notifications(&before).take("http", headers, body).await.unwrap();
    }
    let refunds = "select count(*) from refunds";
    assert_eq!(
        (world.status(&paid).await.as_str(), world.query_i64(refunds).await),
        ("paid", 1)
    );
    world
        .execute("update refunds set state = 'succeeded', succeeded_at = now()")
        .await;
    let previous = vec![("http".to_owned(), client(&old, "127.0.0.1"))];
    let present = [("http".to_owned(), client(&new, "localhost"))].into();
    let after = Gateways::with_previous(present, previous, fast_gateway_settings());
    register(&after).await;
    for (headers, body) in &notifications {
        world.notifications(&after).take("http", headers, body).await.unwrap();
    }
    assert_eq!(world.query_i64(refunds).await, 1);
    world.assert_audit_clean().await;
    world.close().await;
}
