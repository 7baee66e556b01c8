//! Audit rules for waiting work: parked messages, timers and the outbox. Each query returns the violations of its rule.
//! [`Rule::query`] explains `$1` and `$2`.

use super::rule::{Rule, RuleName};

pub(super) const RULES: &[Rule] = &[
    // Finds messages that `parked/drop_settled.sql` should have dropped. The subquery, which that file explains,
    // searches each message for an order or timer that is still unsettled.
    Rule {
        name: RuleName::ParkedForAReason,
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
    // `changed_at` gives the full grace period to a timer that was armed for a time in the past.
    Rule {
        name: RuleName::OverdueTimers,
        description: "no timer is armed past its time by more than the grace period",
        query: "
            select kind || ':' || subject as key from timers
            where state = 'armed'
              and greatest(due_at, changed_at) < transaction_timestamp() - $1 * interval '1 second'",
    },
    Rule {
        name: RuleName::TimersOnTime,
        description: "no timer fired before its time",
        query: "select kind || ':' || subject as key from timers where fired_at < due_at",
    },
    // The relay deletes a row once it is published.
    Rule {
        name: RuleName::OutboxSent,
        description: "no timeout and no event has waited in the outbox for longer than the grace period",
        query: "
            select order_id as key from outbox where created_at < transaction_timestamp() - $1 * interval '1 second'",
    },
];
