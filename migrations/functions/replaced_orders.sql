-- Remote orders whose ID the shop has given to a new order.

-- Moves the copy of an order with all its records to a new ID, such as `42~9f3c01ab`, and creates a timeout for the order that has taken
-- its place. Returns the new ID, or null if the copy does not have this time of creation, because another process was first.
create or replace function overdue_replace_order(reused_id text, copy_created_at timestamptz, new_deadline timestamptz)
returns text language plpgsql security definer as $$
declare
    -- An ID has at most 128 bytes, and a character up to four.
    kept_as constant text := left(reused_id, case when octet_length(reused_id) <= 119 then 119 else 29 end)
        || '~' || left(gen_random_uuid()::text, 8);
    name text;
begin
    perform from orders where id = reused_id and created_at = copy_created_at for update;
    if not found then
        return null;
    end if;

    perform set_config('overdue.keeps_attempt', 'on', true);
    update orders set status = 'cancelled' where id = reused_id and overdue_shop_status(id, status) in ('pending', 'unclassified');
    if found then
        insert into order_log (order_id, from_status, to_status, reason, actor)
        values (reused_id, 'pending', 'cancelled', 'the shop has given its ID to a new order', 'shop');
    end if;

    insert into replaced_orders (order_id, shop_id) values (kept_as, reused_id);
    insert into orders (id, status, amount_minor, currency, payment_deadline, created_at, paid_at, closed_at, transaction_id)
    select kept_as, status, amount_minor, currency, payment_deadline, created_at, paid_at, closed_at, transaction_id
    from orders where id = reused_id;

    update idempotency_keys set order_id = kept_as where key in (select idempotency_key from order_log where order_id = reused_id);
    -- The audit expects the keys in the log to contain the ID of their order.
    update order_log
    set order_id = kept_as,
        idempotency_key = overlay(idempotency_key placing kept_as from strpos(idempotency_key, ':') + 1 for length(reused_id))
    where order_id = reused_id;
    -- The sweep closes the open trades in its next round.
    update payments
    set order_id = kept_as,
        (ask_at, early_at) = (select * from overdue_query_by_sweep(clock_timestamp(), then_workers_at => early_at))
    where order_id = reused_id;
    update order_trail set subject = kept_as where subject = reused_id;
    foreach name in array '{refunds, received_payments, order_items, order_options, shop_closes, trade_closes}'::text[] loop
        execute format('update %I set order_id = $1 where order_id = $2', name) using kept_as, reused_id;
    end loop;

    delete from deadline_changes where order_id = reused_id;
    delete from orders where id = reused_id;
    insert into outbox (order_id, due_at) values (reused_id, new_deadline);
    return kept_as;
end
$$;
revoke execute on function overdue_replace_order from public;
