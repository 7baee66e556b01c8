//! Payments that the version before decides, on the old schema and on the new one.

use gateway_sim::Simulator;
use tests::{World, env, eventually, simulator, wechat_environment};

use crate::Version;

/// Creates a late payment, a payment of a wrong amount and one that is on time.
async fn pay_three(world: &World, simulator: &Simulator, prefix: &str) {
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
        "select (select count(*) from refunds where order_id like '{prefix}%' and state in ('succeeded', 'needs_person'))
              + (select count(*) from orders where id like '{prefix}%' and status = 'paid')"
    );
    eventually("all three are decided", async || world.number(&decided).await == 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_versions_agree_about_payments() {
    let before = Version {
        name: "the version before",
        program: env("OVERDUE_TEST_VERSION_BEFORE").into(),
    };
    let this = Version {
        name: "this version",
        program: tests::binary(),
    };
    let (world, simulator) = (World::bare(&["2s"]).await, simulator().await);
    world.execute("drop schema public cascade; create schema public").await;
    before.does(&world, &["migrate"]).await;
    before.does(&world, &["topology", "declare"]).await;
    let mut command = before.command(&world, &["run"]);
    command.envs(wechat_environment(&simulator));
    let old = world.start_command(command);
    old.says("running").await;

    pay_three(&world, &simulator, "before").await;
    this.does(&world, &["migrate"]).await;
    pay_three(&world, &simulator, "during").await;
    assert_eq!(
        world
            .number("select count(*) from refunds where cause in ('late', 'wrong_amount')")
            .await,
        4
    );

    this.does(
        &world,
        &["order", "return-payment", "before-wrong", "--reason", "too little"],
    )
    .await;
    let refunded = "select count(*) from refunds where kind = 'refund' and state = 'succeeded'";
    eventually("the old process refunds it", async || world.number(refunded).await == 3).await;

    let balance = world.look_at_the_books().await.balances.remove(0);
    let sums = [
        balance.applied_minor,
        balance.refunded_minor,
        balance.operator_minor,
        balance.remainder_minor,
    ];
    assert_eq!(sums, [3998, 3999, 1, 0]);
    old.stop().await;
    world.close().await;
}
