-- Accounts at payment gateways, and the trades that belong to them.
--
-- An account that was replaced keeps its open trades as a gateway named `gateway@account`. In all functions, `named` is a gateway's name.
-- A named account (`gateway:name`) is never replaced, because a new one simply gets another name.
-- While the setting `overdue.keeps_attempt` is on, triggers store rows of `payments` as they are, without checking or adding any. A
-- function that turns the setting on saves the previous value in `kept`, and restores it afterwards.

-- Registers the account of a gateway. If another account is registered, it is replaced only if it is among `previous`, whose settings the
-- calling process also has, or if `gateways.may_change_until` has not passed. Otherwise nothing changes. `accounts` has the account and its
-- other names, `previous` the accounts that may be replaced, and `owned_by` the identity of this database. `numbers` and `words` are the
-- format of trade numbers, as a pattern and as a text. `accepted` is a pattern of currencies.
create or replace function overdue_register_account(
    named text, accounts text[], previous text[], owned_by text, numbers text, words text, accepted text)
returns void language plpgsql security definer as $$
declare
    back text;
begin
    perform from gateways where name = named for update;
    if exists (select from gateways where name = named and account <> all(accounts)
                                      and (may_change_until > clock_timestamp() or account = any(previous))) then
        perform overdue_replace_account(named);
    end if;
    insert into gateways as g (name, account, owner, trade_nos, rule, currencies)
    values (named, accounts[1], owned_by, numbers, words, accepted)
    on conflict (name) do update
    set account = coalesce(g.account, excluded.account), owner = coalesce(excluded.owner, g.owner),
        trade_nos = excluded.trade_nos, rule = excluded.rule, currencies = excluded.currencies
    where coalesce(g.account, excluded.account) = any(accounts)
      and (g.account is null or (g.owner, g.trade_nos, g.rule, g.currencies)
          is distinct from (coalesce(excluded.owner, g.owner), excluded.trade_nos, excluded.rule, excluded.currencies));
    -- If a replaced account is the gateway's account again, its trades return to the gateway's plain name.
    for back in select r.name from gateways r join gateways g on g.name = named and g.account = any(accounts)
                where starts_with(r.name, named || '@') and r.account = any(accounts) and r.owner is not distinct from g.owner
    loop
        perform overdue_move_trades(back, named);
        delete from gateways where name = back;
    end loop;
end
$$;

-- Moves the account of a gateway, with its open trades, to a new row of `gateways` named `gateway@account`, and returns that name. The shop
-- may begin to use its new account a little earlier or later than Overdue. Trades that are younger than an hour, or not begun yet, may
-- therefore be at either account, and get a row of `payments` for each.
create or replace function overdue_replace_account(named text) returns text language plpgsql security definer as $$
declare
    kept constant text := coalesce(current_setting('overdue.keeps_attempt', true), '');
    g gateways;
    apart text;
    young text[];
    trades text[];
begin
    select * into g from gateways where name = named for update;
    apart := named || '@' || g.account;
    if apart is null then
        return null;
    end if;
    insert into gateways (name, account, trade_nos, rule, currencies, owner, replaced_at)
    values (apart, g.account, g.trade_nos, g.rule, g.currencies, g.owner, clock_timestamp())
    on conflict (name) do update set replaced_at = excluded.replaced_at, owner = excluded.owner, is_gone = false;
    if g.is_default then
        perform overdue_record_trades(array[named, apart]);
    end if;
    select array_agg(order_id order by order_id, trade_no), array_agg(trade_no order by order_id, trade_no) into young, trades
    from payments where gateway = named and state = 'open' and (prepay = 'none' or created_at > clock_timestamp() - interval '1 hour');
    perform overdue_move_trades(named, apart);
    perform set_config('overdue.keeps_attempt', 'on', true);
    insert into payments (order_id, gateway, trade_no, prepay, created_at, payable_until, ask_at, attempt_at, early_at)
    select p.order_id, named, p.trade_no, case p.prepay when 'none' then 'none' else 'attempted' end,
           p.created_at, p.payable_until, p.ask_at, p.attempt_at, p.early_at
    from unnest(young, trades) as y (order_id, trade_no)
    join payments p on p.order_id = y.order_id and p.gateway = apart and p.trade_no = y.trade_no;
    -- A pending order whose trade has not begun (`none`) has no trade at the old account, so that row is deleted. Other young trades go
    -- back from `created` to `attempted`, so that no operator is needed if the old account does not find them.
    delete from payments p using unnest(young, trades) as y (order_id, trade_no) join orders o on o.id = y.order_id
    where p.order_id = y.order_id and p.gateway = apart and p.trade_no = y.trade_no and p.prepay = 'none' and o.status = 'pending';
    update payments p set prepay = 'attempted' from unnest(young, trades) as y (order_id, trade_no)
    where p.order_id = y.order_id and p.gateway = apart and p.trade_no = y.trade_no and p.prepay = 'created';
    perform set_config('overdue.keeps_attempt', kept, true);
    update gateways set account = null, owner = null, may_change_until = null where name = named;
    return apart;
end
$$;

-- Moves the open trades and refunds of the gateway `named` to the gateway `renamed`. Those that have ended move too only if `named` is a
-- replaced account (it contains `@`), which returns to its plain name.
create or replace function overdue_move_trades(named text, renamed text) returns void language plpgsql security definer as $$
declare
    kept constant text := coalesce(current_setting('overdue.keeps_attempt', true), '');
