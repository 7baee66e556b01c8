//! Audit rules for payments and refunds. Each query returns the violations of its rule. [`Rule::query`] explains `$1`,
//! `switched` and `pruned`.
//!
//! - `payments` has a row per trade (a payment attempt), which is `open`, `paid` or `closed`. The gateway `none` means
//!   that there is nothing to query.
//! - `refunds` has the refunds (kind `refund`), and payments that an operator must decide about (all other kinds).
//! - `gateways.trade_nos` is the pattern of the trade numbers that a gateway accepts.
//! - `overdue_transaction_named` resolves the payment ID that a shop has stored to the gateway's transaction ID.

use super::rule::{Rule, RuleName};

pub(super) const RULES: &[Rule] = &[
    // A payment has paid its order if the order names its transaction. If a paid order names none, any payment up to
    // five minutes after the order's `paid_at` counts. Every other payment needs a row in `refunds`, with the three
    // exceptions at the end of the query.
    Rule {
        name: RuleName::PaidOnce,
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
    // Finds paid orders that have several transactions left after those that are refunded, disputed or resolved,
    // or whose entry was reopened.
    Rule {
        name: RuleName::OnePaymentKept,
        description: "an order keeps one payment: every other payment at a gateway is refunded or needs attention",
        query: r#"
            select p.order_id as key from payments p join orders o on o.id collate "C" = p.order_id
            where p.state = 'paid' and o.status = 'paid'
              and p.order_id in (select order_id from payments where state = 'paid'
                                 group by order_id having count(*) > 1)
              and not exists (select from refunds r
                              where r.trade_no = p.trade_no and r.gateway = p.gateway
                                and r.transaction_id = p.transaction_id
                                and (r.kind in ('refund', 'disputed') or r.resolution = 'resolved'
                                     or (r.obstacle is not null and r.resolution is distinct from 'matched'
                                         and not overdue_is_paid_with(r.order_id, r.transaction_id))))
              -- The shop refunds payments of remote orders that it has recorded itself.
              and not exists (select from order_book b
                              join order_log l
                                on l.order_id = o.id collate "C" and l.from_status = 'paid' and l.actor = 'shop'
                              where b.is_elsewhere)
            group by p.order_id
            having count(distinct (p.gateway, p.transaction_id)) > 1"#,
    },
    // A revival is a log row from `closed` to `paid` with the key `payment:ORDER:TRANSACTION`. That payment must exist,
    // and the last close before it must be a timeout that no operator requested.
    Rule {
        name: RuleName::RevivedByPayment,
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
    // Transaction IDs are not unique across trades, so a refund is valid if another trade has paid with the same ID.
    Rule {
        name: RuleName::NoRefundOfPaid,
        description: "the payment of a paid order is not refunded",
        query: r#"
            select r.order_id as key from refunds r join orders o on o.id collate "C" = r.order_id
            where o.status = 'paid' and r.kind = 'refund'
              and overdue_transaction_named(o.id, o.transaction_id::text collate "default") = r.transaction_id
              -- The refund is neither held nor resolved.
              and coalesce(r.obstacle, 'refund_reversed') = 'refund_reversed' and r.resolution is null
              and not exists (select from payments p
                              where p.order_id = o.id collate "C" and p.state = 'paid'
                                and p.transaction_id = o.transaction_id
                                and (p.gateway, p.trade_no) <> (r.gateway, r.trade_no))"#,
    },
    // If a default gateway accepts an order's ID as a trade number, it must be queried before the order closes. The
    // query leaves a row in `payments`, so a closed order without one was not queried.
    Rule {
        name: RuleName::AskedBeforeClose,
        description: "no order was closed without a query while orders without a recorded payment are paid at a \
                      gateway",
        query: r#"
            select o.id as key from orders o
            join gateways g on g.default_since < o.closed_at and o.id collate "C" ~ coalesce(g.trade_nos, '')
            where o.status = 'closed' and o.closed_at < transaction_timestamp() - $1 * interval '1 second'
              and o.closed_at >= (select greatest(s.at, p.at) from switched s, pruned p)
              and not exists (select from payments p where p.order_id = o.id collate "C")"#,
    },
    // `ask_at` is the time of the next query. The sweep gets the grace period and another minute to make it.
    Rule {
        name: RuleName::PaymentsFollowed,
        description: "every open payment is queried, even if its order has ended or was deleted",
        query: r#"
            select p.order_id as key from payments p left join orders o on o.id collate "C" = p.order_id
            where p.state = 'open' and p.gateway <> 'none' and o.status::text is distinct from 'pending'
              and p.ask_at < transaction_timestamp() - ($1 + 60) * interval '1 second'
              and (select at from switched) < transaction_timestamp() - ($1 + 60) * interval '1 second'"#,
    },
    // A trade that the gateway has not found (`not_found_at`) can still be created until `payable_until`.
    Rule {
        name: RuleName::NotGivenUpEarly,
        description: "no trade that was not found at its gateway is closed while it could still appear",
        query: "
            select p.order_id as key from payments p
            where p.state = 'closed' and p.not_found_at is not null and p.prepay <> 'created'
              and coalesce(p.payable_until, 'infinity') > transaction_timestamp()",
    },
    // An order without a row in `payments` is paid at the default gateway, with its ID as the trade number.
    Rule {
        name: RuleName::Payable,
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
        name: RuleName::RefundsArrive,
        description: "no payment or refund needs attention",
        query: "select refund_no as key from refunds where state = 'needs_person'",
    },
    Rule {
        name: RuleName::RefundsMove,
        description: "no refund waits longer than an hour for its gateway to accept it",
        query: "
            select refund_no as key from refunds
            where state = 'requested'
              and coalesce(retried_at, created_at)
                  < transaction_timestamp() - greatest($1, 3600) * interval '1 second'",
    },
];
