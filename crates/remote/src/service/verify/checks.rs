//! The checks of `overdue shop verify`. The table in `all` states the rule that each function tests. A probe is an
//! order that the service creates for a check.
//!
//! The checks use these helpers, all but the last from `probes.rs`:
//!
//! - `one` creates an overdue order.
//! - `close` and `pay` build an item for `/orders/settle`, and `keyed` gives it another idempotency key.
//! - `same` fails if an order has changed.
//! - `released` fails unless exactly this much stock has moved from reserved to available.
//! - `is` fails unless a value is among the expected ones.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::Method;
use order::Money;
use serde_json::{Value, json};
use signed::conformance::{Defect, is};

use super::probes::{AMOUNT_MINOR, CURRENCY, Probe, Probes, close, keyed, one, pay, released, same};
use super::together::{
    batch, close_and_pay_at_once, closes_at_once, cut_off, duplicate, note, one_bad, overdue, same_close_at_once,
};
use crate::backend::LoadResult;

/// A check: its name, the feature that the service must offer for it (empty for none), the future that runs it, and the
/// rule that it tests.
type Entry<'a> = (
    &'static str,
    &'static str,
    BoxFuture<'a, Result<(), String>>,
    &'static str,
);

/// Returns all checks. None begins before it is awaited.
#[rustfmt::skip]
pub(super) fn all(probes: &Probes) -> Vec<Entry<'_>> {
    vec![
        ("malformed", "", malformed(probes).boxed(), "a body that is not JSON is rejected with 400 or 422"),
        ("unknown_fields", "", unknown_fields(probes).boxed(), "unknown fields are ignored"),
        ("unknown_order", "", unknown_order(probes).boxed(),
            "an order that does not exist is `unknown`, whatever its ID"),
        ("unknown_close", "", unknown_close(probes).boxed(),
            "closing or paying an order that does not exist is `unknown`"),
        ("load", "probe", load(probes).boxed(),
            "a loaded order has the right deadline, amount and currency, and a revision"),
        ("load_twice", "probe", load_twice(probes).boxed(), "a duplicate ID in a request does no harm"),
        ("batch", "probe", batch(probes).boxed(), "512 orders are loaded, and closed, each in one response"),
        ("close", "probe", closes(probes).boxed(), "a pending order closes, and its stock is released"),
        ("close_again", "probe", close_again(probes).boxed(),
            "repeating the same close is `done`, and changes nothing"),
        ("close_other_key", "probe", close_other_key(probes).boxed(),
            "closing a closed order with another key is `changed`"),
        ("old_deadline", "probe", old_deadline(probes).boxed(),
            "a close with another deadline is `changed`, changes nothing, and leaves its key unused"),
        ("old_revision", "probe", old_revision(probes).boxed(),
            "a close with another revision is `changed`, changes nothing, and leaves its key unused"),
        ("other_status", "probe", other_status(probes).boxed(),
            "a guard with another status than the order's is `changed`"),
        ("pay", "probe", pays(probes).boxed(), "a payment makes a pending order paid, and its stock is not released"),
        ("pay_again", "probe", pay_again(probes).boxed(), "repeating the same payment is `done`, and changes nothing"),
        ("pay_same_transaction", "probe", pay_same_transaction(probes).boxed(),
            "the same transaction under another key is `done`"),
        ("pay_twice", "probe", pay_twice(probes).boxed(),
            "another transaction for a paid order is `twice`, however often it is sent"),
        ("pay_then_close", "probe", pay_then_close(probes).boxed(), "a paid order does not close: `changed`"),
        ("close_then_pay", "probe", close_then_pay(probes).boxed(),
            "a payment for a closed order is `late`, however often it is sent, and the order stays closed"),
        ("revive", "revive", revive(probes).boxed(),
            "a payment with `revive` makes a closed order paid, and takes its stock once"),
        ("late_stays_late", "revive", late_stays_late(probes).boxed(),
            "a payment that was `late` stays so, also with `revive`"),
        ("revision", "probe", revision(probes).boxed(), "the revision differs after each change"),
        ("payment_begun", "probe-payment", payment_begun(probes).boxed(),
            "an order stays open if the customer has begun to pay since it was loaded: the close is `changed`"),
        ("one_bad", "probe", one_bad(probes).boxed(), "one bad item in a batch affects no other"),
        ("duplicate", "probe", duplicate(probes).boxed(), "an order that occurs twice in a batch closes once"),
        ("closes_at_once", "probe", closes_at_once(probes).boxed(),
            "one of 50 closes of an order at the same time is `done`"),
        ("close_and_pay_at_once", "probe", close_and_pay_at_once(probes).boxed(),
            "if a close and a payment arrive at the same time, one wins, and the other gets the matching outcome"),
        ("cut_off", "probe", cut_off(probes).boxed(),
            "after an interrupted call each order is either closed with its stock released, or unchanged"),
        ("overdue", "overdue", overdue(probes).boxed(),
            "pages of overdue orders are sorted by deadline and ID, and contain each due order once, and no others"),
        ("same_close_at_once", "probe", same_close_at_once(probes).boxed(),
            "20 equal closes at the same time are all `done`, `locked` or `later`"),
        ("note", "note", note(probes).boxed(), "reports about trades at gateways are accepted"),
    ]
}

