//! Pairs the rows that file and shop have changed, and sorts their columns into the lists of the diff.

use std::collections::{BTreeSet, HashSet};

use connector::{CloseDiff, RowChangeKind};
use shop_file::{KeyType, Table, TableName};

use super::delta::{Changes, RowDelta};
use super::hints::hint;
use super::scope::is_ignored;
use super::values::Period;
use crate::driver::Dialect;

/// One row, as each side has changed it. At least one side has.
pub(super) struct Pair<'a> {
    pub(super) name: &'a TableName,
    table: &'a Table,
    pub(super) by_file: Option<&'a RowDelta>,
    pub(super) by_shop: Option<&'a RowDelta>,
}

/// Pairs existing rows by their old values, and new rows by similarity, because generated keys differ.
pub(super) fn pairs<'a>(by_file: &'a Changes, by_shop: &'a Changes, period: Period) -> Vec<Pair<'a>> {
    let mut pairs = Vec::new();

    for (name, delta) in by_file
        .iter()
        .chain(by_shop.iter().filter(|(name, _)| !by_file.contains_key(name)))
    {
        let table = &delta.definition;
        let rows = |changes: &'a Changes| changes.get(name).map_or(&[][..], |delta| &delta.rows);
        let (file_rows, shop_rows) = (rows(by_file), rows(by_shop));

        let mut candidates = Vec::new();
        for (file_index, file) in file_rows.iter().enumerate() {
            for (shop_index, shop) in shop_rows.iter().enumerate() {
                if file.before == shop.before && file.kind() == shop.kind() {
                    candidates.push((distance(table, file, shop, period), file_index, shop_index));
                }
            }
        }
        candidates.sort_unstable();

        let mut partners = vec![None; file_rows.len()];
        let mut unpaired: Vec<_> = shop_rows.iter().map(Some).collect();
        for (_, file_index, shop_index) in candidates {
            if partners[file_index].is_none() {
                partners[file_index] = unpaired[shop_index].take();
            }
        }

        let pair = |by_file, by_shop| Pair {
            name,
            table,
            by_file,
            by_shop,
        };
        pairs.extend(
            file_rows
                .iter()
                .zip(partners)
                .map(|(file, shop)| pair(Some(file), shop)),
        );
        pairs.extend(unpaired.into_iter().flatten().map(|shop| pair(None, Some(shop))));
    }
    pairs
}

/// Returns the number of columns in which two rows differ.
fn distance(table: &Table, file: &RowDelta, shop: &RowDelta, period: Period) -> usize {
    let columns = (0..table.columns.len()).filter(|&column| !table.columns[column].is_generated_id);
    columns
        .filter(|&column| !period.is_equivalent(file.new_value(column), shop.new_value(column)))
        .count()
}

/// Builder of a diff.
pub(super) struct Matcher<'a> {
    pub(super) diff: CloseDiff,
    /// Columns into which both sides have written generated tokens, which cannot be compared.
    pub(super) random_columns: BTreeSet<String>,
    period: Period,
    dialect: &'a dyn Dialect,
    ignored: &'a [String],
    /// IDs that the server has given the same new row for file and shop, with its table.
    generated_ids: Vec<(&'a TableName, (&'a str, &'a str))>,
    /// Old values of the changed rows. A token among them, such as an order number, is not random.
    known_values: HashSet<&'a str>,
}

impl<'a> Matcher<'a> {
    pub(super) fn new(pairs: &[Pair<'a>], period: Period, dialect: &'a dyn Dialect, ignored: &'a [String]) -> Self {
        let generated = |pair: &Pair<'a>| {
            let column = pair.table.columns.iter().position(|column| column.is_generated_id)?;
            Some((
                pair.name,
                pair.by_file?.new_value(column).zip(pair.by_shop?.new_value(column))?,
            ))
        };
        let old_rows = pairs.iter().filter_map(|pair| pair.by_shop?.before.as_ref());

        Self {
            diff: CloseDiff::default(),
            random_columns: BTreeSet::new(),
            period,
            dialect,
            ignored,
            generated_ids: pairs.iter().filter_map(generated).collect(),
            known_values: old_rows.flatten().flatten().map(String::as_str).collect(),
        }
    }

    /// Adds a row to the diff. Returns true if the two sides differ in a way that the file does not declare.
    pub(super) fn add(&mut self, pair: &Pair<'_>) -> bool {
        let (mut same, mut declared, mut different) = (Vec::new(), Vec::new(), Vec::new());

        for (column, definition) in pair.table.columns.iter().enumerate() {
            let name = format!("{}.{}", pair.name, definition.name);
            if self.is_same(pair, column) {
                same.push(column);
            } else if is_ignored(self.ignored, &name) {
                declared.push(column);
            } else if self.is_random(pair, column) {
                self.random_columns.insert(name);
            } else {
                different.push(column);
            }
        }

        let changed = |row: &RowDelta, columns: &[usize]| -> Vec<usize> {
            columns.iter().copied().filter(|&column| row.changes(column)).collect()
        };
        let report =
            |row: Option<&RowDelta>, columns: &[usize]| row?.report(pair.name, pair.table, &changed(row?, columns));

        self.diff.both.extend(report(pair.by_shop, &same));
        self.diff.only_shop.extend(report(pair.by_shop, &different));
        self.diff.only_file.extend(report(pair.by_file, &different));
        self.diff.ignored.extend(
            [pair.by_shop, pair.by_file]
                .into_iter()
                .filter_map(|row| report(row, &declared)),
        );

        // If both sides insert the row, no statement is missing.
        if let Some(row) = pair
            .by_shop
            .filter(|row| pair.by_file.is_none() || row.kind() == RowChangeKind::Changed)
        {
            self.diff.hints.extend(hint(
                pair.name,
                pair.table,
                row,
                &changed(row, &different),
                self.period,
                self.dialect,
            ));
        }
        !different.is_empty()
    }

    fn is_same(&self, pair: &Pair<'_>, column: usize) -> bool {
        let changes = |row: &&RowDelta| row.changes(column);
        let (file, shop) = match (pair.by_file.filter(changes), pair.by_shop.filter(changes)) {
            (Some(file), Some(shop)) => (file.new_value(column), shop.new_value(column)),
            (file, shop) => return file.is_none() && shop.is_none(),
        };

        let definition = &pair.table.columns[column];
        let is_added = pair.by_shop.is_some_and(|row| row.kind() == RowChangeKind::Added);
        let is_known_uuid = definition.key_type == Some(KeyType::Uuid)
            && [file, shop]
                .into_iter()
                .flatten()
                .any(|value| self.known_values.contains(value));
        let is_new_id = definition.is_generated_id && is_added && !is_known_uuid;
        let refers_to_new_row = definition.name.to_lowercase().ends_with("id")
            && self
                .generated_ids
                .iter()
                .any(|(table, ids)| *table != pair.name && Some(*ids) == file.zip(shop));

        is_new_id || refers_to_new_row || self.period.is_equivalent(file, shop)
    }

    fn is_random(&self, pair: &Pair<'_>, column: usize) -> bool {
        let (Some(file), Some(shop)) = (pair.by_file, pair.by_shop) else {
            return false;
        };
        let is_new_token = |value: &str| self.period.is_token(value) && !self.known_values.contains(value);

        shop.kind() == RowChangeKind::Added
            && shop.new_value(column).is_some_and(is_new_token)
            && file.new_value(column).is_some_and(|value| self.period.is_token(value))
    }
}
