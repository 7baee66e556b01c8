//! The search finds orders by every number in Overdue's records, and never guesses between several.

use std::sync::Arc;

use database::Purpose;
use helpdesk::{Helpdesk, OrphanState, SearchGap, ShopAccess};
use tests::{DatabaseRoles, Fault, ShopService, World, found_orders, search};

use super::stage::{TestConsole, redirect_path};
use crate::remote_orders::{environment, settings};

const RECORDS: &str = "
    set local session_replication_role = replica;
    insert into orders (id, amount_minor, currency, payment_deadline)
    select unnest('{a, b, c, d, unrelated}'::text[]), 1999, 'CNY', now() + interval '1 hour';
    update orders set status = 'paid', paid_at = now(), transaction_id = 'by-shop' where id = 'd';

    insert into payments (order_id, gateway, trade_no, state, transaction_id, combined) values
        ('a', 'alipay', 'overwritten', 'closed', null, false),
        ('a', 'alipay', 'd', 'open', null, false),
        ('a', 'stripe', 'cs_1', 'paid', 'pi_1', false),
        ('b', 'wechat', 'combined:P1:S1', 'paid', 'joint', true),
        ('c', 'wechat', 'combined:P1:S2', 'paid', 'joint', true),
        ('d', 'none', 'd', 'open', null, false);
    insert into received_payments (trade_no, gateway, account, transaction_id, order_id, other_ids, decide_by) values
        ('cs_1', 'stripe', 'stripe', 'pi_1', 'a', '{ch_1}', now()),
        ('new', 'alipay', 'alipay', 'undecided', 'b', null, now()),
        ('foreign', 'alipay', 'alipay', 'just-received', 'foreign', null, now());
    insert into refunds (refund_no, order_id, trade_no, transaction_id, kind, cause, state,
                         gateway, amount_minor, currency, reason)
    select *, 'alipay', 1500, 'CNY', 'test' from (values
        ('overdue-1', 'c', 'late', 'second', 'refund', 'closed', 'requested'),
        ('unplaced-1', 'unrelated', 'unrelated', 'stray', 'unmatched', 'unknown_order', 'needs_person')) cases;
    insert into unknown_payments (transaction_id, trade_no, dismissed_at, gateway, account, day, paid_at,
                                  amount_minor, currency, is_partly_refunded, candidates)
    select *, 'alipay', 'alipay', current_date, now(), 700, 'CNY', false, '{}'
    from (values ('listed', 'listed-trade', null), ('dismissed', 'other', now()), ('second', 'late', null)) cases;

    insert into watched_orders (order_id, status, trade_no, transaction_id, other_ids)
    values ('w', 'pending', 'combined:P2:S3', 'watched', '{ch_2}'), ('typo', 'unknown', null, null, null);
    insert into watched_trades (order_id, gateway, trade_no, is_seen) values ('w', 'http', 'shop:7', true)";

pub(super) fn helpdesk(world: &World) -> Helpdesk {
    Helpdesk {
        client: world.client(1, Purpose::Shop),
        shop: ShopAccess::None,
    }
}

#[tokio::test]
async fn every_recorded_number_leads_an_operator_to_its_order() {
    let world = World::without_broker().await;
    world.execute(RECORDS).await;
    let roles = DatabaseRoles::create(&world).await;
    let helpdesk = Helpdesk {
        client: roles.client("operator", Purpose::Shop),
        shop: ShopAccess::None,
    };

    for (text, expected) in [
        ("a", "a {Id}"),
        ("d", "d {Id}, a {Trade}"),
        ("overwritten", "a {Trade}"),
        ("`ｐｉ_１\u{200b}", "a {Transaction}"),
        ("ch_1", "a {Transaction}"),
        ("P1", "b {Trade}, c {Trade}"),
        ("S2", "c {Trade}"),
        ("joint", "b {Transaction}, c {Transaction}"),
        ("by-shop", "d {Transaction}"),
        ("undecided", "b {Transaction}"),
        ("overdue-1", "c {Refund}"),
        ("second", "c {Transaction}"),
        ("w", "w {Id}"),
        ("S3", "w {Trade}"),
        ("combined:P2:S3", "w {Trade}"),
        ("shop:7", "w {Trade}"),
        ("watched", "w {Transaction}"),
        ("ch_2", "w {Transaction}"),
    ] {
        assert_eq!(found_orders(&helpdesk, text).await, expected, "{text}");
    }
    for text in ["combined", "combined:P9:S3", "7", "typo", "%", "it's", "stray"] {
        assert_eq!(found_orders(&helpdesk, text).await, "", "{text}");
    }

    roles.drop().await;
    world.close().await;
}

