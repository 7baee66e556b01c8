//! The check of `overdue doctor` that Overdue's triggers exist and are enabled.

use database::Client;
use support::finding::Finding;

use crate::StoreError;

/// Table, trigger, the migration that creates it, and the consequence without it. The trigger `x` runs the function
/// `overdue_x`.
#[rustfmt::skip]
const TRIGGERS: [(&str, &str, &str, &str); 11] = [
    ("orders", "order_moved", "0009_foreign.sql",
        "manual changes get no new timeout and no row in the log"),
    ("orders", "order_ended", "0010_attempts.sql",
        "customers can still pay the open trades of orders that were paid or cancelled"),
    ("payments", "payment_written", "0010_attempts.sql",
        "payments may begin for orders that have ended"),
    ("payments", "payment_replaced", "0010_attempts.sql",
        "a trade that was replaced by another is not queried, although it may be paid"),
    ("orders", "order_deleted", "0019_money.sql",
        "the trade of an order that is deleted may be forgotten, although it may be paid"),
    ("unreserved_orders", "order_noted", "0020_foreign_sessions.sql",
        "stock may be counted twice if the shop marks a closed order as paid, or reopens it"),
    ("orders", "order_leaves", "0020_foreign_sessions.sql",
        "the stock of pending orders that are deleted stays reserved"),
    ("order_items", "items_deleted", "0020_foreign_sessions.sql",
        "the stock of items that are deleted from pending orders stays reserved"),
    ("inventory", "stock_moved", "0023_deleted_items.sql",
        "the stock of deleted orders may be released twice if the shop also releases it"),
    ("freed_stock", "stock_freed", "0023_deleted_items.sql",
        "the stock of deleted orders may be released twice if the shop also releases it"),
    ("refunds", "refund_written", "0036_received_payments.sql",
        "refunds that older programs or your SQL write are not recognised"),
];

/// Finds triggers that are missing, disabled, or run another function. A view needs none.
pub(super) async fn missing_triggers(client: &Client) -> Result<Vec<Finding>, StoreError> {
    // `O` and `A` mean that the trigger fires in normal sessions. `r` and `p` are plain and partitioned tables.
    let is_enabled = "select exists (
         select 1 from pg_trigger t join pg_proc f on f.oid = t.tgfoid
         where t.tgrelid = to_regclass($1) and t.tgname = $2 and f.proname = $3 and t.tgenabled in ('O', 'A'))
         or coalesce((select relkind not in ('r', 'p') from pg_class where oid = to_regclass($1)), true)";
    let mut findings = Vec::new();
    for (table, name, file, consequence) in TRIGGERS {
        if !client
            .query_value::<bool>(is_enabled, &[&table, &name, &format!("overdue_{name}")])
            .await?
        {
            findings.push(Finding::new(
                format!("trigger {name}"),
                format!("is missing or disabled on the table {table}: {consequence}"),
                format!("run `alter table {table} enable trigger {name}`, or create it as migrations/{file} does"),
            ));
        }
    }
    Ok(findings)
}
