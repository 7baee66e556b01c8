-- Stores payments before anything is decided about them. The statement neither reads nor locks an order, so no order
-- can make it fail. A payment that is still undecided two minutes after the expected time goes to an operator.
--
-- $1: order IDs; the trade number if there is no order.
-- $2: gateways.
-- $3: trade numbers.
-- $4: transaction IDs.
-- $5: amounts.
-- $6: currencies.
-- $7: times of the payments.
-- $8: seconds until the decision is expected.
-- $9: other IDs of each payment, separated by spaces.
insert into received_payments as m (trade_no, gateway, transaction_id, account, order_id, amount_minor, currency,
                                    paid_at, decide_by, other_ids)
select distinct on (1, 2, 3)
       trade_no collate "C", split_part(gateway, '@', 1), overdue_transaction_key(transaction_id),
       gateway, id, amount_minor, currency, paid_at,
       clock_timestamp() + ($8::float8 + 120) * interval '1 second',
       string_to_array(nullif(other_ids, ''), ' ')
from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::bigint[], $6::text[], $7::timestamptz[], $9::text[])
    as report (id, gateway, trade_no, transaction_id, amount_minor, currency, paid_at, other_ids)
-- A later report about a recorded payment has only the amount that is left after refunds.
where not exists (select from payments p
                  where p.trade_no = report.trade_no
                    and overdue_provider(p.gateway) = overdue_provider(report.gateway)
                    and p.transaction_id = coalesce(report.transaction_id, case
                        when split_part(p.gateway, '@', 1) = split_part(report.gateway, '@', 1)
                        then p.transaction_id end) offset 0)
order by 1, 2, 3
-- A repeated report can only bring the time limit for the decision forward.
on conflict (trade_no, gateway, transaction_id) do update
set order_id = excluded.order_id, decide_by = excluded.decide_by
where excluded.decide_by < m.decide_by
