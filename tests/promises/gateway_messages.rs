//! What payment gateways really send: refusals that nobody signed, combined payments, several applications of one merchant, other
//! encodings, notifications that come too early.

use std::sync::Arc;
use std::time::Duration;

use database::Purpose;
use gateway_sim::Call::{self, Close, Query};
use gateway_sim::{
    ALIPAY_APP_ID, APPID, MCHID, MINI_PROGRAM_APPID as MINI_PROGRAM, Mishap, PUBLIC_KEY_ID, Signer, Simulator, State,
};
use http::Response;
use order::{OrderId, TradeState};
use payment::{
    Alipay, AlipaySettings, GatewayFault, Language, Notification, PaymentGateway, V3Credentials, WeChatPay,
    WeChatSettings,
};
use shop::{NewOrder, OrderError};
use signed::Environment;
use store::{PaymentOutcome, StoreError};
use tests::{
    World, alipay_settings, eventually, fast_gateway_settings, gateways, simulator, v3_credentials, wechat,
    wechat_environment, wechat_settings,
};
use worker::{NotificationError, NotificationOutcome, PipelineSettings};

use crate::money::{refund_becomes, refunds, scene, start, state, trade_becomes};
use crate::wechat::{FixedClock, FixedNonce, NOW, Scripted};

fn environment() -> Environment {
    Environment::system(Duration::from_secs(2)).unwrap()
}

/// Lets each of these go wrong with the next query, and asks.
async fn asked(
    simulator: &Simulator,
    client: &dyn PaymentGateway,
    number: u32,
    mishaps: &[Mishap],
) -> Result<TradeState, GatewayFault> {
    for mishap in mishaps {
        simulator.ledger().plan("trade_1", Query(number), mishap.clone());
    }
    client.query("trade_1").await.map(|trade| trade.state)
}

