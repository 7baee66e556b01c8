//! Applies pauses to remote orders. Overdue may first see such an order long after a pause, so its deadline is derived
//! from the shop's times with each reading.

use database::Client;
use order::Deadline;
use postgres_from_row::FromRow;
use shop_types::{ShopOrder, ShopStatus};
use time::{Duration, OffsetDateTime};

use crate::StoreError;

/// Time to pay that is assumed for an order whose service reports no time of creation.
const ASSUMED_TIME_TO_PAY: Duration = Duration::HOUR;

/// The current pause, and the earlier ones whose time was returned, oldest first.
#[derive(Debug, Clone, Default)]
pub struct Pauses(Vec<Period>);

#[derive(Debug, Clone, Copy, FromRow)]
struct Period {
    begun_at: OffsetDateTime,
    ended_at: Option<OffsetDateTime>,
}

/// Returns the beginning of the current pause, if there is one.
pub async fn current_pause(client: &Client) -> Result<Option<OffsetDateTime>, StoreError> {
    let find = "select (select begun_at from pauses where ended_at is null)";
    Ok(client.query_value(find, &[]).await?)
}

impl Pauses {
    /// Reads the pauses of the deployment.
    pub async fn read(client: &Client) -> Result<Self, StoreError> {
        let find = "select begun_at, ended_at from pauses where ended_at is null or returns_time order by begun_at";
        Ok(Self(client.query_as(find, &[]).await?))
    }

    /// Returns the deadline of an order with the time that the pauses have returned to it.
    #[must_use]
    pub fn deadline(&self, created_at: Option<OffsetDateTime>, stated: Deadline) -> Deadline {
        if stated.is_never() {
            return stated;
        }

        let mut deadline = stated.instant();
        let created_at = created_at.unwrap_or(deadline.saturating_sub(ASSUMED_TIME_TO_PAY));
        for period in &self.0 {
            let waiting_since = period.begun_at.max(created_at);
            if let Some(ended_at) = period.ended_at
                && waiting_since < ended_at.min(deadline)
            {
                deadline = deadline.saturating_add(ended_at - waiting_since);
            }
        }
        Deadline::at(deadline)
    }

    /// Gives an order its time back, and marks it if a pause lasts. Both must come from the same reading, or the order
    /// could close just as a pause ends.
    pub fn apply(&self, order: &mut ShopOrder) {
        let with_time = self.deadline(order.created_at, order.stated_deadline);
        order.deadline = order.deadline.max(with_time);
        order.safeguards.is_paused =
            order.status == ShopStatus::Pending && self.0.iter().any(|period| period.ended_at.is_none());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minute: i64) -> OffsetDateTime {
        OffsetDateTime::UNIX_EPOCH + Duration::minutes(minute)
    }

    #[test]
    fn a_pause_stops_the_clock_of_each_order() {
        let period = |(begun, ended): (i64, Option<i64>)| Period {
            begun_at: at(begun),
            ended_at: ended.map(at),
        };
        let pauses = Pauses([(100, Some(160)), (200, Some(210)), (300, None)].map(period).to_vec());

        for (case, created, stated, expected) in [
            ("overdue before", Some(60), 90, 90),
            ("due as it begins", Some(70), 100, 100),
            ("ten minutes left", Some(80), 110, 170),
            ("created and due within it", Some(110), 140, 190),
            ("created within it", Some(150), 180, 190),
            ("created after it", Some(165), 195, 195),
            ("moved into the next one", Some(90), 150, 220),
            ("due in the current one", Some(290), 320, 320),
            ("unknown creation", None, 110, 170),
            ("unknown creation, long after", None, 280, 280),
        ] {
            let deadline = pauses.deadline(created.map(at), Deadline::at(at(stated)));
            assert_eq!(deadline.instant(), at(expected), "{case}");
        }
        assert_eq!(pauses.deadline(Some(at(0)), Deadline::NEVER), Deadline::NEVER);
    }
}