#[tokio::test]
async fn payments_without_an_order_are_found_with_their_state() {
    let world = World::without_broker().await;
    world.execute(RECORDS).await;
    let helpdesk = helpdesk(&world);

    for (text, expected) in [
        ("unplaced-1", &[OrphanState::NeedsOperator][..]),
        ("listed-trade", &[OrphanState::NeedsOperator]),
        ("dismissed", &[OrphanState::Resolved]),
        ("just-received", &[OrphanState::Deciding]),
        ("second", &[]),
    ] {
        let orphans = search(&helpdesk, text).await.orphans;
        let states: Vec<_> = orphans.iter().map(|payment| payment.state).collect();
        assert_eq!(states, expected, "{text}");
    }
    world.close().await;
}

#[tokio::test]
async fn an_order_service_is_searched_by_id() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    shop.add_order("order-1", 60);
    let service = shop_orders::ShopService::new(&settings(), environment(&shop)).unwrap();
    let helpdesk = Helpdesk {
        shop: ShopAccess::Service(Arc::new(service)),
        ..helpdesk(&world)
    };

    assert_eq!(found_orders(&helpdesk, "#order-1").await, "order-1 {Id}");
    assert_eq!(search(&helpdesk, "order-2").await.gaps, [SearchGap::ServiceHasOnlyIds]);

    shop.inject_fault("/orders/load", Fault::ConnectionRefused, 10);
    assert!(!search(&helpdesk, "order-1").await.is_shop_available());
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_opens_a_single_hit_and_explains_every_other_result() {
    let world = World::new().await;
    world.execute(RECORDS).await;
    let console = TestConsole::start_console_only(&world).await;

    let response = console.get("/console/orders?id=+ch_1%C2%A0").send().await.unwrap();
    assert_eq!(redirect_path(&response), "/console/orders/a");

    for (text, expected) in [
        ("d", "Several orders have this number"),
        ("joint", ">transaction ID</td>"),
        ("unrel", ">unrelated</a>"),
        ("unrelated", "stray at Alipay (15.00 CNY) belongs to no known order"),
        ("%3Cb%3E", "No recorded order, payment or refund has the number &#60;b"),
        ("a%00b", "has the number ab"),
        ("a%0Ab", "control character"),
        (&"1".repeat(300), "too long"),
        ("%E2%80%8B", "Orders by deadline"),
    ] {
        let page = console.page(&format!("/console/orders?id={text}")).await;
        assert!(page.contains(expected), "{text}: {page}");
    }

    let request = console.get("/console/orders?id=joint").header("accept-language", "zh");
    let page = request.send().await.unwrap().text().await.unwrap();
    assert!(page.contains(">交易号</td>"), "{page}");

    console.stop().await;
    world.close().await;
}

#[tokio::test]
async fn the_command_prefers_an_exact_id_and_needs_no_shop_file() {
    let world = World::without_broker().await;
    world.execute(RECORDS).await;

    for (text, id, remark) in [
        ("overdue-1", Some("c"), "warning: the shop is not read"),
        ("d", Some("d"), "also found: order a, by its trade number"),
        ("joint", None, "order c, by its transaction ID"),
        ("listed", None, "belongs to no known order"),
    ] {
        let output = world
            .run_cli(&["order", "show", text, "--json", "--shop-file", "missing.toml"])
            .await;
        let shown: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap_or_default();

        assert_eq!(shown["id"].as_str(), id, "{output:?}");
        assert_eq!(output.status.code(), Some(id.is_none().into()), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(remark), "{output:?}");
    }
    world.close().await;
}
