-- Retries the refunds that wait for their next request, or whose failure a retry can fix. Returns their numbers.
with waiting as materialized (
    select refund_no from refunds where state = 'requested' order by refund_no for update
),

failed as materialized (
    select refund_no
    from refunds
    where state = 'needs_person' and kind = 'refund' and obstacle is null
      and overdue_refund_failure(failure, obstacle, problem) = 'repeatable'
    order by refund_no
    for update
)

select waiting.refund_no from waiting, overdue_schedule_step(waiting.refund_no, clock_timestamp())
union all
select refund_no from failed, overdue_retry_refund(refund_no, null, null)