begin
    perform set_config('overdue.keeps_attempt', 'on', true);
    with moved as (
        delete from payments where gateway = named and (state = 'open' or strpos(named, '@') > 0) returning *
    )
    insert into payments as p (order_id, gateway, trade_no, prepay, state, transaction_id, paid_at, combined, not_found_at, created_at,
        payable_until, ask_at, seen_at, attempt_at, early_at)
    select order_id, renamed, trade_no, prepay, state, transaction_id, paid_at, combined, not_found_at, created_at, payable_until, ask_at,
        seen_at, attempt_at, early_at
    from moved order by order_id, trade_no
    on conflict (order_id, gateway, trade_no) do update
    set prepay = excluded.prepay, state = excluded.state, transaction_id = excluded.transaction_id, paid_at = excluded.paid_at,
        combined = excluded.combined, not_found_at = excluded.not_found_at, payable_until = excluded.payable_until
    where p.state = 'open' and (excluded.state = 'paid' or (excluded.state = 'open' and p.prepay <> 'created'));
    perform overdue_move_refunds(named, renamed);
    perform set_config('overdue.keeps_attempt', kept, true);
end
$$;

-- Returns the trades at a gateway that may still be paid, or whose refund is under way. Pending orders without a row in `payments` have
-- their trade at the default gateway.
create or replace function overdue_open_trades(named text)
returns table (order_id text, trade_no text) language sql stable security definer as $$
    select p.order_id, p.trade_no from payments p where p.gateway = named and p.state = 'open'
    union
    select r.order_id, r.trade_no from refunds r where r.gateway = named and r.state in ('requested', 'processing')
    union
    select id, id from overdue_unrecorded_trades() where exists (select from gateways where name = named and is_default)
$$;

-- Returns the pending orders that are paid at the default gateway without a row in `payments`. The IDs are cast to text, because `orders`
-- may be a view with another type. Times are limited to the years 2000 to 9000.
create or replace function overdue_unrecorded_trades()
returns table (id text, begun_at timestamptz, due_at timestamptz) language sql stable security definer as $$
    select o.id::text, greatest(least(o.created_at, '9000-01-01Z'), '2000-01-01Z'),
        greatest(least(o.payment_deadline, '9000-01-01Z'), '2000-01-01Z')
    from orders o join gateways d on d.is_default
    where o.status = 'pending' and o.amount_minor > 0 and o.id::text ~ coalesce(d.trade_nos, '')
      and not exists (select from payments p where p.order_id = o.id::text collate "C")
$$;

-- Gives pending orders that are paid at the default gateway a row in `payments` for each of these gateways. It runs before another gateway
-- or account becomes the default: customers may have begun to pay at the old default, and may yet begin at the new one.
create or replace function overdue_record_trades(names text[]) returns bigint language plpgsql security definer as $$
declare
    kept constant text := coalesce(current_setting('overdue.keeps_attempt', true), '');
    recorded bigint;
begin
    perform set_config('overdue.keeps_attempt', 'on', true);
    insert into payments (order_id, gateway, trade_no, prepay, created_at, ask_at)
    select t.id, g.name, t.id, 'attempted', t.begun_at, t.due_at
    from overdue_unrecorded_trades() t join gateways g on g.name = any(names) and t.id ~ coalesce(g.trade_nos, '')
    order by t.id collate "C", g.name
    on conflict do nothing;
    get diagnostics recorded = row_count;
    perform set_config('overdue.keeps_attempt', kept, true);
    return recorded;
end
$$;

-- Marks an account as gone, because it cannot be queried. Workers then park its orders, and its open refunds need an operator. Returns the
-- name of the account as a gateway.
create or replace function overdue_give_up_account(named text) returns text language plpgsql security definer as $$
declare
    apart constant text := case when named ~ '[@:]' then named else overdue_replace_account(named) end;
begin
    update gateways set is_gone = true where name = apart;
    perform overdue_stop_refunds(array[apart], 'its account at the gateway is gone');
    return apart;
end
$$;

-- Deletes the account of a gateway if none of its trades is open. Returns true if it did. Open trades do not count during a first watch,
-- before which Overdue has closed and refunded nothing.
create or replace function overdue_forget_account(named text) returns boolean language plpgsql security definer as $$
begin
    if not exists (select from watch_mode where ended_at is null and is_first) and exists (select from overdue_open_trades(named)) then
        return false;
    end if;
    delete from gateways
    where name = named and (replaced_at is not null or (strpos(named, ':') > 0 and not is_default));
    if not found then
        update gateways set account = null, owner = null, may_change_until = null, is_gone = false where name = named;
    end if;
    return found;
end
$$;

-- Keeps a copy of a database from querying the trades that were copied. They belong to the customers of the original.
create or replace function overdue_disown_trades(named text) returns void language plpgsql security definer as $$
declare
    kept constant text := coalesce(current_setting('overdue.keeps_attempt', true), '');
begin
    perform set_config('overdue.keeps_attempt', 'on', true);
    if exists (select from gateways where name = named and is_default) then
        insert into payments (order_id, gateway, trade_no, prepay, state)
        select t.id, 'none', t.id, 'none', 'closed' from overdue_unrecorded_trades() t on conflict do nothing;
    end if;
    update payments set state = 'closed' where state = 'open' and (gateway = named or starts_with(gateway, named || '@'));
    perform overdue_stop_refunds(
        named || array(select distinct gateway from refunds where starts_with(gateway, named || '@')),
        'the database of which this one is a copy refunds it');
    delete from gateways where starts_with(name, named || '@');
    update gateways set account = null, owner = null, may_change_until = null where name = named;
    perform set_config('overdue.keeps_attempt', kept, true);
end
$$;
