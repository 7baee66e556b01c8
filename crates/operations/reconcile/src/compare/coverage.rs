//! The times for which the statements were read. Only within them does a missing row mean anything.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gateway_statements::{Contents, Period, Summary};
use time::{Duration, OffsetDateTime};

use crate::inputs::ListedOrder;

/// Allowance for different clocks of shop and gateway.
pub(super) const CLOCK_MARGIN: Duration = Duration::minutes(5);

/// Time by which a payment commonly follows its deadline, or a refund its payment.
pub(super) const FOLLOW_UP_MARGIN: Duration = Duration::HOUR;

/// Time after its deadline during which an order may still be paid, because a shop closes it late or never, and its
/// trade outlives it.
const LATE_PAYMENT_MARGIN: Duration = Duration::hours(6);

/// Kind of rows.
#[derive(Debug, Clone, Copy)]
pub(super) enum Rows {
    Payments,
    Refunds,
}

/// Periods of all statements that were read.
#[derive(Debug)]
pub(super) struct Coverage {
    /// Start of the reconciliation, at which the statement of the current day ends.
    pub(super) now: OffsetDateTime,
    /// Gateways that were taken to own a file because no other account is known, each with one such file.
    pub(super) assumed: BTreeMap<String, PathBuf>,
    gateways: BTreeMap<String, GatewayCoverage>,
    /// Periods in which rows may be missing, by gateway.
    doubtful: BTreeMap<String, Vec<Period>>,
}

#[derive(Debug, Default)]
struct GatewayCoverage {
    payments: Vec<Period>,
    refunds: Vec<Period>,
}

impl Coverage {
    pub(super) fn new(now: OffsetDateTime) -> Self {
        Self {
            now,
            assumed: BTreeMap::new(),
            gateways: BTreeMap::new(),
            doubtful: BTreeMap::new(),
        }
    }

    /// Adds the periods of a gateway's statement.
    pub(super) fn add(&mut self, name: &str, summary: &Summary) {
        if summary.contents == Contents::BalanceRefunds {
            return;
        }

        for mut period in summary.periods.iter().copied() {
            if period.contains(self.now) {
                period.until = self.now.to_offset(period.since.offset());
            }
            if summary.doubt.is_some() {
                self.distrust(name, period);
            }

            let gateway = self.gateways.entry(name.to_owned()).or_default();
            if summary.contents != Contents::Refunds {
                gateway.payments = joined(&gateway.payments, &[period]);
            }
            if summary.contents != Contents::Payments {
                gateway.refunds = joined(&gateway.refunds, &[period]);
            }
        }
    }

    /// Records that rows of a period may be missing, even if the statement of another account covers it.
    pub(super) fn distrust(&mut self, gateway: &str, period: Period) {
        let periods = self.doubtful.entry(gateway.to_owned()).or_default();
        *periods = joined(periods, &[period]);
    }

    /// Returns the periods with rows of any kind, by gateway.
    pub(super) fn periods(&self) -> BTreeMap<String, Vec<Period>> {
        self.gateways
            .iter()
            .map(|(name, gateway)| (name.clone(), joined(&gateway.payments, &gateway.refunds)))
            .collect()
    }

    /// Returns the time from the start of the first statement to the end of the last.
    pub(super) fn span(&self) -> Option<Period> {
        self.periods().into_values().flatten().reduce(Period::through)
    }

    /// Returns the sorted periods for which a gateway's rows were read.
    pub(super) fn of(&self, gateway: &str, rows: Rows) -> &[Period] {
        self.gateways.get(gateway).map_or(&[], |gateway| match rows {
            Rows::Payments => &gateway.payments,
            Rows::Refunds => &gateway.refunds,
        })
    }

    /// Returns true if a gateway's rows were read for this time.
    pub(super) fn includes(&self, gateway: &str, rows: Rows, time: OffsetDateTime) -> bool {
        self.of(gateway, rows).iter().any(|period| period.contains(time))
    }

    /// Returns true if the payments of any gateway were read for this time.
    pub(super) fn any_includes(&self, time: OffsetDateTime) -> bool {
        self.gateways
            .keys()
            .any(|name| self.includes(name, Rows::Payments, time))
    }

    /// Returns true if a gateway's payments were read for times before and after this one, but not for itself.
    pub(super) fn skips(&self, gateway: &str, time: OffsetDateTime) -> bool {
        let mut breaks = self.of(gateway, Rows::Payments).array_windows();

        breaks.any(|[before, after]| (before.until..after.since).contains(&time))
    }

    /// Returns true if the statements must have the row of an event that is known to have happened in this span.
    pub(super) fn must_list(&self, gateway: &str, rows: Rows, span: Period) -> bool {
        let since = span.since.saturating_sub(CLOCK_MARGIN);
        self.is_complete(gateway, rows, since, span.until.saturating_add(CLOCK_MARGIN))
    }

    /// Returns true if a missing row shows that an event has happened neither in this span nor soon afterwards.
    pub(super) fn rules_out(&self, gateway: &str, rows: Rows, span: Period) -> bool {
        let until = span.until.saturating_add(FOLLOW_UP_MARGIN).min(self.now);
        self.is_complete(gateway, rows, span.since, until)
    }

    /// Returns true if a missing row shows that an order was not paid at a gateway. `lateness` is the time by which
    /// other payments have followed their deadline.
    pub(super) fn rules_out_payment(&self, gateway: &str, order: &ListedOrder, lateness: Duration) -> bool {
        let margin = match order.paid_at {
            Some(_) => CLOCK_MARGIN,
            None => lateness.max(LATE_PAYMENT_MARGIN),
        };

        order.payable.is_some_and(|payable| {
            let until = payable.until.saturating_add(margin).min(self.now);
            self.is_complete(gateway, Rows::Payments, payable.since, until)
        })
    }

    fn is_complete(&self, gateway: &str, rows: Rows, since: OffsetDateTime, until: OffsetDateTime) -> bool {
        let mut doubtful = self.doubtful.get(gateway).into_iter().flatten();
        let is_reliable = doubtful.all(|period| until <= period.since || period.until <= since);
        let encloses = |period: &Period| period.since <= since && until <= period.until;

        is_reliable && self.of(gateway, rows).iter().any(encloses)
    }
}

/// Returns the union of two lists as sorted periods that do not touch.
fn joined(some: &[Period], others: &[Period]) -> Vec<Period> {
    let mut periods = [some, others].concat();
    periods.sort_unstable();

    periods.dedup_by(|next, previous| {
        let touches = next.since <= previous.until;
        if touches {
            previous.until = previous.until.max(next.until);
        }
        touches
    });
    periods
}
