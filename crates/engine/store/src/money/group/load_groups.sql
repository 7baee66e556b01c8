-- Returns the group of each order as JSON, with the fields of the types in this folder.
--
-- $1: order IDs.
select seed.id, loaded.json::text
from unnest($1::text[]) as seed (id), lateral (

-- An order from a statement, or one that does not exist, is linked to its trade only by a row of `refunds`.
with recursive members (id) as (
    select seed.id collate "C"
    union
    select linked.order_id
    from members,
         lateral (select trade_no, gateway from payments where order_id = members.id and gateway <> 'none'
                  union select trade_no, gateway from refunds where order_id = members.id and kind <> 'notice') trade,
         lateral (select order_id from payments where (trade_no, gateway) = (trade.trade_no, trade.gateway)
                  union all
                  select order_id from refunds
                  where (trade_no, gateway) = (trade.trade_no, trade.gateway) and kind <> 'notice') linked
),

trades as materialized (
    select p.*
    from members, lateral (select * from payments where order_id = members.id and gateway <> 'none' offset 0) p
),

-- `common` is a `Row`. `funds` is the state of the money as the row has it.
records as materialized (
    select r.*, split_part(r.gateway, '@', 1) as gateway_name,
           overdue_transaction_key(r.transaction_id) as transaction_key,
           json_build_object(
               'number', refund_no, 'order_id', order_id, 'revision', updated_at, 'problem', problem,
               'state', coalesce(resolution, state), 'reason', overdue_entry_reason(kind, cause, obstacle)) as common,
           case when not went_back then '"intact"'
                when amount_minor = 0 then '"returned"'
                else json_build_object('reduced', amount_minor) end as funds
    from members, lateral (select * from refunds where order_id = members.id offset 0) r
),

-- Payments that were decided before schema 36 are not in `received_payments`.
known as (
    select distinct on (2, 3, 4) gateway, trade_no, split_part(gateway, '@', 1) as gateway_name, transaction_key
    from (select 1, gateway, trade_no, transaction_key from records where kind <> 'notice'
          union all
          select 2, gateway, trade_no, transaction_id from trades where state = 'paid'
          union all
          select 3, t.gateway, t.trade_no, m.transaction_id
          from trades t,
               lateral (select transaction_id from received_payments
                        where trade_no = t.trade_no and gateway = split_part(t.gateway, '@', 1) offset 0) m
         ) as source (place, gateway, trade_no, transaction_key)
    order by 2, 3, 4, place
),

payments_of_group as (
    select coalesce(m.paid_at, m.received_at, refund.created_at, entry.created_at) as at, k.trade_no, json_build_object(
        'gateway', k.gateway, 'trade_no', k.trade_no, 'transaction_id', nullif(k.transaction_key, ''),
        'other_ids', coalesce(m.other_ids, '{}'),
        'amount_minor', coalesce(m.amount_minor, refund.amount_minor, entry.amount_minor),
        'currency', coalesce(m.currency, refund.currency, entry.currency),
        'orders', array(select order_id from trades t
                        where (t.trade_no, t.gateway) = (k.trade_no, k.gateway)
                          and coalesce(t.transaction_id, k.transaction_key) = k.transaction_key
                        union select unnest(array_remove(array[refund.order_id, entry.order_id], null))),
        'blocked_orders', array(select order_id from trades t
                                where (t.trade_no, t.gateway) = (k.trade_no, k.gateway) and t.state <> 'closed'
                                  and not overdue_is_paid_back(t.order_id, t.gateway, t.transaction_id)),
        'is_decided', m.decide_by is null,
        'is_newly_resolved', exists (
            select from group_reviews g
            where g.order_id = coalesce(refund.order_id, entry.order_id)
              and coalesce(refund.resolution, entry.resolution) = 'resolved'
              and (entry.went_back and entry.amount_minor = 0) is not true
              and g.created_at < coalesce(refund.updated_at, entry.updated_at) + interval '1 minute'),
        'is_queryable', exists (select from gateways g
                                where split_part(g.name, '@', 1) = k.gateway_name and not g.is_gone),
        'refunded_minor', coalesce(m.refunded_minor, 0),
        'funds', case when entry.went_back then entry.funds
                      when m.reason = 'returned_by_shop' or m.refunded_minor >= m.amount_minor then '"returned"'
                      when m.refunded_minor > 0 then json_build_object('reduced', m.amount_minor - m.refunded_minor)
                      else '"intact"' end,
        'entry', case when entry.refund_no is not null then json_build_object(
            'row', entry.common, 'first_reason', entry.cause, 'known_funds', entry.funds,
            'awaits_shop', entry.accepted_at is not null, 'is_passing', entry.recheck_at is not null,
            'is_kept_by_overdue',
            (entry.resolution = 'accepted' and entry.problem not like '%accepted by hand%') is true,
            'predates_groups',
            (entry.succeeded_at < (select groups_reviewed_since from order_book where is_only)) is true) end,
        'refund', case when refund.refund_no is not null then json_build_object(
            'row', refund.common, 'overridden_hold', refund.overridden_hold,
            'origin', case refund.cause
                when 'second_payment' then 'second_payment'
                when 'returned_by_operator' then
                    case when refund.recheck_at is null then 'operator' else 'operator_while_unpaid' end
                else 'late' end,
            'has_failed', refund.state = 'needs_person'
                and overdue_refund_failure(refund.failure, refund.obstacle, refund.problem) is not null,
            -- The excluded entries only mean that the decision was delayed. A notice may be filed under any order.
            'replaces_entry', exists (
                select from refunds e
                where e.trade_no = k.trade_no and overdue_provider(e.gateway) = overdue_provider(k.gateway)
                  and (e.cause = 'joint_in_statement'
                       or ((e.transaction_id, e.resolution) = (k.transaction_key, 'matched')
                           and e.cause not in ('undecided', 'unknown_order', 'invalid_report'))) offset 0)) end) as json
    from known k
    left join lateral (select * from received_payments
                       where (trade_no, gateway, transaction_id) = (k.trade_no, k.gateway_name, k.transaction_key)
                       offset 0) m on true
    left join lateral (select * from records r
                       where (r.trade_no, r.gateway_name, r.transaction_key)
                           = (k.trade_no, k.gateway_name, k.transaction_key)
                         and r.kind not in ('refund', 'notice') and r.resolution is distinct from 'matched'
                       order by r.state <> 'needs_person', r.updated_at desc limit 1) entry on true
    left join lateral (select * from records r
                       where (r.trade_no, r.gateway_name, r.transaction_key)
                           = (k.trade_no, k.gateway_name, k.transaction_key) and r.kind = 'refund'
                       order by r.state <> 'needs_person' limit 1) refund on true
    -- The others are further reports of a payment that is counted under another number.
    where entry.refund_no is not null or refund.refund_no is not null
       or (k.transaction_key <> '' and m.outcome is distinct from 'duplicate')
),

book as (
    select exists (select from order_book where is_only and place is not null) as is_in_shop_table
),

orders_of_group as (
    select members.id, json_build_object(
        'id', members.id, 'amount_minor', o.amount_minor::bigint, 'currency', o.currency::text,
        'status', overdue_shop_status(members.id, o.status),
        'stored_name', case when not is_in_shop_table
                                 or exists (select from trades t
                                            where t.order_id = members.id and t.is_applied_by_overdue)
                            then overdue_transaction_named(members.id, o.transaction_id) end,
        'shop_paid_with', (select min(t.shop_paid_with) from trades t where t.order_id = members.id),
        'has_ended_before', o.status is not distinct from 'closed' or exists (
            select from order_log l
            where l.order_id = members.id
              and (l.to_status = 'closed' or (l.from_status, l.to_status) = ('cancelled', 'paid'))),
        'has_unqueried_trade', exists (
            select from trades t
            where t.order_id = members.id and t.state = 'open' and t.not_found_at is null and t.under_way_at is null
              and (t.trade_no, split_part(t.gateway, '@', 1)) not in (select trade_no, gateway_name from known)
        )) as json
    from members cross join book
    left join lateral (select coalesce(status::text, '') collate "default" as status, amount_minor, currency,
                              transaction_id::text collate "default"
                       from orders where id = (select members.id collate "default") limit 1) o on true
)

select json_build_object(
    'is_in_shop_table', is_in_shop_table,
    'orders', array(select json from orders_of_group order by id),
    'payments', array(select json from payments_of_group order by at, trade_no),
    'notices', array(select json_build_object('row', common, 'first_reason', cause, 'transaction_id', transaction_id)
                     from records where kind = 'notice' order by refund_no)) as json
from book

) loaded
