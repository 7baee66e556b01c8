//! Converts the value of `amount_minor` to a whole number.

use shop_file::Value;

/// Relative precision of a `float` column.
const FLOAT_PRECISION: f64 = f32::EPSILON as f64;

/// Upper bound of an inexact amount. Below it, `f64` represents every integer exactly.
const AMOUNT_MAX: f64 = 1e15;

/// Fraction below which an amount of any type counts as whole.
const NEGLIGIBLE_FRACTION: f64 = 0.001;

/// Rounding error that a computation with `float` columns may accumulate, in multiples of the precision.
const ACCUMULATED_ERROR_MAX: f64 = 32.0;

/// Largest fraction that is attributed to the subtraction of two much larger amounts.
const SUBTRACTION_ERROR_MAX: f64 = 0.25;

/// Returns an amount in the smallest unit, or `None` if it is negative or has a real fraction.
pub(super) fn minor_units(value: &Value) -> Option<i64> {
    if let Some(minor) = value.integer() {
        return Some(minor).filter(|minor| *minor >= 0);
    }

    let amount = value
        .number()
        .filter(|amount| (0.0..AMOUNT_MAX).contains(&amount.round()))?;
    let is_whole = (amount - amount.round()).abs() < NEGLIGIBLE_FRACTION;
    let is_inexact = matches!(value.untyped(), Value::Float(_) | Value::Single(_)) && is_rounding_error(amount);

    #[expect(clippy::cast_possible_truncation, reason = "the range is checked above")]
    (is_whole || is_inexact).then(|| amount.round() as i64)
}

/// Returns true if the fraction comes from a `float` column: 299.80 times 100 is 29979.9988 there. A difference of two
/// columns has the error of the larger one, so the size of the fraction alone cannot decide. A number with exactly two
/// decimals, such as 19.99, is a price that lacks `* 100`.
fn is_rounding_error(amount: f64) -> bool {
    let precision = amount * FLOAT_PRECISION;
    let fraction = (amount - amount.round()).abs();
    let has_two_decimals = (amount - (amount * 100.0).round() / 100.0).abs() <= precision / 2.0;

    fraction <= ACCUMULATED_ERROR_MAX * precision || (fraction < SUBTRACTION_ERROR_MAX && !has_two_decimals)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a price as the server reads it from a `float` column.
    fn stored(cents: i64) -> f64 {
        f64::from((cents as f64 / 100.0) as f32)
    }

    #[test]
    fn prices_in_a_float_column_are_rounded_to_the_cent() {
        for cents in (0..13_000_000).step_by(37) {
            assert_eq!(minor_units(&Value::Float(stored(cents) * 100.0)), Some(cents));
        }

        let after_coupon = stored(129_990) - stored(129_000);
        assert_eq!(minor_units(&Value::Float(after_coupon * 100.0)), Some(990));
    }

    #[test]
    fn a_missing_factor_is_not_rounded_away() {
        for cents in [1, 1999, 8850, 29_980, 129_999, -100] {
            assert_eq!(minor_units(&Value::Float(stored(cents))), None, "{cents}");
        }

        assert_eq!(minor_units(&Value::Decimal("1999.004".to_owned())), None);
    }
}
