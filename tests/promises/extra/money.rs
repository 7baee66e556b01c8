//! Money around the close: several payments of an order, payments of orders that have ended, and words of gateways that tell too
//! little. Whatever comes in pays an order, goes back, or is on record for a person.

use std::time::Duration;

use database::Purpose;
use gateway_sim::Call::{Query, Refund};
use gateway_sim::{Mishap, State};
use order::OrderId;
use serde_json::{Value, json};
use shop::{NewOrder, Order};
use store::{GatewayEntry, PaymentOutcome};
use tests::{World, eventually, fast_gateway_command, fast_gateway_settings, gateways, simulator};
use worker::{GatewaySettings, NotificationOutcome, PipelineSettings};

use crate::money::{refund_becomes, refunds, scene, start, state, take, trade_becomes};

#[tokio::test(flavor = "multi_thread")]
async fn every_signed_word_about_money_leaves_a_row_however_little_it_tells() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = world.order_at("http", &simulator, &[]).await;
    world
        .execute("update orders set status = 'closed', closed_at = now(); update payments set state = 'closed'")
        .await;
    let id = order.id.as_str();
    let long = "9".repeat(9_000);
    let cases = [
        json!({ "trade_no": id, "state": "paid" }),
        json!({ "trade_no": id, "state": "paid", "transaction_id": "t-1" }),
        json!({ "trade_no": id, "state": "paid", "transaction_id": "t-2", "amount_minor": 1999 }),
        json!({ "trade_no": id, "state": "paid", "transaction_id": "t-3", "amount_minor": 1, "currency": "CNY" }),
        json!({ "trade_no": id, "state": "paid", "transaction_id": "t-4", "amount_minor": -5, "currency": "yuan" }),
        json!({ "trade_no": id, "state": "paid", "transaction_id": long, "amount_minor": 1999, "currency": "CNY" }),
        json!({ "trade_no": id, "state": "refunded", "transaction_id": "t-5", "amount_minor": 1999, "currency": "CNY" }),
        json!({ "trade_no": "of-nobody", "state": "paid" }),
    ];
    for (number, case) in cases.iter().enumerate() {
        for _ in 0..2 {
            let outcome = take(&world, &gateways, case.clone()).await;
            let kept = matches!(
                outcome,
                NotificationOutcome::Mismatch(..) | NotificationOutcome::UnknownOrder
            );
            assert!(kept, "{case}: {outcome:?}");
        }
        let rows = world
            .query_i64("select count(*) from refunds where state = 'needs_person'")
            .await;
        assert_eq!(rows, i64::try_from(number + 1).unwrap(), "{case}");
    }
    let said = "select count(*) from refunds where convert_from(said, 'UTF8') like '%\"state\":\"%'";
    assert_eq!(
        world.query_i64(said).await,
        i64::try_from(cases.len()).unwrap(),
        "with the gateway's own words"
    );
    let listed = world.run_cli(&["refunds", "list"]).await;
    let table = String::from_utf8_lossy(&listed.stdout).into_owned();
    assert!(
        table.contains("unknown") && table.contains("t-3") && !table.contains(&long),
        "{table}"
    );
    let listed = world.run_cli(&["refunds", "list", "--json"]).await;
    let listed: Vec<Value> = serde_json::from_slice(&listed.stdout).unwrap();
    assert!(
        listed
            .iter()
            .all(|refund| refund["said"].as_str().is_some_and(|said| said.contains("trade_no")))
    );
    let audit = world.audit_report().await;
    let found = audit
        .checks
        .iter()
        .find(|check| check.name == "refunds_arrive")
        .unwrap();
    assert_eq!(found.violations, i64::try_from(cases.len()).unwrap());
    // Once the gateway tells all of it, the money is no riddle any more.
    let whole =
        json!({ "trade_no": id, "state": "paid", "transaction_id": "t-3", "amount_minor": 1999, "currency": "CNY" });
    let outcome = take(&world, &gateways, whole).await;
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Late)
    );
    let resolved = "select count(*) from refunds where problem like '%is on record' and state = 'succeeded'";
    assert_eq!(
        world.query_i64(resolved).await,
        2,
        "the word without a number, and the one with this number"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refunds_that_are_not_possible_hold_up_no_other_and_reach_a_person() {
    let (world, simulator) = scene().await;
    let gateways = gateways(
        &simulator,
        GatewaySettings {
            attempts_max: 3,
            ..fast_gateway_settings()
        },
    );
    let never: Vec<_> = (1..=9)
        .map(|call| (Refund(call), Mishap::Error(400, "INVALID_REQUEST".to_owned())))
        .collect();
    let mut orders = Vec::new();
    for plan in [&never[..], &never[..], &never[..], &[]] {
        let order = world.order_at_gateway(&simulator, plan).await;
        world.cancel(&order.id).await.unwrap();
        assert!(simulator.ledger().pay(order.id.as_str()));
        let (headers, body) = simulator.notification(order.id.as_str());
        world
            .notifications(&gateways)
            .take("wechat", &headers, &body)
            .await
            .unwrap();
        orders.push(order);
    }
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    for order in &orders[..3] {
        refund_becomes(&world, &order.id, "needs_person").await;
    }
    refund_becomes(&world, &orders[3].id, "succeeded").await;
    assert_eq!(worker.counters().gateway_circuits_open, 0);
    // A person has made room at the gateway, and has one asked for again.
    let refund_no = crate::refunds::refund_no(&world, &orders[0].id).await;
    let again = world.run_cli(&["refunds", "retry", &refund_no]).await;
    assert_eq!(again.status.code(), Some(0), "{again:?}");
    refund_becomes(&world, &orders[0].id, "needs_person").await;
    assert_eq!(
        world
            .run_cli(&["refunds", "retry", "overdue-nothing"])
            .await
            .status
            .code(),
        Some(1)
    );
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_names_refunds_that_wait_for_long_and_settings_that_differ() {
    let world = World::new().await;
    world
        .execute(
            "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, created_at)
             values ('overdue-1', '1', 'wechat', '1', 't', 1, 'CNY', 'late', now() - interval '2 hours')",
        )
        .await;
    crate::doctor::finds(&world, "refunds", "have waited for an hour or more").await;
    let client = world.client(1, Purpose::Shop);
    let entry = GatewayEntry {
        name: "wechat".to_owned(),
        accounts: vec!["another merchant".to_owned()],
        trade_numbers: None,
        currencies: None,
    };
    store::register_gateways(&client, &[entry], None).await.unwrap();
    let simulator = simulator().await;
    let mut doctor = world.command(&["doctor"]);
    let found = doctor
        .envs(tests::wechat_environment(&simulator))
        .output()
        .await
        .unwrap();
    let found = String::from_utf8_lossy(&found.stdout).into_owned();
    assert!(found.contains("is registered for another merchant"), "{found}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_transaction_pays_two_orders_where_the_gateway_says_so_and_is_for_a_person_where_not() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let mut orders = Vec::new();
    for _ in 0..4 {
        orders.push(world.order_at("http", &simulator, &[]).await);
    }
    let paid = |order: &Order, transaction: &str, combined: bool| {
        json!({ "trade_no": order.id.as_str(), "state": "paid", "transaction_id": transaction, "amount_minor": 1999,
                "currency": "CNY", "combined": combined })
    };
    for order in &orders[..2] {
        let outcome = take(&world, &gateways, paid(order, "both", true)).await;
        assert_eq!(
            outcome,
            NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Paid)
        );
        assert_eq!(world.status(&order.id).await, "paid");
    }
    let first = take(&world, &gateways, paid(&orders[2], "one", false)).await;
    assert_eq!(
        first,
        NotificationOutcome::Credited(orders[2].id.clone(), PaymentOutcome::Paid)
    );
    for (transaction, combined) in [("one", false), ("one", true), ("both", false)] {
        let second = take(&world, &gateways, paid(&orders[3], transaction, combined)).await;
        assert_eq!(
            second,
            NotificationOutcome::Credited(orders[3].id.clone(), PaymentOutcome::Shared),
            "{transaction}"
        );
    }
    assert_eq!(world.status(&orders[3].id).await, "pending");
    assert_eq!(
        refunds(&world, &orders[3].id, "needs_person").await,
        2,
        "one for each transaction"
    );
    // Both at the same moment: the table itself refuses the second, which is looked at again.
    let (left, right) = (
        world.order_at("http", &simulator, &[]).await,
        world.order_at("http", &simulator, &[]).await,
    );
    let both = [&left, &right].map(|order| take(&world, &gateways, paid(order, "race", false)));
    let mut outcomes: Vec<PaymentOutcome> = futures_util::future::join_all(both)
        .await
        .into_iter()
        .map(|outcome| match outcome {
            NotificationOutcome::Credited(_, credited) => credited,
            other => panic!("{other:?}"),
        })
        .collect();
    outcomes.sort_by_key(|credited| format!("{credited:?}"));
    assert_eq!(outcomes, [PaymentOutcome::Paid, PaymentOutcome::Shared]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_process_closes_unasked_what_the_others_ask_about() {
    let (world, simulator) = scene().await;
    let mut command = fast_gateway_command(&world, &simulator, "worker");
    command.args(["--gateway", "wechat"]);
    let first = world.start_command(command);
    first.wait_for_log("running").await;
    first.stop().await;
    // Of neither order the database knows a payment; one of them was paid.
    let ids = ["trade-1", "trade-2"];
    for id in ids {
        let new = world.new_order(&[("tea", 1)], Duration::from_secs(3600));
        world
            .create_overdue(&NewOrder {
                id: OrderId::new(id).unwrap(),
                ..new
            })
            .await;
        simulator.ledger().open(id, 1999, "CNY");
    }
    assert!(simulator.ledger().pay(ids[0]));
    let ids = ids.map(|id| OrderId::new(id).unwrap());
    // A worker that was set up before, or elsewhere, and knows of no gateway.
    let foreign = world.amqp_client().await;
    let blind = world.start_worker();
    for id in &ids {
        foreign.publish_due(id.as_str().as_bytes()).await;
    }
    eventually("they are held", async || blind.counters().gateway_deferred >= 2).await;
    assert_eq!(
        (blind.counters().closed, world.status(&ids[0]).await.as_str()),
        (0, "pending")
    );
    blind.stop().await;
    // One that starts now is told.
    for (more, sentence) in [
        (&[][..], "no settings for that gateway"),
        (&["--gateway", "none"][..], "overdue gateway default none"),
    ] {
        let mut command = world.command(&["run", "--only", "worker"]);
        let refused = command.args(more).output().await.unwrap();
        let said = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert_eq!(refused.status.code(), Some(2), "{said}");
        assert!(said.contains(sentence), "{said}");
    }
    let mut command = fast_gateway_command(&world, &simulator, "worker");
    let refused = command
        .env("OVERDUE_WECHAT_MCHID", "1900000001")
        .output()
        .await
        .unwrap();
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(
        refused.status.code() == Some(2) && said.contains("overdue gateway forget wechat"),
        "{said}"
    );
    let mut doctor = world.command(&["doctor", "--gateway", "none"]);
    let found = String::from_utf8_lossy(&doctor.output().await.unwrap().stdout).into_owned();
    assert!(found.contains("paid at wechat"), "{found}");
    let listed = world.run_cli(&["gateway", "list"]).await;
    assert!(
        String::from_utf8_lossy(&listed.stdout).contains("merchant 1900009191"),
        "{listed:?}"
    );
    // The right settings, without a word about the default.
    let process = start(&world, &simulator, "relay,worker,sweep", &[]).await;
    world.wait_for_status(&ids[0], "paid").await;
    world.wait_for_status(&ids[1], "closed").await;
    assert_eq!(state(&simulator, ids[1].as_str()), State::Closed);
    // A cancelled order of which the store knows no payment is asked about, too.
    let cancelled = world.new_order(&[("tea", 1)], Duration::from_secs(3600));
    let id = OrderId::new("trade-cancelled").unwrap();
    let cancelled = world.create(&NewOrder { id, ..cancelled }).await.unwrap();
    simulator.ledger().open("trade-cancelled", 1999, "CNY");
    world.cancel(&cancelled.id).await.unwrap();
    trade_becomes(&simulator, "trade-cancelled", State::Closed).await;
    process.stop().await;
    for (arguments, code) in [
        (&["gateway", "default", "none"][..], 0),
        (&["gateway", "default", "http"][..], 0),
        (&["gateway", "forget", "http"][..], 0),
        (&["gateway", "forget", "none"][..], 1),
    ] {
        let output = world.run_cli(arguments).await;
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {output:?}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_denial_parks_no_order_and_to_wait_for_a_customer_is_no_failure() {
    let (world, simulator) = scene().await;
    let denied = [(Query(1), Mishap::NotExist), (Query(2), Mishap::PayBefore)];
    let mut paying: Vec<_> = (1..=8).map(|call| (Query(call), Mishap::UserPaying)).collect();
    paying.push((Query(9), Mishap::PayBefore));
    let orders = [
        world.order_at_gateway(&simulator, &denied).await,
        world.order_at_gateway(&simulator, &paying).await,
    ];
    let settings = GatewaySettings {
        attempts_max: 3,
        later_max: Duration::from_secs(3600),
        ..fast_gateway_settings()
    };
    let worker = world.start_worker_with_gateways(gateways(&simulator, settings), PipelineSettings::default());
    let foreign = world.amqp_client().await;
    for order in &orders {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
    }
    for order in &orders {
        world.wait_for_status(&order.id, "paid").await;
    }
    assert_eq!(worker.counters().parked, 0);
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn parked_messages_of_orders_that_settle_in_another_way_are_dropped_with_a_note() {
    let (world, simulator) = scene().await;
    let trouble: Vec<_> = (1..=2)
        .map(|call| (Query(call), Mishap::Error(400, "TRADE_ERROR".to_owned())))
        .collect();
    let (paid, stuck) = (
        world.order_at_gateway(&simulator, &trouble).await,
        world.order_at_gateway(&simulator, &trouble).await,
    );
    let process = start(&world, &simulator, "worker", &["--gateway-attempts-max", "2"]).await;
    let foreign = world.amqp_client().await;
    // One after the other, so that each is parked by itself.
    for (order, parked) in [(&paid, 1), (&stuck, 2)] {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
        let held = "select count(*) from parked where state = 'held'";
        eventually("it is parked", async || world.query_i64(held).await == parked).await;
    }
    // One of them is paid, as the next message finds.
    assert!(simulator.ledger().pay(paid.id.as_str()));
    foreign.publish_due(paid.id.as_str().as_bytes()).await;
    world.wait_for_status(&paid.id, "paid").await;
    let dropped = "select count(*) from parked where state = 'dropped' and changed_by = 'overdue' and note is not null";
    eventually("its message is dropped", async || world.query_i64(dropped).await == 1).await;
    assert_eq!(
        world
            .query_i64("select count(*) from parked where state = 'held'")
            .await,
        1,
        "the other stays"
    );
    let id: i64 = world.query_i64("select id from parked where state = 'dropped'").await;
    let shown = world.run_cli(&["parked", "show", &id.to_string()]).await;
    assert!(
        String::from_utf8_lossy(&shown.stdout).contains("settled in another way"),
        "{shown:?}"
    );
    process.stop().await;
    world.close().await;
}
