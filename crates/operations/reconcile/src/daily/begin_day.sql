-- Counts an attempt at a day, and schedules the next one in advance, so that a crash delays no later day. The pause
-- doubles from five minutes to a day. The attempts end after about two weeks, which a bank debit can take.
--
-- $1: day.
update statement_days
set attempts = attempts + 1,
    retry_at = case when attempts < 22
        then clock_timestamp() + least(interval '5 minutes' * 2 ^ attempts, interval '1 day') end
where day = $1 and retry_at <= clock_timestamp()
returning gateway
