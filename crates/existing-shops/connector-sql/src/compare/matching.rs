//! Pairs the rows that the shop file and the shop have changed, and sorts their columns into the lists of the diff.
//! Generated IDs, timestamps and random tokens differ between any two runs, so they do not count.

use std::collections::{BTreeSet, HashSet};

use connector::{ComparedRows, RowChange, RowChangeKind};
use shop_file::{KeyType, Table, TableName};

use super::delta::{Changes, RowDelta, changed_rows};
use super::hints::MissingChange;
use super::scope::is_ignored;
use super::unknowns::{Cell, TRANSACTION_ID, Unknown, Unknowns};
use super::values::Period;
use crate::driver::Dialect;

/// One row, as each side has changed it. At least one side has.
pub(super) struct Pair<'a> {
    pub(super) name: &'a TableName,
    table: &'a Table,
    pub(super) by_file: Option<&'a RowDelta>,
    pub(super) by_shop: Option<&'a RowDelta>,
}

impl Pair<'_> {
    /// Returns the report entry for those of `columns` that one side has changed.
    fn report(&self, side: Option<&RowDelta>, columns: &[usize]) -> Option<RowChange> {
        let row = side?;
        let mut report = row.report(self.name, self.table, &row.changed_among(columns))?;

        for value in report.columns.iter_mut().filter_map(|change| change.after.as_mut()) {
            *value = value.replace(TRANSACTION_ID, ":transaction_id");
        }
        Some(report)
    }

    /// Returns the file's value of a column.
    fn cell(&self, column: usize) -> Cell {
        Cell {
            column: format!("{}.{}", self.name, self.table.columns[column].name),
            value: self.by_file.and_then(|row| row.new_value(column)).map(str::to_owned),
        }
    }
}

/// Pairs existing rows by their old values, and new rows by similarity, because generated keys differ.
pub(super) fn pairs<'a>(by_file: &'a Changes, by_shop: &'a Changes, period: Period) -> Vec<Pair<'a>> {
    let mut pairs = Vec::new();
    let only_by_shop = by_shop.iter().filter(|(name, _)| !by_file.contains_key(name));

    for (name, delta) in by_file.iter().chain(only_by_shop) {
        let table = &delta.definition;
        let file_rows = changed_rows(by_file, name);
        let shop_rows = changed_rows(by_shop, name);

        // The most similar rows are paired first.
        let mut partners = vec![None; file_rows.len()];
        let mut unpaired: Vec<_> = shop_rows.iter().map(Some).collect();
        for candidate in ranked_candidates(table, file_rows, shop_rows, period) {
            if partners[candidate.file_index].is_none() {
                partners[candidate.file_index] = unpaired[candidate.shop_index].take();
            }
        }

        for (file_row, partner) in file_rows.iter().zip(partners) {
            pairs.push(Pair {
                name,
                table,
                by_file: Some(file_row),
                by_shop: partner,
            });
        }

        for shop_row in unpaired.into_iter().flatten() {
            pairs.push(Pair {
                name,
                table,
                by_file: None,
                by_shop: Some(shop_row),
            });
        }
    }

    pairs
}

/// Returns the values of one prediction that are different in another.
pub(super) fn varying_cells(one: &Changes, other: &Changes, period: Period, dialect: &dyn Dialect) -> Vec<Cell> {
    let pairs = pairs(one, other, period);
    let unknowns = Unknowns::default();
    let matcher = Matcher::new(&pairs, period, dialect, &[], &unknowns);

    let mut cells = Vec::new();
    for pair in pairs.iter().filter(|pair| pair.by_file.is_some()) {
        let varying = (0..pair.table.columns.len()).filter(|&column| !matcher.is_same(pair, column));
        cells.extend(varying.map(|column| pair.cell(column)));
    }

    cells
}

/// Two changes that may concern the same row.
struct Candidate {
    distance: usize,
    file_index: usize,
    shop_index: usize,
}

/// Returns all possible pairings, the most similar first.
fn ranked_candidates(table: &Table, file_rows: &[RowDelta], shop_rows: &[RowDelta], period: Period) -> Vec<Candidate> {
    let mut candidates = Vec::new();

    for (file_index, file) in file_rows.iter().enumerate() {
        for (shop_index, shop) in shop_rows.iter().enumerate() {
            if file.before == shop.before && file.kind() == shop.kind() {
                candidates.push(Candidate {
                    distance: distance(table, file, shop, period),
                    file_index,
                    shop_index,
                });
            }
        }
    }

    candidates.sort_by_key(|candidate| candidate.distance);
    candidates
}

/// Returns the number of columns in which two rows differ.
fn distance(table: &Table, file: &RowDelta, shop: &RowDelta, period: Period) -> usize {
    (0..table.columns.len())
        .filter(|&column| !table.columns[column].is_generated_id)
        .filter(|&column| !period.is_equivalent(file.new_value(column), shop.new_value(column)))
        .count()
}

/// IDs that the server has generated for the same new row on the two sides.
struct GeneratedId<'a> {
    table: &'a TableName,
    by_file: &'a str,
    by_shop: &'a str,
}

impl<'a> GeneratedId<'a> {
    fn of(pair: &Pair<'a>) -> Option<Self> {
        let column = pair.table.columns.iter().position(|column| column.is_generated_id)?;

        Some(Self {
            table: pair.name,
            by_file: pair.by_file?.new_value(column)?,
            by_shop: pair.by_shop?.new_value(column)?,
        })
    }
}

