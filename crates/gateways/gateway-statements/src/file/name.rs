//! Hints in the name of a file. A name is a path with slashes, which includes the archives around the file.

use time::{Date, Month};

use crate::period::{BEIJING, Period};

/// Splits a name into its folder and the rest.
pub(super) fn split(name: &str) -> (&str, &str) {
    name.rsplit_once(['/', '\\']).unwrap_or(("", name))
}

/// Returns true for the numbered parts of Alipay's statements, such as `…_业务明细_2.csv`.
pub(super) fn is_part(name: &str) -> bool {
    let rest = split(name).1.rsplit_once("明细_").map_or("", |(_, rest)| rest);

    (1..=3).contains(&rest.bytes().take_while(u8::is_ascii_digit).count())
}

/// Returns the days from the first date to the second, or the day of the only one. A date is written like
/// `2026-01-02`, `2026年1月2日` or `20260102`.
pub(super) fn period(name: &str) -> Option<Period> {
    let mut numbers = Vec::new();
    for number in split(name).1.split(|character: char| !character.is_ascii_digit()) {
        match number.len() {
            0 => {}
            8 => numbers.extend([&number[..4], &number[4..6], &number[6..]]),
            _ => numbers.push(number),
        }
    }

    let days = numbers.array_windows().filter_map(|[year, month, day]| {
        let year = year.parse().ok().filter(|year| (2000..3000).contains(year))?;
        let month = Month::try_from(month.parse::<u8>().ok()?).ok()?;
        let date = Date::from_calendar_date(year, month, day.parse().ok()?).ok()?;
        Some(Period::day(date, BEIJING))
    });
    match Vec::from_iter(days)[..] {
        [day] => Some(day),
        [first, last] if first <= last => Some(first.through(last)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_dates_are_a_period() {
        for (name, days) in [
            ("1900000001All2026-01-02.csv", Some((2, 3))),
            ("2025-12-01/账单_20260102 (1).xlsx", Some((2, 3))),
            ("2026年1月2日-2026年1月9日.csv", Some((2, 10))),
            ("2026-01-09_2026-01-02.csv", None),
            ("2026-01.csv", None),
            ("1202601023.csv", None),
            ("2026-01-02/bill.csv", None),
        ] {
            let found = period(name).map(|period| (period.since.day(), period.until.day()));
            assert_eq!(found, days, "{name}");
        }
    }
}
