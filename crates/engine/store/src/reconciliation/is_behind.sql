-- Returns whether the daily reconciliation of a gateway is behind, or null if it is off. A day whose result is final
-- does not count, because an operator could not fix that.
--
-- $1: gateway.
select (
    select (reconciles_since < now() - interval '1 hour'
            and not exists (select from statement_days where gateway = $1 and ends_at > now() - interval '3 days'))
        or exists (select from statement_days
                   where gateway = $1 and is_incomplete and retry_at is not null and attempts > 2
                     and ends_at < now() - interval '2 days')
    from order_policy
    where is_only and reconciles_since is not null)
