//! The previous version processes payments, first on the old schema and then on the new one.

use gateway_sim::Simulator;
use tests::{World, eventually, named_environment, simulator, wechat_environment};

use crate::Version;

/// Creates a late payment, a payment of a wrong amount and one that is on time.
async fn process_three_payments(world: &World, simulator: &Simulator, prefix: &str) {
    for (name, status, paid_minor) in [
        ("late", "cancelled", 1999),
        ("wrong", "pending", 1),
        ("right", "pending", 1999),
    ] {
        let id = format!("{prefix}-{name}");
        simulator.ledger().open(&id, paid_minor, "CNY");
        assert!(simulator.ledger().pay(&id));

        let order = format!(
            "insert into orders (id, status, amount_minor, currency, created_at, payment_deadline)
             values ('{id}', '{status}', 1999, 'CNY', now() - interval '1 hour', now());
             insert into payments (order_id, gateway, prepay) values ('{id}', 'wechat', 'created');
             insert into outbox (order_id, due_at) values ('{id}', now())"
        );
        world.execute(&order).await;
    }

    let decided = format!(
        "select (select count(*) from refunds
                 where order_id like '{prefix}%' and state in ('succeeded', 'needs_person'))
              + (select count(*) from orders where id like '{prefix}%' and status = 'paid')"
    );
    eventually("all three are decided", async || world.query_i64(&decided).await == 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_versions_agree_about_payments() {
    let previous = Version::previous();
    let current = Version::current();
    let world = World::without_topology(&["2s"]).await;
    let simulator = simulator().await;

    world.execute("drop schema public cascade; create schema public").await;
    previous.run(&world, &["migrate"]).await;
    previous.run(&world, &["topology", "declare"]).await;

    let mut command = previous.command(&world, &["run"]);
    command.envs(wechat_environment(&simulator));
    let old = world.start_command(command);
    old.wait_for_log("running").await;

    process_three_payments(&world, &simulator, "before").await;
    current.run(&world, &["migrate"]).await;
    process_three_payments(&world, &simulator, "during").await;
    assert_eq!(
        world
            .query_i64("select count(*) from refunds where cause in ('late', 'wrong_amount')")
            .await,
        4
    );

    // The old process applies no pending decision, so the command queries the gateway itself.
    let mut command = current.command(
        &world,
        &["order", "return-payment", "before-wrong", "--reason", "too little"],
    );
    let output = command.envs(wechat_environment(&simulator)).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    let refunded = "select count(*) from refunds where kind = 'refund' and state = 'succeeded'";
    eventually("the old process refunds it", async || {
        world.query_i64(refunded).await == 3
    })
    .await;

    let balance = world.audit_report().await.balances.remove(0);
    assert_eq!(balance.applied_minor, 2 * 1999, "both timely payments");
    assert_eq!(
        balance.refunded_minor,
        2 * 1999 + 1,
        "both late payments and one underpayment"
    );
    assert_eq!(balance.operator_minor, 1, "the other underpayment");
    assert_eq!(balance.remainder_minor, 0);

    old.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_previous_version_leaves_an_order_at_a_named_account_open() {
    let (previous, current) = (Version::previous(), Version::current());
    let world = World::new().await;
    let simulator = simulator().await;
    let app = simulator.add_merchant("app").unwrap();
    world.add_stock("tea", 10).await;

    let start = async |version: &Version| {
        let mut command = version.command(&world, &["run", "--sweep-every", "200ms", "--sweep-grace", "200ms"]);
        command
            .envs(wechat_environment(&simulator))
            .envs(named_environment("app", &app));

        let process = world.start_command(command);
        process.wait_for_log("running").await;
        process
    };
    start(&current).await.stop().await;
    let old = start(&previous).await;

    let id = world.order_at("wechat:app", &app, &[]).await.id;
    assert!(app.ledger().pay(id.as_str()));
    world.amqp_client().await.publish_due(id.as_str().as_bytes()).await;
    old.wait_for_log("wechat:app is not configured").await;
    assert_eq!(world.status(&id).await, "pending");
    assert_eq!(simulator.statistics().calls + app.statistics().calls, 0);

    let new = start(&current).await;
    old.stop().await;
    world.wait_for_status(&id, "paid").await;

    new.stop().await;
    world.close().await;
}