/// Seconds until the deadline of the order in `payment_begun`, which are enough to begin a payment.
const DUE_IN_S: i64 = 2;

async fn malformed(probes: &Probes) -> Result<(), String> {
    let answer = probes
        .caller
        .call(&Method::POST, "/orders/load", b"{\"ids\":[", &Defect::None)
        .await?;
    is("HTTP", &answer.status.to_string(), &["400", "422"])
}

async fn unknown_fields(probes: &Probes) -> Result<(), String> {
    let answer = probes
        .post(
            "/orders/load",
            &json!({ "ids": [], "of_a_later_version": { "a": [1] } }),
        )
        .await?;
    is("items", &answer["items"].to_string(), &["[]"])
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
        is(&probe.id, &probe.status, &["unknown"])?;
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
        .try_for_each(|outcome| is("outcome", outcome, &["unknown"]))
}

async fn load(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "load").await?;
    is("status", &probe.status, &["pending"])?;
    let answer = probes.post("/orders/load", &json!({ "ids": [probe.id] })).await?;
    let item = &answer["items"][0];
    let reported = match crate::service::answers::loaded(item.clone())? {
        LoadResult::Order(reported) if !item["revision"].is_null() => reported,
        LoadResult::Unusable(why) => return Err(why),
        _ => return Err("the order has no revision".to_owned()),
    };
    // The function `one` has created the order with a deadline a minute ago. A service may store whole seconds.
    let ago = probes.now() - reported.deadline.instant();
    if !(time::Duration::seconds(55)..time::Duration::seconds(120)).contains(&ago) {
        let why = "instead of one a minute ago; the reason may be a time zone";
        return Err(format!("the order has the deadline {} {why}", reported.deadline));
    }
    let amount = Money {
        minor: AMOUNT_MINOR,
        currency: CURRENCY.to_owned(),
    };
    is("amount", &reported.amount.to_string(), &[&amount.to_string()])
}

async fn load_twice(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "load-twice").await?;
    let answer = probes
        .post("/orders/load", &json!({ "ids": [probe.id, probe.id] }))
        .await?;
    let found = answer["items"].as_array().map_or(0, Vec::len);
    if found == 0 {
        Err("the order is missing from the response".to_owned())
    } else {
        Ok(())
    }
}

async fn closes(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "close").await?;
    let before = probes.stock().await?;
    is("outcome", &probes.settle(&[close(&probe)]).await?[0], &["done"])?;
    is("status", &probes.reload(&probe).await?.status, &["closed"])?;
    released(before, probes.stock().await?, 1)
}

async fn close_again(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "close-again").await?;
    probes.settle(&[close(&probe)]).await?;
    let (before, closed) = (probes.stock().await?, probes.reload(&probe).await?);
    is("outcome", &probes.settle(&[close(&probe)]).await?[0], &["done"])?;
    released(before, probes.stock().await?, 0)?;
    same(&closed, &probes.reload(&probe).await?)
}

async fn close_other_key(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "close-other-key").await?;
    probes.settle(&[close(&probe)]).await?;
    let before = probes.stock().await?;
    is(
        "outcome",
        &probes.settle(&[keyed(close(&probe), "another")]).await?[0],
        &["changed"],
    )?;
    released(before, probes.stock().await?, 0)
}

async fn old_deadline(probes: &Probes) -> Result<(), String> {
    guarded(probes, "old-deadline", |item| {
        item["if"]["payment_deadline"] = json!("2026-01-01T00:00:00Z")
    })
    .await
}

async fn old_revision(probes: &Probes) -> Result<(), String> {
    guarded(probes, "old-revision", |item| {
        let other = match &item["if"]["revision"] {
            Value::Number(number) => json!(number.as_i64().unwrap_or(0) - 1),
            _ => json!("another"),
        };
        item["if"]["revision"] = other;
    })
    .await
}

async fn other_status(probes: &Probes) -> Result<(), String> {
    guarded(probes, "other-status", |item| item["if"]["status"] = json!("paid")).await
}

/// Makes a close whose guard does not match, then repeats it with the same key and a matching guard.
async fn guarded(probes: &Probes, name: &str, defect: impl FnOnce(&mut Value)) -> Result<(), String> {
    let probe = one(probes, name).await?;
    let before = probes.stock().await?;
    let mut item = close(&probe);
    defect(&mut item);
    is("outcome", &probes.settle(&[item]).await?[0], &["changed"])?;
    same(&probe, &probes.reload(&probe).await?)?;
    released(before, probes.stock().await?, 0)?;
    is(
        "outcome of the same key, with a guard that holds",
        &probes.settle(&[close(&probe)]).await?[0],
        &["done"],
    )?;
    released(before, probes.stock().await?, 1)
}

