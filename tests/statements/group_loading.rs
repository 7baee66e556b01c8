//! `load_groups.sql`: the orders, payments and rows of a group.

use database::Purpose;
use store::money::OperatorReason;
use store::money::group::{Funds, Group, Groups, RefundOrigin, RowState};
use store::orders::{CurrentOrder, PaidWith};
use tests::World;

use crate::rows::{OrderLocation, arrange, insert_orders, insert_paid_trades_with_refunds, set_order_location};

async fn load(world: &World, order: &str) -> Group {
    Groups::new(world.client(1, Purpose::Settle)).load(order).await.unwrap()
}

/// Inserts an ended row, whose number is also its trade number and transaction.
async fn insert_row(world: &World, order: &str, number: &str, kind: &str, changes: &str) {
    let row = format!(
        "insert into refunds (order_id, refund_no, trade_no, transaction_id, kind, cause, gateway, amount_minor, currency,
                              reason, state)
         values ('{order}', '{number}-{kind}', '{number}', '{number}', '{kind}', 'wrong_amount', 'wechat', 1999, 'CNY',
                 'x', 'needs_person');
         update refunds set {changes} where refund_no = '{number}-{kind}'"
    );
    arrange(world, &row).await;
}

const ENDED: &str = "state = 'succeeded', succeeded_at = now()";

#[tokio::test]
async fn a_group_follows_trades_at_the_same_gateway_from_order_to_order() {
    let world = World::without_broker().await;
    insert_orders(
        &world,
        "a b c other-gateway no-gateway noticed other-transaction",
        "pending",
        "0",
    )
    .await;
    let rows = "
        insert into payments (order_id, gateway, trade_no) values
            ('a', 'wechat', 'ab'), ('b', 'wechat', 'ab'), ('b', 'wechat', 'bc'), ('c', 'wechat', 'bc'),
            ('other-gateway', 'alipay', 'ab'), ('a', 'none', 'none'), ('no-gateway', 'none', 'none');
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        values ('other-transaction', 'wechat', 'ab', 'paid', 'earlier');
        update payments set state = 'closed' where (order_id, trade_no) = ('b', 'ab');
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id, outcome) values
            ('ab', 'wechat', 'ab', 'wechat', 'a', null), ('ab', 'alipay', 'foreign', 'alipay', 'a', null),
            ('ab', 'wechat', 'twin', 'wechat', 'a', 'duplicate'), ('ab', 'wechat', '', 'wechat', 'a', null)";
    arrange(&world, rows).await;
    insert_row(&world, "unknown", "bc", "unmatched", "attempts = 0").await;
    insert_row(&world, "noticed", "bc", "notice", "attempts = 0").await;

    for seed in ["a", "unknown"] {
        let group = load(&world, seed).await;
        let ids = Vec::from_iter(group.orders.iter().map(|order| order.id.as_str()));
        assert_eq!(ids, ["a", "b", "c", "other-transaction", "unknown"]);
        assert_eq!(group.orders[4].state, CurrentOrder::Missing);

        let mut payments = Vec::from_iter(group.payments.into_iter().map(|mut payment| {
            payment.orders.sort();
            payment.blocked_orders.sort();
            let transaction = payment.transaction_id.unwrap_or_default();
            format!("{transaction} {:?} {:?}", payment.orders, payment.blocked_orders).replace('"', "")
        }));
        payments.sort();
        let expected = [
            "ab [a, b] [a, other-transaction]",
            "bc [b, c, unknown] [b, c]",
            "earlier [a, b, other-transaction] [a, other-transaction]",
        ];
        assert_eq!(payments, expected);
    }

    assert!(!load(&world, "no-gateway").await.orders[0].has_unqueried_trade);

    let noticed = load(&world, "noticed").await;
    assert_eq!(
        (noticed.orders.len(), noticed.payments.len(), noticed.notices.len()),
        (1, 0, 1)
    );
    world.close().await;
}

