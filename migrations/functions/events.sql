-- Data of events.

-- Returns the items of an order as JSON for its events: null for remote orders, whose items only the shop has, or if they exceed 32 KiB.
-- PostgreSQL inlines this function only if it has no settings, so it finds its tables by the caller's search path. The text is put together
-- by hand, because the functions for JSON objects take four times as long.
create or replace function overdue_items(id text) returns table (items text) language sql stable as $$
    select case when octet_length(list) <= 32768
      and (select is_elsewhere from order_book where is_only) is not true then list else 'null' end
    from (select '[' || coalesce(string_agg('{"sku":' || coalesce(to_json(i.sku_id::text)::text, 'null')
                                            || ',"quantity":' || coalesce(to_json(i.quantity)::text, 'null') || '}', ','), '')
                                                || ']' as list
          from order_items i
          -- A column `id` of the shop's would hide the parameter of that name.
          where i.order_id = $1) lines
$$;

-- Returns a row for the outbox that announces an event. `at` is the time of the event. `fact_at` is the time in its data: of the close, the
-- payment or the refund's arrival. An unknown kind has no data, which the table refuses.
--
--     insert into outbox (order_id, due_at, traceparent, event, event_id, data)
--     select e.* from paid, overdue_event('order.paid', id => paid.id, …) e
create or replace function overdue_event(
    kind text, subject text, id text, at timestamptz, trace text, amount bigint, currency text,
    fact_at timestamptz default null, deadline timestamptz default null, transaction_id text default null,
    gateway text default null, refund_no text default null, reason text default null, actor text default null)
returns table (order_id text, due_at timestamptz, traceparent text, event text, event_id text, data json)
language plpgsql stable rows 1 as $$
declare
    -- The arguments may have any collation. With the default one, the index of a shop's own table is used.
    name constant text collate "default" := kind;
    id_of_order constant text collate "default" := subject;
    items json;
begin
    if starts_with(name, 'order.') then
        begin
            select i.items::json into items from overdue_items(id_of_order) i;
        exception when insufficient_privilege then
            -- A shop may write events without the right to read items.
            items := null;
        end;
    end if;
    order_id := subject;
    due_at := at;
    traceparent := trace;
    event := kind;
    event_id := id;
    data := case name
        -- The worker puts this event together itself, in close_orders.sql: change both.
        when 'order.closed' then json_build_object(
            'order_id', subject, 'payment_deadline', deadline, 'closed_at', fact_at, 'reason', reason, 'actor', actor,
            'amount_minor', amount, 'currency', currency, 'items', items)
        when 'order.expiring' then json_build_object(
            'order_id', subject, 'payment_deadline', deadline, 'remind_before_s', extract(epoch from deadline - fact_at)::bigint,
            'amount_minor', amount, 'currency', currency, 'items', items)
        when 'order.paid' then json_build_object(
            'order_id', subject, 'paid_at', fact_at, 'transaction_id', transaction_id, 'gateway', gateway, 'actor', actor,
            'amount_minor', amount, 'currency', currency, 'items', items, 'revived', false)
        when 'payment.late' then json_build_object(
            'order_id', subject, 'refund_no', refund_no, 'transaction_id', transaction_id, 'gateway', gateway, 'reason', reason,
            'amount_minor', amount, 'currency', currency)
        when 'payment.refunded' then json_build_object(
            'order_id', subject, 'refund_no', refund_no, 'transaction_id', transaction_id, 'gateway', gateway, 'refunded_at', fact_at,
            'amount_minor', amount, 'currency', currency)
        when 'payment.unrecorded' then json_build_object(
            'order_id', subject, 'transaction_id', transaction_id, 'gateway', gateway, 'paid_at', fact_at,
            'amount_minor', amount, 'currency', currency)
        when 'endpoint.stopped' then json_build_object(
            'endpoint', subject, 'stopped_at', fact_at, 'reason', reason, 'actor', actor)
    end;
    return next;
end
$$;
