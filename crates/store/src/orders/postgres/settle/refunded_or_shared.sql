-- Selects payments whose transaction is refunded, also in part, or pays another trade. Last part of `REFUNDED_OR_SHARED`.
refunded_or_shared as (
    select id from transaction_use where is_refunded or is_partly_returned or other_order is not null
)
select id from refunded_or_shared
