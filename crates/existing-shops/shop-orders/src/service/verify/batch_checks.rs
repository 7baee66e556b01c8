//! Checks of `overdue shop verify` with many orders, or with concurrent calls. The table in `checks.rs` lists them.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{join, join_all};
use order::Deadline;
use serde_json::{Value, json};
use signed_http::conformance::expect_one_of;
use support::plural::{counted, counted_as};

use super::probes::{Probes, close, expect_released, pay, with_other_key};
use crate::service::requests::rfc3339;

/// A batch of the maximum size can be loaded and closed.
pub(super) async fn batch(probes: &Probes) -> Result<(), String> {
    let orders = probes.create_overdue("batch", 512).await?;
    orders
        .iter()
        .try_for_each(|probe| expect_one_of(&probe.id, &probe.status, &["pending"]))?;

    let items: Vec<Value> = orders.iter().map(close).collect();
    probes
        .settle(&items)
        .await?
        .iter()
        .try_for_each(|outcome| expect_one_of("outcome", outcome, &["done"]))
}

/// Invalid items do not affect the rest of their batch.
pub(super) async fn one_bad(probes: &Probes) -> Result<(), String> {
    let orders = probes.create_overdue("one-bad", 100).await?;
    let before = probes.stock().await?;

    let mut items: Vec<Value> = orders.iter().map(close).collect();
    // Two items are spoiled: one names an order that does not exist, and one has a wrong revision. The other 98 must
    // close.
    items[50]["id"] = json!(probes.id("nobody"));
    items[51]["if"]["revision"] = json!("of another time");

    let outcomes = probes.settle(&items).await?;
    for (number, outcome) in outcomes.iter().enumerate() {
        let expected = match number {
            50 => "unknown",
            51 => "changed",
            _ => "done",
        };
        expect_one_of(&format!("item {number}"), outcome, &[expected])?;
    }

    expect_released(before, probes.stock().await?, 98)
}

/// An order that occurs twice in a batch releases its stock once.
pub(super) async fn duplicate(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("duplicate").await?;
    let before = probes.stock().await?;

    let item = close(&probe);
    probes.settle(&[item.clone(), item]).await?;

    probes.expect_status(&probe, "closed").await?;
    expect_released(before, probes.stock().await?, 1)
}

/// Of many concurrent closes with different idempotency keys, exactly one succeeds.
pub(super) async fn closes_at_once(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("at-once").await?;
    let before = probes.stock().await?;
    let items: Vec<[Value; 1]> = (0..50)
        .map(|number| [with_other_key(close(&probe), &number.to_string())])
        .collect();

    let mut done = 0;
    for outcomes in join_all(items.iter().map(|items| probes.settle(items))).await {
        let outcome = outcomes?.remove(0);
        expect_one_of("outcome", &outcome, &["done", "changed", "locked", "later"])?;
        if outcome == "done" {
            done += 1;
        }
    }

    expect_released(before, probes.stock().await?, 1)?;
    if done == 1 {
        Ok(())
    } else {
        Err(format!("{} `done`", counted_as(done, "close is", "closes are")))
    }
}

/// Concurrent closes with the same idempotency key count as one.
pub(super) async fn same_close_at_once(probes: &Probes) -> Result<(), String> {
    let probe = probes.create_one("same-at-once").await?;
    let before = probes.stock().await?;
    let items = [close(&probe)];

    for outcomes in join_all((0..20).map(|_| probes.settle(&items))).await {
        // All requests have the same idempotency key, so the service must treat them as one close. The outcome
        // `changed` would show that it took a repetition for another close.
        expect_one_of("outcome", &outcomes?.remove(0), &["done", "locked", "later"])?;
    }

    retry_until_done(probes, &items).await?;
    expect_released(before, probes.stock().await?, 1)
}

