//! `accounts.sql`: registering, replacing, giving up and forgetting gateway accounts, and the effect on their trades.
//!
//! A gateway's current account has the plain name, such as `wechat`. A replaced account `a` is kept as `wechat@a`.
//! A trade's `prepay` is the progress of its creation at the gateway: `none`, `attempted` or `created`.

use tests::World;

use crate::rows::{arrange, assert_rows, assert_table, insert_orders, query_strings};

/// Inserts one refund per state at a gateway. Its refund number and order ID are both `gateway/state`.
async fn insert_refund_per_state(world: &World, gateway: &str) {
    let insert = format!(
        "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id,
                              amount_minor, currency, reason, state, succeeded_at)
         select '{gateway}/' || state, '{gateway}/' || state, '{gateway}', 'trade', 't-1', 1999, 'CNY', 'late', state,
                case when state = 'succeeded' then now() end
         from unnest(array['requested', 'processing', 'succeeded', 'needs_person']) state"
    );
    arrange(world, &insert).await;
}

#[tokio::test]
async fn new_account_replaces_the_registered_one_only_with_permission() {
    let world = World::without_broker().await;
    let rows = "
        insert into gateways (name, account, may_change_until) values
            ('allowed', 'old', now() + interval '1 day'),
            ('expired', 'old', now() - interval '1 day'),
            ('previous', 'old', null),
            ('not-allowed', 'old', null),
            ('same', 'new', now() + interval '1 day')";
    arrange(&world, rows).await;

    // Registers the account `new` at every gateway. Only `previous` lists `old` as a previous account.
    let register = "
        select overdue_register_account(
            name, accounts => '{new}', previous => array[case name when 'previous' then 'old' else 'other' end],
            owned_by => 'db', numbers => null, words => null, accepted => null)
        from gateways";
    world.execute(register).await;

    let query = "select name, account from gateways";
    let expected = [
        ["allowed", "new"],
        ["allowed@old", "old"],
        ["expired", "old"],
        ["not-allowed", "old"],
        ["previous", "new"],
        ["previous@old", "old"],
        ["same", "new"],
    ];
    assert_table(&world, query, &expected).await;

    let query = "select name from gateways where may_change_until > now()";
    assert_rows(&world, query, &["same"]).await;
    world.close().await;
}

#[tokio::test]
async fn registering_an_account_again_writes_only_if_its_settings_have_changed() {
    let world = World::without_broker().await;

    // Returns the row version, which changes with every write.
    let register = async |currencies: &str| {
        let call = format!(
            "select overdue_register_account('wechat', accounts => '{{a}}', previous => '{{}}', owned_by => 'db',
                                             numbers => '.', words => 'any', accepted => '{currencies}')"
        );
        world.execute(&call).await;
        query_strings(&world, "select xmin from gateways").await
    };

    let version = register("CNY").await;
    assert_eq!(register("CNY").await, version);

    register("USD").await;
    assert_rows(&world, "select currencies from gateways", &["USD"]).await;
    world.close().await;
}

