-- Rechecks and types of the rows of `refunds`.

-- Returns the time at which a worker next checks whether the shop has marked the order of a refund as paid, or null after four days.
-- WeChat Pay and Alipay repeat a notification for about a day, Stripe and PayPal for three.
create or replace function overdue_next_recheck(created_at timestamptz) returns timestamptz language sql volatile as $$
    select clock_timestamp() + least(greatest(age / 10, interval '5 seconds'), interval '10 minutes')
    from (select clock_timestamp() - created_at as age) refund
    where age < interval '4 days'
$$;
grant execute on function overdue_next_recheck to public;

-- Runs the trigger of compatibility.sql for the rows that existed before it.
update refunds set kind = null where kind is null;