#[tokio::test]
async fn a_payment_has_its_own_open_or_last_entry_and_the_funds_on_record() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "paid", "0").await;
    for (number, kind, changes) in [
        (
            "open",
            "unmatched",
            format!("{ENDED}, resolution = 'accepted', updated_at = now() + interval '1 hour'"),
        ),
        (
            "open",
            "disputed",
            "obstacle = 'other_payment', went_back = true, amount_minor = 5".to_owned(),
        ),
        (
            "returned",
            "unmatched",
            format!("{ENDED}, went_back = true, amount_minor = 0"),
        ),
        ("matched", "unmatched", format!("{ENDED}, resolution = 'matched'")),
        (
            "old",
            "unmatched",
            format!("{ENDED}, resolution = 'accepted', recheck_at = now()"),
        ),
    ] {
        insert_row(&world, "a", number, kind, &changes).await;
    }
    let rows = "
        delete from order_book;
        insert into order_book (is_elsewhere, groups_reviewed_since) values (false, now() - interval '1 hour');
        update refunds set succeeded_at = now() - interval '2 hours' where trade_no = 'old';
        insert into gateways (name, account, is_gone) values ('wechat', 'x', true), ('alipay', 'y', false);
        insert into payments (order_id, gateway, trade_no)
        select 'a', 'alipay', unnest('{notified, whole, by-shop, deciding}'::text[]);
        insert into received_payments (trade_no, transaction_id, refunded_minor, reason, decide_by,
                                       gateway, account, order_id, amount_minor)
        select name, name, refunded, reason, decide_by, 'alipay', 'alipay', 'a', 100 from (values
            ('notified', 30, null, null), ('whole', 100, null, null), ('by-shop', null, 'returned_by_shop', null),
            ('deciding', null, null, now())) cases (name, refunded, reason, decide_by)";
    arrange(&world, rows).await;

    let group = load(&world, "a").await;
    for (trade_no, funds, state) in [
        ("open", Funds::Reduced(Some(5)), Some(RowState::Open)),
        ("returned", Funds::Returned, Some(RowState::Resolved)),
        ("matched", Funds::Intact, None),
        ("old", Funds::Intact, Some(RowState::Accepted)),
        ("notified", Funds::Reduced(Some(70)), None),
        ("whole", Funds::Returned, None),
        ("by-shop", Funds::Returned, None),
        ("deciding", Funds::Intact, None),
    ] {
        let payment = group
            .payments
            .iter()
            .find(|payment| payment.trade_no == trade_no)
            .unwrap();
        let entry = payment.entry.as_ref();

        assert_eq!(
            (&payment.funds, entry.map(|entry| entry.row.state)),
            (&funds, state),
            "{trade_no}"
        );
        assert_eq!(payment.is_decided, trade_no != "deciding", "{trade_no}");
        assert_eq!(payment.is_queryable, payment.gateway == "alipay", "{trade_no}");
        assert_eq!(
            entry.is_some_and(|entry| entry.predates_groups),
            trade_no == "old",
            "{trade_no}"
        );
        assert_eq!(
            entry.is_some_and(|entry| entry.is_passing),
            trade_no == "old",
            "{trade_no}"
        );
    }

    let open = group.payment_with("open-disputed").unwrap().entry.as_ref().unwrap();
    let reasons = (Some(OperatorReason::WrongAmount), Some(OperatorReason::OtherPayment));
    assert_eq!((open.first_reason, open.row.reason), reasons);
    world.close().await;
}

#[tokio::test]
async fn a_refund_has_its_origin_and_the_entry_that_it_replaces() {
    let world = World::without_broker().await;
    let cases = [
        ("late", "cause = 'late'", RefundOrigin::Late),
        (
            "second",
            "cause = 'second_payment', obstacle = 'surplus_now'",
            RefundOrigin::SecondPayment,
        ),
        (
            "paid",
            "cause = 'returned_by_operator', state = 'requested'",
            RefundOrigin::Operator,
        ),
        (
            "unpaid",
            "cause = 'returned_by_operator', recheck_at = now()",
            RefundOrigin::OperatorWhileUnpaid,
        ),
    ];
    for (number, changes, _) in cases {
        insert_row(&world, "a", number, "refund", changes).await;
    }
    for (number, changes) in [
        ("late", "resolution = 'matched'"),
        ("second", "resolution = 'matched', cause = 'undecided'"),
        ("paid", "resolution = 'returned'"),
        ("unpaid", "resolution = 'matched', transaction_id = 'another'"),
    ] {
        insert_row(&world, "a", number, "unmatched", &format!("{ENDED}, {changes}")).await;
    }

    let group = load(&world, "a").await;
    for (number, _, origin) in cases {
        let payment = group.payment_with(&format!("{number}-refund")).unwrap();
        let refund = payment.refund.as_ref().unwrap();

        assert_eq!(refund.origin, origin, "{number}");
        assert_eq!(refund.replaces_entry, number == "late", "{number}");
        assert_eq!(refund.has_failed, ["late", "unpaid"].contains(&number), "{number}");
    }
    world.close().await;
}

