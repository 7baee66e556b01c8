//! The checks of `overdue shop verify`. The table in `all` states the rule that each function tests. A probe is an
//! order that the service creates for a check; `probes.rs` has the helpers.

use std::time::Duration;

use connector::OrderError;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::Method;
use order::Money;
use serde_json::{Value, json};
use signed_http::conformance::{Defect, expect_one_of};

use super::batch_checks::{
    batch, close_and_pay_at_once, closes_at_once, cut_off, duplicate, note, one_bad, overdue, same_close_at_once,
};
use super::probes::{
    AMOUNT_MINOR, CURRENCY, Probe, Probes, Stock, close, expect_released, expect_unchanged, pay, with_other_key,
};

/// A check that has not run yet.
pub(super) struct Entry<'a> {
    pub(super) name: &'static str,
    /// Feature that the service must offer for the check.
    pub(super) feature: Option<&'static str>,
    pub(super) check: BoxFuture<'a, Result<(), String>>,
    /// Rule of the contract that the check tests.
    pub(super) rule: &'static str,
}

fn entry<'a>(
    name: &'static str,
    feature: Option<&'static str>,
    check: impl Future<Output = Result<(), String>> + Send + 'a,
    rule: &'static str,
) -> Entry<'a> {
    Entry {
        name,
        feature,
        check: check.boxed(),
        rule,
    }
}

/// Returns all checks. None starts before it is awaited.
#[rustfmt::skip]
pub(super) fn all(probes: &Probes) -> Vec<Entry<'_>> {
    vec![
        entry("malformed", None, malformed(probes),
            "a body that is not JSON is rejected with 400 or 422"),
        entry("unknown_fields", None, unknown_fields(probes),
            "unknown fields are ignored"),
        entry("unknown_order", None, unknown_order(probes),
            "an order that does not exist is `unknown`, whatever its ID"),
        entry("unknown_close", None, unknown_close(probes),
            "closing or paying an order that does not exist is `unknown`"),
        entry("load", Some("probe"), load(probes),
            "a loaded order has the right deadline, amount and currency, and a revision"),
        entry("load_twice", Some("probe"), load_twice(probes),
            "a duplicate ID in a request does no harm"),
        entry("batch", Some("probe"), batch(probes),
            "512 orders are loaded, and closed, each in one response"),
        entry("close", Some("probe"), closes(probes),
            "a pending order closes, and its stock is released"),
        entry("close_again", Some("probe"), close_again(probes),
            "repeating the same close is `done`, and changes nothing"),
        entry("close_other_key", Some("probe"), close_other_key(probes),
            "closing a closed order with another key is `changed`"),
        entry("old_deadline", Some("probe"), old_deadline(probes),
            "a close with another deadline is `changed`, changes nothing, and leaves its key unused"),
        entry("old_revision", Some("probe"), old_revision(probes),
            "a close with another revision is `changed`, changes nothing, and leaves its key unused"),
        entry("other_status", Some("probe"), other_status(probes),
            "a guard with another status than the order's is `changed`"),
        entry("pay", Some("probe"), pays(probes),
            "a payment makes a pending order paid, and its stock is not released"),
        entry("pay_again", Some("probe"), pay_again(probes),
            "repeating the same payment is `done`, and changes nothing"),
        entry("pay_same_transaction", Some("probe"), pay_same_transaction(probes),
            "the same transaction under another key is `done`"),
        entry("pay_twice", Some("probe"), pay_twice(probes),
            "another transaction for a paid order is `twice`, however often it is sent"),
        entry("pay_then_close", Some("probe"), pay_then_close(probes),
            "a paid order does not close: `changed`"),
        entry("close_then_pay", Some("probe"), close_then_pay(probes),
            "a payment for a closed order is `late`, however often it is sent, and the order stays closed"),
        entry("revive", Some("revive"), revive(probes),
            "a payment with `revive` makes a closed order paid, and takes its stock once"),
        entry("late_stays_late", Some("revive"), late_stays_late(probes),
            "a payment that was `late` stays so, also with `revive`"),
        entry("revision", Some("probe"), revision(probes),
            "the revision differs after each change"),
        entry("payment_begun", Some("probe-payment"), payment_begun(probes),
            "an order stays pending if the customer has begun to pay since it was loaded: the close is `changed`"),
        entry("one_bad", Some("probe"), one_bad(probes),
            "one bad item in a batch affects no other"),
        entry("duplicate", Some("probe"), duplicate(probes),
            "an order that occurs twice in a batch closes once"),
        entry("closes_at_once", Some("probe"), closes_at_once(probes),
            "one of 50 closes of an order at the same time is `done`"),
        entry("close_and_pay_at_once", Some("probe"), close_and_pay_at_once(probes),
            "if a close and a payment arrive at the same time, one wins, and the other gets the matching outcome"),
        entry("cut_off", Some("probe"), cut_off(probes),
            "after an interrupted call each order is either closed with its stock released, or unchanged"),
        entry("overdue", Some("overdue"), overdue(probes),
            "pages of overdue orders are sorted by deadline and ID, and contain each due order once, and no others"),
        entry("same_close_at_once", Some("probe"), same_close_at_once(probes),
            "20 equal closes at the same time are all `done`, `locked` or `later`"),
        entry("note", Some("note"), note(probes),
            "reports about trades at gateways are accepted"),
    ]
}

