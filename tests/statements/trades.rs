//! `postgres/payments`: recording gateway responses about trades, and selecting the trades that the sweep queries.
//!
//! Three findings mean that the gateway has no such trade: `NotFound` (it may still appear), `Absent` (it cannot appear
//! later) and `Missed` (its order has just been closed on this response). `ask_at` is the time of the next query.

use order::ReportedPayment;
use store::orders::{Mismatch, ReceivedPayment, TradeFinding, TradeNote, UnmatchedPayment};
use tests::World;

use crate::rows::{HOUR, arrange, assert_rows, assert_table, cny, id, insert_orders, query_strings};

/// Returns a gateway response about the WeChat Pay trade whose number is the order's ID.
fn note(order: &str, finding: TradeFinding) -> TradeNote {
    let next_query = (finding == TradeFinding::Missed).then_some(2 * HOUR);
    TradeNote {
        id: id(order),
        gateway: "wechat".into(),
        trade_no: order.into(),
        finding,
        exists: false,
        next_query,
    }
}

/// Like `note`, for a trade that is known to have existed at the gateway.
fn note_of_existing_trade(order: &str, finding: TradeFinding) -> TradeNote {
    TradeNote {
        exists: true,
        ..note(order, finding)
    }
}

/// Returns the report of a partly refunded payment, of which `left_minor` remains.
fn partly_refunded(trade_no: &str, left_minor: i64, problem: &str) -> UnmatchedPayment {
    let money = ReportedPayment {
        transaction_id: None,
        paid_at: None,
        amount: Some(cny(left_minor)),
        said: vec![],
    };
    let payment = ReceivedPayment {
        id: None,
        gateway: "wechat".into(),
        trade_no: trade_no.into(),
        money,
        other_ids: Vec::new(),
    };

    UnmatchedPayment {
        payment,
        mismatch: Mismatch::Refunded,
        problem: problem.into(),
    }
}

#[tokio::test]
async fn payment_counts_as_known_only_if_its_transaction_pays_the_order_or_is_refunded() {
    let world = World::without_broker().await;
    insert_orders(&world, "marked marked-otherwise", "paid", "-1 minute").await;
    insert_orders(&world, "reopened", "pending", "-1 minute").await;

    // A shop's own table may keep the transaction of an order that is not paid.
    let rows = "
        alter table orders drop constraint orders_check2;
        update orders set transaction_id = case id when 'marked-otherwise' then 't-2' else id end;
        insert into payments (order_id, gateway, transaction_id, trade_no, state)
        select *, order_id, 'paid' from (values
            ('paid', 'wechat', 'paid'),
            ('paid-at-old-account', 'wechat@1', 'paid-at-old-account'),
            ('paid-elsewhere', 'alipay', 'paid-elsewhere'),
            ('paid-otherwise', 'wechat', 't-2')
        ) cases (order_id, gateway, transaction_id);
        insert into payments (order_id, gateway, trade_no) values ('open', 'wechat', 'open');
        insert into refunds (order_id, refund_no, gateway, transaction_id, trade_no, amount_minor, currency, reason)
        select *, order_id, 1999, 'CNY', 'late' from (values
            ('refunded', 'overdue-1', 'wechat', 'refunded'),
            ('refunded-elsewhere', 'overdue-2', 'alipay', 'refunded-elsewhere'),
            ('other-refunded', 'overdue-3', 'wechat', 't-2'),
            ('unplaced', 'unplaced-4', 'wechat', 'unplaced')
        ) cases (order_id, refund_no, gateway, transaction_id)";
    arrange(&world, rows).await;

    let store = world.store();
    let mut known = Vec::new();
    let cases = "select id from orders union select order_id from payments union select order_id from refunds";
    for order in query_strings(&world, cases).await {
        let mut report = partly_refunded(&order, 1000, "refunded");
        report.payment.id = Some(id(&order));
        report.payment.money.transaction_id = Some(order.clone());

        let needs_operator = store.record_unmatched(&report).await.unwrap();
        if !needs_operator {
            known.push(order);
        }
    }

    assert_eq!(known, ["marked", "paid", "paid-at-old-account", "refunded"]);
    world.close().await;
}

