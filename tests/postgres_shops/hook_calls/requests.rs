//! Facts that a request gives the hook: the trades of a close, and the payer of a payment.

use connector::{HookAction, KnownTrade};
use gateway_sim::Simulator;
use serde_json::Value;
use shop_types::Trade;
use tests::{HOOK_KEY, Reply, ShopHook, World, alipay_environment, eventually, simulator, wechat_environment};

use super::fixture::{HookShop, OK};
use crate::shop::Shop;

const OPENID: &str = "oSimulatedCustomer";
const BUYER_ID: &str = "2088000000000042";

#[tokio::test]
async fn a_hook_that_leaves_an_order_with_a_new_trade_alone_has_not_failed() {
    let shop = HookShop::open(1).await;
    shop.execute("insert into attempts values (1, 'pi_1')").await;
    let worker = shop.worker(1);

    let close = worker.close(&worker.sync([1]).await);
    let (_, responder) = shop.next_request().await;
    shop.execute("insert into attempts values (1, 'pi_2')").await;
    responder.send(OK).unwrap();
    assert_eq!(close.await.unwrap(), "later");

    let known = KnownTrade {
        trade: Trade {
            gateway: "stripe".to_owned(),
            trade_no: "pi_1".to_owned(),
        },
        is_checked: false,
    };
    assert!(matches!(shop.last_action(), HookAction::Close(_, trades) if trades == [known]));

    shop.age_calls("3 minutes").await;
    assert_eq!((shop.findings().await, shop.entries().await), (vec![], vec![]));
    shop.finish().await;
}

/// Pays a trade of this amount, and then places its order. Its trade number is its ID.
async fn place_paid(shop: &Shop, gateway: &Simulator, id: u32, amount_minor: i64, details: &str) {
    gateway.ledger().open(&format!("trade_{id}"), amount_minor, "CNY");
    assert!(gateway.ledger().pay(&format!("trade_{id}")));

    let insert = format!(r#"insert into "Order" (id, details) values ({id}, '{details}')"#);
    shop.execute(&insert).await;
    shop.wait_for_row(&format!("payments where trade_no = 'trade_{id}'"))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_payer_reaches_the_hook_from_a_query_a_notification_or_an_acceptance_and_is_not_kept() {
    let shop = Shop::empty(World::new().await).await;
    let gateway = simulator().await;
    let pool = shop.world.pool.clone();
    let hook = ShopHook::start(move |request: Value| {
        let pool = pool.clone();
        async move {
            let pay = sqlx::query(r#"update "Shop"."Order" set "orderStatus" = 'PAID' where id = $1::bigint"#);
            pay.bind(request["order_id"].as_str()).execute(&pool).await.unwrap();
            Reply::status(200)
        }
    })
    .await;

    shop.edit_file(
        "minutes = 30",
        r#"minutes = "case when details ? 'due' then 0.02 else 30 end"
           cancelled = '''"orderStatus" = 'EXPIRED' '''
           trades = """select id as order_id, coalesce(details ->> 'at', 'wechat') as gateway,
                              'trade_' || id as trade_no
                       from "Shop"."Order" where id in (:orders)""""#,
    );
    shop.append_to_file(&format!("[payment]\nhook = '{}'", hook.url()));
    shop.world.skip_head_start().await;

    let mut settings = [wechat_environment(&gateway), alipay_environment(&gateway)].concat();
    settings.extend([
        ("OVERDUE_SHOP_HOOK_KEY", HOOK_KEY.to_owned()),
        ("OVERDUE_LISTEN", "127.0.0.1:0".to_owned()),
        (
            "OVERDUE_API_TOKEN",
            "a-token-that-is-long-enough-for-the-api".to_owned(),
        ),
        ("OVERDUE_LOG", "debug".to_owned()),
    ]);
    let process = shop.start(settings.clone()).await;

    place_paid(&shop, &gateway, 1, 1999, r#"{"due": 1}"#).await;
    place_paid(&shop, &gateway, 2, 1999, r#"{"due": 1, "at": "alipay"}"#).await;

    place_paid(&shop, &gateway, 3, 1999, r#"{"at": "alipay"}"#).await;
    let (headers, body) = gateway.alipay_notification("trade_3");
    let url = format!("{}/payments/alipay/notify", process.http_base().await);
    let notify = tests::http::client().post(url).headers(headers).body(body);
    assert_eq!(tests::http::deliver(notify).await.status(), 200);

    place_paid(&shop, &gateway, 4, 1000, r#"{"due": 1}"#).await;
    shop.wait_for_row("refunds where cause = 'wrong_amount'").await;
    let mut accept = shop.command(&["order", "accept-payment", "4", "--reason", "agreed"]);
    let output = accept.envs(settings).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");

    eventually("each order gets a call", async || hook.requests("pay").len() == 4).await;
    let mut requests = hook.requests("pay");
    requests.sort_by_key(|request| request["order_id"].to_string());
    let payers: Vec<_> = requests.iter().map(|request| &request["receipt"]["payer_id"]).collect();
    assert_eq!(payers, [OPENID, BUYER_ID, BUYER_ID, OPENID]);

    let tables = "select query_to_xml('table ' || quote_ident(tablename), true, false, '')::text
                  from pg_tables where schemaname = 'public'";
    let kept = shop
        .query_strings(&format!("set search_path = public; {tables}"))
        .await
        .concat()
        + &process.log_text();
    assert!(kept.contains("trade_4") && !kept.contains(OPENID) && !kept.contains(BUYER_ID));

    process.stop().await;
    shop.finish().await;
}
