//! The check of `overdue doctor` that Overdue's triggers exist and are enabled.

use database::Client;
use store::StoreError;
use support::finding::{Code, Finding};

/// Trigger that Overdue needs. The trigger `x` runs the function `overdue_x`.
struct Trigger {
    table: &'static str,
    name: &'static str,
    /// Migration that creates the trigger.
    migration: &'static str,
    /// Consequence if the trigger is missing.
    consequence: &'static str,
}

const TRIGGERS: [Trigger; 11] = [
    Trigger {
        table: "orders",
        name: "order_moved",
        migration: "0009_foreign.sql",
        consequence: "manual changes get no new timeout and no row in the log",
    },
    Trigger {
        table: "orders",
        name: "order_ended",
        migration: "0010_attempts.sql",
        consequence: "customers can still pay the open trades of orders that were paid or cancelled",
    },
    Trigger {
        table: "payments",
        name: "payment_written",
        migration: "0010_attempts.sql",
        consequence: "payments may begin for orders that have ended",
    },
    Trigger {
        table: "payments",
        name: "payment_replaced",
        migration: "0010_attempts.sql",
        consequence: "a trade that was replaced by another is not queried, although it may be paid",
    },
    Trigger {
        table: "orders",
        name: "order_deleted",
        migration: "0019_money.sql",
        consequence: "the trade of an order that is deleted may be forgotten, although it may be paid",
    },
    Trigger {
        table: "unreserved_orders",
        name: "order_noted",
        migration: "0020_foreign_sessions.sql",
        consequence: "stock may be counted twice if the shop marks a closed order as paid, or reopens it",
    },
    Trigger {
        table: "orders",
        name: "order_leaves",
        migration: "0020_foreign_sessions.sql",
        consequence: "the stock of pending orders that are deleted stays reserved",
    },
    Trigger {
        table: "order_items",
        name: "items_deleted",
        migration: "0020_foreign_sessions.sql",
        consequence: "the stock of items that are deleted from pending orders stays reserved",
    },
    Trigger {
        table: "inventory",
        name: "stock_moved",
        migration: "0023_deleted_items.sql",
        consequence: "the stock of deleted orders may be released twice if the shop also releases it",
    },
    Trigger {
        table: "freed_stock",
        name: "stock_freed",
        migration: "0023_deleted_items.sql",
        consequence: "the stock of deleted orders may be released twice if the shop also releases it",
    },
    Trigger {
        table: "refunds",
        name: "refund_written",
        migration: "0036_received_payments.sql",
        consequence: "refunds that older programs or your SQL write are not recognised",
    },
];

/// Finds triggers that are missing, disabled, or run another function. A view needs none.
pub(super) async fn missing_triggers(client: &Client) -> Result<Vec<Finding>, StoreError> {
    // `O` and `A` mean that the trigger fires in normal sessions. `r` and `p` are plain and partitioned tables.
    let query = "select exists (
         select 1 from pg_trigger t join pg_proc f on f.oid = t.tgfoid
         where t.tgrelid = to_regclass($1) and t.tgname = $2 and f.proname = $3 and t.tgenabled in ('O', 'A'))
         or coalesce((select relkind not in ('r', 'p') from pg_class where oid = to_regclass($1)), true)";

    let mut findings = Vec::new();
    for Trigger {
        table,
        name,
        migration,
        consequence,
    } in TRIGGERS
    {
        let function = format!("overdue_{name}");
        let is_enabled: bool = client.query_value(query, &[&table, &name, &function]).await?;
        if is_enabled {
            continue;
        }

        let problem = format!("is missing or disabled on the table {table}: {consequence}");
        let advice =
            format!("run `alter table {table} enable trigger {name}`, or create it as migrations/{migration} does");
        findings.push(Finding::new(
            Code::TriggerMissing,
            format!("trigger {name}"),
            problem,
            advice,
        ));
    }

    Ok(findings)
}
