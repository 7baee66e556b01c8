//! Decides whether two simultaneous calls have closed an order once or twice.
//!
//! The order's status is the same either way, so the changes are compared with the single close of an equal order.
//! A second run shows in new rows, such as a log entry, and in numbers that both closes move, such as the stock. The
//! items of the orders are unknown, so any other difference means that the orders may not be equal.

use std::collections::{BTreeMap, BTreeSet};

use connector::RowChangeKind;
use shop_file::{Table, TableName};

use crate::compare::delta::{Changes, RowDelta, TableDelta, identity_columns};
use crate::compare::values::Period;

/// Number of times that the shop's cancel function has run.
pub(super) enum Repetition<'a> {
    Once,
    /// Tables that have the changes of the single close twice.
    Twice(Vec<&'a TableName>),
    /// Tables that allow no conclusion.
    Incomparable(Vec<&'a TableName>),
    /// The changes are equal, but would also be equal after two runs.
    Invisible,
}

/// Meaning of one comparison. A later variant overrides the earlier ones.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Sign {
    /// Equal, as it might also be after a second run.
    #[default]
    Neutral,
    /// Equal, although a second run would have changed it.
    Once,
    /// Consistent with a second run, but no proof of it.
    Doubtful,
    /// Repeated exactly.
    Twice,
    /// Not explained by a second run.
    Unlike,
}

/// Compares the changes of two simultaneous calls with those of a single one. `busy` tables have another writer.
pub(super) fn repetition<'a>(
    single: &'a Changes,
    concurrent: &'a Changes,
    busy: &BTreeSet<TableName>,
    period: Period,
) -> Repetition<'a> {
    let mut tables_by_sign: BTreeMap<Sign, Vec<&TableName>> = BTreeMap::new();

    for name in single.keys().chain(concurrent.keys()).collect::<BTreeSet<_>>() {
        let effect = |changes: &'a Changes| {
            changes
                .get(name)
                .map(|delta| Effect::of(delta, period))
                .unwrap_or_default()
        };
        let sign = if busy.contains(name) {
            Sign::Doubtful
        } else {
            effect(single).compare(&effect(concurrent))
        };

        tables_by_sign.entry(sign).or_default().push(name);
    }

    match tables_by_sign.pop_last().unwrap_or_default() {
        (Sign::Neutral, _) => Repetition::Invisible,
        (Sign::Once, _) => Repetition::Once,
        (Sign::Twice, tables) => Repetition::Twice(tables),
        (Sign::Doubtful | Sign::Unlike, tables) => Repetition::Incomparable(tables),
    }
}

/// Changes of one close in one table.
#[derive(Default)]
struct Effect<'a> {
    added: usize,
    changed: usize,
    deleted: usize,
    /// Distinct new rows, without their own IDs and times.
    contents: BTreeSet<Vec<Option<&'a str>>>,
    numbers: BTreeMap<Cell<'a>, Movement>,
    /// Changed values that may contain a number, such as JSON.
    texts: BTreeSet<Cell<'a>>,
}

/// Position of a value in a table.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Cell<'a> {
    key: Vec<Option<&'a str>>,
    column: usize,
}

/// Change of a number, in billionths.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Movement {
    column: usize,
    from: i128,
    by: i128,
}

impl<'a> Effect<'a> {
    fn of(delta: &'a TableDelta, period: Period) -> Self {
        let mut effect = Self::default();

        for row in &delta.rows {
            match row.kind() {
                RowChangeKind::Added => effect.add_new_row(&delta.definition, row, period),
                RowChangeKind::Changed => effect.add_changed_row(&delta.definition, row, period),
                RowChangeKind::Deleted => effect.deleted += 1,
            }
        }

        effect
    }

    fn add_new_row(&mut self, table: &Table, row: &'a RowDelta, period: Period) {
        let content = (0..table.columns.len())
            .filter(|&column| !table.columns[column].is_generated_id)
            .map(|column| row.new_value(column).filter(|value| period.time(value).is_none()));

        self.added += 1;
        self.contents.insert(content.collect());
    }