/// Seconds until the deadline of the order in `payment_begun`, which are enough to start a payment.
const DUE_IN_S: i64 = 2;

async fn malformed(probes: &Probes) -> Result<(), String> {
    let response = probes
        .caller
        .call(&Method::POST, "/orders/load", b"{\"ids\":[", &Defect::None)
        .await?;
    expect_one_of("HTTP", &response.status.to_string(), &["400", "422"])
}

async fn unknown_fields(probes: &Probes) -> Result<(), String> {
    let request = json!({ "ids": [], "of_a_later_version": { "a": [1] } });
    let response = probes.post("/orders/load", &request).await?;
    expect_one_of("items", &response["items"].to_string(), &["[]"])
}

async fn unknown_order(probes: &Probes) -> Result<(), String> {
    let names = [
        "none",
        "#1001",
        "SO/2024/001",
        "订单-1",
        "with spaces inside",
        "it's \\ \"so\"",
        "12345678901234567890",
    ];
    let ids: Vec<String> = names.iter().map(|name| probes.id(name)).collect();

    for probe in probes.load(&ids).await? {
        expect_one_of(&probe.id, &probe.status, &["unknown"])?;
    }
    Ok(())
}

async fn unknown_close(probes: &Probes) -> Result<(), String> {
    let deadline = json!("2026-01-01T00:00:00Z");
    let probe = |name| Probe {
        id: probes.id(name),
        status: String::new(),
        payment_deadline: deadline.clone(),
        revision: json!(1),
    };

    let outcomes = probes
        .settle(&[close(&probe("no-close")), pay(&probe("no-pay"), "t")])
        .await?;
    outcomes
        .iter()
        .try_for_each(|outcome| expect_one_of("outcome", outcome, &["unknown"]))
}

async fn load(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("load").await?;
    expect_one_of("status", &probe.status, &["pending"])?;

    let response = probes.post("/orders/load", &json!({ "ids": [probe.id] })).await?;
    let item = &response["items"][0];
    let reported = match crate::service::responses::parse_loaded(item.clone()) {
        Ok(reported) if !item["revision"].is_null() => reported,
        Err(OrderError::Invalid(reason) | OrderError::Malformed(reason)) => return Err(reason),
        _ => return Err("the order has no revision".to_owned()),
    };

    // The order was created with a deadline a minute ago. A service may store whole seconds.
    let ago = probes.now() - reported.deadline.instant();
    if !(time::Duration::seconds(55)..time::Duration::seconds(120)).contains(&ago) {
        let reason = "instead of one a minute ago; the reason may be a time zone";
        return Err(format!("the order has the deadline {} {reason}", reported.deadline));
    }

    let amount = Money {
        minor: AMOUNT_MINOR,
        currency: CURRENCY.to_owned(),
    };
    expect_one_of("amount", &reported.amount.to_string(), &[&amount.to_string()])
}

