//! `parked/*.sql`: how parked messages are merged, counted, and dropped when their orders have settled.

use database::Purpose;
use serde_json::Map;
use store::{ParkRecord, ParkedTable};
use tests::{World, eventually};
use time::OffsetDateTime;

use crate::rows::{arrange, orders, texts};

fn table(world: &World) -> ParkedTable {
    ParkedTable::new(world.client(1, Purpose::Shop))
}

/// Arranges messages from rows of name and orders. The name is the detail, and the reason is that of `message`.
async fn parked(world: &World, rows: &str) {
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

/// Returns name, orders, counter and state of each message.
async fn messages(world: &World) -> Vec<String> {
    texts(world, "select concat_ws(' ', detail, orders, times, state) from parked").await
}

async fn dropped(world: &World) -> Vec<String> {
    texts(world, "select detail from parked where state = 'dropped'").await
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
    tokio::join!(work, commit).0
}

#[tokio::test]
async fn a_new_message_takes_its_orders_from_messages_of_the_same_kind_that_could_not_be_settled() {
    let world = World::without_broker().await;
    parked(
        &world,
        "('emptied', '{a}'), ('reduced', '{b,z}'), ('no-orders', '{}'), ('other-kind', '{a}'), ('other-reason', '{a}')",
    )
    .await;
    arrange(
        &world,
        "update parked set routing_key = 'due.gateway' where detail = 'other-kind';
         update parked set reason = 'unroutable' where detail = 'other-reason'",
    )
    .await;
    table(&world).add(&[message("new", &["a", "b"])]).await.unwrap();
    let expected = [
        "emptied {} 1 dropped",
        "new {a,b} 1 held",
        "no-orders {} 1 held",
        "other-kind {a} 1 held",
        "other-reason {a} 1 held",
        "reduced {z} 1 held",
    ];
    assert_eq!(messages(&world).await, expected);
    world.close().await;
}

#[tokio::test]
async fn a_message_whose_orders_are_all_in_a_parked_one_only_raises_its_counter() {
    let world = World::without_broker().await;
    parked(&world, "('has-all', '{a,b,c}'), ('has-some', '{a,z}')").await;
    table(&world).add(&[message("has-all", &["a", "b"])]).await.unwrap();
    assert_eq!(
        messages(&world).await,
        ["has-all {a,b,c} 2 held", "has-some {a,z} 1 held"]
    );
    world.close().await;
}

#[tokio::test]
async fn order_leaves_a_shared_message_when_its_reason_or_detail_changes() {
    let world = World::without_broker().await;
    parked(&world, "('shared', '{a,b,c}')").await;
    let other_reason = ParkRecord {
        reason: "unreadable_order".to_owned(),
        ..message("shared", &["a"])
    };
    let other_detail = message("other", &["b"]);

    table(&world).add(&[other_reason, other_detail]).await.unwrap();

    assert_eq!(
        texts(&world, "select concat_ws(' ', orders, reason, detail) from parked").await,
        [
            "{a} unreadable_order shared",
            "{b} stays_locked other",
            "{c} stays_locked shared"
        ]
    );
    world.close().await;
}

#[tokio::test]
async fn a_message_that_is_parked_again_with_more_orders_keeps_its_row() {
    let world = World::without_broker().await;
    table(&world)
        .add(&[message("same", &["a"]), message("same", &["a", "b"])])
        .await
        .unwrap();
    assert_eq!(messages(&world).await, ["same {a,b} 2 held"]);
    world.close().await;
}

#[tokio::test]
async fn a_new_message_is_not_merged_with_messages_that_are_being_requeued() {
    let world = World::without_broker().await;
    parked(&world, "('has-all', '{a,b,c}'), ('has-some', '{a,z}')").await;
    during_requeue(&world, table(&world).add(&[message("has-all", &["a", "b"])]))
        .await
        .unwrap();
    let expected = [
        "has-all {a,b,c} 1 requeued",
        "has-all {a,b} 1 held",
        "has-some {a,z} 1 requeued",
    ];
    assert_eq!(messages(&world).await, expected);
    world.close().await;
}

#[tokio::test]
async fn a_message_is_dropped_when_its_orders_have_settled_and_no_trade_can_be_paid() {
    let world = World::without_broker().await;
    orders(
        &world,
        "settled open-trade closed-trade no-gateway trade-not-found",
        "closed",
        "-1 minute",
    )
    .await;
    orders(&world, "pending", "pending", "-1 minute").await;
    parked(
        &world,
        "('settled', '{settled}'), ('one-pending', '{settled,pending}'), ('missing', '{missing}'), ('no-orders', '{}'),
         ('other-reason', '{settled}'), ('restored', '{settled}'), ('open-trade', '{open-trade}'), ('closed-trade', '{closed-trade}'),
         ('no-gateway', '{no-gateway}'), ('trade-not-found', '{trade-not-found}')",
    )
    .await;
    arrange(
        &world,
        "update parked set reason = 'unroutable' where detail = 'other-reason';
         update parked set note = 'restored by an operator' where detail = 'restored';
         insert into payments (order_id, gateway, state, not_found_at, trade_no) select *, column1 from (values
             ('open-trade', 'wechat', 'open', null),
             ('closed-trade', 'wechat', 'closed', null),
             ('no-gateway', 'none', 'open', null),
             ('trade-not-found', 'wechat', 'open', now())) cases",
    )
    .await;
    table(&world).clear_settled(0, 100).await.unwrap();
    assert_eq!(
        dropped(&world).await,
        ["closed-trade", "no-gateway", "settled", "trade-not-found"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_message_of_timers_is_dropped_when_these_very_timers_have_ended() {
    let world = World::without_broker().await;
    orders(&world, "trial:like-an-order", "closed", "-1 minute").await;
    parked(
        &world,
        "('ended', '{trial:ended}'), ('armed', '{trial:armed}'), ('other-kind', '{lease:ended}'), ('other-subject', '{trial:missing}'),
         ('like-an-order', '{trial:like-an-order}')",
    )
    .await;
    arrange(
        &world,
        "update parked set routing_key = 'due.timer';
         insert into timers (kind, subject, state, due_at)
         values ('trial', 'ended', 'cancelled', now()), ('trial', 'armed', 'armed', now()), ('trial', 'like-an-order', 'armed', now())",
    )
    .await;
    table(&world).clear_settled(0, 100).await.unwrap();
    assert_eq!(dropped(&world).await, ["ended"]);
    world.close().await;
}

#[tokio::test]
async fn the_search_for_settled_messages_continues_after_those_that_stay() {
    let world = World::without_broker().await;
    orders(&world, "settled", "closed", "-1 minute").await;
    parked(&world, "('first', '{missing}'), ('second', '{settled}')").await;
    assert_eq!(table(&world).clear_settled(0, 1).await.unwrap(), (0, Some(1)));
    assert_eq!(table(&world).clear_settled(1, 1).await.unwrap(), (1, Some(2)));
    world.close().await;
}

#[tokio::test]
async fn a_settled_message_that_is_being_requeued_is_not_dropped() {
    let world = World::without_broker().await;
    orders(&world, "a", "closed", "-1 minute").await;
    parked(&world, "('settled', '{a}')").await;
    during_requeue(&world, table(&world).clear_settled(0, 100))
        .await
        .unwrap();
    assert_eq!(messages(&world).await, ["settled {a} 1 requeued"]);
    world.close().await;
}

#[tokio::test]
async fn each_reason_is_summarised_from_its_own_messages() {
    let world = World::without_broker().await;
    parked(&world, "('first', '{}'), ('second', '{}'), ('third', '{}')").await;
    arrange(
        &world,
        "update parked set first_at = to_timestamp(id);
         update parked set reason = 'unroutable' where detail = 'second'",
    )
    .await;
    let groups = table(&world).groups_up_to(100).await.unwrap();
    let summaries: Vec<_> = groups
        .iter()
        .map(|group| {
            (
                group.reason.as_str(),
                group.messages,
                group.first_at.unix_timestamp(),
                group.detail.as_deref(),
            )
        })
        .collect();
    assert_eq!(
        summaries,
        [
            ("stays_locked", 2, 1, Some("third")),
            ("unroutable", 1, 2, Some("second"))
        ]
    );
    world.close().await;
}

#[tokio::test]
async fn a_message_stays_parked_while_the_shop_contradicts_a_paid_copy() {
    let world = World::without_broker().await;
    orders(&world, "paid was-locked", "paid", "-1 minute").await;
    orders(&world, "cancelled", "cancelled", "-1 minute").await;
    parked(
        &world,
        "('paid', '{paid}'), ('was-locked', '{was-locked}'), ('cancelled', '{cancelled}')",
    )
    .await;
    arrange(
        &world,
        "update parked set reason = 'unreadable_order' where detail <> 'was-locked'",
    )
    .await;

    for (is_remote, held) in [(true, &["paid"][..]), (false, &[])] {
        arrange(
            &world,
            &format!("delete from order_book; insert into order_book (is_elsewhere) values ({is_remote})"),
        )
        .await;
        table(&world).clear_settled(0, 100).await.unwrap();
        assert_eq!(
            texts(&world, "select detail from parked where state = 'held'").await,
            held
        );
    }
    world.close().await;
}
