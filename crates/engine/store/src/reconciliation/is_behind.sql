-- Returns whether the daily reconciliation of a gateway is behind, or null if it is off. A day whose result is final
-- does not count, because an operator could not fix that. A new gateway joins with the next day of the others.
--
-- $1: gateway.
select (
    select (reconciles_since < now() - interval '1 hour'
            and not exists (select from statement_days
                            where ends_at > now() - interval '3 days'
                              and (gateway = $1 or exists (select from gateways where name = $1
                                                             and registered_at > now() - interval '2 days'))))
        or exists (select from statement_days
                   where gateway = $1 and is_incomplete and retry_at is not null and attempts > 2
                     and ends_at < now() - interval '2 days')
    from order_policy
    where is_only and reconciles_since is not null)
