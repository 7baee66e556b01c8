//! Finds the traits that spared orders have, and closed ones lack, more clearly than chance would explain.

use std::collections::{HashMap, HashSet};

use postgres_from_row::FromRow;

/// Overdue order that the shop's job has spared or closed.
#[derive(Debug, Clone, FromRow)]
pub(super) struct TraitRow {
    order_id: String,
    is_spared: bool,
    traits: Vec<i32>,
    due_amount_minor: Option<i64>,
}

/// Property of an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Trait {
    Hash(i32),
    AmountAbove(i64),
    AmountBelow(i64),
}

/// Trait that sets spared orders apart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Separation {
    pub(crate) common: Trait,
    /// Numbers of spared and of closed orders with the trait.
    pub(crate) spared: u32,
    pub(crate) closed: u32,
    pub(crate) all_closed: u32,
    /// Spared orders with the trait.
    pub(crate) examples: Vec<String>,
}

/// Probability below which a trait is no coincidence.
const CHANCE_MAX: f64 = 0.01;

/// Number of tests of the amount. They always count, because their limits follow from the orders.
const AMOUNT_TESTS: usize = 2;

/// Spared orders per closed one that a trait needs. Staff may cancel a few orders that the job spares.
const SPARED_PER_CLOSED_MIN: u32 = 4;

/// Number of orders that a separation names.
const EXAMPLES_MAX: usize = 3;

/// Number of traits that are reported. Several columns often mark the same orders.
const SEPARATIONS_MAX: usize = 3;

/// Numbers of orders.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Tally {
    spared: u32,
    closed: u32,
}

/// Returns the clearest separations, best first.
pub(super) fn separations(rows: &[TraitRow]) -> Vec<Separation> {
    let closed_amounts = || {
        rows.iter()
            .filter(|row| !row.is_spared)
            .filter_map(|row| row.due_amount_minor)
    };
    let limits = closed_amounts().min().zip(closed_amounts().max());

    // Traits that mark the same orders are one test. The sum of the rows' squared positions identifies these orders.
    let mut all = Tally::default();
    let mut tallies: HashMap<Trait, (Tally, usize)> = HashMap::new();
    for (position, row) in rows.iter().enumerate() {
        all.add(row);
        for common in row.all_traits(limits) {
            let (tally, members) = tallies.entry(common).or_default();
            tally.add(row);
            *members = members.wrapping_add(position * position);
        }
    }

    let tests: HashSet<(Tally, usize)> = tallies.values().copied().filter(|(tally, _)| *tally != all).collect();
    let mut sizes: Vec<u32> = tests.iter().map(|(tally, _)| tally.sum()).collect();
    sizes.sort_unstable();

    let mut found = Vec::new();
    for (common, (tally, _)) in tallies {
        if tally.spared < 2 || tally.spared < tally.closed * SPARED_PER_CLOSED_MIN {
            continue;
        }

        // Each trait with at least as many orders had the same opportunity to stand out.
        let rivals = sizes.len() - sizes.partition_point(|size| *size < tally.spared);
        let ln_chance = ln_chance(tally, all);
        if ln_chance + ((rivals + AMOUNT_TESTS) as f64).ln() <= CHANCE_MAX.ln() {
            found.push((ln_chance, common, tally));
        }
    }
    found.sort_by(|one, other| one.0.total_cmp(&other.0).then(one.1.cmp(&other.1)));

    let separation = |(_, common, tally): (f64, Trait, Tally)| {
        let has_trait = |row: &&TraitRow| row.is_spared && row.all_traits(limits).contains(&common);
        let examples = rows.iter().filter(has_trait).take(EXAMPLES_MAX);

        Separation {
            common,
            spared: tally.spared,
            closed: tally.closed,
            all_closed: all.closed,
            examples: examples.map(|row| row.order_id.clone()).collect(),
        }
    };
    found.into_iter().take(SEPARATIONS_MAX).map(separation).collect()
}

impl TraitRow {
    /// `limits` are the lowest and the highest amount that the job has closed.
    fn all_traits(&self, limits: Option<(i64, i64)>) -> HashSet<Trait> {
        let by_amount = match self.due_amount_minor.zip(limits) {
            Some((amount, (lowest, _))) if amount < lowest => Some(Trait::AmountBelow(lowest)),
            Some((amount, (_, highest))) if amount > highest => Some(Trait::AmountAbove(highest)),
            _ => None,
        };

        self.traits.iter().copied().map(Trait::Hash).chain(by_amount).collect()
    }
}

