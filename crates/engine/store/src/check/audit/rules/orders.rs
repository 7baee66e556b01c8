//! Audit rules for closing orders and reserving stock. Each query returns the violations of its rule. [`Rule::query`]
//! explains `$1`, `switched`, `first_start` and `pruned`.
//!
//! `order_log` has a row for each change of an order's status. The row of a close has the idempotency key
//! `payment-timeout:ORDER:DEADLINE`.

use super::rule::{Rule, RuleName};
use crate::sql::with_overdue_orders;

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: RuleName::OverduePending,
        description: "no order is pending past its deadline by more than the grace period",
        query: with_overdue_orders!(
            "select id as key from late_orders
             where payment_deadline < transaction_timestamp() - $1 * interval '1 second'
               and due_at < transaction_timestamp() - $1 * interval '1 second'"
        ),
    },
    // `unreserved_orders` lists the orders that have no reserved stock, such as imported ones.
    Rule {
        name: RuleName::ReservedStock,
        description: "the reserved stock of each SKU equals the items of pending orders",
        query: r#"
            select i.sku_id as key from inventory i
            left join (select oi.sku_id, sum(oi.quantity) as quantity from order_items oi
                       join orders o on o.id = oi.order_id
                       where o.status = 'pending'
                         and not exists (select from unreserved_orders u where u.order_id = o.id collate "C")
                       group by oi.sku_id) p using (sku_id)
            where i.reserved <> coalesce(p.quantity, 0)"#,
    },
    // In the log of a closed order, closes minus reopenings must be 1. Closes by the shop may have no log row.
    Rule {
        name: RuleName::ClosedOnce,
        description: "every closed order has exactly one closing row in its log, and one more for each time that it \
                      was opened again",
        query: r#"
            select o.id as key from orders o
            left join order_log l on l.order_id = o.id collate "C"
            where o.status = 'closed'
              -- The shop may have closed orders itself before the first start. Behind a view, an order outlives its
              -- log.
              and (l.order_id is not null
                   or coalesce(o.closed_at, o.created_at) >= (select greatest(f.at, p.at) from first_start f, pruned p))
            group by o.id
            having count(*) filter (where l.to_status = 'closed')
                   - count(*) filter (where l.from_status = 'closed') <> 1
               -- The shop closes orders itself during a dry run.
               and (bool_or(l.to_status = 'closed')
                    or max(coalesce(o.closed_at, o.created_at)) >= (select at from switched))"#,
    },
    Rule {
        name: RuleName::ClosedInFact,
        description: "every order with a closing row in its log is closed, or was opened again",
        query: r#"
            select o.id as key from orders o
            join order_log l on l.order_id = o.id collate "C"
            where o.status <> 'closed'
            group by o.id
            having count(*) filter (where l.to_status = 'closed') > count(*) filter (where l.from_status = 'closed')"#,
    },
    // The deadline may have changed since the close, so it is parsed from the idempotency key of the last close.
    // Without such a key, the current deadline applies, but only to orders that were closed after the first start.
    Rule {
        name: RuleName::ClosedOnTime,
        description: "no order was closed before the deadline that it had then",
        query: r#"
            select o.id as key from orders o
            left join lateral (
                select substr(l.idempotency_key, length('payment-timeout:' || o.id || ':') + 1)::timestamptz as deadline
                from order_log l
                where l.order_id = o.id collate "C" and l.to_status = 'closed'
                  and l.idempotency_key like 'payment-timeout:%'
                order by l.id desc limit 1
            ) closed on true
            where o.status = 'closed' and o.closed_at < coalesce(closed.deadline, o.payment_deadline)
              and (closed.deadline is not null or o.closed_at >= (select at from first_start))"#,
    },
    // An order that is not closed despite such a key must have a later reopening in its log.
    Rule {
        name: RuleName::KeysKept,
        description: "every order with an idempotency key of a close is closed, or was opened again",
        query: r#"
            select distinct o.id as key from idempotency_keys k join orders o on o.id collate "C" = k.order_id
            where k.outcome = 'closed' and o.status <> 'closed' and k.created_at >= (select at from pruned)
              and not exists (select from order_log l
                              where l.order_id = o.id collate "C" and l.from_status = 'closed'
                                and l.at >= k.created_at)"#,
    },
];
