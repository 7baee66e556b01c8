-- Creates the orders of 28 days, each with a trade. Odd ones are paid and even ones closed. Every hundredth was paid
-- too late and has a refund, and a tenth of the refunds wait for an operator.
begin;
set local session_replication_role = replica;

create temporary table seeded on commit drop as
select n, n::text as id, n % 2 = 1 as is_paid, n % 100 = 0 as is_late, n % 1000 = 0 as is_stuck,
       now() - interval '1 hour' - interval '28 days' * (1 - n::float8 / {orders}) as due
from generate_series(1, {orders}) n;

insert into orders (id, status, amount_minor, currency, created_at, payment_deadline,
                    paid_at, transaction_id, closed_at)
select id, case when is_paid then 'paid' else 'closed' end, 1999, 'CNY', due - interval '30 minutes', due,
       case when is_paid then due end, case when is_paid then 'transaction-' || n end,
       case when not is_paid then due end
from seeded;

insert into order_log (order_id, from_status, to_status, reason, actor, at)
select id, 'pending', case when is_paid then 'paid' else 'closed' end, 'seeded', 'bench', due from seeded;

insert into payments (order_id, gateway, trade_no, state, transaction_id)
select id, 'alipay', 'trade-' || n, case when is_paid then 'paid' else 'closed' end,
       case when is_paid then 'transaction-' || n end
from seeded;

insert into received_payments (trade_no, gateway, transaction_id, account, order_id,
                               amount_minor, currency, paid_at, outcome)
select 'trade-' || n, 'alipay', 'transaction-' || n, 'alipay', id, 1999, 'CNY', due,
       case when is_paid then 'applied' else 'refunded' end
from seeded where is_paid or is_late;

-- The totals are those that the closes and the heartbeats would have left.
insert into close_totals (minute, currency, orders, amount_minor)
select to_timestamp(floor(extract(epoch from due) / 900) * 900), 'CNY', count(*), 1999 * count(*)
from seeded where not is_paid group by 1;

insert into recovery_totals
select date_trunc('minute', due), 'CNY', count(*), 1999 * count(*) from seeded where n % 100 = 1 group by 1;

insert into minute_totals (minute, late, late_max_ms, paid, has_close_totals)
select date_trunc('minute', due), array[count(*) filter (where not is_paid)], 10, count(*) filter (where is_paid), true
from seeded group by 1;

set local session_replication_role = origin;

insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                     reason, state, created_at, succeeded_at)
select 'refund-' || n, id, 'alipay', 'trade-' || n, 'transaction-' || n, 1999, 'CNY', 'late',
       case when is_stuck then 'needs_person' else 'succeeded' end, due, case when not is_stuck then due end
from seeded where is_late;

commit;
