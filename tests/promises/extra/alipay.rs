//! Alipay: its signatures, checked with code that is not the client's (`openssl`), and orders that are paid there.

use gateway_sim::Call::{Close, Query, Refund};
use gateway_sim::{Mishap, Signer, State};
use store::PaymentOutcome;
use tests::{World, eventually, fast_gateway_settings, gateways, keys, simulator};
use worker::{NotificationOutcome, PipelineSettings};

use crate::alipay::{order, untold};
use crate::wechat::NOW;

#[tokio::test(flavor = "multi_thread")]
async fn orders_at_alipay_close_when_it_says_so_and_are_paid_when_they_were() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 1_000).await;
    let worker = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    let fault = |code: &str| Mishap::Error(200, code.to_owned());
    let mut cases: Vec<(Vec<(gateway_sim::Call, Mishap)>, &str)> = vec![
        (vec![], "closed"),
        (vec![(Query(1), Mishap::PayBefore)], "paid"),
        (vec![(Query(1), Mishap::PayAfter)], "paid"),
        (vec![(Close(1), Mishap::PayAfter)], "closed"),
        (
            vec![(Close(1), Mishap::PretendToClose), (Query(2), Mishap::PayBefore)],
            "paid",
        ),
        (vec![(Query(1), Mishap::State("TRADE_SOMETHING".to_owned()))], "closed"),
    ];
    for mishap in [
        Mishap::LoseRequest,
        Mishap::LoseAnswer,
        Mishap::Html(502),
        Mishap::Empty(404),
        Mishap::Unsigned,
        Mishap::BadSignature,
        Mishap::UnknownKey,
        Mishap::OtherTrade,
        fault("ACQ.SYSTEM_ERROR"),
        fault("ACQ.SOMETHING_NEW"),
        fault("isv.app-call-limited"),
    ] {
        cases.extend([Query(1), Close(1), Query(2)].map(|call| (vec![(call, mishap.clone())], "closed")));
    }
    let mut orders = Vec::new();
    for (plan, _) in &cases {
        orders.push(order(&world, &simulator, plan).await);
    }
    let unscanned = untold(&world).await;
    let foreign = world.amqp_client().await;
    for order in orders.iter().chain([&unscanned]) {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
    }
    for ((plan, status), order) in cases.iter().zip(&orders) {
        eventually(&format!("{plan:?}: {status}"), async || {
            world.status(&order.id).await == *status
        })
        .await;
        let there = simulator.ledger().trade(order.id.as_str()).unwrap().state;
        assert_eq!(
            there,
            if *status == "paid" { State::Paid } else { State::Closed },
            "{plan:?}"
        );
    }
    world.wait_for_status(&unscanned.id, "closed").await;
    // The code can be scanned for days still.
    let open = format!(
        "select count(*) from payments where order_id = '{}' and state = 'open'",
        unscanned.id
    );
    eventually("it is not given up", async || world.query_i64(&open).await == 1).await;
    simulator.ledger().open(unscanned.id.as_str(), 1999, "CNY");
    assert!(simulator.ledger().pay(unscanned.id.as_str()));
    foreign.publish_due(unscanned.id.as_str().as_bytes()).await;
    let back = "select count(*) from refunds where state = 'succeeded'";
    eventually("the late payment is back", async || world.query_i64(back).await == 1).await;
    assert_eq!(
        (worker.counters().parked, worker.counters().gateway_circuits_open),
        (0, 0)
    );
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn alipay_notifies_and_refunds_once_whatever_is_lost() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 1_000).await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let (paid, late) = (
        order(&world, &simulator, &[]).await,
        order(
            &world,
            &simulator,
            &[(Refund(1), Mishap::LoseAnswer), (Refund(2), Mishap::NotEnough)],
        )
        .await,
    );
    world.cancel(&late.id).await.unwrap();
    for order in [&paid, &late] {
        assert!(simulator.ledger().pay(order.id.as_str()));
    }
    for (order, credited) in [(&paid, PaymentOutcome::Paid), (&late, PaymentOutcome::Late)] {
        let (headers, body) = simulator.alipay_notification(order.id.as_str());
        let taken = world
            .notifications(&gateways)
            .take("alipay", &headers, &body)
            .await
            .unwrap();
        assert_eq!(taken, NotificationOutcome::Credited(order.id.clone(), credited));
    }
    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    let back = "select count(*) from refunds where state = 'succeeded'";
    eventually("the late payment is back", async || world.query_i64(back).await == 1).await;
    assert_eq!(simulator.ledger().refunds().len(), 1);
    // What it tells of a refund that we made needs nobody.
    let (headers, body) = simulator.alipay_notification(late.id.as_str());
    let taken = world
        .notifications(&gateways)
        .take("alipay", &headers, &body)
        .await
        .unwrap();
    assert_eq!(taken, NotificationOutcome::Nothing);
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_of_alipay_that_cannot_be_used_are_refused_with_a_sentence() {
    let world = World::new().await;
    let key = keys().await.merchant_key_file().display().to_string();
    let public = keys().await.public_key_file(Signer::PublicKey).display().to_string();
    let cases: [(&[&str], &str); 5] = [
        (&["--gateway", "alipay"], "settings of that gateway are not given"),
        (&["--alipay-app-id", "2021"], "OVERDUE_ALIPAY_PRIVATE_KEY_FILE"),
        (
            &[
                "--alipay-app-id",
                "2021",
                "--alipay-private-key-file",
                "/nowhere",
                "--alipay-public-key-file",
                &public,
            ],
            "/nowhere",
        ),
        (
            &[
                "--alipay-app-id",
                "2021",
                "--alipay-private-key-file",
                &public,
                "--alipay-public-key-file",
                &public,
            ],
            "PKCS#8",
        ),
        (
            &[
                "--alipay-app-id",
                "2021",
                "--alipay-private-key-file",
                &key,
                "--alipay-public-key-file",
                &key,
            ],
            "PUBLIC KEY",
        ),
    ];
    for (arguments, sentence) in cases {
        let refused = world.run_cli(&[&["run"], arguments].concat()).await;
        let error = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert_eq!(refused.status.code(), Some(2), "{arguments:?}: {error}");
        assert!(error.contains(sentence), "{arguments:?}: {error}");
    }
    let odd = world
        .run_cli(&[
            "order",
            "create",
            "A-1",
            "--item",
            "tea=1",
            "--amount-minor",
            "1",
            "--gateway",
            "alipay",
        ])
        .await;
    assert!(
        String::from_utf8_lossy(&odd.stderr).contains("Alipay's trade numbers"),
        "{odd:?}"
    );
    assert!(NOW.unix_timestamp() > 0);
    world.close().await;
}