/// Builder of a diff.
pub(super) struct Matcher<'a> {
    pub(super) diff: ComparedRows,
    /// Columns whose values cannot be compared, with the reason.
    pub(super) uncompared_columns: BTreeSet<(String, Unknown)>,
    unknowns: &'a Unknowns,
    period: Period,
    dialect: &'a dyn Dialect,
    ignored: &'a [String],
    generated_ids: Vec<GeneratedId<'a>>,
    /// Old values of the changed rows. A token among them, such as an order number, is not random.
    known_values: HashSet<&'a str>,
}

impl<'a> Matcher<'a> {
    pub(super) fn new(
        pairs: &[Pair<'a>],
        period: Period,
        dialect: &'a dyn Dialect,
        ignored: &'a [String],
        unknowns: &'a Unknowns,
    ) -> Self {
        let old_rows = pairs.iter().filter_map(|pair| pair.by_shop?.before.as_ref());

        Self {
            diff: ComparedRows::default(),
            uncompared_columns: BTreeSet::new(),
            unknowns,
            period,
            dialect,
            ignored,
            generated_ids: pairs.iter().filter_map(GeneratedId::of).collect(),
            known_values: old_rows.flatten().flatten().map(String::as_str).collect(),
        }
    }

    /// Adds a row to the diff. Returns true if the two sides differ in a column that the shop file does not ignore.
    pub(super) fn add(&mut self, pair: &Pair<'_>) -> bool {
        let mut same = Vec::new();
        let mut ignored = Vec::new();
        let mut different = Vec::new();
        let mut uncompared = Vec::new();

        for column in 0..pair.table.columns.len() {
            let cell = pair.cell(column);
            if self.is_same(pair, column) && !self.unknowns.contains(&cell, Unknown::Trade) {
                same.push(column);
            } else if is_ignored(self.ignored, &cell.column) {
                ignored.push(column);
            } else if let Some(unknown) = self.unknown(pair, column, &cell) {
                uncompared.push(column);
                self.uncompared_columns.insert((cell.column, unknown));
            } else {
                different.push(column);
            }
        }

        self.diff.both.extend(pair.report(pair.by_shop, &same));
        self.diff.uncompared.extend(pair.report(pair.by_shop, &uncompared));
        self.diff.only_shop.extend(pair.report(pair.by_shop, &different));
        self.diff.only_file.extend(pair.report(pair.by_file, &different));
        self.diff.ignored.extend(pair.report(pair.by_shop, &ignored));
        self.diff.ignored.extend(pair.report(pair.by_file, &ignored));

        // If both sides insert the row, no statement is missing.
        if let Some(row) = pair.by_shop
            && (pair.by_file.is_none() || row.kind() == RowChangeKind::Changed)
        {
            let missing = MissingChange {
                name: pair.name,
                table: pair.table,
                row,
                period: self.period,
                dialect: self.dialect,
            };

            self.diff.hints.extend(missing.to_sql(&row.changed_among(&different)));
        }

        !different.is_empty()
    }

    /// Returns true if neither side changes the column, or both write equivalent values.
    fn is_same(&self, pair: &Pair<'_>, column: usize) -> bool {
        let changes = |row: &&RowDelta| row.changes(column);
        let (file, shop) = match (pair.by_file.filter(changes), pair.by_shop.filter(changes)) {
            (Some(file), Some(shop)) => (file.new_value(column), shop.new_value(column)),
            (None, None) => return true,
            _ => return false,
        };

        self.is_new_id(pair, column, file, shop)
            || self.refers_to_new_row(pair, column, file, shop)
            || self.period.is_equivalent(file, shop)
    }

    /// Returns true if the values are the generated IDs of a new row. A UUID from an existing row was copied instead.
    fn is_new_id(&self, pair: &Pair<'_>, column: usize, file: Option<&str>, shop: Option<&str>) -> bool {
        let definition = &pair.table.columns[column];
        let is_added = pair.by_shop.is_some_and(|row| row.kind() == RowChangeKind::Added);

        let is_known = |value: &str| self.known_values.contains(value);
        let is_uuid = definition.key_type == Some(KeyType::Uuid);
        let is_copied_uuid = is_uuid && (file.is_some_and(is_known) || shop.is_some_and(is_known));

        definition.is_generated_id && is_added && !is_copied_uuid
    }

    /// Returns true if the values are foreign keys to a row that both sides have added to another table.
    fn refers_to_new_row(&self, pair: &Pair<'_>, column: usize, file: Option<&str>, shop: Option<&str>) -> bool {
        if !pair.table.columns[column].name.to_lowercase().ends_with("id") {
            return false;
        }

        self.generated_ids
            .iter()
            .any(|id| id.table != pair.name && file == Some(id.by_file) && shop == Some(id.by_shop))
    }

    /// Returns the reason why a column counts neither as agreement nor as a difference.
    fn unknown(&self, pair: &Pair<'_>, column: usize, cell: &Cell) -> Option<Unknown> {
        // The trade was chosen because it fits best, so a value that depends on it proves nothing.
        if self.is_same(pair, column) {
            return Some(Unknown::Trade);
        }

        let by_shop = pair.by_shop.filter(|row| row.changes(column))?.new_value(column)?;
        let is_old = |value: &str| self.known_values.contains(value);
        if let Some(unknown) = self.unknowns.explain(cell, by_shop, self.period, is_old) {
            return Some(unknown);
        }

        // The numbers of a payment look like random tokens.
        let is_of_payment = |value: &str| value.contains(TRANSACTION_ID) || self.unknowns.is_trade_no(value);
        if is_of_payment(cell.value.as_deref()?) || is_of_payment(by_shop) {
            return None;
        }

        self.is_random(pair, column).then_some(Unknown::Generated)
    }

    /// Returns true if both sides have inserted a generated token, such as a serial number.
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