async fn load_twice(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("load-twice").await?;
    let response = probes
        .post("/orders/load", &json!({ "ids": [probe.id, probe.id] }))
        .await?;

    let found = response["items"].as_array().map_or(0, Vec::len);
    if found == 0 {
        Err("the order is missing from the response".to_owned())
    } else {
        Ok(())
    }
}

async fn closes(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("close").await?;
    let before = probes.stock().await?;

    probes.expect_outcome(close(&probe), "done").await?;
    probes.expect_status(&probe, "closed").await?;
    expect_released(before, probes.stock().await?, 1)
}

async fn close_again(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("close-again").await?;
    probes.settle(&[close(&probe)]).await?;
    let before = probes.stock().await?;
    let closed = probes.reload(&probe).await?;

    probes.expect_outcome(close(&probe), "done").await?;
    expect_released(before, probes.stock().await?, 0)?;
    expect_unchanged(&closed, &probes.reload(&probe).await?)
}

async fn close_other_key(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("close-other-key").await?;
    probes.settle(&[close(&probe)]).await?;
    let before = probes.stock().await?;

    probes
        .expect_outcome(with_other_key(close(&probe), "another"), "changed")
        .await?;
    expect_released(before, probes.stock().await?, 0)
}

async fn old_deadline(probes: &Probes) -> Result<(), String> {
    close_with_stale_guard(probes, "old-deadline", |item| {
        item["if"]["payment_deadline"] = json!("2026-01-01T00:00:00Z")
    })
    .await
}

async fn old_revision(probes: &Probes) -> Result<(), String> {
    close_with_stale_guard(probes, "old-revision", |item| {
        let other = match &item["if"]["revision"] {
            Value::Number(number) => json!(number.as_i64().unwrap_or(0) - 1),
            _ => json!("another"),
        };
        item["if"]["revision"] = other;
    })
    .await
}

async fn other_status(probes: &Probes) -> Result<(), String> {
    close_with_stale_guard(probes, "other-status", |item| item["if"]["status"] = json!("paid")).await
}

/// Makes a close whose guard does not match, then repeats it with the same key and a matching guard.
async fn close_with_stale_guard(
    probes: &Probes,
    name: &str,
    change_guard: impl FnOnce(&mut Value),
) -> Result<(), String> {
    let probe = probes.create_one(name).await?;
    let before = probes.stock().await?;

    let mut item = close(&probe);
    change_guard(&mut item);
    probes.expect_outcome(item, "changed").await?;
    expect_unchanged(&probe, &probes.reload(&probe).await?)?;
    expect_released(before, probes.stock().await?, 0)?;

    expect_one_of(
        "outcome of the same key, with a guard that holds",
        &probes.settle(&[close(&probe)]).await?[0],
        &["done"],
    )?;
    expect_released(before, probes.stock().await?, 1)
}

async fn pays(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("pay").await?;
    let before = probes.stock().await?;

    probes.expect_outcome(pay(&probe, &probe.id), "done").await?;
    probes.expect_status(&probe, "paid").await?;

    let after = probes.stock().await?;
    if after.available != before.available || after.reserved != before.reserved - 1 {
        return Err(format!("stock (available, reserved) was {before} and is {after}"));
    }
    Ok(())
}

async fn pay_again(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("pay-again").await?;
    probes.settle(&[pay(&probe, &probe.id)]).await?;
    let before = probes.stock().await?;
    let paid = probes.reload(&probe).await?;

    probes.expect_outcome(pay(&probe, &probe.id), "done").await?;
    expect_unchanged(&paid, &probes.reload(&probe).await?)?;
    expect_released(before, probes.stock().await?, 0)
}

async fn pay_same_transaction(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("pay-same").await?;
    probes.settle(&[pay(&probe, &probe.id)]).await?;

    probes
        .expect_outcome(with_other_key(pay(&probe, &probe.id), "another"), "done")
        .await
}

