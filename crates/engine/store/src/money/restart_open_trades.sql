-- Restarts the early queries for a page of open trades, by the trigger that a new `attempt_at` fires. Returns the end
-- of the page, or null if it is empty. A restart never moves a trade to a later page.
--
-- $1: end of the previous page, or null.
-- $2: number of trades.
with page as materialized (
    select order_id, gateway, trade_no, ask_at
    from payments
    where state = 'open' and ask_at > coalesce($1::text::timestamptz, statement_timestamp())
    order by ask_at
    fetch first ($2::bigint) rows with ties
),

waiting as materialized (
    select p.order_id, p.gateway, p.trade_no
    from page join payments p using (order_id, gateway, trade_no)
    where p.prepay <> 'none'
      and exists (select from orders o
                  where o.id = (select p.order_id collate "default") and o.status::text = 'pending' offset 0)
    for update of p skip locked
),

restarted as (
    update payments p set attempt_at = clock_timestamp()
    from waiting
    where (p.order_id, p.gateway, p.trade_no) = (waiting.order_id, waiting.gateway, waiting.trade_no)
)

select max(ask_at)::text from page
