//! Derives from `cancelled` how an order looks that a hook has cancelled although it was paid.
//!
//! Such an order does not meet `cancelled`, which excludes paid ones, as in `status = 4 and paid_at is null`. The part
//! that names the status finds it. Doubtful parts such as `status <> 0` are not used, because ordinary paid orders
//! would then reach an operator.

use super::parts::Orders;
use crate::statement::{Condition, Statement, ValueTest};

/// Values of a flag that is set.
const SET: [&str; 3] = ["true", "y", "yes"];

/// Values of a time, flag or payment status that is not set.
const UNSET: [&str; 7] = ["null", "false", "0", "", "n", "no", "unpaid"];

/// Returns the condition of rows that meet `cancelled`, or that are paid and have its status. Returns `None` if no
/// status is recognized.
pub(super) fn closed_by_hook(orders: &Orders) -> Option<String> {
    let cancelled = orders.cancelled.as_ref()?;
    let waiting = Condition::of(&orders.waiting);
    let others = OtherClasses {
        waiting: waiting.required_tests(),
        paid: &orders.paid,
    };

    let status = others.status_in(&Condition::of(cancelled), true)?;
    Some(format!(
        "({}\n) or ({status} and ({}\n))",
        cancelled.text, orders.paid.text
    ))
}

/// Conditions against which the parts of `cancelled` are judged.
struct OtherClasses<'a> {
    waiting: Vec<&'a ValueTest>,
    paid: &'a Statement,
}

impl OtherClasses<'_> {
    /// Returns the SQL of the parts that name a cancelled status. `is_decisive` is false if another part may decide
    /// whether the order is cancelled, as in `status = 4 and outcome = 2`.
    fn status_in(&self, condition: &Condition, is_decisive: bool) -> Option<String> {
        let (parts, operator, is_decisive) = match condition {
            Condition::Value(test) if self.names_cancellation(test) || (is_decisive && self.is_cancel_code(test)) => {
                return Some(test.sql.clone());
            }
            // In a list with doubtful statuses, only words are certain.
            Condition::Value(test) => (&test.alternatives, " or ", false),
            Condition::All(parts) => {
                let deciding = parts.iter().filter(|part| !self.means_unpaid(part));
                (parts, " and ", is_decisive && deciding.count() == 1)
            }
            Condition::Any(parts) => (parts, " or ", is_decisive),
            Condition::Absence | Condition::Other => return None,
        };

        let statuses: Vec<String> = parts
            .iter()
            .filter_map(|part| self.status_in(part, is_decisive))
            .collect();
        (!statuses.is_empty()).then(|| format!("({})", statuses.join(operator)))
    }

    /// Returns true for a test such as `status = 'cancelled'` or `cancelled_at is not null` that `waiting` excludes.
    fn names_cancellation(&self, test: &ValueTest) -> bool {
        if test.column.contains("cancelled") || test.column.contains("canceled") {
            let is_opposite = |waiting: &ValueTest| {
                if test.is_negated {
                    test.values == waiting.values
                } else {
                    !UNSET.iter().any(|value| test.accepts(value))
                }
            };
            return self
                .waiting_tests(test)
                .any(|waiting| is_unset(waiting) && is_opposite(waiting));
        }

        // A flag may just mean "not waiting", and a word that `paid` lists is also used for paid orders.
        let paid = self.paid.text.to_lowercase();
        let names_it = |value: &String| {
            let is_flag = SET.iter().chain(&UNSET).any(|flag| flag == value);
            !is_flag && value.parse::<i64>().is_err() && !paid.contains(&format!("'{value}'"))
        };
        let is_not_waiting = |value: &String| self.waiting_tests(test).any(|waiting| !waiting.accepts(value));
        !test.is_negated && test.values.iter().all(|value| names_it(value) && is_not_waiting(value))
    }

    /// Returns true for numeric statuses that neither `waiting` nor `paid` uses. A number next to a waiting one may
    /// just mean "not waiting", as with a flag.
    fn is_cancel_code(&self, test: &ValueTest) -> bool {
        let is_status = test.column.contains("status") || test.column.contains("state");
        let (Some(codes), Some(waiting)) = (numbers(test), self.waiting_tests(test).find_map(numbers)) else {
            return false;
        };

        let is_distinct = |code: &i64| {
            waiting
                .iter()
                .all(|other| code.abs_diff(*other) > 1 || (*code < 0 && *other >= 0))
        };
        is_status && !self.paid.mentions(&test.column) && codes.iter().all(is_distinct)
    }

    /// Returns true for a part that only denies something, or that `waiting` has too.
    fn means_unpaid(&self, part: &Condition) -> bool {
        match part {
            Condition::Value(test) => {
                let is_same = |other: &ValueTest| other.values == test.values && other.is_negated == test.is_negated;
                (is_unset(test) && !self.is_cancel_code(test)) || self.waiting_tests(test).any(is_same)
            }
            Condition::Absence => true,
            Condition::All(_) | Condition::Any(_) | Condition::Other => false,
        }
    }

    /// Returns the tests of the same column in `waiting`.
    fn waiting_tests(&self, test: &ValueTest) -> impl Iterator<Item = &ValueTest> {
        self.waiting.iter().copied().filter(|other| other.column == test.column)
    }
}

fn is_unset(test: &ValueTest) -> bool {
    !test.is_negated && test.values.iter().all(|value| UNSET.contains(&value.as_str()))
}

/// Returns the values that a test accepts, if it lists them and all are integers.
fn numbers(test: &ValueTest) -> Option<Vec<i64>> {
    if test.is_negated {
        return None;
    }

    test.values.iter().map(|value| value.parse().ok()).collect()
}
