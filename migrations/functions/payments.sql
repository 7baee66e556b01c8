-- Attempts to pay, which are the rows of `payments`.
--
-- `prepay` is the shop's progress in creating the trade: none, attempted or created. `ask_at` is the time of the next query. The
-- gateway `none` means that the order is paid at no gateway. While the setting `overdue.keeps_attempt` is on, triggers store rows of
-- `payments` as they are, without checking or adding any.

-- Begins an attempt to pay an order at a gateway, or refuses with OV001: then the gateway must not be called. The shop calls it in its own
-- transaction, and calls the gateway after the commit. It holds the order's lock while it checks. The default trade number is the ID as it
-- was given, even if `orders` spells it differently.
create or replace function overdue_begin_payment(id text, gateway text, trade_no text default null) returns void language plpgsql as $$
#variable_conflict use_variable
declare
    kept_as constant text := overdue_order_id(id);
    o record;
begin
    select status::text as status, payment_deadline into o from orders where orders.id = kept_as for no key update;
    if not found then
        raise exception using errcode = 'OV001', message = format('there is no order %s', id), hint = 'Do not call the gateway.';
    end if;
    if o.status <> 'pending' then
        raise exception using errcode = 'OV001', message = format('order %s is %s: no payment may begin for it', id, o.status),
            hint = 'Do not call the gateway. Create a new order.';
    end if;
    if not overdue_is_payable(kept_as, o.payment_deadline) then
        raise exception using errcode = 'OV001',
            message = format('the deadline of order %s has passed (%s): no payment may begin for it', id, o.payment_deadline),
            hint = 'Do not call the gateway. Extend the order first.';
    end if;
    insert into payments as p (order_id, gateway, trade_no, prepay)
    values (kept_as, gateway, coalesce(trade_no, id), 'attempted')
    -- A repeated attempt opens the row again. If the gateway has never reported the trade and the row is older than an hour, its times
    -- start anew.
    on conflict on constraint payments_pkey do update
    set prepay = case when p.prepay = 'none' then 'attempted' else p.prepay end,
        state = case when p.state = 'closed' then 'open' else p.state end,
        not_found_at = null,
        attempt_at = clock_timestamp(),
        created_at = case when p.seen_at is null
          and p.created_at < clock_timestamp() - interval '1 hour' then clock_timestamp() else p.created_at end,
        payable_until = case when p.seen_at is null
          and p.created_at < clock_timestamp() - interval '1 hour' then null else p.payable_until end;
end
$$;

-- Fills in `trade_no` and `ask_at` before each insert and update. It refuses a payment for an order that has ended (OV001) or has the
-- amount 0 (OV002), and one whose trade number (OV003) or currency (OV005) the gateway does not accept.
--
-- A payment begins (`begins`) when its row gets `attempted` for the first time, or when a closed row is opened again. That, or another
-- trade number, resets what the gateway has reported: when it first showed the trade (`seen_at`), when it first had no such trade
-- (`not_found_at`), and until when such a trade may still appear (`payable_until`).
create or replace function overdue_payment_written() returns trigger language plpgsql security definer as $$
declare
    -- A variable has no collation of its own, so the index of a shop's own table is used.
    id_of_order text;
    o record;
    g record;
    is_new boolean := tg_op = 'INSERT';
    begins boolean := new.prepay = 'attempted';
