//! Part of the dry run's report that shows for a few orders how a close would change the stock, without changing it.

use connector::{ColumnChange, Connector, RowChange, RowChangeKind};
use database::Client;
use order::OrderId;
use serde::Serialize;
use store::StoreError;
use support::finding::{Code, Finding};

use crate::OrderReader;
use crate::stock_changes::{SampledItem, StockProblem};

/// Changes that the closes of some orders would make.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StockSample {
    /// The changes, by order. The list is empty if the orders have no items.
    Changes(Vec<SampledChange>),
    /// There is no order to try, or the tried ones would stay open.
    NoOrders,
    /// The shop's service changes the stock, so Overdue cannot see it.
    InService,
    /// The shop's hook changes the stock, and a dry run sends it no order.
    InHook,
    /// No close could be tried. The reason is among the findings of the report.
    Failed,
}

/// Change of one value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SampledChange {
    /// ID of the order, or several IDs if the orders have a common trade.
    pub order: String,
    /// Table and key of the row.
    pub row: String,
    /// Name of the column.
    pub column: String,
    /// Values before and after, such as `4 -> 2`, or the difference if the shop has ended the order, such as `+2`.
    pub change: String,
}

/// Number of orders in PostgreSQL that are sampled.
const ORDERS_MAX: u32 = 5;

/// Returns the sample, and the problems that it has revealed. `tables` is the shop's database, if that has the orders.
pub(super) async fn take(
    reader: &OrderReader,
    tables: Option<&dyn Connector>,
    pending: &[OrderId],
) -> (StockSample, Vec<Finding>) {
    let has_pending = !pending.is_empty();
    let result = match tables {
        // The orders are in the shop's database, where a trial close needs a pending order.
        Some(tables) if has_pending => sample_shop_tables(reader.client(), tables, pending).await,
        Some(tables) if tables.profile().close_hook.is_some() => Ok((StockSample::InHook, Vec::new())),
        Some(_) => Ok((StockSample::NoOrders, Vec::new())),

        // The orders are in Overdue's database.
        None if reader.is_local() => sample_postgres(reader.client(), has_pending)
            .await
            .map_err(|error| error.to_string()),

        // The orders are in the shop's service.
        None => Ok((StockSample::InService, Vec::new())),
    };

    result.unwrap_or_else(|error| {
        let advice = "run this command as a user who may read the items and the stock";
        let finding = Finding::new(
            Code::CheckFailed,
            "stock",
            format!("cannot be sampled: {error}"),
            advice,
        );
        (StockSample::Failed, vec![finding])
    })
}

/// Computes the changes for orders in PostgreSQL from their items and stock, without closing any.
async fn sample_postgres(client: &Client, has_pending: bool) -> Result<(StockSample, Vec<Finding>), StoreError> {
    let items = crate::stock_changes::stock_sample(client, ORDERS_MAX).await?;
    if items.is_empty() && !has_pending {
        return Ok((StockSample::NoOrders, Vec::new()));
    }

    let mut findings = Vec::new();
    if items.is_empty() && crate::stock_changes::has_reserved_stock_without_items(client).await? {
        let problem = "is reserved, but no pending order has items, so closes would return none";
        findings.push(Finding::new(
            Code::StockOverReserved,
            "stock",
            problem,
            "fill order_items, or correct its view (docs/reference/own-tables.md)",
        ));
    }

    let mut changes = Vec::new();
    for item in items {
        changes.extend(changes_of_item(&item));

        if let Some(problem) = item.problem {
            let (code, problem) = match problem {
                StockProblem::Missing => (Code::SkuMissing, "is missing in inventory, so a close returns no stock"),
                StockProblem::UnderReserved => (
                    Code::StockUnderReserved,
                    "has less reserved stock than the pending orders need",
                ),
            };

            let object = format!("SKU {} of order {}", item.sku, item.order);
            let advice = "have the shop reserve the items of each pending order, or correct the views \
                          (docs/reference/own-tables.md)";
            findings.push(Finding::new(code, object, problem, advice));
        }
    }

    findings.dedup_by_key(|finding| finding.code);
    Ok((StockSample::Changes(changes), findings))
}

fn changes_of_item(item: &SampledItem) -> [SampledChange; 2] {
    let change = |column: &str, change: String| SampledChange {
        order: item.order.clone(),
        row: format!("inventory {}", item.sku),
        column: column.to_owned(),
        change,
    };

    match &item.stock {
        Some(stock) => [
            change(
                "available",
                format!("{} -> {}", stock.available_before, stock.available_after),
            ),
            change(
                "reserved",
                format!("{} -> {}", stock.reserved_before, stock.reserved_after),
            ),
        ],
        None => [
            change("available", format!("+{}", item.quantity)),
            change("reserved", format!("-{}", item.quantity)),
        ],
    }
}

/// Closes some orders as `overdue shop check` does, in transactions that are rolled back.
async fn sample_shop_tables(
    client: &Client,
    tables: &dyn Connector,
    pending: &[OrderId],
) -> Result<(StockSample, Vec<Finding>), String> {
    let gateways = store::money::gateways::registered_gateways(client)
        .await
        .map_err(|error| error.to_string())?;
    let gateways: Vec<String> = gateways.into_iter().map(|gateway| gateway.name).collect();

    let report = tables
        .check_among(pending, &gateways)
        .await
        .map_err(|error| error.to_string())?;

    let mut changes = Vec::new();
    for trial in report.trials.iter().filter(|trial| !trial.is_payment) {
        let ids: Vec<_> = trial.ids.iter().collect();
        let watched = crate::comparison::watched_among(client, &ids)
            .await
            .map_err(|error| error.to_string())?;

        // Overdue would not close these orders, so their changes would be misleading.
        if watched.iter().any(|order| order.stays_open) {
            continue;
        }

        let order = trial.ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        changes.extend(trial.changes.iter().flat_map(|row| changes_of_row(&order, row)));
    }

    let sample = if !changes.is_empty() {
        StockSample::Changes(changes)
    } else if report.has_errors() {
        StockSample::Failed
    } else if tables.profile().close_hook.is_some() {
        StockSample::InHook
    } else {
        StockSample::NoOrders
    };
    Ok((sample, report.errors().cloned().collect()))
}

fn changes_of_row(order: &str, row: &RowChange) -> Vec<SampledChange> {
    let prefix = match row.kind {
        RowChangeKind::Changed => "",
        RowChangeKind::Added => "new: ",
        RowChangeKind::Deleted => "deleted: ",
    };

    let change = |change: &ColumnChange| SampledChange {
        order: order.to_owned(),
        row: format!("{} {}", row.table, row.key),
        column: change.column.clone(),
        change: format!("{prefix}{}", row.describe(change)),
    };
    row.columns.iter().map(change).collect()
}
