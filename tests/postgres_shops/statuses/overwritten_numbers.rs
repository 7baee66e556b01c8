//! The daily reconciliation finds payments of which Overdue has seen neither the number nor the order.

use gateway_sim::State;
use tests::World;
use time::{Duration, OffsetDateTime};

use super::stage::Stage;

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_with_an_overwritten_number_is_refunded_only_when_an_operator_returns_it() {
    let stage = Stage::open(World::new().await).await;
    let day = OffsetDateTime::now_utc().date() - Duration::days(2);

    // Order 1 was paid as `pi_11`, which it no longer names. Order 2 names its payment, and `pi_99` is another shop's.
    for id in [1, 2] {
        stage.checkout(id, "CANCELLED").await;
    }
    stage
        .execute(&format!(r#"update "Order" set "placedAt" = '{day} 11:58Z'"#))
        .await;
    stage.ledger().open("pi_11", 1999, "CNY");
    stage.ledger().open("pi_99", 500, "CNY");
    for trade_no in ["pi_11", "pi_2", "pi_99"] {
        assert!(stage.ledger().pay(trade_no));
        stage
            .ledger()
            .set_paid_at(trade_no, Some(day.with_hms(12, 0, 0).unwrap().assume_utc()));
    }

    // The sweep continues after the stored day, whatever the time is now.
    let previous_day = format!(
        "insert into statement_days (day, gateway, ends_at) values (date '{day}' - 1, 'stripe', '{day} 0:00Z')"
    );
    stage.world.execute(&previous_day).await;
    let process = stage
        .start([stage.settings(), vec![("OVERDUE_RECONCILE", "on".to_owned())]].concat())
        .await;
    stage
        .wait_for_row(&format!("statement_days where day = '{day}' and not is_incomplete"))
        .await;

    let finding = format!("{day}: 2 at stripe (24.99 CNY), such as trade pi_11, which may belong to order 1");
    expect(&stage, "doctor", Err(&finding)).await;
    expect(&stage, "payments unknown --limit 1", Ok("pi_11")).await;
    expect(
        &stage,
        "payments assign pi_11 7 --reason x",
        Err("order 7 does not exist"),
    )
    .await;
    expect(&stage, "payments assign pi_11 1 --reason x", Ok("order 1 (cancelled")).await;
    expect(&stage, "payments assign pi_11 2 --reason x", Err("no unknown payment")).await;
    expect(&stage, &format!("payments dismiss {day} --reason x"), Ok(": 1")).await;

    // The review copies the orders, and workers then query their trades.
    stage
        .hurry_until("payments where trade_no = 'pi_2' and state = 'paid'")
        .await;
    expect(&stage, "audit", Err(&format!("on {day}, a difference is open"))).await;
    assert_eq!(stage.count("refunds").await, 2);
    assert_eq!(
        stage
            .count("refunds where kind = 'disputed' and state = 'needs_person'")
            .await,
        2
    );

    expect(&stage, "order check 1", Ok("not_credited")).await;
    expect(&stage, "order accept-payment 2 --reason x", Ok("left to the shop")).await;
    expect(&stage, "order return-payment 1 --reason x", Ok("will be refunded")).await;
    stage
        .hurry_until("refunds where kind = 'refund' and state = 'succeeded'")
        .await;

    assert_eq!(
        [11, 2, 99].map(|id| stage.trade_state(id)),
        [State::Refunded, State::Paid, State::Paid]
    );
    expect(
        &stage,
        "audit --grace 1h",
        Ok(&format!("stripe from {} through", day - Duration::DAY)),
    )
    .await;
    process.stop().await;
    stage.finish().await;
}

/// Asserts that a command succeeds or fails, with this text in its output.
async fn expect(stage: &Stage, command: &str, expected: Result<&str, &str>) {
    let (is_success, output) = stage.cli(&Vec::from_iter(command.split(' '))).await;

    let (Ok(text) | Err(text)) = expected;
    assert!(
        is_success == expected.is_ok() && output.contains(text),
        "{command}: {output}"
    );
}
