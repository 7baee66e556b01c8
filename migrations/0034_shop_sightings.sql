-- oldest program: 18
-- Overdue records when it first saw each waiting row of the shop, because the row's own time may be in another zone.

create table shop_sightings (
    order_id     text collate "C" primary key,
    created_at   timestamptz not null,
    absent_at    timestamptz,
    seen_at      timestamptz not null,
    is_inherited boolean not null
);
comment on table shop_sightings is 'First sighting of each waiting order in the table of the shop, by the clock of its database.';
comment on column shop_sightings.created_at is 'Time of creation that the row claims.';
comment on column shop_sightings.absent_at is 'Last time at which the row was not waiting yet; null: unknown.';
comment on column shop_sightings.is_inherited is 'True if a version without this table had already copied the order.';

alter table order_book
    add column seen_until timestamptz,
    add column clock_settings text,
    add column clock_lags_s bigint[] not null default '{}',
    add column fitting_time_zone text,
    add column has_recent_old_orders boolean not null default false;
comment on column order_book.seen_until is 'Time up to which the search has seen all waiting orders of the shop.';
comment on column order_book.clock_settings is 'Settings of the shop file with which clock_lags_s was measured.';
comment on column order_book.clock_lags_s is 'Seconds by which each of the last new orders was too old; null: by an unknown time.';
comment on column order_book.fitting_time_zone is 'Value of time_zone that would remove those lags.';
comment on column order_book.has_recent_old_orders is 'True if a wrong time zone could explain one of the old orders.';