    fn add_changed_row(&mut self, table: &Table, row: &'a RowDelta, period: Period) {
        self.changed += 1;
        let key: Vec<_> = identity_columns(table)
            .into_iter()
            .map(|column| row.old_value(column))
            .collect();

        for column in (0..table.columns.len()).filter(|&column| row.changes(column)) {
            let name = &table.columns[column].name;
            let is_reference = name.to_lowercase().ends_with("_id") || name.ends_with("Id");
            let new = row.new_value(column);
            if is_reference || new.is_some_and(|value| period.time(value).is_some()) {
                continue;
            }

            let cell = Cell {
                key: key.clone(),
                column,
            };
            if let Some(movement) = Movement::between(column, row.old_value(column), new) {
                self.numbers.insert(cell, movement);
            } else {
                self.texts.insert(cell);
            }
        }
    }

    /// Compares this single close with the simultaneous ones.
    fn compare(&self, concurrent: &Self) -> Sign {
        if self.changed != concurrent.changed || self.deleted != concurrent.deleted {
            return Sign::Unlike;
        }

        // A number cannot be followed within a text, or in rows that are replaced, as all are without a primary key.
        let replaces_rows = self.added > 0 && self.deleted > 0;
        let has_shared_text = concurrent.texts.iter().any(|cell| self.texts.contains(cell));
        let sign = self.compare_new_rows(concurrent).max(self.compare_numbers(concurrent));

        if replaces_rows || has_shared_text {
            sign.max(Sign::Doubtful)
        } else {
            sign
        }
    }

    fn compare_new_rows(&self, concurrent: &Self) -> Sign {
        let has_same_variety = self.contents.len() == concurrent.contents.len();

        match concurrent.added.checked_sub(self.added) {
            Some(0) if self.added == 0 => Sign::Neutral,
            Some(0) if has_same_variety => Sign::Once,
            Some(0) | None => Sign::Unlike,
            Some(surplus) if has_same_variety && surplus <= self.added => Sign::Twice,
            Some(_) => Sign::Doubtful,
        }
    }

    fn compare_numbers(&self, concurrent: &Self) -> Sign {
        let mut once: Vec<_> = self.numbers.values().copied().collect();
        let mut tested: Vec<_> = concurrent.numbers.values().copied().collect();

        let has_same_cells = self.numbers.keys().eq(concurrent.numbers.keys());
        let has_shared_cell = self.numbers.keys().any(|cell| concurrent.numbers.contains_key(cell));
        let compare = if has_same_cells {
            Movement::compare_shared
        } else if has_shared_cell || once.len() != tested.len() {
            return Sign::Unlike;
        } else {
            once.sort_unstable();
            tested.sort_unstable();
            Movement::compare_separate
        };

        let signs = once.into_iter().zip(tested).map(|(once, tested)| compare(once, tested));
        signs.max().unwrap_or_default()
    }
}

impl Movement {
    /// Returns `None` unless both values are numbers. An old null counts as zero.
    fn between(column: usize, old: Option<&str>, new: Option<&str>) -> Option<Self> {
        let from = billionths(old.unwrap_or("0"))?;
        let by = billionths(new?)?.checked_sub(from)?;

        Some(Self { column, from, by })
    }

    /// Compares two movements of the same number, such as the stock of a product.
    fn compare_shared(self, concurrent: Self) -> Sign {
        // Shops stop reserved stock at zero, which would hide a second release.
        let may_be_clamped = concurrent.from + concurrent.by == 0;

        match concurrent.by {
            by if by == self.by && may_be_clamped => Sign::Neutral,
            by if by == self.by => Sign::Once,
            by if by == self.by.saturating_mul(2) => Sign::Twice,
            _ => Sign::Unlike,
        }
    }

    /// Compares movements in different rows. The own rows of equal orders, such as their lines, start out equal.
    fn compare_separate(self, concurrent: Self) -> Sign {
        if self == concurrent {
            Sign::Neutral
        } else if self.column == concurrent.column && self.from == concurrent.from {
            Sign::Doubtful
        } else {
            Sign::Unlike
        }
    }
}

