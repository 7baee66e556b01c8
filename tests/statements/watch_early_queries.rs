//! `watch/record_attempts.sql` and `watch/claim_early_queries.sql`: the schedule of early queries in a dry run.

use database::Purpose;
use order::ReportedPayment;
use store::money::EarlySchedule;
use store::orders::ReceivedPayment;
use store::watch::{WatchLog, WatchedAttempt};
use tests::World;
use time::{Duration, OffsetDateTime};

use crate::rows::{arrange, assert_rows, id};

/// Adds waiting orders whose trade `first` became known 19 minutes ago, and whose early query is due.
async fn log_with_orders(world: &World, ids: &str) -> WatchLog {
    let rows = format!(
        "insert into gateways (name, account) values ('wechat', 'a');
         insert into watched_orders (order_id, status, payment_deadline, known_trades, attempt_at, early_gateway,
                                     next_early_at)
         select id, 'pending', now() + '2 hours', array['wechat first'], now() - interval '19 minutes', 'wechat', now()
         from unnest(string_to_array('{ids}', ' ')) as id"
    );
    arrange(world, &rows).await;

    let client = world.client(1, Purpose::Settle);
    EarlySchedule::Standard.register(&client).await.unwrap();
    WatchLog::new(client)
}

/// Claims one order, and returns its ID and whether it is recordable.
async fn claim(log: &WatchLog) -> Option<(String, bool)> {
    let query = log.claim_early_queries("wechat", 1).await.unwrap().pop()?;
    Some((query.id.to_string(), query.is_recordable))
}

#[tokio::test]
async fn only_a_new_attempt_restarts_the_schedule() {
    let world = World::without_broker().await;
    let log = log_with_orders(&world, "same new-trade begun-again future-start").await;
    arrange(&world, "update watched_orders set next_early_at = now() + '1 hour'").await;

    let attempt = |order: &str, trade_no: &str, minutes_ago| WatchedAttempt {
        order_id: order.to_owned(),
        gateway: "wechat".to_owned(),
        trade_no: trade_no.to_owned(),
        begun_at: Some(OffsetDateTime::now_utc() - Duration::minutes(minutes_ago)),
    };
    let attempts = [
        attempt("same", "first", 30),
        attempt("new-trade", "second", 30),
        attempt("begun-again", "first", 1),
        attempt("future-start", "first", -60),
    ];
    log.record_attempts(&attempts).await.unwrap();

    let restarted = "select order_id from watched_orders where next_early_at < attempt_at + '2 minutes'";
    assert_rows(&world, restarted, &["begun-again", "new-trade"]).await;
    world.close().await;
}

#[tokio::test]
async fn only_waiting_orders_are_claimed_and_get_their_next_age() {
    let world = World::without_broker().await;
    let log = log_with_orders(&world, "paid decided overdue blocked waiting").await;
    let changes = "update watched_orders set status = 'paid' where order_id = 'paid';
        update watched_orders set decision = 'pay' where order_id = 'decided';
        update watched_orders set payment_deadline = now() where order_id = 'overdue';
        update watched_orders set problem_kind = 'order' where order_id = 'blocked';
        update watched_orders set next_early_at = now() where order_id = 'waiting'";
    arrange(&world, changes).await;

    assert_eq!(log.claim_early_queries("alipay", 9).await.unwrap(), []);
    assert_eq!(claim(&log).await, Some(("waiting".to_owned(), false)));
    assert_eq!(claim(&log).await, None);
    let ages = "select (next_early_at - attempt_at)::text from watched_orders where next_early_at is not null";
    assert_rows(&world, ages, &["00:32:00"]).await;

    let turn_off = "update order_policy set queries_early = false; update watched_orders set next_early_at = now()";
    arrange(&world, turn_off).await;
    assert_eq!(claim(&log).await, None);
    world.close().await;
}

#[tokio::test]
async fn a_found_payment_is_recordable_only_after_the_time_for_the_callback() {
    let world = World::without_broker().await;
    let log = log_with_orders(&world, "fresh old").await;

    for (order, paid_at) in [
        ("fresh", None),
        ("old", Some(OffsetDateTime::now_utc() - Duration::MINUTE)),
    ] {
        let payment = ReceivedPayment {
            id: Some(id(order)),
            gateway: "wechat".to_owned(),
            trade_no: "first".to_owned(),
            money: ReportedPayment {
                transaction_id: None,
                paid_at,
                amount: None,
                said: Vec::new(),
            },
            other_ids: Vec::new(),
        };
        let wait = log.schedule_decision(&payment).await.unwrap();
        assert_eq!(wait.is_zero(), order == "old");
    }

    assert_eq!(claim(&log).await, Some(("old".to_owned(), true)));
    assert_eq!(claim(&log).await, None);
    world.close().await;
}
