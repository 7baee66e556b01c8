-- Creates an entry for an operator about an order that is both cancelled and paid after a call, once per call. Returns
-- true if the entry is new.
--
-- $1: order ID. $2: attempt.
select coalesce((
    select overdue_add_notice('hook-' || md5(o.id || ' ' || $2), 'paid_after_close', o.id, 'none', o.id, null,
                              o.amount_minor, o.currency,
                              'the order was both cancelled and paid during a call of the shop''s hook',
                              'the cancellation may have returned its stock')
    from orders o
    where o.id = $1
      and not exists (select from refunds r
                      where r.order_id = o.id and r.state = 'needs_person'
                        and 'paid_after_close' in (r.obstacle, r.cause) offset 0)), false)
