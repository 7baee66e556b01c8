//! Deadlines of orders in the shop's tables. A row's time may be in another zone than the shop file states, which could
//! close the order hours early. So the time that a row *claims* is compared with its *sighting*: the time when Overdue
//! first saw the row. This file loads and stores the sightings, and `rules` derives a safe deadline from both times.
//! `changes` then compares it with the last deadline of the order.

mod changes;
mod rules;
mod shared_trades;

use std::collections::HashMap;
use std::sync::Arc;

use connector::{Connector, FoundOrders, Lookup};
use database::Client;
use order::{Deadline, OrderId};
use shop_types::{OrderTimes, ShopStatus};
use store::StoreError;
use store::orders::remote::{KnownOrder, ShopClock, SightingContext, Sightings, known_orders};
use store::pause::Pauses;
use time::{Duration, OffsetDateTime};
use trace::Throttle;

pub(crate) use self::rules::Source;
use self::rules::{Evidence, PRECISION, Sample};
use super::errors::store_error;
use crate::zone_shift::is_zone_shift;

/// Maximum difference between the clocks of the shop's database and of this machine. Deadlines are compared with the
/// clock of the shop's database, so a wrong one could close orders early.
const SKEW_MAX: Duration = Duration::minutes(5);

/// `Deadlines` replaces the deadlines that rows claim by safe ones, and records the evidence for them.
pub(crate) struct Deadlines {
    connector: Arc<dyn Connector>,
    client: Client,
    pub(crate) sightings: Sightings,
    warnings: Throttle,
}

/// Deadline of one order after the comparison with its sighting.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CheckedDeadline {
    pub(crate) deadline: Deadline,
    /// True if the row appeared later than it claims, so that it cannot be an old order.
    pub(crate) is_backdated: bool,
}

/// Deadlines by order. Orders whose row is invalid are missing.
pub(crate) type CheckedDeadlines = HashMap<OrderId, CheckedDeadline>;

/// Times of an order according to the shop's row.
struct Claim<'a> {
    id: &'a OrderId,
    times: OrderTimes,
    /// True if a new or changed sighting is to be stored.
    should_record: bool,
}

impl Deadlines {
    pub(crate) fn new(connector: Arc<dyn Connector>, client: Client) -> Self {
        Self {
            connector,
            sightings: Sightings::new(client.clone()),
            client,
            warnings: Throttle::default(),
        }
    }

    /// Returns the deadlines of orders that the search has found.
    pub(crate) async fn of_found(&self, found: &FoundOrders, source: Source) -> Result<CheckedDeadlines, StoreError> {
        let checked = self.check(claims(found).collect(), source, found.now).await?;
        self.protect_found(found, checked).await
    }

    /// As [`Self::of_found`], but stores nothing. Reports use it, because their users may have read-only access.
    pub(crate) async fn preview(&self, found: &FoundOrders) -> Result<CheckedDeadlines, StoreError> {
        let claims = claims(found).map(|claim| Claim {
            should_record: false,
            ..claim
        });
        let checked = self.check(claims.collect(), Source::FirstReading, found.now).await?;
        self.protect_found(found, checked).await
    }

    async fn protect_found(
        &self,
        found: &FoundOrders,
        mut checked: CheckedDeadlines,
    ) -> Result<CheckedDeadlines, StoreError> {
        if checked.is_empty() {
            return Ok(checked);
        }

        let pauses = Pauses::read(&self.client).await?;
        let known = known_orders(&self.client, &checked.keys().collect::<Vec<_>>()).await?;
        for Claim { id, times, .. } in claims(found) {
            let Some(CheckedDeadline { deadline, .. }) = checked.get_mut(id) else {
                continue;
            };
            *deadline = pauses.deadline(times.creation(), times.deadline).max(*deadline);

            let known = known.get(id);
            *deadline = known
                .and_then(|known| changes::requested_close(ShopStatus::Pending, times, known))
                .unwrap_or_else(|| self.protected(*deadline, times, known, found.now));
        }
        Ok(checked)
    }