#[tokio::test]
async fn no_such_trade_counts_only_if_the_gateway_has_signed_it() {
    for gateway in ["wechat", "alipay"] {
        let simulator = simulator().await;
        simulator.ledger().open("trade_1", 1999, "CNY");
        let client: Arc<dyn PaymentGateway> = match gateway {
            "wechat" => Arc::new(wechat(&simulator)),
            _ => Arc::new(Alipay::new(&alipay_settings(&simulator), environment())),
        };
        assert_eq!(
            asked(&simulator, &*client, 1, &[Mishap::NotExist]).await,
            Ok(TradeState::NotFound),
            "{gateway}"
        );
        for (number, lie) in (2..).zip([Mishap::Unsigned, Mishap::BadSignature, Mishap::UnknownKey]) {
            let answer = asked(&simulator, &*client, number, &[Mishap::NotExist, lie.clone()]).await;
            let is_unknown = matches!(answer, Err(GatewayFault::Rejected { .. } | GatewayFault::Protocol(_)));
            assert!(is_unknown, "{gateway}, {lie:?}: {answer:?}");
        }
        assert_eq!(
            asked(&simulator, &*client, 5, &[]).await,
            Ok(TradeState::NotPaid),
            "{gateway}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_not_closed_by_what_a_proxy_says() {
    let (world, simulator) = scene().await;
    let lies: Vec<(Call, Mishap)> = (1..=6)
        .flat_map(|call| [(Query(call), Mishap::NotExist), (Query(call), Mishap::Unsigned)])
        .collect();
    let order = world.order_without_trade("wechat").await;
    simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    for (call, lie) in lies {
        simulator.ledger().plan(order.id.as_str(), call, lie);
    }
    assert!(simulator.ledger().pay(order.id.as_str()));
    let worker = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    world.wait_for_status(&order.id, "paid").await;
    worker.stop().await;
    world.close().await;
}

/// An order whose trade is part of a combined payment.
async fn combined_order(world: &World, simulator: &Simulator, combined: &str) -> (OrderId, String) {
    let id = world.create_order("tea", Duration::from_secs(3600)).await.id;
    let trade_no = format!(
        "combined:{combined}:sub-{}",
        &id.as_str()[id.as_str().len().saturating_sub(20)..]
    );
    let mut connection = world.connection().await;
    shop::begin_prepay(&mut connection, &id, "wechat", Some(&trade_no))
        .await
        .unwrap();
    simulator.ledger().open(&trade_no, 1999, "CNY");
    shop::prepay_created(&mut connection, &id, "wechat", Some(&trade_no))
        .await
        .unwrap();
    (id, trade_no)
}

#[tokio::test(flavor = "multi_thread")]
async fn combined_payments_are_queried_closed_and_credited_to_each_order() {
    let (world, simulator) = scene().await;
    let (paid, trade) = combined_order(&world, &simulator, "P-0001").await;
    let (with, _) = combined_order(&world, &simulator, "P-0001").await;
    let (unpaid, left) = combined_order(&world, &simulator, "P-0002").await;
    let (notified, notified_trade) = combined_order(&world, &simulator, "P-0003").await;
    let (with_notified, _) = combined_order(&world, &simulator, "P-0003").await;
    assert!(simulator.ledger().pay(&trade) && simulator.ledger().pay(&notified_trade));
    let gateways = gateways(&simulator, fast_gateway_settings());
    let (headers, body) = simulator.notification(&notified_trade);
    let taken = world
        .notifications(&gateways)
        .take("wechat", &headers, &body)
        .await
        .unwrap();
    assert!(
        matches!(taken, NotificationOutcome::Credited(_, PaymentOutcome::Paid)),
        "{taken:?}"
    );
    for order in [&notified, &with_notified] {
        assert_eq!(world.status(order).await, "paid", "one notification for both");
    }
    world
        .execute("update orders set payment_deadline = now() where status = 'pending'")
        .await;
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    let foreign = world.amqp_client().await;
    for order in [&paid, &with, &unpaid] {
        foreign.publish_due(order.as_str().as_bytes()).await;
    }
    world.wait_for_status(&paid, "paid").await;
    world.wait_for_status(&with, "paid").await;
    world.wait_for_status(&unpaid, "closed").await;
    assert_eq!(state(&simulator, &left), State::Closed);
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trades_of_each_application_of_the_merchant_are_its_own() {
    let simulator = simulator().await;
    simulator.ledger().open("trade_1", 1999, "CNY");
    simulator.ledger().set_application("trade_1", MINI_PROGRAM);
    assert!(simulator.ledger().pay("trade_1"));
    let with = |appid: &str| {
        WeChatPay::new(
            WeChatSettings {
                appid: appid.to_owned(),
                ..wechat_settings(&simulator)
            },
            environment(),
        )
        .unwrap()
    };
    assert!(
        with(APPID)
            .query("trade_1")
            .await
            .unwrap()
            .discrepancy
            .unwrap()
            .contains(MINI_PROGRAM)
    );
    for list in [
        format!("{APPID},{MINI_PROGRAM}"),
        format!(" {MINI_PROGRAM} , {APPID},"),
        format!("{APPID}，{MINI_PROGRAM}"),
    ] {
        assert_eq!(with(&list).query("trade_1").await.unwrap().discrepancy, None, "{list}");
    }
    // The same for Alipay's notifications.
    simulator.ledger().set_application("trade_1", "2021000000000002");
    let discrepancy = async |app_id: &str| {
        let settings = AlipaySettings {
            app_id: app_id.to_owned(),
            ..alipay_settings(&simulator)
        };
        let (headers, body) = simulator.alipay_notification("trade_1");
        let client = Alipay::new(&settings, environment());
        let Notification::Trade { trade, .. } = client.parse_notification(&headers, &body).await.unwrap() else {
            panic!("it is about a trade")
        };
        trade.discrepancy
    };
    assert!(discrepancy(ALIPAY_APP_ID).await.is_some());
    assert_eq!(discrepancy(&format!("{ALIPAY_APP_ID},2021000000000002")).await, None);
}

/// A database of today has one application on record, and processes of today start with that one.
#[tokio::test(flavor = "multi_thread")]
async fn a_registered_application_stays_valid_beside_others() {
    let world = World::new().await;
    let simulator = simulator().await;
    let client = world.client(1, Purpose::Shop);
    world
        .execute(&format!(
            "insert into gateways (name, account) values ('wechat', 'merchant {MCHID}, application {APPID}')"
        ))
        .await;
    let account = "select count(*) from gateways where account like '%, application wxd678efh567hg6787'";
    for (appid, fits) in [
        (format!("{MINI_PROGRAM},{APPID}"), true),
        (APPID.to_owned(), true),
        (MINI_PROGRAM.to_owned(), false),
    ] {
        let mut command = world.command(&["run", "--only", "worker"]);
        command
            .envs(wechat_environment(&simulator))
            .env("OVERDUE_WECHAT_APPID", &appid);
        if fits {
            let mut process = world.start_command(command);
            process.wait_for_log("running").await;
            process.terminate().await;
            assert!(process.wait_for_exit().await.success(), "{appid}");
        } else {
            let output = command.output().await.unwrap();
            assert_eq!(output.status.code(), Some(2), "{output:?}");
        }
        assert_eq!(
            world.query_i64(account).await,
            1,
            "processes of the release before start as well: {appid}"
        );
    }
    assert_eq!(store::registered_gateways(&client).await.unwrap().len(), 1);
    world.close().await;
}

#[tokio::test]
async fn notifications_in_gbk_are_verified_and_read() {
    let simulator = simulator().await;
    simulator.ledger().open("trade_1", 1999, "CNY");
    assert!(simulator.ledger().pay("trade_1"));
    let client = Alipay::new(&alipay_settings(&simulator), environment());
    let (headers, body) = simulator.alipay_notification_in_gbk("trade_1");
    assert!(body.windows(6).any(|bytes| bytes == b"%B2%E8"), "the subject is in GBK");
    let Notification::Trade { trade_no, trade } = client.parse_notification(&headers, &body).await.unwrap() else {
        panic!("it is about a trade")
    };
    assert_eq!((trade_no.as_str(), trade.state), ("trade_1", TradeState::Paid));
    let forged: Vec<u8> = String::from_utf8(body)
        .unwrap()
        .replace("19%2E99", "1%2E99")
        .into_bytes();
    assert!(client.parse_notification(&headers, &forged).await.is_err());
}

#[tokio::test]
async fn a_merchant_without_certificates_is_told_to_set_the_public_key() {
    let simulator = simulator().await;
    simulator.ledger().open("trade_1", 1999, "CNY");
    let v3 = Some(V3Credentials {
        keys: Vec::new(),
        ..v3_credentials(&simulator)
    });
    let settings = WeChatSettings {
        v3,
        ..wechat_settings(&simulator)
    };
    let client = WeChatPay::new(settings, environment()).unwrap();
    simulator.sign_with(Signer::PublicKey);
    let fault = client.query("trade_1").await.unwrap_err().to_string();
    assert!(
        fault.contains(PUBLIC_KEY_ID) && fault.contains("OVERDUE_WECHAT_PUBLIC_KEY_FILE"),
        "{fault}"
    );
    // The same where an answer names a certificate.
    simulator.ledger().plan("trade_1", Query(2), Mishap::UnknownKey);
    let fault = client.query("trade_1").await.unwrap_err();
    assert!(
        matches!(&fault, GatewayFault::Misconfigured(why) if why.contains("OVERDUE_WECHAT_PUBLIC_KEY_ID")),
        "{fault:?}"
    );
}

#[tokio::test]
async fn a_clock_that_is_off_is_named() {
    let transport = Arc::<Scripted>::default();
    let environment = Environment {
        transport: transport.clone(),
        clock: Arc::new(FixedClock),
        nonce: Arc::new(FixedNonce),
    };
    let client = WeChatPay::new(wechat_settings(&simulator().await), environment).unwrap();
    for (ahead_s, words) in [(600, "s ahead of"), (-600, "s behind"), (30, "")] {
        let date = *NOW - Duration::from_secs(0) - time::Duration::seconds(ahead_s);
        let date = date
            .format(&time::format_description::well_known::Rfc2822)
            .unwrap()
            .replace("+0000", "GMT");
        let refusal = Response::builder().status(401).header("Date", date);
        let refusal = refusal
            .body(br#"{"code":"SIGN_ERROR","message":"x"}"#.to_vec())
            .unwrap();
        *transport.answer.lock().unwrap() = Some(refusal);
        let fault = client.query("trade_1").await.unwrap_err();
        assert!(matches!(&fault, GatewayFault::Unauthenticated(_)), "{fault:?}");
        assert_eq!(fault.to_string().contains("clock"), !words.is_empty(), "{fault}");
        assert!(fault.to_string().contains(words), "{fault}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_currency_that_the_gateway_does_not_take_is_refused_where_the_payment_begins() {
    let (world, simulator) = scene().await;
    let client = world.client(1, Purpose::Shop);
    let entries = gateways(&simulator, fast_gateway_settings()).entries();
    let new = |gateway: Option<&str>, currency: &str| {
        let new = world.new_order(&[("tea", 1)], Duration::from_secs(3600));
        let id = OrderId::new(&uuid::Uuid::now_v7().simple().to_string()).unwrap();
        NewOrder {
            id,
            gateway: gateway.map(str::to_owned),
            currency: currency.to_owned(),
            ..new
        }
    };
    assert_eq!(
        store::register_gateways(&client, &entries, Some("alipay"))
            .await
            .unwrap(),
        []
    );
    let refused = world.create(&new(Some("alipay"), "USD")).await;
    assert!(
        matches!(&refused, Err(OrderError::BadCurrency(why)) if why.contains("USD")),
        "{refused:?}"
    );
    let at_default = world.create(&new(None, "USD")).await.unwrap_err().to_string();
    assert!(at_default.contains("does not accept USD"), "{at_default}");
    for (gateway, currency) in [
        (Some("alipay"), "CNY"),
        (None, "CNY"),
        (Some("http"), "USD"),
        (Some("none"), "EUR"),
    ] {
        world.create(&new(gateway, currency)).await.unwrap();
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_that_is_faster_than_the_commit_comes_again() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let notifications = world.notifications(&gateways);
    let id = "order-842317";
    simulator.ledger().open(id, 1999, "CNY");
    assert!(simulator.ledger().pay(id));
    let take = async || {
        let (headers, body) = simulator.notification(id);
        loop {
            match notifications.take("wechat", &headers, &body).await {
                Err(NotificationError::Store(StoreError::Busy(_))) => {}
                taken => return taken,
            }
        }
    };
    let mut shop = world.pool.begin().await.unwrap();
    let insert = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline) values ('{id}', 1999, 'CNY', now() + interval '1 hour');
         insert into payments (order_id, gateway) values ('{id}', 'wechat')"
    );
    sqlx::raw_sql(sqlx::AssertSqlSafe(insert))
        .execute(&mut *shop)
        .await
        .unwrap();
    let early = take().await;
    assert!(matches!(early, Err(NotificationError::NotSeenYet(_))), "{early:?}");
    assert_eq!(
        world.query_i64("select count(*) from refunds").await,
        0,
        "nobody is called"
    );
    shop.commit().await.unwrap();
    let taken = take().await.unwrap();
    assert_eq!(
        taken,
        NotificationOutcome::Credited(OrderId::new(id).unwrap(), PaymentOutcome::Paid)
    );
    // No order comes any more: a person must see the money.
    simulator.ledger().open("order-unknown", 1999, "CNY");
    assert!(simulator.ledger().pay("order-unknown"));
    let long_ago = time::OffsetDateTime::now_utc() - Duration::from_mins(11);
    simulator.ledger().set_paid_at("order-unknown", Some(long_ago));
    let (headers, body) = simulator.notification("order-unknown");
    assert_eq!(
        notifications.take("wechat", &headers, &body).await.unwrap(),
        NotificationOutcome::UnknownOrder
    );
    assert_eq!(
        world
            .query_i64("select count(*) from refunds where state = 'needs_person'")
            .await,
        1
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn customers_read_a_short_reason_in_their_language_and_no_number() {
    let (world, simulator) = scene().await;
    let order = world
        .order_at_gateway(&simulator, &[(Close(1), Mishap::PayBefore)])
        .await;
    world.cancel(&order.id).await.unwrap();
    let worker = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    refund_becomes(&world, &order.id, "succeeded").await;
    let refund = simulator.ledger().refunds().into_values().next().unwrap();
    assert_eq!(refund.reason, "订单退款");
    worker.stop().await;
    let settings = WeChatSettings {
        refund_language: Language::English,
        ..wechat_settings(&simulator)
    };
    let language = WeChatPay::new(settings, environment())
        .unwrap()
        .customers_language()
        .unwrap();
    assert_eq!(language.refund_reason(), "Refund of your payment");
    for language in [Language::Chinese, Language::English] {
        assert!(language.refund_reason().len() <= 80, "WeChat Pay takes no more");
    }
    world.close().await;
}

/// The customer pays in two tabs, at two gateways, and the shop marks the order as paid without saying by which payment.
#[tokio::test(flavor = "multi_thread")]
async fn payments_made_after_an_order_was_marked_without_a_number_go_back() {
    let (world, simulator) = scene().await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    let mut connection = world.connection().await;
    for (gateway, trade_no) in [("wechat", "tab-one"), ("alipay", "tab_two"), ("wechat", "tab-three")] {
        shop::begin_prepay(&mut connection, &order.id, gateway, Some(trade_no))
            .await
            .unwrap();
        simulator.ledger().open(trade_no, 1999, "CNY");
        assert!(simulator.ledger().pay(trade_no));
    }
    drop(connection);
    world.pay(&order.id, None).await.unwrap();
    for trade_no in ["tab-one", "tab_two"] {
        simulator
            .ledger()
            .set_paid_at(trade_no, Some(time::OffsetDateTime::now_utc() + Duration::from_mins(1)));
    }
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    eventually("two of three are back", async || {
        refunds(&world, &order.id, "succeeded").await == 2
    })
    .await;
    process.stop().await;
    world.assert_audit_clean().await;
    // Whoever kept both, the audit counts them.
    world
        .execute("update refunds set transaction_id = 'another' where ctid = (select min(ctid) from refunds)")
        .await;
    let audit = world.audit_report().await;
    let found = audit
        .checks
        .iter()
        .find(|check| check.name == "one_payment_kept")
        .unwrap();
    assert_eq!(
        (found.violations, found.examples.as_slice()),
        (1, [order.id.to_string()].as_slice())
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_trade_of_an_order_that_is_free_now_is_closed_and_its_money_is_on_record() {
    let (world, simulator) = scene().await;
    let (paid, unpaid) = (
        world.order_at_gateway(&simulator, &[]).await,
        world.order_at_gateway(&simulator, &[]).await,
    );
    world.execute("update orders set amount_minor = 0").await;
    assert!(simulator.ledger().pay(paid.id.as_str()));
    let worker = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    let foreign = world.amqp_client().await;
    for order in [&paid, &unpaid] {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
    }
    refund_becomes(&world, &paid.id, "needs_person").await;
    trade_becomes(&simulator, unpaid.id.as_str(), State::Closed).await;
    let mut reasons: Vec<String> = foreign
        .take_parked(2)
        .await
        .iter()
        .map(|parked| parked.reason().to_owned())
        .collect();
    reasons.sort();
    assert_eq!(reasons, ["nothing_to_pay", "payment_mismatch"]);
    assert_eq!(world.status(&unpaid.id).await, "pending", "its customer owes nothing");
    // As the advice says, although its deadline has passed.
    world.pay(&unpaid.id, None).await.unwrap();
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_trade_of_a_deleted_order_is_closed_and_its_money_is_on_record() {
    let (world, simulator) = scene().await;
    let client = world.client(1, Purpose::Shop);
    let entries = gateways(&simulator, fast_gateway_settings()).entries();
    assert_eq!(
        store::register_gateways(&client, &entries, Some("wechat"))
            .await
            .unwrap(),
        []
    );
    let (paid, unpaid) = (
        world.order_at_gateway(&simulator, &[]).await,
        world.order_at_gateway(&simulator, &[]).await,
    );
    // Paid at the default gateway, of which no row says anything.
    let unnamed = world.order_without_trade("wechat").await;
    simulator.ledger().open(unnamed.id.as_str(), 1999, "CNY");
    world
        .execute(&format!("delete from payments where order_id = '{}'", unnamed.id))
        .await;
    for order in [&paid, &unnamed] {
        assert!(simulator.ledger().pay(order.id.as_str()));
    }
    // One that was first to be paid at no gateway.
    world
        .execute(&format!(
            "insert into payments (order_id, gateway, state) values ('{}', 'none', 'closed')",
            paid.id
        ))
        .await;
    world.execute("delete from order_items; delete from orders").await;
    // Nobody waits here until it is certain that no commit is to come.
    world
        .execute("update payments set created_at = created_at - interval '1 minute'")
        .await;
    let process = start(&world, &simulator, "worker,sweep", &[]).await;
    for order in [&paid, &unnamed] {
        refund_becomes(&world, &order.id, "needs_person").await;
    }
    trade_becomes(&simulator, unpaid.id.as_str(), State::Closed).await;
    eventually("no payment is left open", async || {
        world
            .query_i64("select count(*) from payments where state = 'open'")
            .await
            == 0
    })
    .await;
    process.stop().await;
    world.close().await;
}
