-- The decision table for payments, and the outcome that a payment has now.
-- docs/design/decision-table.md explains the values.

-- Returns the decision table. The first matching rule decides, and null matches every value. Only a payment whose facts are all certain
-- reaches a rule that refunds it.
create or replace function overdue_payment_rules()
returns table (place integer, history text, reports text[], orders text[], recorded text, timing text, outcome text, reason text)
language sql immutable as $$
    values
    ( 1, 'settled',  null::text[],        null::text[],        null,          null,           'unchanged',    'repeated'),
    ( 2, null,       '{returned}',        null,                null,          null,           'left_to_shop', 'returned_by_shop'),
    ( 3, null,       '{outdated}',        null,                null,          null,           'left_to_shop', 'outdated_report'),
    ( 4, null,       '{shared}',          null,                null,          null,           'operator',     'shared_transaction'),
    ( 5, 'resolved', null,                null,                null,          null,           'left_to_shop', 'left_by_operator'),
    ( 6, 'new',      '{valid,joint}',     '{pending,missed}',  null,          'on_hold',      'operator',     'old_order'),
    ( 7, null,       '{valid,joint}',     '{pending}',         null,          null,           'applied',      'on_time'),
    ( 8, null,       '{valid,joint,refunded,invalid}', '{paid}', 'this',      null,           'applied',      'recorded_by_shop'),
    ( 9, 'released', null,                null,                null,          null,           'left_to_shop', 'left_by_operator'),
    (10, null,       '{refunded}',        null,                null,          null,           'operator',     'refunded_at_gateway'),
    (11, null,       '{invalid}',         null,                null,          null,           'operator',     'invalid_report'),
    (12, null,       '{wrong_amount}',    null,                null,          null,           'operator',     'wrong_amount'),
    (13, null,       null,                '{unknown}',         null,          null,           'operator',     'unknown_order'),
    (14, null,       null,                '{missed}',          null,          null,           'operator',     'missed_by_shop'),
    (15, null,       null,                '{unclassified}',    null,          null,           'operator',     'unclassified_order'),
    (16, null,       null,                '{ended,revivable}', 'this',        null,           'left_to_shop', 'cancelled_after_payment'),
    (17, null,       null,                null,                null,          'older',        'operator',     'older_than_order'),
    (18, null,       null,                '{paid_late}',       null,          null,           'operator',     'paid_after_close'),
    (19, null,       '{joint}',           null,                null,          null,           'operator',     'joint_payment'),
    (20, null,       null,                '{paid}',            'unclear',     null,           'operator',     'unclear_surplus'),
    (21, null,       null,                null,                null,          'before_start', 'operator',     'before_start'),
    (22, null,       null,                '{paid}',            'unconfirmed', null,           'operator',     'other_payment'),
    (23, null,       null,                '{ended}',           null,          'unclear',      'operator',     'cancelled_by_shop'),
    (24, null,       '{valid}',           '{revivable}',       'none',        'current',      'applied',      'revived'),
    (25, null,       '{valid}',           '{ended}',           'none',        'current',      'refunded',     'late'),
    (26, null,       '{valid}',           '{paid}',            'other',       'current',      'refunded',     'second_payment'),
    (27, null,       null,                null,                null,          null,           'operator',     'undecided')
$$;

-- Returns the decision about a payment with these facts. PostgreSQL inlines this function and the table, because they have no settings.
create or replace function overdue_decide_payment(history text, report text, order_state text, recorded text, timing text)
returns table (outcome text, reason text) language sql immutable as $$
    select r.outcome, r.reason
    from overdue_payment_rules() r
    where (r.history is null or r.history = $1)
      and (r.reports is null or $2 = any(r.reports))
      and (r.orders is null or $3 = any(r.orders))
      and (r.recorded is null or r.recorded = $4)
      and (r.timing is null or r.timing = $5)
    order by r.place
    limit 1
$$;

-- Returns the sum of the other orders that a trade pays together with this one, or null if it has no others. It is inlined, too.
create or replace function overdue_joint_amount(wanted_order text, gateway_name text, trade text, wanted_currency text)
returns table (others_minor bigint) language sql stable as $$
    select sum((select o.amount_minor from orders o
                where o.id = (select p.order_id collate "default") and o.currency::text = wanted_currency collate "C" limit 1))::bigint
    from payments p
    where p.trade_no = trade and p.gateway = gateway_name and p.order_id <> wanted_order collate "C"
$$;

-- Returns the provider of a gateway: `alipay` for `alipay`, `alipay:app` and `alipay@application 1`. A transaction ID
-- is one payment at all accounts of a provider, whereas a trade number is unique only within one account.
create or replace function overdue_provider(gateway text) returns text language sql immutable as $$
    select split_part(split_part(gateway, '@', 1), ':', 1)
$$;

-- Returns a transaction ID as `received_payments` stores it: empty if it is missing, or too long for an index.
create or replace function overdue_transaction_key(transaction_id text) returns text language sql immutable as $$
    select case when octet_length(transaction_id) <= 255 then transaction_id else '' end
$$;

-- Returns the transaction ID of the payment that a shop has stored for an order as `named`, which may be another ID of that payment. An
-- unknown ID is returned unchanged.
create or replace function overdue_transaction_named(wanted_order text, named text) returns text language sql stable strict as $$
    select coalesce((
        select m.transaction_id
        from payments p,
             lateral (select * from received_payments where trade_no = p.trade_no and gateway = split_part(p.gateway, '@', 1) offset 0) m
        where p.order_id = wanted_order collate "C" and named collate "C" = any(m.other_ids)
        limit 1), named collate "default")
