//! Stores when Overdue first saw each waiting row of the shop's table. `shop-orders/src/tables/deadlines` uses this
//! evidence to check the times that the rows claim.

use std::collections::HashMap;

use database::Client;
use order::OrderId;
use postgres_from_row::FromRow;
use time::OffsetDateTime;

use super::shop_clock::ShopClock;
use crate::StoreError;
use crate::mode::CATCH_UP;

/// The table `shop_sightings`, and the columns of `order_book` that summarize it.
#[derive(Clone)]
pub struct Sightings {
    client: Client,
}

/// First sighting of a waiting order. All times are by the clock of the shop's database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, FromRow)]
pub struct Sighting {
    /// Time of creation that the row claims.
    pub created_at: OffsetDateTime,
    /// Last time at which the row was not waiting yet, if known.
    pub absent_at: Option<OffsetDateTime>,
    /// Time at which the row was first read.
    pub seen_at: OffsetDateTime,
    /// True if a version that recorded no sightings had already copied the order.
    pub is_inherited: bool,
}

/// Facts about the whole table that a sighting is judged by.
#[derive(Debug, Clone, Default, FromRow)]
pub struct SightingContext {
    /// Time up to which the search has seen all waiting orders.
    pub seen_until: Option<OffsetDateTime>,
    /// See [`SearchState::old_before`](super::SearchState::old_before).
    pub old_before: Option<OffsetDateTime>,
    /// Deadline before which a dry run, or the switch from it, leaves orders to an operator.
    pub held_before: Option<OffsetDateTime>,
    /// Evidence on the time zone.
    #[from_row(flatten)]
    pub clock: ShopClock,
}

impl Sightings {
    /// Returns the sightings in this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the context. Its clock is empty if it was measured with other `settings`.
    pub async fn context(&self, settings: &str) -> Result<SightingContext, StoreError> {
        let find = "select seen_until, old_before, fitting_time_zone as fitting_zone,
                           case when clock_settings = $1 then clock_lags_s else '{}' end as lags_s,
                           coalesce((select begun_at - $2 * interval '1 second' from watch_mode where ended_at is null),
                                    nullif(held_before, 'infinity')) as held_before
                    from order_book where is_only";

        let mut contexts = self
            .client
            .query_as(find, &[&settings, &CATCH_UP.as_secs_f64()])
            .await?;
        Ok(contexts.pop().unwrap_or_default())
    }

    /// Returns the sightings of these orders. An order that was copied as waiting without one gets an inherited
    /// sighting at `now`, which is not stored yet.
    pub async fn of(&self, ids: &[&OrderId], now: OffsetDateTime) -> Result<HashMap<OrderId, Sighting>, StoreError> {
        let ids: Vec<&str> = ids.iter().map(|id| id.as_str()).collect();
        let find = "select wanted.id, found.* from unnest($1::text[]) as wanted (id), lateral (
                        select created_at, absent_at, seen_at, is_inherited from shop_sightings
                        where order_id = wanted.id
                        union all
                        select created_at, null, $2, true from orders o
                        where o.id = wanted.id and (status in ('pending', 'closed')) is true
                          and not exists (select from shop_sightings where order_id = wanted.id)
                        limit 1) found";

        let mut sightings = HashMap::new();
        for row in self.client.query(find, &[&ids, &now]).await? {
            let sighting = Sighting::try_from_row(&row)?;
            if let Ok(id) = OrderId::new(row.try_get("id")?) {
                sightings.insert(id, sighting);
            }
        }

        Ok(sightings)
    }

    /// Stores sightings. Of two for the same row, the one with the later `absent_at` is kept.
    pub async fn record(&self, sightings: &[(&OrderId, Sighting)]) -> Result<(), StoreError> {
        let ids: Vec<&str> = sightings.iter().map(|(id, _)| id.as_str()).collect();
        let created: Vec<_> = sightings.iter().map(|(_, sighting)| sighting.created_at).collect();
        let absent: Vec<_> = sightings.iter().map(|(_, sighting)| sighting.absent_at).collect();
        let seen: Vec<_> = sightings.iter().map(|(_, sighting)| sighting.seen_at).collect();
        let inherited: Vec<_> = sightings.iter().map(|(_, sighting)| sighting.is_inherited).collect();

        let record = "insert into shop_sightings as s (order_id, created_at, absent_at, seen_at, is_inherited)
                      select distinct on (1) *
                      from unnest($1::text[], $2::timestamptz[], $3::timestamptz[], $4::timestamptz[], $5::boolean[])
                      order by 1
                      on conflict (order_id) do update
                      set created_at = excluded.created_at, absent_at = excluded.absent_at, seen_at = excluded.seen_at,
                          is_inherited = excluded.is_inherited
                      where s.created_at <> excluded.created_at
                         or excluded.absent_at > coalesce(s.absent_at, '-infinity')";

        self.client
            .execute(record, &[&ids, &created, &absent, &seen, &inherited])
            .await?;
        Ok(())
    }

    /// Records that the search has seen all orders that were waiting at this time.
    pub async fn record_seen_until(&self, time: OffsetDateTime) -> Result<(), StoreError> {
        let statement = "update order_book set seen_until = $1";
        self.client.execute(statement, &[&time]).await?;
        Ok(())
    }

    /// Returns the evidence on the time zone, as the search has measured it.
    pub async fn clock(&self) -> Result<ShopClock, StoreError> {
        let find = "select clock_lags_s as lags_s, fitting_time_zone as fitting_zone from order_book";
        Ok(self.client.query_as(find, &[]).await?.pop().unwrap_or_default())
    }

    /// Discards the evidence on the time zone unless it was measured with these settings.
    pub async fn use_settings(&self, settings: &str) -> Result<(), StoreError> {
        let reset = "update order_book set clock_settings = $1, clock_lags_s = '{}', fitting_time_zone = null
                     where clock_settings is distinct from $1";

        self.client.execute(reset, &[&settings]).await?;
        Ok(())
    }

    /// Stores the evidence on the time zone, with the settings that it was measured with.
    pub async fn record_clock(&self, clock: &ShopClock, settings: &str) -> Result<(), StoreError> {
        let record = "update order_book set clock_settings = $1, clock_lags_s = $2, fitting_time_zone = $3";
        self.client
            .execute(record, &[&settings, &clock.lags_s, &clock.fitting_zone])
            .await?;
        Ok(())
    }
}