/// Repeats the items until they are done. An interrupted call may lock their orders for a while.
async fn retry_until_done(probes: &Probes, items: &[Value]) -> Result<(), String> {
    let deadline = tokio::time::Instant::now() + Duration::from_secs(5);
    loop {
        let outcomes = probes.settle(items).await?;
        let busy = outcomes
            .iter()
            .any(|outcome| ["locked", "later"].contains(&outcome.as_str()));
        if !busy || tokio::time::Instant::now() > deadline {
            return outcomes
                .iter()
                .try_for_each(|outcome| expect_one_of("outcome of the repeated request", outcome, &["done"]));
        }

        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// If a close races with a payment, at most one succeeds, and the order's status matches it.
pub(super) async fn close_and_pay_at_once(probes: &Probes) -> Result<(), String> {
    for probe in probes.create_overdue("race", 20).await? {
        let to_close = [close(&probe)];
        let to_pay = [pay(&probe, &probe.id)];
        let (closed, paid) = join(probes.settle(&to_close), probes.settle(&to_pay)).await;
        let closed = closed?.remove(0);
        let paid = paid?.remove(0);
        let status = probes.reload(&probe).await?.status;

        let reported = (closed.as_str(), paid.as_str(), status.as_str());
        let is_consistent = match status.as_str() {
            "closed" => closed == "done" && ["late", "locked", "later"].contains(&paid.as_str()),
            "paid" => paid == "done" && ["changed", "locked", "later"].contains(&closed.as_str()),
            "pending" => closed != "done" && paid != "done",
            _ => false,
        };
        if !is_consistent {
            return Err(format!(
                "outcome of the close, outcome of the payment and status are {reported:?}"
            ));
        }
    }
    Ok(())
}

/// Interrupted calls leave orders and stock consistent, and can be repeated.
pub(super) async fn cut_off(probes: &Probes) -> Result<(), String> {
    let orders = probes.create_overdue("cut-off", 60).await?;
    let before = probes.stock().await?;

    let parts: Vec<Vec<Value>> = orders.chunks(20).map(|part| part.iter().map(close).collect()).collect();
    for (limit_ms, part) in (1..).zip(&parts) {
        // The time limit of 1, 2 or 3 ms closes the connection before the response arrives, each time at another point
        // of the service's work.
        let _ = tokio::time::timeout(Duration::from_millis(limit_ms), probes.settle(part)).await;
    }

    let deadline = tokio::time::Instant::now() + Duration::from_secs(5);
    loop {
        let ids: Vec<String> = orders.iter().map(|probe| probe.id.clone()).collect();
        let statuses: Vec<String> = probes.load(&ids).await?.into_iter().map(|probe| probe.status).collect();
        let closed = statuses.iter().filter(|status| *status == "closed").count();
        statuses
            .iter()
            .try_for_each(|status| expect_one_of("status", status, &["pending", "closed"]))?;

        let stock = probes.stock().await?;
        match expect_released(before, stock, i64::try_from(closed).unwrap_or(0)) {
            Ok(()) => break,
            // The stock may differ for a while, because the service may still be working on an interrupted call.
            Err(reason) if tokio::time::Instant::now() > deadline => {
                return Err(format!("{} closed; {reason}", counted_as(closed, "is", "are")));
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }

    for part in &parts {
        retry_until_done(probes, part).await?;
    }
    expect_released(before, probes.stock().await?, 60)
}

/// The pages of `/orders/overdue` are sorted by deadline, and list each overdue order once.
pub(super) async fn overdue(probes: &Probes) -> Result<(), String> {
    let limit = probes.items_max.min(50);
    let orders = probes.create_overdue("sweep", 120).await?;
    let due: BTreeSet<String> = orders.iter().map(|probe| probe.id.clone()).collect();
    let later = probes.create("sweep-later", 1, 3600).await?.remove(0);
    let before = rfc3339(probes.now());

    let mut found = BTreeSet::new();
    let mut after = Value::Null;
    let mut last: Option<Deadline> = None;
    loop {
        let mut request = json!({ "before": before, "limit": limit });
        if !after.is_null() {
            request["after"] = after;
        }

        let page = probes.post("/orders/overdue", &request).await?;
        let items = page["items"].as_array().ok_or("the response has no list `items`")?;
        if items.len() > limit {
            return Err(format!(
                "a page has {}; the limit was {limit}",
                counted(items.len(), "order")
            ));
        }

        for item in items {
            let text = |field: &str| item[field].as_str().unwrap_or_default().to_owned();
            let deadline = text("payment_deadline");
            let id = text("id");
            let deadline: Deadline = deadline
                .parse()
                .map_err(|error: order::BadDeadline| error.to_string())?;

            if last.is_some_and(|last| deadline < last) {
                return Err(format!("{id} follows an order that is due later"));
            }
            if !found.insert(id.clone()) {
                return Err(format!("{id} is on two pages"));
            }
            last = Some(deadline);
        }

        let Some(item) = items.last() else { break };
        after = json!({ "payment_deadline": item["payment_deadline"], "id": item["id"] });
    }

    if found.contains(&later.id) {
        return Err("a page contains an order that is not due".to_owned());
    }
    if let Some(missing) = due.difference(&found).next() {
        return Err(format!("{missing} is overdue, but on no page"));
    }

    // The orders are closed, so that none is left behind.
    probes
        .settle(&orders.iter().map(close).collect::<Vec<_>>())
        .await
        .map(drop)
}

/// The service accepts a report about an unpaid trade.
pub(super) async fn note(probes: &Probes) -> Result<(), String> {
    let item = json!({ "id": probes.id("note"), "gateway": "probe", "trade_no": "1", "finding": "gone" });
    probes.post("/orders/note", &json!({ "items": [item] })).await.map(drop)
}