#[tokio::test]
async fn the_sweep_queries_the_due_trades_of_ended_and_deleted_orders() {
    let world = World::without_broker().await;
    insert_orders(&world, "ended not-due no-gateway", "cancelled", "1 hour").await;
    // `young` is dated in the future, so that it stays recent however long the test takes.
    let rows = "
        insert into payments (order_id, gateway, trade_no, created_at, ask_at)
        select id, gateway, trade_no, now() + created_in::interval, now() + query_in::interval from (values
            ('ended', 'wechat', 'first', '-1 hour', '-1 minute'),
            ('ended', 'alipay', 'first', '-1 hour', '2 days'),
            ('ended', 'wechat', 'second', '-1 hour', '2 days'),
            ('not-due', 'wechat', 'not-due', '-1 hour', '2 days'),
            ('no-gateway', 'none', 'no-gateway', '-1 hour', '-1 minute'),
            ('deleted', 'wechat', 'deleted', '-1 hour', '-1 minute'),
            ('young', 'wechat', 'young', '1 hour', '-1 minute')
        ) cases (id, gateway, trade_no, created_in, query_in)";
    arrange(&world, rows).await;

    let mut queried = world.store().claim_open_payments(100).await.unwrap();
    queried.sort();

    assert_eq!(queried, [id("deleted"), id("ended")]);

    let untouched = "select gateway, trade_no from payments where ask_at > now() + interval '1 day'";
    let expected = [["alipay", "first"], ["wechat", "not-due"], ["wechat", "second"]];
    assert_table(&world, untouched, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn the_sweep_queries_the_trade_of_a_pending_order_only_soon_after_an_extension() {
    let world = World::without_broker().await;
    let ids = "extended not-begun other-change long-ago just-created";
    insert_orders(&world, ids, "pending", "1 hour").await;
    insert_orders(&world, "overdue", "pending", "-1 second").await;

    let rows = "
        update orders set created_at = now() where id = 'just-created';
        insert into payments (order_id, gateway, trade_no, prepay, ask_at)
        select id, 'wechat', id, case id when 'not-begun' then 'none' else 'created' end, now() - interval '1 minute'
        from orders;
        insert into order_log (order_id, from_status, to_status, reason, actor, at)
        select id, 'pending', case id when 'other-change' then 'cancelled' else 'pending' end, 'by hand', 'shop',
               case id when 'long-ago' then now() - interval '11 minutes' else now() end
        from orders";
    arrange(&world, rows).await;

    assert_eq!(world.store().claim_open_payments(100).await.unwrap(), [id("extended")]);
    world.close().await;
}

#[tokio::test]
async fn an_absent_trade_is_closed_unless_it_is_known_to_exist() {
    let world = World::without_broker().await;
    insert_orders(&world, "attempted created", "pending", "-1 minute").await;
    let trades = "insert into payments (order_id, gateway, trade_no, prepay) select id, 'wechat', id, id from orders";
    arrange(&world, trades).await;

    let notes = [
        note("attempted", TradeFinding::Absent),
        note("created", TradeFinding::Absent),
    ];
    world.store().record_trade_notes(&notes).await.unwrap();

    let query = "select order_id from payments where state = 'closed'";
    assert_rows(&world, query, &["attempted"]).await;
    world.close().await;
}

#[tokio::test]
async fn first_not_found_time_is_kept_until_the_trade_is_found_or_its_order_changes() {
    let world = World::without_broker().await;
    let ids = "again seen-before gone gone-and-seen exists absent missed";
    insert_orders(&world, ids, "pending", "-2 hours").await;
    insert_orders(&world, "extended", "pending", "-1 minute").await;
    insert_orders(&world, "cancelled", "cancelled", "-1 minute").await;
    let missing = "
        insert into payments (order_id, gateway, trade_no, not_found_at)
        select id, 'wechat', id, now() - interval '1 hour' from orders";
    arrange(&world, missing).await;

    let notes = [
        note("again", TradeFinding::NotFound),
        note_of_existing_trade("seen-before", TradeFinding::NotFound),
        note("gone", TradeFinding::Gone),
        note_of_existing_trade("gone-and-seen", TradeFinding::Gone),
        note_of_existing_trade("exists", TradeFinding::Exists),
        note("absent", TradeFinding::Absent),
        note("missed", TradeFinding::Missed),
        note("extended", TradeFinding::NotFound),
        note("cancelled", TradeFinding::NotFound),
    ];
    world.store().record_trade_notes(&notes).await.unwrap();

    let found = "select order_id from payments where not_found_at is null";
    assert_rows(&world, found, &["exists", "gone-and-seen"]).await;

    let restarted = "select order_id from payments where not_found_at > now() - interval '1 hour'";
    assert_rows(&world, restarted, &["extended", "missed"]).await;
    world.close().await;
}

#[tokio::test]
async fn gateway_response_brings_the_next_query_forward() {
    let world = World::without_broker().await;
    insert_orders(&world, "pending", "pending", "2 days").await;
    insert_orders(&world, "ended missed absent", "closed", "2 days").await;
    let trades = "
        insert into payments (order_id, gateway, trade_no, prepay, created_at, ask_at)
        select id, 'wechat', id, 'created', created_at, payment_deadline from orders";
    arrange(&world, trades).await;

    let notes = [
        note("pending", TradeFinding::NotFound),
        note("ended", TradeFinding::NotFound),
        note("missed", TradeFinding::Missed),
        note("absent", TradeFinding::Absent),
    ];
    world.store().record_trade_notes(&notes).await.unwrap();

    // The trade of an ended order waits for a quarter of its age, which is a day.
    let hours_until_query = "select order_id, round(extract(epoch from ask_at - now()) / 3600) from payments";
    let expected = [["absent", "6"], ["ended", "6"], ["missed", "2"], ["pending", "0"]];
    assert_table(&world, hours_until_query, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn waiting_unmatched_payment_is_updated_only_if_more_of_it_was_refunded() {
    let world = World::without_broker().await;

    for trade_no in ["more", "same", "resolved"] {
        let report = partly_refunded(trade_no, 1000, "first");
        world.store().record_unmatched(&report).await.unwrap();
    }

    world
        .execute("update refunds set state = 'succeeded', succeeded_at = now() where trade_no = 'resolved'")
        .await;

    for (trade_no, left_minor) in [("more", 500), ("same", 1000), ("resolved", 500)] {
        let report = partly_refunded(trade_no, left_minor, "second");
        world.store().record_unmatched(&report).await.unwrap();
    }

    let entries = "select trade_no, amount_minor, problem from refunds";
    let expected = [
        ["more", "500", "second"],
        ["resolved", "1000", "first"],
        ["same", "1000", "first"],
    ];
    assert_table(&world, entries, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn a_pending_order_is_swept_only_if_its_payment_is_undecided_or_under_way_past_the_deadline() {
    let world = World::without_broker().await;
    insert_orders(&world, "under-way-overdue", "pending", "-1 hour").await;
    insert_orders(&world, "under-way-not-due undecided decided", "pending", "1 hour").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, created_at, ask_at, under_way_at)
        select id, 'stripe', id, created_at, now(), case when id like 'under-way%' then now() end from orders;
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id, decide_by) values
            ('undecided', 'stripe', 't-1', 'stripe', 'undecided', now()),
            ('decided', 'stripe', 't-2', 'stripe', 'decided', null)";
    arrange(&world, rows).await;

    let mut queried = world.store().claim_open_payments(100).await.unwrap();

    queried.sort();
    assert_eq!(queried, [id("undecided"), id("under-way-overdue")]);

    // A payment that has been under way for a day is queried every six hours.
    let postponed = "select order_id from payments where ask_at > now() + interval '5 hours'";
    assert_rows(&world, postponed, &["under-way-overdue"]).await;
    world.close().await;
}
