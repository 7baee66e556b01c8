//! `payment_facts.sql` and `payment_groups.sql`: single inputs of the decision table, for the payment `{order}/1` of
//! each order.

use tests::World;

use crate::rows::{ENTRIES, arrange, assert_rows, assert_table, insert_orders};

/// The shop's status, record and detail for an order in Overdue's own tables.
const LOCAL: &str = "'{null}', '{null}', '{null}'";

/// Returns a query for these columns of the facts. The payment of the order `combined` is a combined one.
fn facts(columns: &str, shop_view: &str) -> String {
    format!(
        "select {columns} from (
             select f.* from orders o, overdue_payment_facts(
                 array[o.id], array[o.id || '/1'], array[now() - interval '1 minute'], '{{key}}', '{{wechat}}',
                 array[o.id || '/1'], '{{1999}}', '{{CNY}}', '{{number}}', array[o.id = 'combined'], {shop_view}) f) facts"
    )
}

#[tokio::test]
async fn an_order_keeps_another_transaction_that_is_paid_or_accepted() {
    let world = World::without_broker().await;
    insert_orders(&world, "accepted open paid same-transaction", "paid", "0").await;
    let rows = format!(
        "{ENTRIES} where id in ('accepted', 'same-transaction');
         update refunds set trade_no = 'other';
         update refunds set transaction_id = 'other' where order_id = 'accepted';
         select overdue_end_entry(refund_no, 'accepted', 'x') from refunds;
         insert into payments (order_id, gateway, trade_no, state, transaction_id)
         values ('open', 'wechat', 'open', 'open', null), ('paid', 'wechat', 'paid', 'paid', 'paid')"
    );
    arrange(&world, &rows).await;

    let kept = facts("id, may_return_kept", "'{paid}', '{unknown}', '{null}'") + " where kept_trade_no is not null";
    assert_table(&world, &kept, &[["accepted", "false"], ["paid", "true"]]).await;
    world.close().await;
}

#[tokio::test]
async fn an_operators_decision_withholds_a_payment_only_from_a_waiting_order() {
    let world = World::without_broker().await;
    insert_orders(&world, "matched waiting", "pending", "1 hour").await;
    insert_orders(&world, "paid", "paid", "1 hour").await;
    let decisions = "select overdue_end_entry(id, case id when 'matched' then id else 'resolved' end, 'x') from orders";
    arrange(&world, &format!("{ENTRIES}; {decisions}")).await;

    let expected = [["matched", "new"], ["paid", "released"], ["waiting", "resolved"]];
    assert_table(&world, &facts("id, history", LOCAL), &expected).await;
    world.close().await;
}

#[tokio::test]
async fn a_combined_payment_is_not_certainly_surplus_although_the_shop_names_another() {
    let world = World::without_broker().await;
    insert_orders(&world, "combined single", "paid", "0").await;
    let trades = "insert into payments (order_id, gateway, trade_no, state, transaction_id)
                  select id, 'wechat', id, 'paid', id from orders";
    arrange(&world, trades).await;

    let recorded = facts("id, recorded", "'{paid}', '{other}', array[o.id]");
    assert_table(&world, &recorded, &[["combined", "unconfirmed"], ["single", "other"]]).await;
    world.close().await;
}

#[tokio::test]
async fn only_its_own_entry_keeps_a_payment_from_an_order_that_was_paid_without_a_name() {
    let world = World::without_broker().await;
    insert_orders(&world, "listed other-transaction", "paid", "0").await;
    let rows = format!(
        "{ENTRIES};
         update refunds set transaction_id = 'other' where order_id = 'other-transaction';
         insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key)
         select id, 'pending', 'pending', 'x', 'shop', 'unclassified:' || id from orders"
    );
    arrange(&world, &rows).await;

    let recorded = facts("id, recorded", "'{paid}', '{unnamed}', '{null}'");
    assert_table(
        &world,
        &recorded,
        &[["listed", "unconfirmed"], ["other-transaction", "this"]],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn an_old_order_is_on_hold_unless_it_was_logged_since_the_switch_or_the_shop_has_paid_it() {
    let world = World::without_broker().await;
    insert_orders(&world, "logged-before logged-since", "pending", "-1 hour").await;
    let rows = "
        delete from order_book;
        insert into order_book (is_elsewhere, held_before, switched_at) values (false, now(), now());
        insert into order_log (order_id, to_status, reason, actor, at)
        select id, 'pending', 'x', 'x', case id when 'logged-since' then now() else created_at end from orders";
    arrange(&world, rows).await;

    let on_hold = |shop_view| facts("id", shop_view) + " where timing = 'on_hold'";
    assert_rows(&world, &on_hold(LOCAL), &["logged-before"]).await;
    assert_rows(&world, &on_hold("'{paid}', '{this}', '{null}'"), &[]).await;
    world.close().await;
}

#[tokio::test]
async fn behind_a_view_without_paid_at_a_payment_is_late_only_if_the_end_of_its_order_is_dated() {
    let world = World::without_broker().await;
    insert_orders(&world, "logged undated", "cancelled", "-1 hour").await;
    insert_orders(&world, "closed", "closed", "-1 hour").await;
    let rows = "
        update orders set closed_at = payment_deadline where id = 'closed';
        insert into order_log (order_id, from_status, to_status, reason, actor, at)
        values ('logged', 'pending', 'cancelled', 'x', 'shop', now() - interval '1 hour');
        alter table orders rename to shop_orders;
        create view orders as
        select id, status, amount_minor, currency, created_at, payment_deadline, closed_at, transaction_id,
               null::timestamptz as paid_at
        from shop_orders";
    arrange(&world, rows).await;

    let expected = [["closed", "current"], ["logged", "current"], ["undated", "unclear"]];
    assert_table(&world, &facts("id, timing", LOCAL), &expected).await;
    world.close().await;
}

#[tokio::test]
async fn a_joint_payment_pays_its_other_order_unless_that_has_another_accepted_one() {
    let world = World::without_broker().await;
    insert_orders(&world, "other-accepted other-resolved this-accepted", "paid", "0").await;
    let rows = format!(
        "{ENTRIES};
         insert into payments (order_id, gateway, trade_no) select order_id, gateway, trade_no from refunds;
         update refunds set transaction_id = 'other' where order_id like 'other-%';
         select overdue_end_entry(id, split_part(id, '-', 2), 'x') from orders"
    );
    arrange(&world, &rows).await;

    let paid = "select id from orders where overdue_pays_other_order('sibling', 'wechat', id || '/1', id || '/1')";
    assert_rows(&world, paid, &["other-resolved", "this-accepted"]).await;
    world.close().await;
}
