-- Groups, which are the orders and payments that are connected through trades. store/src/money/group has their
-- rules. These functions request a review after each change, and answer the questions that statements ask under lock.

-- Requests a review of an order's group. A group without a row in `refunds` needs none, because the decision table has
-- settled all its payments. Rows are only added, so that the caller waits for no lock.
create or replace function overdue_review_group(wanted_order text) returns void language plpgsql security definer as $$
begin
    insert into group_reviews (order_id)
    select wanted_order
    where exists (select from refunds r where r.order_id = wanted_order collate "C")
       or exists (select from payments p,
                      lateral (select from refunds r where r.trade_no = p.trade_no offset 0) joint
                  where p.order_id = wanted_order collate "C");
end
$$;

-- Requests a review when a refund or entry has ended. If the shop still holds the payment of a pending order, its trade
-- is stored, so that the order stays open. A payment from a statement has no trade until then.
create or replace function overdue_entry_ended() returns trigger language plpgsql security definer as $$
declare
    id_of_order constant text := new.order_id;
begin
    insert into group_reviews (order_id) values (id_of_order);

    if new.kind in ('unmatched', 'disputed') and new.resolution in ('accepted', 'resolved')
        and new.cause in ('found_in_statement', 'assigned_by_operator', 'wrong_amount')
        and new.amount_minor > 0
        and exists (select from orders o
                    where o.id = id_of_order
                      and overdue_shop_status(id_of_order, o.status::text) in ('pending', 'unclassified'))
    then
        insert into payments (order_id, gateway, trade_no, prepay)
        values (id_of_order, new.gateway, new.trade_no, 'created')
        on conflict do nothing;
    end if;
    return null;
end
$$;

-- Returns the facts that keep a payment from paying a waiting order without an operator:
--
-- decision: `accepted` or `resolved` if an operator has ended its entry in that way.
-- is_of_old_order: it was made before Overdue took over, for a pending order that was overdue then. Staff may have
-- settled it long ago.
--
-- PostgreSQL inlines this function.
create or replace function overdue_payment_past(wanted_order text, gateway_name text, trade text,
    wanted_transaction text, paid_at timestamptz)
returns table (decision text, is_of_old_order boolean) language sql stable as $$
    select (select min(r.resolution) from refunds r
            where r.trade_no = trade and r.transaction_id = wanted_transaction and r.kind <> 'notice'
              and overdue_provider(r.gateway) = overdue_provider(gateway_name)
              and r.resolution in ('accepted', 'resolved')),
           exists (
               select
               from order_book b,
                    lateral (select greatest(b.released_before, nullif(b.held_before, 'infinity'),
                                             b.old_before) as at) cut
               where b.is_only
                 -- The same limit as for the timing `before_start`.
                 and coalesce($5, '-infinity')
                     < greatest(date_trunc('second', b.switched_at), b.registered_at - interval '5 minutes')
                 and exists (select from orders o
                             where o.id = (select wanted_order collate "default")
                               and (o.status::text = 'pending' and o.payment_deadline < cut.at) is true offset 0)
                 -- Overdue's own orders are not on hold if they have a log.
                 and (b.is_elsewhere or not exists (
                     select from order_log l
                     where l.order_id = wanted_order collate "C"
                       and l.at >= coalesce(b.switched_at, '-infinity') offset 0)))
$$;

-- Returns true if a payment cannot keep its order open, because it is refunded or its refund is under way. Resolving an
-- entry refunds nothing.
create or replace function overdue_is_paid_back(wanted_order text, gateway_name text, wanted_transaction text)
returns boolean language sql stable as $$
    select exists (
        select from refunds r
        where r.order_id = wanted_order collate "C" and r.gateway = gateway_name
          and r.transaction_id = wanted_transaction
          and r.state <> 'needs_person' and r.kind in ('refund', 'disputed')
          and (r.resolution is null or (r.went_back and r.amount_minor = 0)))
$$;

-- Returns true if a joint payment pays an order other than `wanted_order`. Such an order is paid, does not name another
-- payment, and has none that an operator has accepted.
create or replace function overdue_pays_other_order(wanted_order text, gateway_name text, trade text,
    wanted_transaction text)
returns boolean language sql stable as $$
    select exists (
        select from payments p join orders o on o.id = (select p.order_id collate "default")
        where p.trade_no = trade collate "C" and p.gateway = gateway_name and p.order_id <> wanted_order collate "C"
          and o.status::text = 'paid'
          and (o.transaction_id is null or overdue_is_paid_with(p.order_id, wanted_transaction))
          and not exists (select from refunds r
                          where r.order_id = p.order_id and r.resolution = 'accepted'
                            and r.transaction_id <> wanted_transaction))
$$;

-- `overdue_review_group` adds only a request, and the others have only the privileges of their caller.
grant execute on function overdue_review_group, overdue_payment_past, overdue_is_paid_back, overdue_pays_other_order
    to public;
