//! Invariants of orders, stock, payments, refunds and timers, each with a query for the rows that violate it.
//!
//! The table `order_book` has one row with facts about the deployment: `is_elsewhere` is true for remote orders, and
//! orders that were due before `held_before` are on hold. IDs are compared in the collation "C" of
//! Overdue's tables, because a shop's own IDs may have any collation.

/// Invariant that the audit checks.
pub(super) struct Rule {
    /// Short, stable name.
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    /// Query that returns a column `key` for each row that violates the rule. It can use:
    ///
    /// - `$1`: the grace period in seconds.
    /// - `$2`: the reasons for parking that are cleared automatically once the orders of the message are settled.
    /// - `switched.at`: the end of the last watch.
    /// - `first_start.at`: the time since which Overdue closes orders.
    /// - `pruned.at`: the time before which orders may have been deleted.
    pub(super) query: &'static str,
}

pub(super) const RULES: &[Rule] = &[
    Rule {
        name: "overdue_pending",
        description: "no order is pending past its deadline by more than the grace period",
        query: "
            select id as key from orders
            where status = 'pending' and payment_deadline < transaction_timestamp() - $1 * interval '1 second'
              and not exists (select from overdue_trades_under_way(id))
              and payment_deadline >= coalesce((select held_before from order_book where is_only), '-infinity')",
    },
    Rule {
        name: "reserved_stock",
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
    Rule {
        name: "closed_once",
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
               -- The shop closes orders itself during a watch.
               and (bool_or(l.to_status = 'closed')
                    or max(coalesce(o.closed_at, o.created_at)) >= (select at from switched))"#,
    },
    Rule {
        name: "closed_in_fact",
        description: "every order with a closing row in its log is closed, or was opened again",
        query: r#"
            select o.id as key from orders o
            join order_log l on l.order_id = o.id collate "C"
            where o.status <> 'closed'
            group by o.id
            having count(*) filter (where l.to_status = 'closed') > count(*) filter (where l.from_status = 'closed')"#,
    },
    Rule {
        name: "closed_on_time",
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
    Rule {
        name: "keys_kept",
        description: "every order with an idempotency key of a close is closed, or was opened again",
        query: r#"
            select distinct o.id as key from idempotency_keys k join orders o on o.id collate "C" = k.order_id
            where k.outcome = 'closed' and o.status <> 'closed' and k.created_at >= (select at from pruned)
              and not exists (select from order_log l
                              where l.order_id = o.id collate "C" and l.from_status = 'closed'
                                and l.at >= k.created_at)"#,
    },
    Rule {
        name: "paid_once",
        description: "every payment that was made at a gateway has paid its order or is refunded",
        query: r#"
            select p.order_id as key from payments p join orders o on o.id collate "C" = p.order_id
            where p.state = 'paid'
            and (o.status = 'paid' and (o.transaction_id = p.transaction_id
                 or overdue_transaction_named(o.id, o.transaction_id::text collate "default") = p.transaction_id
                 or (o.transaction_id is null
                     and (p.paid_at > o.paid_at + interval '5 minutes') is not true))) is not true
            and not exists (select from refunds r
                            where r.order_id = p.order_id and r.gateway = p.gateway
                              and r.transaction_id = p.transaction_id)
            -- The balance checks the payments with a stored decision whose orders have ended, or that pay several.
            and not exists (select from received_payments m
                            where m.trade_no = p.trade_no and m.transaction_id = p.transaction_id
                              and (m.outcome = 'left_to_shop' or o.status = 'cancelled' or p.combined))
            -- If the shop cancels an order that was paid, it returns the money itself.
            and not (o.status <> 'pending' and coalesce(o.transaction_id, p.transaction_id) = p.transaction_id
                     and exists (select from order_log l
                                 where l.order_id = o.id collate "C" and 'paid' in (l.from_status, l.to_status)))
            -- The shop refunds payments of remote orders that it has recorded itself.
            and not exists (select from order_book b
                            join order_log l
                              on l.order_id = o.id collate "C" and l.from_status = 'paid' and l.actor = 'shop'
                            where b.is_elsewhere)"#,
    },
    Rule {
        name: "one_payment_kept",
        description: "an order keeps one payment: every other payment at a gateway is refunded or needs an operator",
        query: r#"
            select p.order_id as key from payments p join orders o on o.id collate "C" = p.order_id
            where p.state = 'paid' and o.status = 'paid'
              and p.order_id in (select order_id from payments where state = 'paid'
                                 group by order_id having count(*) > 1)
              and not exists (select from refunds r
                              where r.trade_no = p.trade_no and r.gateway = p.gateway
                                and r.transaction_id = p.transaction_id
                                and (r.kind in ('refund', 'disputed') or r.resolution = 'resolved'))
              -- The shop refunds payments of remote orders that it has recorded itself.
              and not exists (select from order_book b
                              join order_log l
                                on l.order_id = o.id collate "C" and l.from_status = 'paid' and l.actor = 'shop'
                              where b.is_elsewhere)
            group by p.order_id
            having count(distinct (p.gateway, p.transaction_id)) > 1"#,
    },
    Rule {
        name: "revived_by_payment",
        description: "every order that a late payment has revived was closed by its timeout, and has that payment on \
                      record",
        query: "
            select l.order_id as key from order_log l
            where l.from_status = 'closed' and l.to_status = 'paid' and l.idempotency_key like 'payment:%'
              and (not exists (select from payments p
                               where p.order_id = l.order_id and p.state = 'paid'
                                 and l.idempotency_key = 'payment:' || p.order_id || ':' || p.transaction_id)
                   or (select c.idempotency_key like 'payment-timeout:%' and c.operator is null from order_log c
                       where c.order_id = l.order_id and c.to_status = 'closed' and c.id < l.id
                       order by c.id desc limit 1) is not true)",
    },
    Rule {
        name: "no_refund_of_paid",
        description: "the payment of a paid order is not refunded",
        query: r#"
            select r.order_id as key from refunds r join orders o on o.id collate "C" = r.order_id
            where o.status = 'paid' and r.kind = 'refund'
              and overdue_transaction_named(o.id, o.transaction_id::text collate "default") = r.transaction_id
              -- The refund was stopped because the order is paid with it.
              and r.obstacle is distinct from 'paid_after_close' and r.resolution is null
              and not exists (select from payments p
                              where p.order_id = o.id collate "C" and p.state = 'paid'
                                and p.transaction_id = o.transaction_id
                                and (p.gateway, p.trade_no) <> (r.gateway, r.trade_no))"#,
    },
    Rule {
        name: "asked_before_close",
        description: "no order was closed without a query while orders without a recorded payment are paid at a \
                      gateway",
        query: r#"
            select o.id as key from orders o
            join gateways g on g.default_since < o.closed_at and o.id collate "C" ~ coalesce(g.trade_nos, '')
            where o.status = 'closed' and o.closed_at < transaction_timestamp() - $1 * interval '1 second'
              and o.closed_at >= (select greatest(s.at, p.at) from switched s, pruned p)
              and not exists (select from payments p where p.order_id = o.id collate "C")"#,
    },
    Rule {
        name: "payments_followed",
        description: "every open payment is queried, even if its order has ended or was deleted",
        query: r#"
            select p.order_id as key from payments p left join orders o on o.id collate "C" = p.order_id
            where p.state = 'open' and p.gateway <> 'none' and o.status::text is distinct from 'pending'
              and p.ask_at < transaction_timestamp() - ($1 + 60) * interval '1 second'
              and (select at from switched) < transaction_timestamp() - ($1 + 60) * interval '1 second'"#,
    },
    Rule {
        name: "not_given_up_early",
        description: "no trade that was not found at its gateway is closed while it could still appear",
        query: "
            select p.order_id as key from payments p
            where p.state = 'closed' and p.not_found_at is not null and p.prepay <> 'created'
              and coalesce(p.payable_until, 'infinity') > transaction_timestamp()",
    },
    Rule {
        name: "payable",
        description: "every pending order with a payment at a gateway can be paid: its amount is positive, and the \
                      gateway accepts its trade number",
        query: r#"
            select o.id as key from orders o
            left join payments p on p.order_id = o.id collate "C"
            left join gateways g on g.name = p.gateway
                or (p.gateway is null and g.is_default and o.id collate "C" ~ coalesce(g.trade_nos, ''))
            where o.status = 'pending' and p.gateway is distinct from 'none' and coalesce(p.state, 'open') = 'open'
              and (p.gateway is not null or g.name is not null)
              and (o.amount_minor <= 0 or coalesce(p.trade_no, o.id collate "C") !~ g.trade_nos)"#,
    },
    Rule {
        name: "refunds_arrive",
        description: "no refund needs an operator",
        query: "select refund_no as key from refunds where state = 'needs_person'",
    },
    Rule {
        name: "refunds_move",
        description: "no refund waits longer than an hour for its gateway to accept it",
        query: "
            select refund_no as key from refunds
            where state = 'requested'
              and coalesce(retried_at, created_at)
                  < transaction_timestamp() - greatest($1, 3600) * interval '1 second'",
    },
    Rule {
        name: "parked_for_a_reason",
        description: "no message stays parked after its orders have been settled",
        query: r#"
            select k.id::text as key from parked k
            where k.state = 'held' and k.reason = any($2) and k.orders <> '{}' and k.note is null
              and k.last_at < transaction_timestamp() - ($1 + 10) * interval '1 second'
              and not exists (
                  select from unnest(k.orders) as named (id)
                  left join orders o on o.id = named.id and split_part(k.routing_key, '.', 2) <> 'timer'
                  left join timers t on split_part(k.routing_key, '.', 2) = 'timer'
                      and t.kind = split_part(named.id, ':', 1)
                      and t.subject = substr(named.id, strpos(named.id, ':') + 1)
                  where (o.id is null or o.status::text = 'pending'
                     or o.status::text = 'paid' and k.reason = 'unreadable_order'
                        and exists (select from order_book where is_elsewhere)
                     or exists (select from payments p
                                where p.order_id = o.id collate "C" and p.state = 'open' and p.gateway <> 'none'
                                  and p.not_found_at is null))
                    and coalesce(t.state, 'armed') = 'armed')"#,
    },
    Rule {
        name: "overdue_timers",
        description: "no timer is armed past its time by more than the grace period",
        query: "
            select kind || ':' || subject as key from timers
            where state = 'armed'
              and greatest(due_at, changed_at) < transaction_timestamp() - $1 * interval '1 second'",
    },
    Rule {
        name: "timers_on_time",
        description: "no timer fired before its time",
        query: "select kind || ':' || subject as key from timers where fired_at < due_at",
    },
    Rule {
        name: "outbox_sent",
        description: "no timeout and no event has waited in the outbox for longer than the grace period",
        query: "
            select order_id as key from outbox where created_at < transaction_timestamp() - $1 * interval '1 second'",
    },
];
