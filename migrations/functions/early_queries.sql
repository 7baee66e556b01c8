-- Queries of open trades before the deadline.
--
-- `payments.ask_at` is the time of every query that no message causes. The sweep is too slow for early ones, so workers
-- make those. `early_at` tells who is next, and the first three functions define how. Never assign either column alone:
--
--     update payments set (ask_at, early_at) = (select * from overdue_query_by_workers(...))
--
-- The columns keep this encoding because processes of the previous release share them during an upgrade.

-- Returns true if workers make the next query of a trade, and false or null if the sweep does. PostgreSQL inlines this
-- function, so that it matches the condition of the index `payments_to_ask_early`.
create or replace function overdue_is_for_workers(ask_at timestamptz, early_at timestamptz)
returns boolean language sql immutable as $$
    select ask_at = early_at
$$;

-- Hands a trade to the workers, who query it at `query_at`. If that is null, the sweep queries it at `or_sweep_at`.
create or replace function overdue_query_by_workers(query_at timestamptz, or_sweep_at timestamptz default null)
returns table (ask_at timestamptz, early_at timestamptz) language sql immutable as $$
    select coalesce(query_at, or_sweep_at), query_at
$$;

-- Hands a trade to the sweep, which queries it at `query_at`. If the order still waits then, the sweep hands the trade
-- back to the workers: for `then_workers_at`, or without it for the next time of the schedule.
create or replace function overdue_query_by_sweep(query_at timestamptz, then_workers_at timestamptz default null)
returns table (ask_at timestamptz, early_at timestamptz) language sql immutable as $$
    select query_at, nullif(then_workers_at, query_at)
$$;

-- Returns the time of the next early query for an attempt to pay, or null if there is none before `deadline`.
--
-- Each standard age is less than twice the previous one, which limits the delay of a payment to the age of its trade.
create or replace function overdue_next_early_query(attempt_at timestamptz, deadline timestamptz)
returns timestamptz language plpgsql strict as $$
declare
    standard constant interval[] := '{1m, 2m, 210s, 6m, 10m, 18m, 32m, 1h, 110m, 210m, 6h, 11h, 20h, 36h, 68h,
                                      5d, 9d, 16d, 30d, 55d, 100d, 180d, 330d}';
    now constant timestamptz := clock_timestamp();
    ages interval[];
    age interval;
begin
    if deadline <= now then
        return null;
    end if;

    select case when queries_early then early_query_ages else '{}' end into ages from order_policy where is_only;
    foreach age in array coalesce(ages, standard) loop
        if attempt_at + age > now then
            return case when attempt_at + age < deadline then attempt_at + age end;
        end if;
    end loop;
    return null;
end
$$;

-- Starts the early queries for a new attempt to pay. A query that is due sooner keeps its time, so that repeated
-- attempts cannot postpone it.
create or replace function overdue_payment_attempted() returns trigger language plpgsql security definer as $$
declare
    is_new_attempt constant boolean := case tg_op
        -- A row that is only moved or copied has its schedule already.
        when 'INSERT' then new.attempt_at is null and not overdue_restores()
        else (new.gateway, new.trade_no) <> (old.gateway, old.trade_no) or old.prepay = 'none' or old.state = 'closed'
            or new.attempt_at > coalesce(old.attempt_at, '-infinity')
    end;
    first_at timestamptz;
begin
    if is_new_attempt then
        new.attempt_at := clock_timestamp();
        first_at := overdue_next_early_query(new.attempt_at, new.ask_at);

        if first_at is not null then
            select * into new.ask_at, new.early_at from overdue_query_by_workers(first_at);
        end if;
    end if;
    return new;
end
$$;

-- Returns the time from which Overdue may record a payment that a query has found. The shop's own callback gets
-- half a minute, and one more second because gateways truncate their times. `found_at` counts if the gateway reports no
-- time, or one in the future.
create or replace function overdue_recordable_at(paid_at timestamptz, found_at timestamptz)
returns timestamptz language sql stable as $$
    select least(paid_at, found_at) + interval '31 seconds'
$$;

-- As `overdue_recordable_at`, for a row of `received_payments`. A payment that was under way may be dated to its
-- beginning, so its time does not count.
create or replace function overdue_head_start_end(trade text, paid_at timestamptz, received_at timestamptz)
returns timestamptz language sql stable as $$
    select overdue_recordable_at(
        case when not exists (select from payments p where p.trade_no = trade and (p.under_way_at is not null) is true)
            then $2 end, $3)
$$;

-- These functions have only the privileges of their caller.
grant execute on function overdue_is_for_workers, overdue_query_by_workers, overdue_query_by_sweep, overdue_next_early_query,
    overdue_recordable_at, overdue_head_start_end to public;
