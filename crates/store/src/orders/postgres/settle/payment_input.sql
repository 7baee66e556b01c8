-- Records payments that gateways have confirmed, with everything that belongs to a payment. Part of one statement, whose
-- parts `PAY` in pay.rs lists in their order. lock_orders.sql has locked the orders in the same transaction.
--
-- $1: order IDs, each once.
-- $2: transaction IDs.
-- $3: times of the payments; null if unknown.
-- $4: idempotency keys.
-- $5: gateways.
-- $6: trade numbers.
-- $7: amounts.
-- $8: currencies.
-- $9: refund numbers.
-- $10: actor.
-- $11: trace.
-- $12: true if the transaction pays several trades.
payment as (
    select *
    from unnest($1::text[], $2::text[], $3::timestamptz[], $4::text[], $5::text[], $6::text[], $7::bigint[], $8::text[], $9::text[], $12::boolean[])
        as payment (id, transaction_id, paid_at, key, gateway, trade_no, amount_minor, currency, refund_no, combined)
    where (select agrees from clock)
),
