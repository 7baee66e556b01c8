//! `accounts.sql`: accounts at gateways that are registered, replaced, given up and forgotten, and their trades.

use tests::World;

use crate::rows::{arrange, orders, texts};

/// Arranges one refund per state at a gateway, whose number and order are `gateway/state`.
async fn refunds_in_each_state(world: &World, gateway: &str) {
    let insert = format!(
        "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, succeeded_at)
         select '{gateway}/' || state, '{gateway}/' || state, '{gateway}', 'trade', 't-1', 1999, 'CNY', 'late', state,
                case when state = 'succeeded' then now() end
         from unnest(array['requested', 'processing', 'succeeded', 'needs_person']) state"
    );
    arrange(world, &insert).await;
}

#[tokio::test]
async fn only_another_account_replaces_the_registered_one_and_only_with_permission() {
    let world = World::without_broker().await;
    arrange(
        &world,
        "insert into gateways (name, account, may_change_until) values
             ('allowed', 'old', now() + interval '1 day'), ('expired', 'old', now() - interval '1 day'), ('previous', 'old', null),
             ('not-allowed', 'old', null), ('same', 'new', now() + interval '1 day')",
    )
    .await;
    let register = "select overdue_register_account(
                        name, '{new}', array[case name when 'previous' then 'old' else 'other' end], 'db', null, null, null)
                    from gateways";
    world.execute(register).await;
    assert_eq!(
        texts(&world, "select name || ' ' || account from gateways").await,
        [
            "allowed new",
            "allowed@old old",
            "expired old",
            "not-allowed old",
            "previous new",
            "previous@old old",
            "same new"
        ]
    );
    assert_eq!(
        texts(&world, "select name from gateways where may_change_until > now()").await,
        ["same"]
    );
    world.close().await;
}

#[tokio::test]
async fn registering_an_account_again_writes_only_if_its_settings_have_changed() {
    let world = World::without_broker().await;
    let register = async |currencies: &str| {
        let call =
            format!("select overdue_register_account('wechat', '{{a}}', '{{}}', 'db', '.', 'any', '{currencies}')");
        world.execute(&call).await;
        texts(&world, "select xmin from gateways").await
    };
    let version = register("CNY").await;
    assert_eq!(register("CNY").await, version);
    register("USD").await;
    assert_eq!(texts(&world, "select currencies from gateways").await, ["USD"]);
    world.close().await;
}

