//! Pauses with an order service, and the runbook's steps. `tests/statements` covers the time that is returned, and
//! `tests/postgres_shops` trades and crashes.

use order::OrderId;
use store::orders::{Actor, CloseRequest, ItemReply, Orders as _};
use tests::manual::{code_blocks, section};
use tests::{DatabaseRoles, ShopService, World, eventually};
use time::{Duration, OffsetDateTime};

use crate::remote_orders::new_remote_store;

#[tokio::test(flavor = "multi_thread")]
async fn the_runbook_keeps_an_order_open_through_an_outage_of_the_payment_page() {
    let world = World::new().await;
    let roles = DatabaseRoles::create(&world).await;
    let steps = code_blocks(&section("docs/runbook.md", "The payment page is down"), "sh");
    let run_step = async |index: usize| {
        let mut command = world.command(&steps[index].split_whitespace().skip(1).collect::<Vec<_>>());
        let output = command
            .env("OVERDUE_DATABASE_URL", roles.url("operator"))
            .output()
            .await
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    world.add_stock("tea", 1).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());

    run_step(0).await;
    let order = world.create_order("tea", std::time::Duration::from_millis(300)).await;
    eventually("the timeout has arrived", async || worker.counters().unchanged > 0).await;
    assert_eq!(world.status(&order.id).await, "pending");

    // There is no sweep, so the order needs a new timeout.
    assert!(run_step(1).await.contains("1 order got the lost time back"));
    world.wait_for_status(&order.id, "closed").await;
    world.assert_audit_clean().await;

    relay.stop().await;
    worker.stop().await;
    roles.drop().await;
    world.close().await;
}

#[tokio::test]
async fn orders_of_a_service_stay_open_and_get_their_time_even_if_they_are_loaded_later() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    let store = new_remote_store(&world, &shop);
    for name in ["loaded", "unseen"] {
        shop.add_order(name, -600);
        shop.change(name, |order| {
            order.created_at = Some(order.payment_deadline - Duration::minutes(30))
        });
    }
    let load = async |name| {
        let id = OrderId::new(name).unwrap();
        match store
            .sync(std::slice::from_ref(&id), None)
            .await
            .unwrap()
            .items
            .remove(&id)
        {
            Some(ItemReply::Done(order)) => order,
            other => panic!("{other:?}"),
        }
    };

    let before = load("loaded").await;
    let pause = "insert into order_book (is_elsewhere) values (true);
                 insert into pauses (begun_at) values (now() - interval '1 hour')";
    world.execute(pause).await;
    assert!(!before.is_paused && load("loaded").await.is_paused);

    let delayed = CloseRequest {
        id: OrderId::new("loaded").unwrap(),
        deadline: before.facts.deadline,
        revision: before.revision,
        payments: Vec::new(),
        recheck: None,
    };
    store
        .close(&[delayed], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(shop.status("loaded"), "pending");

    let resume = sqlx::query_scalar("select ended_at from overdue_resume(true)");
    let ended_at: OffsetDateTime = resume.fetch_one(&world.pool).await.unwrap();
    for name in ["loaded", "unseen"] {
        let order = load(name).await;
        assert!(!order.is_paused);
        assert!((order.facts.deadline.instant() - ended_at - Duration::minutes(30)).abs() < Duration::SECOND);
    }
    world.close().await;
}
