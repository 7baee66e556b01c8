//! Parses single values as the gateways and spreadsheets write them.

use std::fmt;

use time::{Date, Month, OffsetDateTime};

use crate::period::BEIJING;

/// Removes spaces, quotes, and the marks that make a spreadsheet treat a value as text.
pub(crate) fn bare(raw: &str) -> &str {
    let text = raw.trim();
    let quoted = text.strip_prefix('=').unwrap_or(text).strip_prefix('"');
    let text = quoted.and_then(|rest| rest.strip_suffix('"')).unwrap_or(text);

    text.strip_prefix(['`', '\'']).unwrap_or(text).trim()
}

/// Returns the name of a column without spaces and without the unit yuan.
pub(crate) fn column_name(raw: &str) -> String {
    let name: String = raw
        .chars()
        .filter(|character| character.is_alphanumeric() || *character == '/')
        .collect();

    name.trim_end_matches('元').to_owned()
}

/// Parses a Beijing time with optional seconds. The year must come first, because `1/2/2026` is ambiguous.
pub(crate) fn time(text: &str) -> Option<OffsetDateTime> {
    let mut parts = text
        .trim_end_matches(".000")
        .split(['-', '/', '.', ' ', ':', 'T', '：', '年', '月', '日'])
        .filter(|part| !part.is_empty());
    let year = parts.next()?.parse().ok().filter(|year| (2000..3000).contains(year))?;

    let mut numbers = parts.map(|part| part.parse::<u8>().ok());
    let month = Month::try_from(numbers.next()??).ok()?;
    let date = Date::from_calendar_date(year, month, numbers.next()??).ok()?;
    let time = date
        .with_hms(numbers.next()??, numbers.next()??, numbers.next().unwrap_or(Some(0))?)
        .ok()?;

    numbers.next().is_none().then(|| time.assume_offset(BEIJING))
}

/// Exact number in millionths. No sum of a file's values overflows it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Decimal(i128);

impl Decimal {
    pub(crate) const ZERO: Self = Self(0);
    pub(crate) const ONE: Self = Self(10_i128.pow(Self::DIGITS));
    const DIGITS: u32 = 6;

    /// Parses a number such as `-1234.5`, `¥1,234.50` or `1234,5`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        // Most of the amounts in a row are unused, and each is parsed several times.
        if text == "0.00" {
            return Some(Self::ZERO);
        }

        let (sign, text) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
        let text = text.trim_start_matches(['¥', '￥']);
        let (whole, fraction) = text
            .split_once('.')
            .or_else(|| {
                text.split_once(',')
                    .filter(|(whole, fraction)| fraction.len() != 3 || *whole == "0")
            })
            .unwrap_or((text, ""));

        let is_grouped_by_three = whole.split(',').skip(1).all(|group| group.len() == 3);
        if !(1..=14).contains(&whole.len()) || !is_grouped_by_three {
            return None;
        }

        let missing_digits = Self::DIGITS.checked_sub(fraction.len().try_into().ok()?)?;
        let mut digits = whole
            .chars()
            .filter(|character| *character != ',')
            .chain(fraction.chars());
        let number = digits.try_fold(0, |number, digit| Some(number * 10 + i128::from(digit.to_digit(10)?)))?;

        Some(Self(sign * number * 10_i128.pow(missing_digits)))
    }

    pub(crate) fn abs(self) -> Self {
        Self(self.0.abs())
    }

    /// Returns the amount in the currency's smallest unit, unless that would round it.
    pub(crate) fn minor(self, currency: &str) -> Option<i64> {
        let unit = 10_i128.pow(Self::DIGITS - order::minor_digits(currency));

        i64::try_from(self.0 / unit).ok().filter(|_| self.0 % unit == 0)
    }
}

impl std::ops::Add for Decimal {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self(self.0 + other.0)
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        let text = format!("{sign}{}.{:06}", self.0.abs() / Self::ONE.0, self.0.abs() % Self::ONE.0);

        f.write_str(text.trim_end_matches('0').trim_end_matches('.'))
    }
}