#[tokio::test]
async fn trades_return_to_the_plain_name_only_for_the_same_account_and_database() {
    let world = World::without_broker().await;
    let rows = "
        insert into gateways (name, account, owner) values
            ('back', 'a', 'db'),
            ('back@a', 'a', 'db'),
            ('other-account', 'a', 'db'),
            ('other-account@b', 'b', 'db'),
            ('other-owner', 'a', 'db'),
            ('other-owner@a', 'a', 'original'),
            ('still-replaced', 'b', 'db'),
            ('still-replaced@a', 'a', 'db');
        insert into payments (order_id, gateway, trade_no) select name, name, name from gateways where name like '%@%'";
    arrange(&world, rows).await;

    let register = "
        select overdue_register_account(name, accounts => '{a}', previous => '{}', owned_by => 'db',
                                        numbers => null, words => null, accepted => null)
        from gateways where name not like '%@%'";
    world.execute(register).await;

    let query = "select gateway from payments";
    let expected = ["back", "other-account@b", "other-owner@a", "still-replaced@a"];
    assert_rows(&world, query, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn replaced_account_keeps_open_trades_and_shares_recent_ones_with_its_successor() {
    let world = World::without_broker().await;
    insert_orders(&world, "young old not-begun ended", "pending", "1 hour").await;
    insert_orders(&world, "cancelled", "cancelled", "1 hour").await;

    let rows = "
        insert into gateways (name, account) values ('wechat', 'a');
        insert into payments (order_id, gateway, trade_no, prepay, state, created_at) values
            ('young', 'wechat', 'first', 'created', 'open', now() - interval '1 day'),
            ('young', 'wechat', 'second', 'created', 'open', now()),
            ('young', 'alipay', 'second', 'created', 'open', now()),
            ('old', 'wechat', 'first', 'attempted', 'open', now() - interval '1 day'),
            ('not-begun', 'wechat@a', 'first', 'none', 'closed', now() - interval '1 day'),
            ('not-begun', 'wechat', 'second', 'none', 'open', now() - interval '1 day'),
            ('cancelled', 'wechat', 'first', 'none', 'open', now()),
            ('ended', 'wechat', 'first', 'created', 'closed', now()),
            ('ended', 'wechat@a', 'first', 'created', 'open', now())";
    arrange(&world, rows).await;
    insert_refund_per_state(&world, "wechat").await;

    assert_rows(&world, "select overdue_replace_account('wechat')", &["wechat@a"]).await;

    let query = "select order_id, trade_no, gateway, prepay, state from payments";
    let expected = [
        ["cancelled", "first", "wechat", "none", "open"],
        ["cancelled", "first", "wechat@a", "none", "open"],
        ["ended", "first", "wechat", "created", "closed"],
        ["ended", "first", "wechat@a", "created", "open"],
        ["not-begun", "first", "wechat@a", "none", "closed"],
        ["not-begun", "second", "wechat", "none", "open"],
        ["old", "first", "wechat@a", "attempted", "open"],
        ["young", "first", "wechat@a", "created", "open"],
        ["young", "second", "alipay", "created", "open"],
        ["young", "second", "wechat", "attempted", "open"],
        ["young", "second", "wechat@a", "attempted", "open"],
    ];
    assert_table(&world, query, &expected).await;

    let query = "select state from refunds where gateway <> 'wechat@a'";
    assert_rows(&world, query, &["succeeded"]).await;
    world.close().await;
}

#[tokio::test]
async fn moving_trades_merges_duplicates_without_losing_a_payment_or_a_query() {
    let world = World::without_broker().await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, prepay, state, transaction_id) values
            ('paid', 'wechat@a', 'trade', 'created', 'paid', 't-1'),
            ('paid', 'wechat', 'trade', 'created', 'open', null),
            ('closed', 'wechat@a', 'trade', 'attempted', 'closed', null),
            ('closed', 'wechat', 'trade', 'attempted', 'open', null),
            ('created-before', 'wechat@a', 'trade', 'created', 'open', null),
            ('created-before', 'wechat', 'trade', 'none', 'open', null),
            ('created-since', 'wechat@a', 'trade', 'none', 'open', null),
            ('created-since', 'wechat', 'trade', 'created', 'open', null)";
    arrange(&world, rows).await;
    insert_refund_per_state(&world, "wechat@a").await;

    world.execute("select overdue_move_trades('wechat@a', 'wechat')").await;

    let query = "select order_id, gateway, prepay, state from payments";
    let expected = [
        ["closed", "wechat", "attempted", "open"],
        ["created-before", "wechat", "created", "open"],
        ["created-since", "wechat", "created", "open"],
        ["paid", "wechat", "created", "paid"],
    ];
    assert_table(&world, query, &expected).await;
    assert_rows(&world, "select distinct gateway from refunds", &["wechat"]).await;
    world.close().await;
}

/// Inserts `wechat` as the default gateway, `alipay` with shorter trade numbers, and pending orders. Only `bare` and
/// `bare-and-long` are paid at the default gateway without a row in `payments`.
async fn insert_orders_at_two_gateways(world: &World) {
    let ids = "bare bare-and-long free NO-TRADE-NO open closed";
    insert_orders(world, ids, "pending", "1 hour").await;
    let rows = "
        insert into gateways (name, account, trade_nos, is_default, default_since)
        values ('wechat', 'a', '^[a-z-]+$', true, now()), ('alipay', 'b', '^.{1,8}$', false, null);
        update orders set amount_minor = 0 where id = 'free';
        insert into payments (order_id, gateway, trade_no, state)
        values ('open', 'wechat', 'open', 'open'), ('closed', 'wechat', 'closed', 'closed')";
    arrange(world, rows).await;
}

#[tokio::test]
async fn open_trades_include_payable_trades_and_unfinished_refunds() {
    let world = World::without_broker().await;
    insert_orders_at_two_gateways(&world).await;
    insert_refund_per_state(&world, "alipay").await;

    let query = "select order_id from overdue_open_trades('wechat')";
    assert_rows(&world, query, &["bare", "bare-and-long", "open"]).await;

    let query = "select order_id from overdue_open_trades('alipay')";
    assert_rows(&world, query, &["alipay/processing", "alipay/requested"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_default_trade_is_recorded_at_each_gateway_that_accepts_its_number() {
    let world = World::without_broker().await;
    insert_orders_at_two_gateways(&world).await;

    assert_eq!(
        world.query_i64("select overdue_record_trades('{wechat,alipay}')").await,
        3
    );

    let query = "select order_id, gateway from payments where order_id like 'bare%'";
    let expected = [["bare", "alipay"], ["bare", "wechat"], ["bare-and-long", "wechat"]];
    assert_table(&world, query, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn giving_up_an_account_hands_only_its_unfinished_refunds_to_an_operator() {
    let world = World::without_broker().await;
    insert_refund_per_state(&world, "wechat@a").await;

    world.execute("select overdue_give_up_account('wechat@a')").await;

    let query = "select refund_no from refunds where state = 'needs_person' and problem like '%is gone'";
    let unfinished = ["wechat@a/needs_person", "wechat@a/processing", "wechat@a/requested"];
    assert_rows(&world, query, &unfinished).await;
    world.close().await;
}

#[tokio::test]
async fn an_account_with_open_trades_is_forgotten_only_during_a_first_watch() {
    let world = World::without_broker().await;
    let rows = "
        insert into gateways (name, account, replaced_at) values
            ('busy', 'a', null),
            ('idle', 'b', null),
            ('idle@c', 'c', now());
        insert into payments (order_id, gateway, trade_no) values ('o-1', 'busy', 'o-1');
        insert into watch_mode (is_first) values (false)";
    arrange(&world, rows).await;

    let forgotten = "select name from unnest(array['busy', 'idle', 'idle@c']) name where overdue_forget_account(name)";
    let accounts = "select name, account from gateways";
    assert_rows(&world, forgotten, &["idle", "idle@c"]).await;
    assert_table(&world, accounts, &[["busy", "a"], ["idle", "null"]]).await;

    arrange(&world, "update watch_mode set is_first = true").await;
    assert_rows(&world, "select overdue_forget_account('busy')", &["true"]).await;
    assert_table(&world, accounts, &[["busy", "null"], ["idle", "null"]]).await;
    world.close().await;
}

/// A copy of a database disowns the copied trades, because they belong to the customers of the original.
#[tokio::test]
async fn disowning_trades_affects_only_the_accounts_of_the_given_gateway() {
    let world = World::without_broker().await;
    insert_orders_at_two_gateways(&world).await;
    let rows = "
        insert into payments (order_id, gateway, trade_no) values ('o-1', 'alipay', 'o-1'), ('o-2', 'alipay@c', 'o-2')";
    arrange(&world, rows).await;

    for gateway in ["alipay", "alipay@c", "wechat"] {
        insert_refund_per_state(&world, gateway).await;
    }

    let open = "
        select order_id from overdue_open_trades('wechat')
        union select order_id from payments where state = 'open'
        union select order_id from refunds where state in ('requested', 'processing')";
    world.execute("select overdue_disown_trades('alipay')").await;

    let expected = ["bare", "bare-and-long", "open", "wechat/processing", "wechat/requested"];
    assert_rows(&world, open, &expected).await;

    world.execute("select overdue_disown_trades('wechat')").await;
    assert_rows(&world, open, &[]).await;
    world.close().await;
}
