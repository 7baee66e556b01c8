-- Reads the database's clock once, and compares it with the times that agree with the clock of the process that sent the
-- statement. The following parts change something only if `agrees` is true, and judge by this `now`: the clock may be set
-- at any moment. A statement without these times, such as one that a person tries, changes what it says.
clock as materialized (
    select now, coalesce(now between times[1] and times[2], true) as agrees
    from agreeing, (select clock_timestamp() as now offset 0) reading
),