begin
    new.trade_no := coalesce(new.trade_no, new.order_id);
    if current_setting('overdue.keeps_attempt', true) = 'on' or overdue_restores() then
        return new;
    end if;
    if is_new then
        new.order_id := overdue_order_id(new.order_id);
    end if;
    if new.gateway = 'none' then
        return new;
    end if;
    id_of_order := new.order_id;
    if tg_op = 'UPDATE' and (new.gateway, new.trade_no) is distinct from (old.gateway, old.trade_no) then
        -- The row stands for another trade now, about which nothing is known yet.
        is_new := true;
        if new.state = old.state then
            new.state := 'open';
            new.transaction_id := null;
            new.paid_at := null;
        end if;
        if new.prepay = old.prepay and new.prepay = 'created' then
            new.prepay := 'attempted';
        end if;
        if new.created_at = old.created_at then
            new.created_at := clock_timestamp();
        end if;
        new.not_found_at := null;
        new.payable_until := null;
        new.seen_at := null;
        new.under_way_at := null;
    elsif tg_op = 'UPDATE' then
        begins := begins and old.state <> 'paid' and (old.prepay = 'none' or (old.state = 'closed' and new.state = 'open'));
        if begins then
            new.state := 'open';
            new.not_found_at := null;
            new.payable_until := null;
            new.seen_at := null;
            if new.created_at = old.created_at then
                new.created_at := clock_timestamp();
            end if;
        end if;
    end if;
    if new.state = 'open' and (is_new or begins) then
        select status::text as status, payment_deadline, amount_minor, currency::text as currency into o from orders where id = id_of_order;
        select * into new.ask_at, new.early_at
        from overdue_query_by_sweep(greatest(least(coalesce(o.payment_deadline, clock_timestamp()), '9000-01-01Z'), '2000-01-01Z'),
                                    then_workers_at => new.early_at);
        -- A row with a gateway's answer (not found, or created) is stored unchecked, because the gateway was already called.
        if new.not_found_at is not null or new.prepay = 'created' then
            return new;
        end if;
        if begins and o.status <> 'pending' then
            raise exception using errcode = 'OV001',
                message = format('order %s is %s: no payment may begin for it', new.order_id, o.status),
                hint = 'Do not call the gateway. Create a new order.';
        end if;
        if is_new and o.amount_minor <= 0 then
            raise exception using errcode = 'OV002',
                message = format('order %s has the amount 0, so it cannot be paid at a gateway', new.order_id),
                hint = 'Mark it as paid, or correct its amount.';
        end if;
        select trade_nos, rule, currencies into g from gateways where name = new.gateway;
        if is_new and new.trade_no !~ g.trade_nos then
            raise exception using errcode = 'OV003',
                message = format('the gateway %s does not accept the trade number %s: %s', new.gateway,
                                 left(regexp_replace(new.trade_no, '_secret_.*', '_secret_...'), 100), g.rule),
                hint = 'Give the payment a trade_no of its own.';
        end if;
        if is_new and o.currency !~ g.currencies then
            raise exception using errcode = 'OV005',
                message = format('the gateway %s does not accept %s, the currency of order %s', new.gateway, o.currency, new.order_id),
                hint = 'Use another gateway for this order.';
        end if;
    end if;
    return new;
end
$$;

-- Keeps a trade on record whose row got another trade number or gateway. A customer may still have the old trade open, and pay it.
create or replace function overdue_payment_replaced() returns trigger language plpgsql security definer as $$
begin
    perform set_config('overdue.keeps_attempt', 'on', true);
    insert into payments (order_id, gateway, trade_no, prepay, state, transaction_id, paid_at, combined, not_found_at, created_at,
        payable_until, ask_at, seen_at, attempt_at, early_at)
    values (old.order_id, old.gateway, old.trade_no, old.prepay, old.state, old.transaction_id, old.paid_at, old.combined, old.not_found_at,
            old.created_at, old.payable_until, old.ask_at, old.seen_at, old.attempt_at, old.early_at)
    on conflict do nothing;
    perform set_config('overdue.keeps_attempt', 'off', true);
    return null;
end
$$;

-- Keeps the payment of an order at the default gateway on record when another one begins. An order without a row here is paid at the
-- default gateway, and the customer may still have that trade open.
create or replace function overdue_default_payment_kept() returns trigger language plpgsql security definer as $$
declare
    id_of_order constant text := new.order_id;
begin
    if current_setting('overdue.keeps_attempt', true) = 'on' or overdue_restores() then
        return null;
    end if;
    perform set_config('overdue.keeps_attempt', 'on', true);
    insert into payments (order_id, gateway, trade_no, prepay, created_at, ask_at)
    select new.order_id, d.name, new.order_id, 'none', greatest(least(o.created_at, '9000-01-01Z'), '2000-01-01Z'),
           greatest(least(o.payment_deadline, '9000-01-01Z'), '2000-01-01Z')
    from gateways d join orders o on o.id = id_of_order
    where d.is_default and id_of_order ~ coalesce(d.trade_nos, '') and o.status::text = 'pending'
      -- The transaction that creates the order has begun no payment before.
      and o.created_at < transaction_timestamp()
      and not exists (select from payments p where p.order_id = new.order_id and (p.gateway, p.trade_no) <> (new.gateway, new.trade_no))
    on conflict do nothing;
    perform set_config('overdue.keeps_attempt', '', true);
    return null;
end
$$;

-- Returns the time at which the sweep next queries an open payment of an order that has ended. The older a payment is, the less often it is
-- queried.
create or replace function overdue_next_query(begun_at timestamptz) returns timestamptz language sql volatile as $$
    select clock_timestamp() + least(greatest((clock_timestamp() - begun_at) / 4, interval '5 seconds'), interval '6 hours')
$$;

