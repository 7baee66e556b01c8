-- Deletes the rows that neither hold their order, nor await a review, nor explain why it is still open.
delete from hook_calls
where order_id = any(array(
    select h.order_id
    from hook_calls h
    left join lateral (select overdue_shop_status(id, status) as status
                       from orders where id = (select h.order_id collate "default") offset 0) o on true
    where h.held_until <= clock_timestamp()
      and (o.status is null or o.status = 'closed' or (h.state = 'ended' and o.status in ('paid', 'cancelled'))
           or h.held_until < clock_timestamp() - interval '1 day')
    for update of h skip locked))
