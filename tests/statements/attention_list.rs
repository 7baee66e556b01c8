//! `helpdesk/src/attention/records`: the rows of the list of problems, and their order.

use database::Purpose;
use helpdesk::{Helpdesk, Language, Locale, ShopAccess};
use tests::World;
use time::OffsetDateTime;

use crate::rows::{arrange, insert_orders};

pub(crate) const DRY_RUN: &str = "insert into watch_mode (begun_at, is_first) values (now() - interval '1 day', true)";

pub(crate) fn helpdesk(world: &World) -> Helpdesk {
    Helpdesk {
        client: world.client(1, Purpose::Shop),
        shop: ShopAccess::None,
    }
}

/// Reads the list with one row per page, and returns the trade number or else the summary of each.
async fn rows(helpdesk: &Helpdesk) -> Vec<String> {
    let locale = Locale::of_machine(Language::English, OffsetDateTime::UNIX_EPOCH);
    let mut rows = Vec::new();
    let mut after = None;

    for _ in 0..helpdesk.attention_count().await.unwrap().count {
        let page = helpdesk.attention(after.as_ref(), 1).await.unwrap();
        let item = &page.items[0];
        rows.push(
            item.trade()
                .map_or_else(|| item.summary(&locale), |(_, trade_no)| trade_no.to_owned()),
        );
        after = page.next;
    }

    assert_eq!(after, None, "the count is too low: {rows:?}");
    rows
}

#[tokio::test]
async fn each_problem_has_one_row_and_the_oldest_money_comes_first() {
    let world = World::without_broker().await;
    insert_orders(&world, "old", "pending", "-1 hour").await;
    let problems = "
        delete from order_book;
        insert into order_book (is_elsewhere, held_before) values (false, now());
        insert into refunds (refund_no, order_id, trade_no, transaction_id, gateway, amount_minor, currency, reason,
                             cause, attempts, kind, state, created_at, rejection)
        select id, id, id, id, 'alipay', 1, 'CNY', 'x', 'late', 1, 'refund', state, now() - age::interval, rejection
        from (values ('entry', 'needs_person', '2 days', null), ('same-time', 'needs_person', '2 days', null),
                     ('stuck', 'requested', '2 hours', null), ('fresh', 'requested', '0', null),
                     ('low-balance', 'requested', '0', 'low_balance'), ('slow', 'processing', '8 days', null),
                     ('under-way', 'processing', '2 days', null)) refund (id, state, age, rejection);
        insert into unknown_payments (transaction_id, trade_no, gateway, account, day, paid_at, amount_minor, currency,
                                      is_partly_refunded, candidates, dismissed_at)
        select id, id, 'alipay', 'alipay', current_date, now() - interval '2 days', 1, 'CNY', false, '{}', at
        from (values ('orderless', null), ('entry', null), ('dismissed', now())) payment (id, at);
        insert into payments (order_id, gateway, trade_no) values ('joint', 'alipay', 'entry');
        insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
        select reason, array[id], 'now.payment', '', convert_to(reason || id, 'UTF8'), now(), now()
        from (values ('payment_mismatch', 'entry'), ('payment_mismatch', 'no-entry'), ('refunded_at_gateway', 'joint'),
                     ('stays_locked', 'entry'), ('stays_locked', 'other')) message (reason, id)";
    arrange(&world, problems).await;

    let expected = [
        "slow",
        "entry",
        "orderless",
        "same-time",
        "stuck",
        "low-balance",
        "1 message could not be processed, and will not be retried automatically.",
        "2 messages could not be processed, and will not be retried automatically.",
        "1 order was overdue before Overdue took over, and will not be closed automatically.",
    ];
    assert_eq!(rows(&helpdesk(&world)).await, expected);
    world.close().await;
}

#[tokio::test]
async fn a_dry_run_lists_the_payments_that_the_shop_still_misses() {
    let world = World::without_broker().await;
    let orders = "
        insert into watched_orders (order_id, trade_no, transaction_id, gateway, status, decision, decided_at, paid_at)
        select id, id, id, 'alipay', 'pending', 'pay', now(), now() - interval '5 minutes'
        from unnest('{waiting, joint, ended, recorded, refunded, recent}'::text[]) id;
        update watched_orders set trade_no = 'waiting' where order_id = 'joint';
        update watched_orders set status = 'cancelled' where order_id = 'ended';
        update watched_orders set status = 'paid' where order_id = 'recorded';
        update watched_orders set is_refunded = true where order_id = 'refunded';
        update watched_orders set paid_at = now() where order_id = 'recent'";
    arrange(&world, &format!("{DRY_RUN}; {orders}")).await;
    let helpdesk = helpdesk(&world);

    assert_eq!(rows(&helpdesk).await, ["ended", "waiting"]);
    assert_eq!(helpdesk.attention_of("waiting").await.unwrap().len(), 1);

    arrange(&world, "update watch_mode set ended_at = now()").await;
    assert!(rows(&helpdesk).await.is_empty());
    world.close().await;
}