#[tokio::test]
async fn an_order_of_a_shop_table_names_only_what_the_shop_or_overdue_has_written() {
    let world = World::without_broker().await;
    insert_orders(
        &world,
        "inferred recorded named unqueried missing under-way revived",
        "paid",
        "0",
    )
    .await;
    let rows = "
        update orders set transaction_id = id;
        insert into payments (order_id, gateway, trade_no, is_applied_by_overdue)
        select id, 'wechat', id, id = 'recorded' from orders;
        update payments set state = 'closed' where order_id not in ('unqueried', 'missing', 'under-way');
        update payments set not_found_at = now() where order_id = 'missing';
        update payments set under_way_at = now() where order_id = 'under-way';
        update payments set shop_paid_with = 'cash' where order_id = 'named';
        insert into order_log (order_id, from_status, to_status, reason, actor) values
            ('revived', 'cancelled', 'paid', 'x', 'x'), ('named', 'pending', 'paid', 'x', 'x')";
    arrange(&world, rows).await;

    // An order service has no place.
    set_order_location(&world, OrderLocation::Remote).await;
    let own = load(&world, "inferred").await.orders.remove(0);
    assert_eq!(
        (own.state, own.stored_name),
        (CurrentOrder::Paid(PaidWith::Stored), Some("inferred".into()))
    );

    arrange(
        &world,
        "delete from order_book; insert into order_book (is_elsewhere, place) values (true, 'x')",
    )
    .await;
    for id in [
        "inferred",
        "recorded",
        "named",
        "unqueried",
        "missing",
        "under-way",
        "revived",
    ] {
        let order = load(&world, id).await.orders.remove(0);
        let paid_with = match id {
            "named" => PaidWith::Number("cash".to_owned()),
            _ => PaidWith::Unnamed,
        };

        assert_eq!(order.state, CurrentOrder::Paid(paid_with), "{id}");
        assert_eq!(order.stored_name.is_some(), id == "recorded", "{id}");
        assert_eq!(order.has_unqueried_trade, id == "unqueried", "{id}");
        assert_eq!(order.has_ended_before, id == "revived", "{id}");
    }
    world.close().await;
}

#[tokio::test]
async fn a_payment_is_newly_resolved_until_the_review_that_this_has_requested() {
    let world = World::without_broker().await;
    let cases = [
        ("resolved", "resolution = 'resolved'"),
        ("accepted", "resolution = 'accepted'"),
        ("reduced", "resolution = 'resolved', went_back = true"),
        (
            "refunded",
            "resolution = 'resolved', went_back = true, amount_minor = 0",
        ),
        (
            "earlier",
            "resolution = 'resolved', updated_at = now() - interval '1 hour'",
        ),
        ("reviewed", "resolution = 'resolved'"),
    ];
    for (order, changes) in cases {
        insert_row(&world, order, order, "unmatched", &format!("{ENDED}, {changes}")).await;
    }
    let reviews = "delete from group_reviews;
                   insert into group_reviews (order_id) select order_id from refunds where order_id <> 'reviewed'";
    arrange(&world, reviews).await;

    for (order, _) in cases {
        let group = load(&world, order).await;
        assert_eq!(
            group.payments[0].is_newly_resolved,
            ["resolved", "reduced"].contains(&order),
            "{order}"
        );
    }
    world.close().await;
}

#[tokio::test]
async fn a_payment_that_is_being_refunded_blocks_no_order() {
    let world = World::without_broker().await;
    insert_orders(&world, "refunded for-an-operator", "pending", "0").await;
    insert_paid_trades_with_refunds(&world).await;

    for (order, blocked) in [("refunded", 0), ("for-an-operator", 1)] {
        let group = load(&world, order).await;
        assert_eq!(group.payments[0].blocked_orders.len(), blocked, "{order}");
    }
    world.close().await;
}
