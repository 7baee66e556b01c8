//! Stores the items of a report. Every write can be repeated without effect.

use database::Client;
use store::StoreError;
use store::reconciliation::{Difference, DifferenceKey, Differences, UnknownPayment, UnknownPayments};
use time::Date;

use super::entry::entry_of;
use super::results::Results;
use crate::error::ReconcileError;
use crate::inputs::Handling;
use crate::report::{Certainty, Item, ItemKind, Items};
use crate::stored_records::difference_key;

const BATCH_PAYMENTS_MAX: usize = 1000;

/// Number of failed entries after which the database is assumed to be at fault, and not single orders.
const FAILURES_MAX: usize = 10;

/// Stores differences and unknown payments, and adds the items that stay unverified to `results`.
pub(super) async fn record(
    client: &Client,
    day: Date,
    items: &mut Items,
    results: &mut Results,
    on_step: &(dyn Fn() + Sync),
) -> Result<(), ReconcileError> {
    let differences = Differences::new(client.clone());
    let unknown = UnknownPayments::new(client.clone());
    let mut batch = Vec::new();
    let mut failures = 0;

    for item in items.sorted() {
        let item = item?;
        on_step();
        tokio::task::consume_budget().await;

        if item.kind == ItemKind::UnknownPayment {
            batch.extend(unknown_payment(item, day));
        } else if let Err(error) = record_difference(&differences, day, &item, results).await {
            failures += 1;
            if failures == FAILURES_MAX {
                return Err(error.into());
            }
            results.fail(None, &format!("a difference cannot be stored: {error}"));
        }

        if batch.len() == BATCH_PAYMENTS_MAX {
            unknown.add(&batch).await?;
            batch.clear();
        }
    }

    Ok(unknown.add(&batch).await?)
}

async fn record_difference(
    differences: &Differences,
    day: Date,
    item: &Item,
    results: &mut Results,
) -> Result<(), StoreError> {
    let key = DifferenceKey {
        gateway: &item.gateway,
        trade_no: &item.trade_no,
        ..difference_key(&item.subject)
    };
    let difference = Difference { key, day };
    let gateway = Some(key.gateway);

    // A report of the payment can end such an entry without an operator, even if the order stays unpaid.
    if item.kind == ItemKind::PaidButUnpaid {
        results.compare_again(gateway);
    }

    match (item.handling, item.certainty) {
        (Some(Handling::Resolved | Handling::Refunded | Handling::Applied | Handling::Explained), _) => {}
        (Some(Handling::Open), _) => differences.remember(difference).await?,
        (Some(Handling::InProgress), _) => results.retry(gateway, "a payment is being decided or refunded"),
        (None, Certainty::Statement) => results.retry(gateway, "a difference is not confirmed by a query"),
        (None, Certainty::NotVerified) => results.retry(gateway, "a possible difference cannot be verified"),
        (None, Certainty::Confirmed) => {
            let entry = entry_of(item);
            if let Some(number) = differences.open(difference, &entry).await? {
                tracing::error!(
                    order = entry.order_id,
                    entry = number,
                    reason = entry.reason,
                    "a difference needs attention"
                );
            } else {
                results.retry(gateway, "a difference is not listed as a problem yet");
            }
        }
    }
    Ok(())
}

/// Returns `None` if the payment is handled or fully refunded.
fn unknown_payment(item: Item, day: Date) -> Option<UnknownPayment> {
    (item.handling.is_none() && item.open_minor > 0).then(|| UnknownPayment {
        day,
        account: item.account.unwrap_or_else(|| item.gateway.clone()),
        gateway: item.gateway,
        trade_no: item.trade_no,
        transaction_id: difference_key(&item.subject).reference.to_owned(),
        paid_at: item.at,
        amount_minor: item.open_minor,
        currency: item.amount.currency,
        is_partly_refunded: item.refunded_minor > 0,
        candidates: item
            .candidates
            .into_iter()
            .map(|candidate| candidate.order.id)
            .collect(),
    })
}
