-- Gives each order with an unconfirmed call an entry for an operator, or adds the call to its open entry. Returns these
-- orders. A row is kept while its entry is open, so that the entry can count the calls.
--
-- $1: maximum number of calls.
with due as materialized (
    select u.*, o.amount_minor, o.currency, 'hook_' || action || '_failed' as cause,
           o.status is not null
               and report_if in ('always', case o.status when 'pending' then 'waiting' else 'ended' end) as is_reported
    from (select * from unconfirmed_calls where report_at <= statement_timestamp()
          order by report_at limit $1 for update skip locked) u
    left join lateral (select status::text, amount_minor, currency
                       from orders where id = (select u.order_id collate "default") offset 0) o on true
),

counted as (
    update unconfirmed_calls u set report_at = null
    from due where (u.order_id, u.attempt) = (due.order_id, due.attempt) and due.is_reported
),

dropped as (
    delete from unconfirmed_calls u
    where (u.order_id, u.attempt) in (select order_id, attempt from due where not is_reported)
       or u.report_at is null and not exists (
           select from refunds r
           where r.order_id = u.order_id
             and (r.cause = 'hook_' || u.action || '_failed' and r.state = 'needs_person') is true offset 0)
),

entries as materialized (
    select last.*, open_entry.refund_no,
           case calls when 1 then '' else calls || ' calls; the last: ' end
               || coalesce(error, 'Overdue stopped before it recorded a response')
               || case report_if when 'waiting' then ', but the order still waited two minutes later' else '' end
               as problem
    from (select distinct on (order_id, action) *, count(*) over (partition by order_id, action) as new_calls
          from due where is_reported order by order_id, action, begun_at desc) last
    left join lateral (select refund_no from refunds r
                       where r.order_id = last.order_id and (r.cause = last.cause and r.state = 'needs_person') is true
                       limit 1) open_entry on true
    cross join lateral (select new_calls + count(*) as calls from unconfirmed_calls u
                        where (u.order_id, u.action) = (last.order_id, last.action) and u.report_at is null
                          and open_entry.refund_no is not null) total
),

updated as (
    update refunds r set problem = e.problem, updated_at = clock_timestamp()
    from entries e where r.refund_no = e.refund_no and (r.state = 'needs_person') is true
)

select order_id, action, problem,
       case when refund_no is null then overdue_add_notice(
           'hook-' || action || '-' || md5(order_id || ' ' || attempt), cause, order_id, 'none', order_id, null,
           amount_minor, currency, 'a call of the shop''s hook to ' || action || ' the order did not succeed', problem)
       end as is_new
from entries
