//! `parked/*.sql`: how parked messages are merged, counted, and dropped when their orders have settled.

use database::Purpose;
use serde_json::Map;
use store::parked::{ParkRecord, ParkedTable};
use tests::{World, eventually};
use time::OffsetDateTime;

use crate::rows::{
    OrderLocation, arrange, assert_rows, assert_table, insert_orders, query_strings, set_order_location,
};

fn table(world: &World) -> ParkedTable {
    ParkedTable::new(world.client(1, Purpose::Shop))
}

/// Parks one message per SQL row `(name, order IDs)`, with the reason `stays_locked` and its name as the detail.
async fn insert_parked(world: &World, rows: &str) {
    let insert = format!(
        "insert into parked (detail, orders, reason, routing_key, body, fingerprint, first_at, last_at)
         select name, orders::text[], 'stays_locked', 'due.payment', '', name::bytea, now(), now()
         from (values {rows}) cases (name, orders)"
    );
    arrange(world, &insert).await;
}

/// Returns a message whose orders could not be settled.
fn message(name: &str, orders: &[&str]) -> ParkRecord {
    ParkRecord {
        reason: "stays_locked".to_owned(),
        detail: Some(name.to_owned()),
        orders: orders.iter().map(|id| (*id).to_owned()).collect(),
        routing_key: "due.payment".to_owned(),
        properties: Map::new(),
        headers: Map::new(),
        body: name.into(),
        attempts: 1,
        history: Vec::new(),
        at: OffsetDateTime::now_utc(),
    }
}

/// Asserts all messages, as `[name, order IDs, times parked, state]`. The state `held` means still parked.
async fn assert_messages(world: &World, expected: &[[&str; 4]]) {
    assert_table(world, "select detail, orders, times, state from parked", expected).await;
}

async fn dropped_messages(world: &World) -> Vec<String> {
    query_strings(world, "select detail from parked where state = 'dropped'").await
}

/// Runs the work while an operator requeues all messages. The operator commits when the work waits for a row.
async fn during_requeue<T>(world: &World, work: impl Future<Output = T>) -> T {
    let mut operator = world.pool.begin().await.unwrap();
    let requeue = sqlx::query("update parked set state = 'requeued', changed_at = now() where state = 'held'");
    requeue.execute(&mut *operator).await.unwrap();

    let commit = async {
        eventually("the work waits for the operator", async || {
            world.lock_waiter_count().await == 1
        })
        .await;
        operator.commit().await.unwrap();
    };
    let (result, ()) = tokio::join!(work, commit);
    result
}

