-- Records the result of requesting or querying a refund, and writes the event `payment.refunded` if the money has
-- arrived. A refund that has succeeded can only be reversed, and one that needs an operator can only succeed. Returns a
-- row if the result was recorded.
--
-- $1: refund number.
-- $2: state.
-- $3: attempts; null keeps the number.
-- $4: problem.
-- $5: seconds until the next step.
-- $6: time at which the money arrived; null means now.
-- $7: earliest and latest time that the database's clock may show, according to the clock of the process. Nothing is
--     recorded outside this range, because a wrong clock of the database could postpone the refund for years. The call
--     to the gateway is then repeated.
-- $8: code of the reason why an operator is needed (`OperatorReason`), or null.
-- $9: `repeatable` or `final` if the refund has failed, or null.
-- $10: meaning of the gateway's error code (`Rejection`), or null.
with recorded as (
    update refunds
    set state = $2, attempts = coalesce($3, attempts), problem = $4, obstacle = $8::text, failure = $9, rejection = $10,
        next_attempt_at = clock_timestamp() + $5 * interval '1 second',
        succeeded_at = case when $2 = 'succeeded' then coalesce($6, clock_timestamp()) end,
        updated_at = clock_timestamp()
    where refund_no = $1 and (state <> 'succeeded' or ($8 = 'refund_reversed' and resolution is null))
      and (state <> 'needs_person' or $2 = 'succeeded')
      and statement_timestamp() between ($7::text::timestamptz[])[1] and ($7::text::timestamptz[])[2]
    returning *
),

announced as (
    insert into outbox (order_id, due_at, traceparent, event, event_id, data)
    select e.*
    from recorded r,
         overdue_event('payment.refunded', r.order_id, 'payment-refunded:' || r.refund_no, r.updated_at, null,
             r.amount_minor, r.currency, fact_at => r.succeeded_at, transaction_id => r.transaction_id,
             gateway => split_part(r.gateway, '@', 1), refund_no => r.refund_no) e
    where r.state = 'succeeded'
)

select 1 from recorded
