//! `reschedule_rechecks.sql`, `paid_after_close.sql` and `overtaken_closes.sql`.

use database::Purpose;
use order::OrderId;
use store::orders::remote::{ShopRechecks, TradeCloses};
use tests::World;

use crate::rows::{HOUR, query_strings};

/// Returns a database with an overdue order for each ID, which starts with its status.
async fn world_with(ids: &str) -> World {
    let world = World::without_broker().await;
    world
        .execute(&format!(
            "insert into orders (id, status, amount_minor, currency, payment_deadline, closed_at)
         select id, split_part(id, '-', 1), 1, 'CNY', now() - interval '1 hour', case when id ~ '^closed' then now() end
         from unnest('{{{ids}}}'::text[]) id"
        ))
        .await;
    world
}

#[tokio::test]
async fn pauses_double_until_the_rechecks_end() {
    let world = world_with("closed, closed-old, cancelled, cancelled-moved, pending").await;
    world
        .execute(
            "insert into shop_rechecks (order_id, since, needs_load)
         select id, now() - case when id ~ 'old' then interval '31 days' else interval '2 hours' end, id ~ 'unread'
         from (select id from orders union values ('unread'), ('unread-old')) wanted",
        )
        .await;
    let rechecks = ShopRechecks::new(world.client(1, Purpose::Settle));

    let due = rechecks.due(100, HOUR).await.unwrap();
    rechecks
        .add(&[&OrderId::new("cancelled-moved").unwrap()])
        .await
        .unwrap();
    rechecks.reschedule(&due, HOUR).await.unwrap();

    let hours =
        "select order_id || ' ' || round(extract(epoch from due_at - now()) / 3600) from shop_rechecks order by 1";
    assert_eq!(
        query_strings(&world, hours).await,
        ["cancelled-moved 0", "closed 2", "unread 2"]
    );
    assert_eq!(query_strings(&world, "select order_id from outbox").await, ["pending"]);
    world.close().await;
}

#[tokio::test]
async fn the_trades_of_an_order_in_a_shop_table_are_read_for_an_hour_after_its_end() {
    let world = world_with("pending-new, pending-old, pending-own").await;
    let end = "
        insert into gateways (name, account) values ('wechat', 'x');
        insert into payments (order_id, gateway, trade_no, prepay) values ('pending-new', 'wechat', 'known', 'created');
        update orders set status = 'cancelled' where id = 'pending-own';
        delete from order_book;
        insert into order_book (is_elsewhere, place) values (true, 'x');
        update orders set status = 'cancelled';
        update shop_rechecks set due_at = now(), since = now() - interval '3 hours' * (order_id ~ 'old')::int";
    world.execute(end).await;
    let rechecks = ShopRechecks::new(world.client(1, Purpose::Settle));

    let mut due = rechecks.due(100, HOUR).await.unwrap();
    due.sort_by(|one, other| one.id.cmp(&other.id));
    let trades = Vec::from_iter(
        due.iter()
            .map(|recheck| (recheck.needs_load, recheck.trade_nos.clone())),
    );
    assert_eq!(trades, [(false, Some(vec!["known".to_owned()])), (false, None)]);

    rechecks.reschedule(&due, HOUR).await.unwrap();
    assert_eq!(
        query_strings(&world, "select order_id from shop_rechecks").await,
        ["pending-new"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_paid_order_gets_one_entry_per_close_unless_its_payment_has_one() {
    let world = world_with("closed, closed-listed, cancelled").await;
    world
        .execute(
            "insert into refunds (refund_no, kind, cause, order_id, gateway, trade_no, state, reason)
         values ('1', 'disputed', 'paid_after_close', 'closed-listed', 'wechat', '1', 'needs_person', 'test')",
        )
        .await;
    let rechecks = ShopRechecks::new(world.client(1, Purpose::Settle));
    let ids = ["closed", "closed-listed", "cancelled"].map(|id| OrderId::new(id).unwrap());
    let report = async || rechecks.report_paid_after_close(&ids.each_ref()).await.unwrap();

    assert_eq!(report().await, ids[..1]);
    assert_eq!(report().await, []);
    world
        .execute("update orders set closed_at = now() where id = 'closed'")
        .await;
    assert_eq!(report().await, ids[..1]);
    world.close().await;
}

#[tokio::test]
async fn an_attempt_is_reported_once_if_it_closed_a_trade_of_an_order_that_the_shop_ended() {
    let world = world_with(
        "cancelled-sent, cancelled-running, cancelled-died, cancelled-died-early, closed-sent, pending-sent",
    )
    .await;
    world
        .execute(
            "insert into trade_closes (order_id, begun_at, is_sent)
         select id, now() - case when id ~ 'died' then interval '7 minutes' else '0' end, id ~ 'sent' from orders;
         insert into payments (order_id, gateway, state, seen_at)
         values ('cancelled-died', 'wechat', 'closed', now()), ('cancelled-running', 'wechat', 'closed', now())",
        )
        .await;
    let closes = TradeCloses::new(world.client(1, Purpose::Settle));

    assert_eq!(closes.find_overtaken().await.unwrap().len(), 2);
    assert_eq!(closes.find_overtaken().await.unwrap(), []);

    let rows = "select order_id || ' ' || (ended_at is not null) from trade_closes order by 1";
    assert_eq!(
        query_strings(&world, rows).await,
        [
            "cancelled-died true",
            "cancelled-running false",
            "cancelled-sent true",
            "pending-sent false"
        ]
    );
    world.close().await;
}
