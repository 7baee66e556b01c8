-- Records money that gateways have received and that cannot be credited. Null stands for what a gateway did not report.
-- Each payment becomes a row of `refunds` that needs an operator. Its number, `unplaced-` and a hash, is the same for each report.
--
-- $1: order IDs; the trade number if there is no order.
-- $2: gateways.
-- $3: trade numbers.
-- $4: transaction IDs.
-- $5: amounts.
-- $6: currencies.
-- $7: problems.
-- $8: reports as the gateways signed them.
-- $9: true if the gateway has refunded some or all of it.
with unmatched as (
    select *
    from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::bigint[], $6::text[], $7::text[], $8::bytea[], $9::boolean[])
        as unmatched (id, gateway, trade_no, transaction_id, amount_minor, currency, problem, said, went_back)
),
-- An existing order gets a row in `payments` for the trade, so that the gateway is queried before the order can close.
payment as (
    insert into payments (order_id, gateway, trade_no, prepay)
    select unmatched.id, unmatched.gateway, unmatched.trade_no, 'created' from unmatched join orders o on o.id = unmatched.id
    on conflict do nothing
)
insert into refunds as r (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, problem, said, went_back)
select 'unplaced-' || md5(gateway || ' ' || trade_no || ' ' || coalesce(transaction_id, '')), id, gateway, trade_no, transaction_id,
       amount_minor, currency, 'the payment cannot be assigned to an order', 'needs_person', problem, said, went_back
from unmatched
-- More of the money may have been refunded at the gateway since the last report.
on conflict (refund_no) do update
set went_back = true, problem = excluded.problem, amount_minor = least(r.amount_minor, excluded.amount_minor), updated_at = clock_timestamp()
where excluded.went_back and r.state = 'needs_person' and (not r.went_back or excluded.amount_minor < r.amount_minor)