async fn pays(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "pay").await?;
    let (available, reserved) = probes.stock().await?;
    is(
        "outcome",
        &probes.settle(&[pay(&probe, &probe.id)]).await?[0],
        &["done"],
    )?;
    is("status", &probes.reload(&probe).await?.status, &["paid"])?;
    let after = probes.stock().await?;
    if after == (available, reserved - 1) {
        Ok(())
    } else {
        Err(format!(
            "stock (available, reserved) was {:?} and is {after:?}",
            (available, reserved)
        ))
    }
}

async fn pay_again(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "pay-again").await?;
    probes.settle(&[pay(&probe, &probe.id)]).await?;
    let (before, paid) = (probes.stock().await?, probes.reload(&probe).await?);
    is(
        "outcome",
        &probes.settle(&[pay(&probe, &probe.id)]).await?[0],
        &["done"],
    )?;
    same(&paid, &probes.reload(&probe).await?)?;
    released(before, probes.stock().await?, 0)
}

async fn pay_same_transaction(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "pay-same").await?;
    probes.settle(&[pay(&probe, &probe.id)]).await?;
    is(
        "outcome",
        &probes.settle(&[keyed(pay(&probe, &probe.id), "another")]).await?[0],
        &["done"],
    )
}

async fn pay_twice(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "pay-twice").await?;
    probes.settle(&[pay(&probe, &probe.id)]).await?;
    for _ in 0..2 {
        is(
            "outcome",
            &probes.settle(&[pay(&probe, "another")]).await?[0],
            &["twice"],
        )?;
    }
    Ok(())
}

async fn pay_then_close(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "pay-then-close").await?;
    probes.settle(&[pay(&probe, &probe.id)]).await?;
    let before = probes.stock().await?;
    let paid = probes.reload(&probe).await?;
    // The close must fail because of the status alone, so it is sent with the old revision and with the current one.
    for item in [close(&probe), keyed(close(&paid), "another")] {
        is("outcome", &probes.settle(&[item]).await?[0], &["changed"])?;
    }
    is("status", &probes.reload(&probe).await?.status, &["paid"])?;
    released(before, probes.stock().await?, 0)
}

async fn close_then_pay(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "close-then-pay").await?;
    probes.settle(&[close(&probe)]).await?;
    let before = probes.stock().await?;
    for _ in 0..2 {
        is(
            "outcome",
            &probes.settle(&[pay(&probe, &probe.id)]).await?[0],
            &["late"],
        )?;
    }
    is("status", &probes.reload(&probe).await?.status, &["closed"])?;
    released(before, probes.stock().await?, 0)
}

async fn revive(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "revive").await?;
    probes.settle(&[close(&probe)]).await?;
    let (available, reserved) = probes.stock().await?;
    for _ in 0..2 {
        is(
            "outcome",
            &probes.settle(&[reviving(pay(&probe, &probe.id))]).await?[0],
            &["done"],
        )?;
    }
    is(
        "outcome of another payment",
        &probes.settle(&[reviving(pay(&probe, "another"))]).await?[0],
        &["twice"],
    )?;
    is("status", &probes.reload(&probe).await?.status, &["paid"])?;
    // The revived order has taken one piece from the available stock, and has reserved none.
    released((available - 1, reserved), probes.stock().await?, 0)
}

/// Overdue refunds a payment after the first `late`. Another process of Overdue may still send the same payment with
/// `revive`, and if the service accepted it, the order would be paid with refunded money.
async fn late_stays_late(probes: &Probes) -> Result<(), String> {
    let probe = one(probes, "late-stays-late").await?;
    probes.settle(&[close(&probe)]).await?;
    is(
        "outcome",
        &probes.settle(&[pay(&probe, &probe.id)]).await?[0],
        &["late"],
    )?;
    is(
        "outcome with `revive`",
        &probes.settle(&[reviving(pay(&probe, &probe.id))]).await?[0],
        &["late"],
    )?;
    is("status", &probes.reload(&probe).await?.status, &["closed"])
}

fn reviving(mut payment: Value) -> Value {
    payment["revive"] = json!(true);
    payment
}

/// Many shops store a payment in a row of its own. If they do not change the order's revision along with it, a close
/// succeeds although the customer is paying.
async fn payment_begun(probes: &Probes) -> Result<(), String> {
    // The order is created shortly before its deadline, because the payment must begin before the deadline and the
    // close must come after it.
    let probe = probes.create("payment-begun", 1, DUE_IN_S).await?.remove(0);
    let before = probes.stock().await?;
    let begun = probes
        .post(
            "/probe",
            &json!({ "items": [{ "id": probe.id, "begin_payment": true }] }),
        )
        .await?;
    is(
        "outcome of /probe",
        begun["items"][0]["outcome"].as_str().unwrap_or_default(),
        &["done"],
    )?;
    tokio::time::sleep(Duration::from_secs(DUE_IN_S.unsigned_abs())).await;
    is("outcome", &probes.settle(&[close(&probe)]).await?[0], &["changed"])?;
    is("status", &probes.reload(&probe).await?.status, &["pending"])?;
    released(before, probes.stock().await?, 0)
}

async fn revision(probes: &Probes) -> Result<(), String> {
    let all = probes.overdue("revision", 2).await?;
    probes.settle(&[close(&all[0]), pay(&all[1], &all[1].id)]).await?;
    for before in &all {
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