$$;

-- Returns the current outcome of a payment, or no row if it has none. A stored decision to refund it or to involve an operator proves
-- nothing: the row of `refunds` must exist. The arguments are the key of `received_payments`, which need not have the payment.
--
-- Besides the outcomes of the table, there are `refunding`, `deciding` (within its time limit) and `duplicate` (another report of a payment
-- that is counted elsewhere). `refund_minor` is the amount of its refund, if any.
create or replace function overdue_payment_outcome(trade text, gateway_name text, wanted_transaction text, grace interval)
returns table (outcome text, reason text, refund_minor bigint) language sql stable as $$
    with received as (
        select * from received_payments where (trade_no, gateway, transaction_id) = (trade, gateway_name, wanted_transaction)
    ),
    entries as (
        select * from refunds r
        where r.trade_no = trade and split_part(r.gateway, '@', 1) = gateway_name and r.kind <> 'notice'
          and overdue_transaction_key(r.transaction_id) = wanted_transaction
    ),
    credited as (
        select p.order_id collate "default" as order_id from payments p
        where p.trade_no = trade and split_part(p.gateway, '@', 1) = gateway_name and p.transaction_id = wanted_transaction
        union
        select order_id collate "default" from received where outcome = 'applied'
        union
        select order_id collate "default" from entries where resolution = 'accepted'
    ),
    paid_orders as (
        select case when o.transaction_id::text collate "C" = wanted_transaction then wanted_transaction
                    else overdue_transaction_named(o.id, o.transaction_id::text collate "C") end as transaction_id
        from credited join orders o on o.id = credited.order_id
        where o.status::text not in ('pending', 'closed', 'cancelled')
    ),
    -- A payment without a stored decision was decided by an older program.
    applied as (
        select from credited where not exists (select from received where outcome <> 'applied')
    ),
    evidence (place, outcome, reason, refund_minor) as (
        select 1, case state when 'succeeded' then 'refunded' when 'needs_person' then 'operator' else 'refunding' end,
               case state when 'needs_person' then overdue_entry_reason(kind, cause, obstacle) else cause end,
               amount_minor
        from entries where kind = 'refund' and resolution is null
        union all
        select 2, 'operator', overdue_entry_reason(kind, cause, obstacle), null from entries
        where state = 'needs_person'
        union all
        select 3, 'left_to_shop', 'returned_by_shop', null
        where exists (select from received where reason = 'returned_by_shop')
           or exists (select from entries where resolution = 'resolved' and went_back and amount_minor = 0)
        union all
        select 4, 'applied', (select reason from received where outcome = 'applied'), null
        from paid_orders
        where transaction_id = wanted_transaction
           -- An operator has accepted it in place of the payment that the order names.
           or exists (select from entries where resolution = 'accepted' and obstacle = 'kept_payment_changed')
        union all
        select 5, 'left_to_shop', 'left_by_operator', null from entries where resolution in ('accepted', 'resolved')
        union all
        select 6, outcome, reason, null from received where outcome in ('left_to_shop', 'duplicate')
        union all
        select 7, 'duplicate', null, null from entries where resolution = 'matched' and wanted_transaction = ''
        union all
        -- Another account has reported the same transaction, and has its decision.
        select 7, 'duplicate', null, null from received_payments m
        where m.trade_no = trade and m.transaction_id = nullif(wanted_transaction, '') and m.gateway <> gateway_name
          and overdue_provider(m.gateway) = overdue_provider(gateway_name) and m.outcome <> 'duplicate'
          and not exists (select from credited) and not exists (select from received where decide_by is not null)
          and not exists (select from refunds r
                          where r.trade_no = trade and r.gateway = m.gateway and r.resolution = 'matched'
                            and m.outcome = 'operator')
        union all
        select 8, 'applied', 'recorded_by_shop', null from paid_orders, applied where transaction_id is null
        union all
        select 9, 'left_to_shop', 'cancelled_after_payment', null from credited c, applied
        where exists (select from received where outcome = 'applied') or not exists (select from orders o where o.id = c.order_id)
           or exists (select from order_log l where l.order_id = c.order_id collate "C" and 'paid' in (l.from_status, l.to_status))
        union all
        select 10, 'deciding', reason, null from received where decide_by > transaction_timestamp() - grace
    )
    select outcome, reason, refund_minor from evidence order by place limit 1
$$;

-- Returns the value that distinguishes the payments of one transaction. The trades of a combined payment at WeChat Pay
-- can share a transaction, and statements list them without their prefix. At Stripe, one payment has several numbers.
create or replace function overdue_trade_key(gateway text, trade_no text) returns text language sql immutable as $$
    select case overdue_provider(gateway)
        when 'stripe' then ''
        when 'wechat' then regexp_replace(trade_no, '^combined:[^:]*:', '')
        else trade_no
    end
$$;

-- These functions have only the privileges of their caller.
grant execute on function overdue_payment_rules, overdue_decide_payment, overdue_joint_amount, overdue_payment_outcome,
    overdue_transaction_key, overdue_transaction_named, overdue_trade_key, overdue_provider to public;