    /// Returns the deadline of a waiting order. `known` is `None` unless Overdue has seen it before.
    fn protected(
        &self,
        stated: Deadline,
        times: OrderTimes,
        known: Option<&KnownOrder>,
        now: OffsetDateTime,
    ) -> Deadline {
        let profile = self.connector.profile();
        let deadline = match known {
            _ if profile.backdates => stated,
            _ if profile.has_deadline_column => changes::while_waiting_by_column(stated, times, known, now),
            Some(known) => changes::while_waiting(stated, times, known, now),
            None => stated,
        };

        known.map_or(deadline, |known| changes::extended(deadline, known))
    }

    /// Corrects the deadlines of loaded orders. Waiting orders that share a trade get the latest one among them.
    pub(crate) async fn correct(
        &self,
        orders: &mut HashMap<OrderId, Lookup>,
        known: &HashMap<OrderId, KnownOrder>,
        now: OffsetDateTime,
    ) -> Result<(), StoreError> {
        let mut orders: Vec<_> = orders
            .iter_mut()
            .filter_map(|(id, lookup)| Some((id, lookup.as_mut().ok()?)))
            .collect();
        let claims = orders.iter().map(|(id, order)| Claim {
            id,
            times: order.times(),
            should_record: order.status == ShopStatus::Pending,
        });
        let checked = self.check(claims.collect(), Source::Other, now).await?;

        let pauses = Pauses::read(&self.client).await?;
        for (id, order) in &mut orders {
            let known = known.get(id);
            if let Some(due) = known.and_then(|known| changes::requested_close(order.status, order.times(), known)) {
                order.deadline = due;
                continue;
            }

            if order.status == ShopStatus::Pending {
                pauses.apply(order);
            }
            let stated = checked[*id].deadline.max(order.deadline);
            order.deadline = match known {
                _ if order.status == ShopStatus::Pending => self.protected(stated, order.times(), known, now),
                Some(known) => changes::after_waiting(stated, known),
                None => stated,
            };
        }

        let mut waiting: Vec<_> = orders
            .into_iter()
            .filter_map(|(_, order)| (order.status == ShopStatus::Pending).then_some(order))
            .collect();
        shared_trades::align(&mut waiting);
        Ok(())
    }

    /// Fails if the newest orders are from the future. The first search must not start then, because old orders would
    /// count as new. `lag` is that of the newest order.
    pub(crate) async fn reject_future_orders(&self, lag: Duration) -> Result<(), StoreError> {
        let zone = self
            .connector
            .zone_for_lag(lag, Duration::HOUR)
            .await
            .map_err(store_error)?;
        let clock = ShopClock::off_by(lag, zone);
        self.sightings
            .record_clock(&clock, &self.connector.profile().clock_settings)
            .await?;

        let Some(finding) = clock.finding() else { return Ok(()) };
        let message = format!("{} {}: {}", finding.object, finding.problem, finding.advice);
        Err(StoreError::Misconfigured(message))
    }

    /// Compares each claim with its sighting, stores new sightings, and returns the safe deadlines.
    async fn check(
        &self,
        claims: Vec<Claim<'_>>,
        source: Source,
        now: OffsetDateTime,
    ) -> Result<CheckedDeadlines, StoreError> {
        check_skew(now)?;
        if claims.is_empty() {
            return Ok(HashMap::new());
        }

        // The context is read first, so that every row from before its `seen_until` has a sighting.
        let mut context = self.sightings.context(&self.connector.profile().clock_settings).await?;
        let ids: Vec<&OrderId> = claims.iter().map(|claim| claim.id).collect();
        let stored = self.sightings.of(&ids, now).await?;

        let has_column = self.connector.profile().has_deadline_column;
        let mut changed = Vec::new();
        let mut to_verify = Vec::new();
        let mut checked = HashMap::with_capacity(claims.len());
        for Claim {
            id,
            times,
            should_record,
        } in claims
        {
            let stored = stored.get(id).copied();
            let mut evidence = Evidence::of(times, stored, source, &context, now);

            // If the shop rewrites both times of a row that Overdue has seen, the new `created` disproves nothing.
            if has_column && stored.is_some_and(|stored| !is_zone_shift(stored.created_at, times.created_at)) {
                evidence.sighting.absent_at = None;
            }

            // An inherited sighting is equal to `stored` even before it is written.
            let is_changed = stored != Some(evidence.sighting) || evidence.sighting.seen_at == now;
            if is_changed && should_record {
                changed.push((id, evidence));
            }

            // A sighting that is not stored would move the deadline with every query.
            let lacks_sighting = is_changed && !should_record;
            if lacks_sighting || self.connector.profile().backdates {
                let claimed = CheckedDeadline {
                    deadline: if has_column {
                        times.deadline
                    } else {
                        evidence.claimed_deadline()
                    },
                    is_backdated: false,
                };
                checked.insert(id.clone(), claimed);
            } else {
                to_verify.push((id, evidence));
            }
        }

        // This comes first, because it updates the estimate of the shop's clock in `context`.
        self.record(&changed, &mut context).await?;

        for (id, evidence) in to_verify {
            let verified = CheckedDeadline {
                deadline: if has_column {
                    evidence.column_deadline(&context)
                } else {
                    evidence.deadline(&context)
                },
                is_backdated: evidence.is_backdated(),
            };
            checked.insert(id.clone(), verified);
        }
        Ok(checked)
    }

