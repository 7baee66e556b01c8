-- Retries one refund that needs an operator, and returns the hold that this overrides, if any.
--
-- $1: refund number.
-- $2: time of its last update, or null for any.
--
-- A failed refund may get an obstacle from a later review. The operator may only know of the failure, so that obstacle
-- is not overridden.
with refund as materialized (
    select refund_no,
           case when failure is null and obstacle <> 'refund_reversed'
                     and not overdue_is_paid_with(order_id, transaction_id)
                then obstacle end as hold
    from refunds
    where refund_no = $1 and (state = 'needs_person') is true and kind = 'refund'
      and updated_at = coalesce($2::timestamptz, updated_at)
    for update
)

select hold from refund, overdue_retry_refund(refund_no, hold, null)