#[tokio::test]
async fn new_message_takes_over_its_orders_from_unsettled_messages_of_the_same_kind() {
    let world = World::without_broker().await;
    let values =
        "('emptied', '{a}'), ('reduced', '{b,z}'), ('no-orders', '{}'), ('other-kind', '{a}'), ('other-reason', '{a}')";
    insert_parked(&world, values).await;
    let rows = "
        update parked set routing_key = 'due.gateway' where detail = 'other-kind';
        update parked set reason = 'unroutable' where detail = 'other-reason'";
    arrange(&world, rows).await;

    table(&world).add(&[message("new", &["a", "b"])]).await.unwrap();

    let expected = [
        ["emptied", "{}", "1", "dropped"],
        ["new", "{a,b}", "1", "held"],
        ["no-orders", "{}", "1", "held"],
        ["other-kind", "{a}", "1", "held"],
        ["other-reason", "{a}", "1", "held"],
        ["reduced", "{z}", "1", "held"],
    ];
    assert_messages(&world, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn parking_a_subset_of_a_parked_message_only_increments_its_counter() {
    let world = World::without_broker().await;
    insert_parked(&world, "('has-all', '{a,b,c}'), ('has-some', '{a,z}')").await;

    table(&world).add(&[message("has-all", &["a", "b"])]).await.unwrap();

    let expected = [["has-all", "{a,b,c}", "2", "held"], ["has-some", "{a,z}", "1", "held"]];
    assert_messages(&world, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn order_leaves_a_shared_message_when_its_reason_or_detail_changes() {
    let world = World::without_broker().await;
    insert_parked(&world, "('shared', '{a,b,c}')").await;

    let other_reason = ParkRecord {
        reason: "unreadable_order".to_owned(),
        ..message("shared", &["a"])
    };
    let other_detail = message("other", &["b"]);

    table(&world).add(&[other_reason, other_detail]).await.unwrap();

    let query = "select orders, reason, detail from parked";
    let expected = [
        ["{a}", "unreadable_order", "shared"],
        ["{b}", "stays_locked", "other"],
        ["{c}", "stays_locked", "shared"],
    ];
    assert_table(&world, query, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn a_message_that_is_parked_again_with_more_orders_keeps_its_row() {
    let world = World::without_broker().await;

    table(&world)
        .add(&[message("same", &["a"]), message("same", &["a", "b"])])
        .await
        .unwrap();

    assert_messages(&world, &[["same", "{a,b}", "2", "held"]]).await;
    world.close().await;
}

#[tokio::test]
async fn a_new_message_is_not_merged_with_messages_that_are_being_requeued() {
    let world = World::without_broker().await;
    insert_parked(&world, "('has-all', '{a,b,c}'), ('has-some', '{a,z}')").await;

    during_requeue(&world, table(&world).add(&[message("has-all", &["a", "b"])]))
        .await
        .unwrap();

    let expected = [
        ["has-all", "{a,b,c}", "1", "requeued"],
        ["has-all", "{a,b}", "1", "held"],
        ["has-some", "{a,z}", "1", "requeued"],
    ];
    assert_messages(&world, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn a_message_is_dropped_when_its_orders_have_settled_and_no_trade_can_be_paid() {
    let world = World::without_broker().await;
    let ids = "settled open-trade closed-trade no-gateway trade-not-found";
    insert_orders(&world, ids, "closed", "-1 minute").await;
    insert_orders(&world, "pending", "pending", "-1 minute").await;

    let values = "
        ('settled', '{settled}'),
        ('one-pending', '{settled,pending}'),
        ('missing', '{missing}'),
        ('no-orders', '{}'),
        ('other-reason', '{settled}'),
        ('restored', '{settled}'),
        ('open-trade', '{open-trade}'),
        ('closed-trade', '{closed-trade}'),
        ('no-gateway', '{no-gateway}'),
        ('trade-not-found', '{trade-not-found}')";
    insert_parked(&world, values).await;

    let rows = "
        update parked set reason = 'unroutable' where detail = 'other-reason';
        update parked set note = 'restored by an operator' where detail = 'restored';
        insert into payments (order_id, gateway, state, not_found_at, trade_no) select *, order_id from (values
            ('open-trade', 'wechat', 'open', null),
            ('closed-trade', 'wechat', 'closed', null),
            ('no-gateway', 'none', 'open', null),
            ('trade-not-found', 'wechat', 'open', now())
        ) cases (order_id, gateway, state, not_found_at)";
    arrange(&world, rows).await;

    table(&world).clear_settled(0, 100).await.unwrap();

    assert_eq!(
        dropped_messages(&world).await,
        ["closed-trade", "no-gateway", "settled", "trade-not-found"]
    );
    world.close().await;
}

#[tokio::test]
async fn timer_message_is_dropped_only_when_its_own_timers_have_ended() {
    let world = World::without_broker().await;
    insert_orders(&world, "trial:like-an-order", "closed", "-1 minute").await;
    let values = "
        ('ended', '{trial:ended}'),
        ('armed', '{trial:armed}'),
        ('other-kind', '{lease:ended}'),
        ('other-subject', '{trial:missing}'),
        ('like-an-order', '{trial:like-an-order}')";
    insert_parked(&world, values).await;

    let rows = "
        update parked set routing_key = 'due.timer';
        insert into timers (kind, subject, state, due_at) values
            ('trial', 'ended', 'cancelled', now()),
            ('trial', 'armed', 'armed', now()),
            ('trial', 'like-an-order', 'armed', now())";
    arrange(&world, rows).await;

    table(&world).clear_settled(0, 100).await.unwrap();

    assert_eq!(dropped_messages(&world).await, ["ended"]);
    world.close().await;
}

#[tokio::test]
async fn clearing_settled_messages_pages_past_those_that_stay_parked() {
    let world = World::without_broker().await;
    insert_orders(&world, "settled", "closed", "-1 minute").await;
    insert_parked(&world, "('first', '{missing}'), ('second', '{settled}')").await;

    let page_size = 1;

    let page = table(&world).clear_settled(0, page_size).await.unwrap();
    assert_eq!(page.dropped, 0);
    assert_eq!(page.next_after, Some(1));

    let page = table(&world).clear_settled(1, page_size).await.unwrap();
    assert_eq!(page.dropped, 1);
    assert_eq!(page.next_after, Some(2));
    world.close().await;
}

#[tokio::test]
async fn a_settled_message_that_is_being_requeued_is_not_dropped() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "closed", "-1 minute").await;
    insert_parked(&world, "('settled', '{a}')").await;

    during_requeue(&world, table(&world).clear_settled(0, 100))
        .await
        .unwrap();

    assert_messages(&world, &[["settled", "{a}", "1", "requeued"]]).await;
    world.close().await;
}

#[tokio::test]
async fn each_reason_is_summarised_from_its_own_messages() {
    let world = World::without_broker().await;
    insert_parked(&world, "('first', '{}'), ('second', '{}'), ('third', '{}')").await;
    let rows = "
        update parked set first_at = to_timestamp(id);
        update parked set reason = 'unroutable' where detail = 'second'";
    arrange(&world, rows).await;

    let groups = table(&world).groups_up_to(100).await.unwrap();

    let [locked, unroutable] = groups.as_slice() else {
        panic!("expected two groups: {groups:?}")
    };
    assert_eq!(locked.reason, "stays_locked");
    assert_eq!(locked.messages, 2);
    assert_eq!(locked.first_at.unix_timestamp(), 1);
    assert_eq!(locked.detail.as_deref(), Some("third"));

    assert_eq!(unroutable.reason, "unroutable");
    assert_eq!(unroutable.messages, 1);
    assert_eq!(unroutable.first_at.unix_timestamp(), 2);
    assert_eq!(unroutable.detail.as_deref(), Some("second"));
    world.close().await;
}

#[tokio::test]
async fn a_message_stays_parked_while_the_shop_contradicts_a_paid_copy() {
    let world = World::without_broker().await;
    insert_orders(&world, "paid was-locked", "paid", "-1 minute").await;
    insert_orders(&world, "cancelled", "cancelled", "-1 minute").await;
    let values = "('paid', '{paid}'), ('was-locked', '{was-locked}'), ('cancelled', '{cancelled}')";
    insert_parked(&world, values).await;
    let update = "update parked set reason = 'unreadable_order' where detail <> 'was-locked'";
    arrange(&world, update).await;

    let still_parked = "select detail from parked where state = 'held'";

    set_order_location(&world, OrderLocation::Remote).await;

    table(&world).clear_settled(0, 100).await.unwrap();

    assert_rows(&world, still_parked, &["paid"]).await;

    set_order_location(&world, OrderLocation::Local).await;
    table(&world).clear_settled(0, 100).await.unwrap();
    assert_rows(&world, still_parked, &[]).await;
    world.close().await;
}