    /// Stores sightings, and what they show about the shop's clock.
    async fn record(&self, rows: &[(&OrderId, Evidence)], context: &mut SightingContext) -> Result<(), StoreError> {
        if rows.is_empty() {
            return Ok(());
        }

        // A backdated row is no evidence of a wrong clock if the shop backdates on purpose, or if it was a draft.
        let backdated: Vec<&OrderId> = rows
            .iter()
            .filter(|(_, evidence)| evidence.is_backdated())
            .map(|(id, _)| *id)
            .collect();
        let known = known_orders(&self.client, &backdated).await?;
        let is_intended = |id: &OrderId, evidence: &Evidence| {
            let was_draft = known.get(id).is_some_and(|known| known.is_inactive);
            evidence.is_backdated() && (was_draft || self.connector.profile().backdates)
        };

        let samples = rows
            .iter()
            .filter(|(id, evidence)| evidence.is_new && !is_intended(id, evidence))
            .filter_map(|(_, evidence)| evidence.sample())
            .collect();
        self.update_clock(samples, &mut context.clock).await?;

        let sightings: Vec<_> = rows.iter().map(|(id, evidence)| (*id, evidence.sighting)).collect();
        self.sightings.record(&sightings).await?;

        if let Some(finding) = context.clock.finding() {
            if self.warnings.lets_through("offset").is_some() {
                tracing::warn!(advice = %finding.advice, "{} {}", finding.object, finding.problem);
            }
        } else if let Some((id, _)) = rows
            .iter()
            .find(|(id, evidence)| evidence.is_backdated() && !is_intended(id, evidence))
            && let Some(more) = self.warnings.lets_through("backdated")
        {
            let advice = "check `time_zone`; if the shop backdates orders on purpose, set `backdated = true` under \
                          [orders] in the shop file";
            tracing::warn!(
                order = %id, more, advice,
                "an order is dated before it appeared, so its deadline may be postponed"
            );
        }
        Ok(())
    }

    /// Adds samples to the estimate of the shop's clock, and stores it if it has changed.
    async fn update_clock(&self, mut samples: Vec<Sample>, clock: &mut ShopClock) -> Result<(), StoreError> {
        let before = clock.clone();

        // The greatest lags are added last, so that rows which fit do not push them out.
        samples.sort_unstable();
        for sample in samples {
            clock.add(match sample {
                Sample::Lag(lag) => Some(lag),
                Sample::TooOld => None,
            });
        }
        if *clock == before {
            return Ok(());
        }

        clock.fitting_zone = match clock.offset() {
            Some(lag) => self.connector.zone_for_lag(lag, PRECISION).await.map_err(store_error)?,
            None => None,
        };
        self.sightings
            .record_clock(clock, &self.connector.profile().clock_settings)
            .await
    }
}

fn claims(found: &FoundOrders) -> impl Iterator<Item = Claim<'_>> {
    found.waiting.iter().filter_map(|order| {
        Some(Claim {
            id: &order.id,
            times: order.terms.as_ref()?.times,
            should_record: true,
        })
    })
}

fn check_skew(shop_time: OffsetDateTime) -> Result<(), StoreError> {
    let skew = shop_time - OffsetDateTime::now_utc();
    if skew.abs() <= SKEW_MAX {
        return Ok(());
    }

    let seconds = skew.whole_seconds();
    Err(StoreError::Misconfigured(format!(
        "the clock of the shop's database differs from this machine's by {seconds} s"
    )))
}