#[tokio::test]
async fn trades_return_to_the_plain_name_only_if_their_own_account_and_database_are_registered_again() {
    let world = World::without_broker().await;
    arrange(
        &world,
        "insert into gateways (name, account, owner) values
             ('back', 'a', 'db'), ('back@a', 'a', 'db'),
             ('other-account', 'a', 'db'), ('other-account@b', 'b', 'db'),
             ('other-owner', 'a', 'db'), ('other-owner@a', 'a', 'original'),
             ('still-replaced', 'b', 'db'), ('still-replaced@a', 'a', 'db');
         insert into payments (order_id, gateway, trade_no) select name, name, name from gateways where name like '%@%'",
    )
    .await;
    let register = "select overdue_register_account(name, '{a}', '{}', 'db', null, null, null)
                    from gateways where name not like '%@%'";
    world.execute(register).await;
    assert_eq!(
        texts(&world, "select gateway from payments").await,
        ["back", "other-account@b", "other-owner@a", "still-replaced@a"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_replaced_account_keeps_its_open_trades_and_shares_the_young_ones() {
    let world = World::without_broker().await;
    orders(&world, "young old not-begun ended", "pending", "1 hour").await;
    orders(&world, "cancelled", "cancelled", "1 hour").await;
    arrange(
        &world,
        "insert into gateways (name, account) values ('wechat', 'a');
         insert into payments (order_id, gateway, trade_no, prepay, state, created_at) values
             ('young', 'wechat', 'first', 'created', 'open', now() - interval '1 day'),
             ('young', 'wechat', 'second', 'created', 'open', now()),
             ('young', 'alipay', 'second', 'created', 'open', now()),
             ('old', 'wechat', 'first', 'attempted', 'open', now() - interval '1 day'),
             ('not-begun', 'wechat@a', 'first', 'none', 'closed', now() - interval '1 day'),
             ('not-begun', 'wechat', 'second', 'none', 'open', now() - interval '1 day'),
             ('cancelled', 'wechat', 'first', 'none', 'open', now()),
             ('ended', 'wechat', 'first', 'created', 'closed', now()),
             ('ended', 'wechat@a', 'first', 'created', 'open', now())",
    )
    .await;
    refunds_in_each_state(&world, "wechat").await;
    assert_eq!(
        texts(&world, "select overdue_replace_account('wechat')").await,
        ["wechat@a"]
    );
    assert_eq!(
        texts(
            &world,
            "select concat_ws(' ', order_id, trade_no, gateway, prepay, state) from payments"
        )
        .await,
        [
            "cancelled first wechat none open",
            "cancelled first wechat@a none open",
            "ended first wechat created closed",
            "ended first wechat@a created open",
            "not-begun first wechat@a none closed",
            "not-begun second wechat none open",
            "old first wechat@a attempted open",
            "young first wechat@a created open",
            "young second alipay created open",
            "young second wechat attempted open",
            "young second wechat@a attempted open",
        ]
    );
    assert_eq!(
        texts(&world, "select state from refunds where gateway <> 'wechat@a'").await,
        ["succeeded"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_trade_at_two_names_of_an_account_is_merged_without_losing_a_payment_or_a_query() {
    let world = World::without_broker().await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no, prepay, state, transaction_id) values
             ('paid', 'wechat@a', 'trade', 'created', 'paid', 't-1'), ('paid', 'wechat', 'trade', 'created', 'open', null),
             ('closed', 'wechat@a', 'trade', 'attempted', 'closed', null), ('closed', 'wechat', 'trade', 'attempted', 'open', null),
             ('created-before', 'wechat@a', 'trade', 'created', 'open', null), ('created-before', 'wechat', 'trade', 'none', 'open', null),
             ('created-since', 'wechat@a', 'trade', 'none', 'open', null), ('created-since', 'wechat', 'trade', 'created', 'open', null)",
    )
    .await;
    refunds_in_each_state(&world, "wechat@a").await;
    world.execute("select overdue_move_trades('wechat@a', 'wechat')").await;
    assert_eq!(
        texts(
            &world,
            "select concat_ws(' ', order_id, gateway, prepay, state) from payments"
        )
        .await,
        [
            "closed wechat attempted open",
            "created-before wechat created open",
            "created-since wechat created open",
            "paid wechat created paid"
        ]
    );
    assert_eq!(texts(&world, "select distinct gateway from refunds").await, ["wechat"]);
    world.close().await;
}

/// Arranges `wechat` as the default gateway, `alipay` with shorter trade numbers, and pending orders. Only `bare` and
/// `bare-and-long` are paid at the default gateway without a row in `payments`.
async fn orders_at_two_gateways(world: &World) {
    orders(
        world,
        "bare bare-and-long free NO-TRADE-NO open closed",
        "pending",
        "1 hour",
    )
    .await;
    arrange(
        world,
        "insert into gateways (name, account, trade_nos, is_default, default_since)
         values ('wechat', 'a', '^[a-z-]+$', true, now()), ('alipay', 'b', '^.{1,8}$', false, null);
         update orders set amount_minor = 0 where id = 'free';
         insert into payments (order_id, gateway, trade_no, state)
         values ('open', 'wechat', 'open', 'open'), ('closed', 'wechat', 'closed', 'closed')",
    )
    .await;
}

#[tokio::test]
async fn the_open_trades_of_a_gateway_are_those_that_may_be_paid_or_are_being_refunded() {
    let world = World::without_broker().await;
    orders_at_two_gateways(&world).await;
    refunds_in_each_state(&world, "alipay").await;
    assert_eq!(
        texts(&world, "select order_id from overdue_open_trades('wechat')").await,
        ["bare", "bare-and-long", "open"]
    );
    assert_eq!(
        texts(&world, "select order_id from overdue_open_trades('alipay')").await,
        ["alipay/processing", "alipay/requested"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_default_trade_is_recorded_at_each_gateway_that_accepts_its_number() {
    let world = World::without_broker().await;
    orders_at_two_gateways(&world).await;
    assert_eq!(
        world.query_i64("select overdue_record_trades('{wechat,alipay}')").await,
        3
    );
    assert_eq!(
        texts(
            &world,
            "select order_id || ' ' || gateway from payments where order_id like 'bare%'"
        )
        .await,
        ["bare alipay", "bare wechat", "bare-and-long wechat"]
    );
    world.close().await;
}

#[tokio::test]
async fn giving_up_an_account_hands_only_its_unfinished_refunds_to_an_operator() {
    let world = World::without_broker().await;
    refunds_in_each_state(&world, "wechat@a").await;
    world.execute("select overdue_give_up_account('wechat@a')").await;
    assert_eq!(
        texts(
            &world,
            "select refund_no from refunds where state = 'needs_person' and problem like '%is gone'"
        )
        .await,
        ["wechat@a/processing", "wechat@a/requested"]
    );
    world.close().await;
}

#[tokio::test]
async fn an_account_with_open_trades_is_forgotten_only_during_a_first_watch() {
    let world = World::without_broker().await;
    arrange(
        &world,
        "insert into gateways (name, account, replaced_at) values ('busy', 'a', null), ('idle', 'b', null), ('idle@c', 'c', now());
         insert into payments (order_id, gateway, trade_no) values ('o-1', 'busy', 'o-1');
         insert into watch_mode (is_first) values (false)",
    )
    .await;
    let forgotten = "select name from unnest(array['busy', 'idle', 'idle@c']) name where overdue_forget_account(name)";
    let accounts = "select concat_ws(' ', name, account) from gateways";
    assert_eq!(texts(&world, forgotten).await, ["idle", "idle@c"]);
    assert_eq!(texts(&world, accounts).await, ["busy a", "idle"]);

    arrange(&world, "update watch_mode set is_first = true").await;
    assert_eq!(texts(&world, "select overdue_forget_account('busy')").await, ["true"]);
    assert_eq!(texts(&world, accounts).await, ["busy", "idle"]);
    world.close().await;
}

#[tokio::test]
async fn a_copy_of_a_database_disowns_the_trades_of_the_named_gateway_alone() {
    let world = World::without_broker().await;
    orders_at_two_gateways(&world).await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no) values ('o-1', 'alipay', 'o-1'), ('o-2', 'alipay@c', 'o-2')",
    )
    .await;
    for gateway in ["alipay", "alipay@c", "wechat"] {
        refunds_in_each_state(&world, gateway).await;
    }
    let open = "select order_id from overdue_open_trades('wechat')
                union select order_id from payments where state = 'open'
                union select order_id from refunds where state in ('requested', 'processing')";
    world.execute("select overdue_disown_trades('alipay')").await;
    assert_eq!(
        texts(&world, open).await,
        ["bare", "bare-and-long", "open", "wechat/processing", "wechat/requested"]
    );
    world.execute("select overdue_disown_trades('wechat')").await;
    assert_eq!(texts(&world, open).await, [""; 0]);
    world.close().await;
}
