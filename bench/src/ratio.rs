//! Numbers as the results print them, and ratios that a reader can recompute from them.

use std::fmt;

/// Quotient of two figures, which are first rounded as they are printed. It is displayed as `2,727 / 2,630 = 1.04`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ratio {
    numerator: f64,
    denominator: f64,
}

impl Ratio {
    pub(crate) fn of(numerator: f64, denominator: f64) -> Self {
        let as_printed = |value| format_number(value).replace(',', "").parse().unwrap_or(f64::NAN);

        Self {
            numerator: as_printed(numerator),
            denominator: as_printed(denominator),
        }
    }

    /// Returns NaN if a figure is missing.
    pub(crate) fn value(self) -> f64 {
        self.numerator / self.denominator
    }
}

impl fmt::Display for Ratio {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [numerator, denominator, value] = [self.numerator, self.denominator, self.value()].map(format_number);
        write!(formatter, "{numerator} / {denominator} = {value}")
    }
}

/// Formats a number with decimals only if it is small and has any: `1.23`, `3`, `1,234`.
pub(crate) fn format_number(value: f64) -> String {
    if value.abs() >= 10.0 || value.fract() == 0.0 {
        with_commas(value)
    } else {
        format!("{value:.2}")
    }
}

/// Rounds to an integer with thousands separators: `12,345`.
pub(crate) fn with_commas(value: f64) -> String {
    let digits = format!("{:.0}", value.abs());
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index) % 3 == 0 {
            text.push(',');
        }
        text.push(digit);
    }

    if value <= -0.5 { format!("-{text}") } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ratio_divides_the_rounded_figures() {
        assert_eq!(Ratio::of(2727.2, 2629.6).to_string(), "2,727 / 2,630 = 1.04");
        assert_eq!(Ratio::of(10.4, 10.6).to_string(), "10 / 11 = 0.91");
        assert_eq!(Ratio::of(0.014, 0.016).to_string(), "0.01 / 0.02 = 0.50");
        assert!(Ratio::of(1.0, f64::NAN).value().is_nan());
    }
}
