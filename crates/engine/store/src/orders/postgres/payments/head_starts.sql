-- Returns for each payment whether the shop's own callback may still be recording it. Overdue's own tables need no head
-- start, because there the callback learns from its update whether it was first.
--
-- $1: gateways.
-- $2: trade numbers.
select ((select is_elsewhere from order_book where is_only) is true
        or (select relkind not in ('r', 'p') from pg_class where oid = 'orders'::regclass))
       -- A payment that could not be stored has not been seen before.
       and (select min(overdue_head_start_end(m.trade_no, m.paid_at, m.received_at)) > clock_timestamp()
            from received_payments m
            where m.trade_no = found.trade_no and m.gateway = split_part(found.gateway, '@', 1)) is not false
from unnest($1::text[], $2::text[]) with ordinality as found (gateway, trade_no, place)
order by place
