//! `overdue shop compare` waits for the shop to close an order, and compares the changes with those of the shop file.
//! These tests simulate the shop's close with SQL.

mod command;
mod included_shops;
mod interference;
mod payments;
mod rows;
mod test_hook;

use std::time::Duration;

use connector::{CompareRequest, CompareSubject, Comparison, Connector, RowChange};
use order::OrderId;
use tests::World;
use tokio::sync::Notify;

use crate::shop::Shop;
use crate::small_shop::{ITEMS, RESTOCK, step};
use crate::support::orders::id;

/// The small shop's own close of order 9.
const OWN_CLOSE: &str = "update skus set stock = stock + 2 where id = 1; update orders set status = 2 where id = 9";

/// Opens the small shop with a file that matches `OWN_CLOSE`.
async fn open_small_shop(world: &World) -> Shop {
    let shop = Shop::open_small(world).await;
    shop.set_steps(&step(ITEMS, &[RESTOCK]));
    shop
}

/// Runs a comparison, and `own_close` as soon as it waits. `own_close` receives a signal for each further poll.
async fn compare_with(connector: &dyn Connector, ids: &[OrderId], own_close: impl AsyncFnOnce(&Notify)) -> Comparison {
    compare_subject(CompareSubject::Close, connector, ids, own_close).await
}

pub(crate) async fn compare_subject(
    subject: CompareSubject,
    connector: &dyn Connector,
    ids: &[OrderId],
    as_shop: impl AsyncFnOnce(&Notify),
) -> Comparison {
    let polled = Notify::new();
    let on_wait = |_: &[OrderId], _| polled.notify_one();
    let request = CompareRequest {
        subject,
        ids,
        timeout: Duration::from_mins(1),
        grace: Duration::ZERO,
        on_wait: &on_wait,
    };

    // This future never completes, so `select!` always returns the comparison.
    let shop = async {
        polled.notified().await;
        as_shop(&polled).await;
        std::future::pending().await
    };
    tokio::select! {
        comparison = connector.compare(request) => comparison.unwrap(),
        never = shop => never,
    }
}

/// Compares order 9 of the small shop, which closes it with these statements in one transaction.
async fn compare(shop: &Shop, statements: &str) -> Comparison {
    compare_with(&*shop.connector(), &[id("9")], async |_| commit(shop, statements).await).await
}

async fn commit(shop: &Shop, statements: &str) {
    shop.execute(&format!("begin; {statements}; commit")).await;
}

/// Returns a line such as `skus.stock 100 -> 102` per changed column.
fn describe_changes(rows: &[RowChange]) -> Vec<String> {
    let mut lines = Vec::new();
    for row in rows {
        for change in &row.columns {
            lines.push(format!("{}.{} {}", row.table, change.column, row.describe(change)));
        }
    }
    lines
}

/// Returns the findings that the comparison could not verify, one per line.
fn not_verified(comparison: &Comparison) -> String {
    comparison
        .evidence
        .not_verified
        .iter()
        .map(|finding| format!("{finding}\n"))
        .collect()
}
