//! The schedule of early queries. It is stored, because a trigger applies it when the shop begins a payment.

use std::time::Duration;

use database::Client;

use crate::StoreError;

/// Ages of an attempt to pay at which its trade is queried before the deadline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EarlySchedule {
    /// No early queries.
    Off,
    /// The ages in `migrations/functions/early_queries.sql`.
    Standard,
    /// Custom ages, in ascending order.
    Ages(Vec<Duration>),
}

/// Number of open trades that one statement reschedules.
const PAGE_TRADES: i64 = 2000;

impl EarlySchedule {
    /// Returns the schedule of the deployment, or `None` if it was upgraded and has not chosen one.
    pub async fn registered(client: &Client) -> Result<Option<Self>, StoreError> {
        let find = "select queries_early,
                           array(select extract(epoch from unnest(early_query_ages))::float8) as ages_s
                    from order_policy where is_only";
        let Some(row) = client.query(find, &[]).await?.pop() else {
            return Ok(Some(Self::Standard));
        };

        let ages_s: Vec<f64> = row.try_get("ages_s")?;
        let ages = ages_s.iter().filter_map(|age| Duration::try_from_secs_f64(*age).ok());
        Ok(match row.try_get("queries_early")? {
            None => None,
            Some(false) => Some(Self::Off),
            Some(true) if ages_s.is_empty() => Some(Self::Standard),
            Some(true) => Some(Self::Ages(ages.collect())),
        })
    }

    /// Returns true if the deployment makes early queries.
    pub async fn is_on(client: &Client) -> Result<bool, StoreError> {
        let schedule = Self::registered(client).await?;
        Ok(schedule.is_some_and(|schedule| schedule != Self::Off))
    }

    /// Makes this the schedule of the deployment, for attempts from now on.
    pub async fn register(&self, client: &Client) -> Result<(), StoreError> {
        let register = "insert into order_policy (queries_early, early_query_ages)
                        values ($1, nullif(array(select unnest($2::float8[]) * interval '1 second'), '{}'))
                        on conflict (is_only) do update
                        set queries_early = excluded.queries_early, early_query_ages = excluded.early_query_ages";
        let ages_s: Vec<f64> = match self {
            Self::Ages(ages) => ages.iter().map(Duration::as_secs_f64).collect(),
            Self::Off | Self::Standard => Vec::new(),
        };

        client.execute(register, &[&(*self != Self::Off), &ages_s]).await?;
        Ok(())
    }

    /// Starts the registered schedule for the open trades of waiting orders, as if their attempts had just begun.
    pub async fn restart_open_trades(client: &Client) -> Result<(), StoreError> {
        let restart = include_str!("restart_open_trades.sql");
        let mut after: Option<String> = None;

        loop {
            after = client.query_value(restart, &[&after, &PAGE_TRADES]).await?;
            if after.is_none() {
                return Ok(());
            }
        }
    }
}