/// Parses a decimal number. Unlike floats, the results can be subtracted and compared exactly.
fn billionths(text: &str) -> Option<i128> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    format!("{whole}{fraction:0<9.9}").parse().ok()
}

#[cfg(test)]
mod tests {
    use shop_file::{Column, Index};
    use time::OffsetDateTime;

    use super::*;

    /// Parses changes such as `stock a 5 7`: table, key, old value and new value. `-` stands for a missing row.
    fn changes(text: &str) -> Changes {
        let column = |name: &str| Column {
            name: name.to_owned(),
            is_generated_id: name == "id",
            ..Column::default()
        };
        let empty = || TableDelta {
            definition: Table {
                columns: vec![column("id"), column("value")],
                indexes: vec![Index {
                    is_primary: true,
                    is_unique: true,
                    columns: vec!["id".to_owned()],
                }],
                ..Table::default()
            },
            rows: Vec::new(),
        };

        let mut changes = Changes::new();
        for change in text.split(", ") {
            let [table, key, old, new] = change.split(' ').collect::<Vec<_>>().try_into().unwrap();
            let row = |value: &str| (value != "-").then(|| vec![Some(key.to_owned()), Some(value.to_owned())]);

            let delta = changes.entry(TableName::unqualified(table)).or_insert_with(empty);
            delta.rows.push(RowDelta {
                before: row(old),
                after: row(new),
            });
        }
        changes
    }

    #[track_caller]
    fn expect(expected: &str, single: &str, concurrent: &str) {
        let start = OffsetDateTime::from_unix_timestamp(1_800_000_000).unwrap();
        let busy = BTreeSet::from([TableName::unqualified("busy")]);

        let result = match repetition(
            &changes(single),
            &changes(concurrent),
            &busy,
            Period { start, end: start },
        ) {
            Repetition::Once => "once",
            Repetition::Twice(_) => "twice",
            Repetition::Incomparable(_) => "incomparable",
            Repetition::Invisible => "invisible",
        };
        assert_eq!(result, expected);
    }

    #[test]
    fn equal_movements_or_new_rows_show_a_single_close() {
        expect("once", "stock a 0.1 0.3, line 1 2 0", "stock a 0.3 0.50, line 2 2 0");
        expect(
            "once",
            "log 1 - x, at a 0 1800000000",
            "log 2 - y, at a 1800000000 1800000007",
        );
    }

    #[test]
    fn a_doubled_movement_or_a_duplicate_row_shows_a_second_close() {
        expect("twice", "stock a 9 7, log 1 - x", "stock a 7 3, log 2 - y");
        expect("twice", "stock a 5 7, log 1 - x", "stock a 7 9, log 2 - y, log 3 - y");
        expect("twice", "stock a 5 7, version 1 1 2", "stock a 7 11, version 2 1 3");
    }

    #[test]
    fn orders_with_other_items_neither_pass_nor_fail() {
        for (single, concurrent) in [
            ("stock a 5 7, log 1 - x", "stock b 6 8, log 2 - y"),
            ("stock a 5 6, stock b 5 6", "stock a 6 8"),
            ("stock a 5 6, stock b 5 6", "stock a 6 8, stock c 5 6"),
            ("stock a 5 6, stock b 5 7", "stock a 6 8, stock b 7 8"),
            ("release 1 - a", "release 2 - b, release 3 - c"),
            ("release 1 - a, release 2 - b", "release 3 - c, release 4 - c"),
        ] {
            expect("incomparable", single, concurrent);
        }
    }

    #[test]
    fn changes_that_could_hide_a_second_close_do_not_pass() {
        expect("invisible", "status 1 0 2", "status 2 0 2");
        expect("invisible", "reserved a 4 2", "reserved a 2 0");
        expect(
            "incomparable",
            "json a [5] [7], log 1 - x",
            "json a [7] [11], log 2 - y",
        );
        expect("incomparable", "stock 1 5 -, stock 2 - 7", "stock 2 7 -, stock 3 - 11");
        expect("incomparable", "busy a 5 7", "busy a 7 11");
    }
}
