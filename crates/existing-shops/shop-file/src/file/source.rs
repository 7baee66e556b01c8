//! Parses the SQL in the keys of a shop file, and adds the file and line to each error.

use serde::de::DeserializeOwned;
use support::text;
use toml::Spanned;

use super::characters::{self, Suspect};
use super::checks::{check_change, check_query};
use super::document::{Document, Sections, StepTable};
use super::limits;
use super::parts::{BadShopFile, Change, Step};
use crate::statement::Statement;
use crate::syntax::Syntax;

/// Path (`name`) and text of a shop file. Positions are byte offsets in `text`.
pub(super) struct Source<'a> {
    pub(super) name: &'a str,
    pub(super) text: &'a str,
    pub(super) syntax: Syntax,
}

impl Source<'_> {
    pub(super) fn line(&self, position: usize) -> usize {
        text::line_at(self.text, position)
    }

    pub(super) fn error_at(&self, position: usize, problem: &str) -> BadShopFile {
        BadShopFile(format!("{}, line {}: {problem}", self.name, self.line(position)))
    }

    /// Deserializes the whole file.
    pub(super) fn toml<T: DeserializeOwned>(&self) -> Result<T, BadShopFile> {
        toml::from_str(self.text).map_err(|error| {
            let start = error.span().map_or(0, |span| self.text.floor_char_boundary(span.start));
            let mut problem = error.message().replace('\n', " ");
            if let Some(suspect) = characters::near(self.text, start) {
                problem += &format!("; the line has {}", suspect.description);
            }

            self.error_at(start, &problem)
        })
    }

    /// Reads the TOML, and keeps these sections.
    pub(super) fn document(&self, sections: Sections) -> Result<Document, BadShopFile> {
        let document: Document = self.toml()?;
        if let Some((position, problem)) = document.step_lists().find_map(limits::excess_in) {
            return Err(self.error_at(position, &problem));
        }
        for (key, value) in document.plain_values() {
            self.check_plain(key, value)?;
        }

        match sections {
            Sections::All if document.close.is_none() => Err(self.error_at(
                0,
                "missing field `close`: only `overdue reconcile` works without [close]",
            )),
            Sections::All => Ok(document),
            Sections::Orders => Ok(Document {
                close: None,
                payment: None,
                ..document
            }),
        }
    }

    /// Rejects a misleading character in a value that is not SQL, unless it is written as an escape.
    fn check_plain(&self, key: &str, value: &str) -> Result<(), BadShopFile> {
        if let Some(suspect) = characters::in_name(value)
            && let Some(position) = self.text.find(value)
        {
            return Err(self.error_at(position, &format!("`{key}` has {}", suspect.description)));
        }

        Ok(())
    }

    /// Reads the statement of a key.
    pub(super) fn statement(
        &self,
        key: &str,
        value: &Spanned<String>,
        check: fn(&Statement) -> Result<(), String>,
    ) -> Result<Statement, BadShopFile> {
        if let Some(suspect) = characters::in_sql(value.get_ref(), self.syntax) {
            let problem = format!("`{key}` has {}", suspect.description);
            return Err(self.error_at(self.position_of(&suspect, value), &problem));
        }

        let start = value.span().start;
        let locate = |problem: String| self.error_at(start, &format!("`{key}`: {problem}"));

        let statement = limits::parse_statement(value.get_ref(), self.line(start), self.syntax).map_err(locate)?;
        check(&statement).map_err(locate)?;

        Ok(statement)
    }

    /// Returns the position in the file of a character in a value. Escapes and line ends shift the offsets, so the
    /// occurrences of the character are counted instead.
    fn position_of(&self, suspect: &Suspect, value: &Spanned<String>) -> usize {
        let earlier = value.get_ref()[..suspect.position].matches(suspect.character).count();
        let found = self.text[value.span()].match_indices(suspect.character).nth(earlier);

        value.span().start + found.map_or(0, |(offset, _)| offset)
    }

    /// Reads a query for the rows of many orders, if there is one.
    pub(super) fn query(&self, key: &str, value: Option<&Spanned<String>>) -> Result<Option<Statement>, BadShopFile> {
        value.map(|value| self.statement(key, value, check_query)).transpose()
    }

    /// Reads the steps of a close or of a payment.
    pub(super) fn steps(&self, tables: Vec<Spanned<StepTable>>) -> Result<Vec<Step>, BadShopFile> {
        tables.iter().map(|table| self.step(table)).collect()
    }

    fn step(&self, table: &Spanned<StepTable>) -> Result<Step, BadShopFile> {
        let step = table.get_ref();
        let required = &step.must_change.0;
        let optional = &step.may_change.0;
        if required.is_empty() && optional.is_empty() {
            return Err(self.error_at(table.span().start, "a step needs `must_change` or `may_change`"));
        }

        let mut changes = Vec::new();
        for sql in required {
            changes.push(Change {
                statement: self.statement("must_change", sql, check_change)?,
                must_match: true,
            });
        }

        for sql in optional {
            changes.push(Change {
                statement: self.statement("may_change", sql, check_change)?,
                must_match: false,
            });
        }

        let is_reordered = match (optional.first(), required.first()) {
            (Some(optional), Some(required)) => optional.span().start < required.span().start,
            _ => false,
        };

        Ok(Step {
            rows: self.query("rows", step.rows.as_ref())?,
            changes,
            is_reordered,
        })
    }
}