impl Tally {
    fn add(&mut self, row: &TraitRow) {
        self.spared += u32::from(row.is_spared);
        self.closed += u32::from(!row.is_spared);
    }

    fn sum(self) -> u32 {
        self.spared + self.closed
    }
}

/// Returns the logarithm of the probability that a random choice of as many orders has at most as many closed ones
/// (Fisher's exact test).
fn ln_chance(with_trait: Tally, all: Tally) -> f64 {
    let size = with_trait.sum();
    let fewest_closed = size.saturating_sub(all.spared);

    // Each further term of the sum follows from the previous one, and is relative to the first.
    let mut term = 1.0;
    let mut sum = 1.0;
    for closed in (fewest_closed + 1..=with_trait.closed).rev() {
        let spared = size - closed;
        term *= f64::from(closed) * f64::from(all.spared - spared);
        term /= f64::from(all.closed - closed + 1) * f64::from(spared + 1);
        sum += term;
    }

    let ways = ln_binomial(all.spared, with_trait.spared) + ln_binomial(all.closed, with_trait.closed);
    ways - ln_binomial(all.sum(), size) + f64::ln(sum)
}

fn ln_binomial(n: u32, k: u32) -> f64 {
    (0..k)
        .map(|index| (f64::from(n - index) / f64::from(index + 1)).ln())
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAFF: i32 = -1;

    /// Returns orders with these numbers, with a value of their own, a customer with two orders, and one of 7 regions.
    fn orders(numbers: std::ops::Range<i32>, is_spared: impl Fn(i32) -> bool, kind: i32) -> Vec<TraitRow> {
        let order = |number: i32| TraitRow {
            order_id: number.to_string(),
            is_spared: is_spared(number),
            traits: vec![kind, 0, 100_000 + number, 10_000 + number / 2, 1 + number % 7],
            due_amount_minor: Some(i64::from(number * 37 % 101)),
        };
        numbers.map(order).collect()
    }

    /// Returns true for about this percentage of the numbers, differently for each seed.
    fn by_chance(seed: i32, percent: u32) -> impl Fn(i32) -> bool {
        move |number| fastrand::Rng::with_seed((seed * 1000 + number).unsigned_abs().into()).u32(..100) < percent
    }

    fn best(groups: &[Vec<TraitRow>]) -> Option<(Trait, u32, u32)> {
        let found = separations(&groups.concat());
        found.first().map(|best| (best.common, best.spared, best.closed))
    }

    #[test]
    fn an_exception_is_found_among_lost_orders_and_despite_a_cancelled_one() {
        let checkout = orders(0..30, |_| false, -2);
        let staff = |count: i32| orders(500..500 + count, |_| true, STAFF);
        assert_eq!(best(&[checkout.clone(), staff(12)]), Some((Trait::Hash(STAFF), 12, 0)));
        assert_eq!(best(&[checkout.clone(), staff(3)]), Some((Trait::Hash(STAFF), 3, 0)));
        assert_eq!(best(&[checkout, staff(1)]), None);

        let lossy = orders(0..300, by_chance(0, 30), -2);
        let one_cancelled = orders(500..515, |number| number > 500, STAFF);
        assert_eq!(best(&[lossy, one_cancelled]), Some((Trait::Hash(STAFF), 14, 1)));
    }

    #[test]
    fn a_limit_of_the_amount_is_found() {
        let rows = orders(0..60, |number| number * 37 % 101 > 80, -2);
        assert!(matches!(best(&[rows]), Some((Trait::AmountAbove(70..=80), _, 0))));
    }

    #[test]
    fn a_job_that_loses_orders_or_has_an_outage_rarely_shows_an_exception() {
        for percent in [2, 10, 50, 90] {
            let has_exception = |seed: &i32| best(&[orders(0..200, by_chance(*seed, percent), -2)]).is_some();
            assert!((0..100).filter(has_exception).count() <= 3, "{percent} %");
        }
        assert_eq!(best(&[orders(0..200, |number| (50..90).contains(&number), -2)]), None);
    }

    #[test]
    fn the_chance_is_that_of_fishers_test() {
        let tally = |spared, closed| Tally { spared, closed };

        // Of the 70 ways to choose four of eight orders, 17 have at most one of the four closed ones.
        assert!((ln_chance(tally(3, 1), tally(4, 4)).exp() - 17.0 / 70.0).abs() < 1e-12);
    }
}