-- Returns whether a gateway's transaction ID is already recorded for another trade, or refunded:
--
-- is_counted: it is recorded for another trade of the same order, such as for a part of a combined payment.
-- other_order: order of another trade that it pays.
-- is_partly_returned: a part of it was refunded by hand, according to an earlier report of the gateway (`went_back`). Alipay's answers to
-- queries do not show that, so an operator decides.
-- is_refunded: it is refunded or disputed.
--
-- All accounts of the provider count, named and replaced ones too.
-- The entry or refund of a joint payment is stored under only one of its orders, so it is also looked up by the trade.
--
-- PostgreSQL inlines this function, because it has no settings. It therefore reads the snapshot of the calling statement.
create or replace function overdue_transaction_use(
    wanted_order text, gateway_name text, trade text, wanted_transaction text, is_combined boolean)
returns table (is_counted boolean, other_order text, is_partly_returned boolean, is_refunded boolean) language sql stable as $$
    select counted.is_counted,
           -- Two queries, one per index. A payment service may reuse the IDs of the one that it has replaced.
           case when not counted.is_counted then coalesce(
               (select p.order_id from payments p
                where p.transaction_id = wanted_transaction and not p.combined
                  and overdue_provider(p.gateway) = overdue_provider(gateway_name)
                  and (p.gateway = gateway_name or overdue_provider(gateway_name) <> 'http')
                  and p.order_id <> wanted_order limit 1),
               (select p.order_id from payments p
                where p.transaction_id = wanted_transaction and p.combined and not is_combined
                  and overdue_provider(p.gateway) = overdue_provider(gateway_name)
                  and (p.gateway = gateway_name or overdue_provider(gateway_name) <> 'http')
                  and p.order_id <> wanted_order limit 1)
           ) end,
           exists (select from refunds r
                   where r.order_id = wanted_order and r.transaction_id = wanted_transaction and r.went_back
                     and overdue_provider(r.gateway) = overdue_provider(gateway_name)
                     and r.kind = 'unmatched' and r.resolution is distinct from 'accepted' offset 0)
           or exists (select from refunds r
                      where r.trade_no = trade and r.transaction_id = wanted_transaction and r.went_back
                        and overdue_provider(r.gateway) = overdue_provider(gateway_name)
                        and r.kind in ('unmatched', 'disputed') and r.resolution is distinct from 'accepted' offset 0),
           exists (select from refunds r
                   where r.order_id = wanted_order and r.transaction_id = wanted_transaction
                     and overdue_provider(r.gateway) = overdue_provider(gateway_name)
                     and r.kind in ('refund', 'disputed') and r.resolution is distinct from 'accepted' offset 0)
           or exists (select from refunds r
                      where r.trade_no = trade and r.transaction_id = wanted_transaction and r.kind = 'refund'
                        and overdue_provider(r.gateway) = overdue_provider(gateway_name) offset 0)
    from (select exists (select from payments p
                         where p.order_id = wanted_order and p.transaction_id = wanted_transaction
                           and overdue_provider(p.gateway) = overdue_provider(gateway_name)
                           and (p.gateway, p.trade_no) <> (gateway_name, trade) offset 0) as is_counted
          offset 0) counted
$$;
-- The function has only the rights of its caller. Workers need it even if new functions are withheld from PUBLIC.
grant execute on function overdue_transaction_use to public;

-- Returns the trades of an order whose payment is under way or authorized. Such an order is pending past its deadline by design. The sweep
-- renews `under_way_at` at least every six hours, so an older report does not count. PostgreSQL inlines this function.
create or replace function overdue_trades_under_way(wanted_order text) returns table (trade_no text) language sql stable as $$
    select p.trade_no from payments p
    where p.order_id = wanted_order collate "C" and (p.state = 'open' and p.under_way_at > statement_timestamp() - interval '13 hours') is true
      and not exists (select from received_payments m
                      where m.trade_no = p.trade_no and m.gateway = split_part(p.gateway, '@', 1) offset 0)
    offset 0
$$;
grant execute on function overdue_trades_under_way to public;

-- Returns the trades of an order whose payment the shop has missed, while Overdue waits for the shop or an operator to
-- record it. That is the only report about such an order, so it does not count as overdue. The function is inlined.
create or replace function overdue_missed_trades(wanted_order text)
returns table (trade_no text) language sql stable as $$
    select p.trade_no
    from payments p,
         lateral (select outcome, reason from received_payments m
                  where m.trade_no = p.trade_no and m.gateway = split_part(p.gateway, '@', 1) offset 0) m
    where p.order_id = wanted_order collate "C"
      and case when m.outcome is null then m.reason = 'missed_by_shop' else exists (
          select from refunds r
          where r.trade_no = p.trade_no and (r.cause = 'missed_by_shop' and r.state = 'needs_person') is true
          offset 0) end
    offset 0
$$;
grant execute on function overdue_missed_trades to public;