async fn pay_twice(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("pay-twice").await?;
    probes.settle(&[pay(&probe, &probe.id)]).await?;

    for _ in 0..2 {
        probes.expect_outcome(pay(&probe, "another"), "twice").await?;
    }
    Ok(())
}

async fn pay_then_close(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("pay-then-close").await?;
    probes.settle(&[pay(&probe, &probe.id)]).await?;
    let before = probes.stock().await?;
    let paid = probes.reload(&probe).await?;

    // The close must fail because of the status alone, so it is sent with the old revision and with the current one.
    for item in [close(&probe), with_other_key(close(&paid), "another")] {
        probes.expect_outcome(item, "changed").await?;
    }

    probes.expect_status(&probe, "paid").await?;
    expect_released(before, probes.stock().await?, 0)
}

async fn close_then_pay(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("close-then-pay").await?;
    probes.settle(&[close(&probe)]).await?;
    let before = probes.stock().await?;

    for _ in 0..2 {
        probes.expect_outcome(pay(&probe, &probe.id), "late").await?;
    }

    probes.expect_status(&probe, "closed").await?;
    expect_released(before, probes.stock().await?, 0)
}

async fn revive(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("revive").await?;
    probes.settle(&[close(&probe)]).await?;
    let before = probes.stock().await?;

    for _ in 0..2 {
        probes.expect_outcome(reviving(pay(&probe, &probe.id)), "done").await?;
    }
    expect_one_of(
        "outcome of another payment",
        &probes.settle(&[reviving(pay(&probe, "another"))]).await?[0],
        &["twice"],
    )?;

    probes.expect_status(&probe, "paid").await?;
    // The revived order has taken one piece from the available stock, and has reserved none.
    let expected = Stock {
        available: before.available - 1,
        ..before
    };
    expect_released(expected, probes.stock().await?, 0)
}

/// Overdue refunds a payment after the first `late`. Another process of Overdue may still send the same payment with
/// `revive`, and if the service accepted it, the order would be paid with refunded money.
async fn late_stays_late(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("late-stays-late").await?;
    probes.settle(&[close(&probe)]).await?;

    probes.expect_outcome(pay(&probe, &probe.id), "late").await?;
    expect_one_of(
        "outcome with `revive`",
        &probes.settle(&[reviving(pay(&probe, &probe.id))]).await?[0],
        &["late"],
    )?;
    probes.expect_status(&probe, "closed").await
}

fn reviving(mut payment: Value) -> Value {
    payment["revive"] = json!(true);
    payment
}

/// Many shops store a payment in a separate row. If they do not change the order's revision along with it, a close
/// succeeds although the customer is paying.
async fn payment_begun(probes: &Probes) -> Result<(), String> {
    // The order is created shortly before its deadline, because the payment must start before the deadline and the
    // close must come after it.
    let probe = probes.create("payment-begun", 1, DUE_IN_S).await?.remove(0);
    let before = probes.stock().await?;

    let request = json!({ "items": [{ "id": probe.id, "begin_payment": true }] });
    let response = probes.post("/probe", &request).await?;
    let outcome = response["items"][0]["outcome"].as_str().unwrap_or_default();
    expect_one_of("outcome of /probe", outcome, &["done"])?;

    tokio::time::sleep(Duration::from_secs(DUE_IN_S.unsigned_abs())).await;
    probes.expect_outcome(close(&probe), "changed").await?;
    probes.expect_status(&probe, "pending").await?;
    expect_released(before, probes.stock().await?, 0)
}

async fn revision(probes: &Probes) -> Result<(), String> {
    let orders = probes.create_overdue("revision", 2).await?;
    probes
        .settle(&[close(&orders[0]), pay(&orders[1], &orders[1].id)])
        .await?;

    for before in &orders {
        let after = probes.reload(before).await?;
        if after.revision == before.revision {
            return Err(format!(
                "{} is {} but still has the same revision",
                before.id, after.status
            ));
        }
    }
    Ok(())
}
