use support::text;
use toml::Spanned;

use super::checks::{check_change, check_query};
use super::document::StepTable;
use super::parts::{BadShopFile, Change, Step};
use crate::statement::Statement;
use crate::syntax::Syntax;

/// Path (`name`) and text of a shop file. Its methods parse the SQL of single keys, and put file and line into each
/// error. Positions are byte offsets in `text`.
pub(super) struct Source<'a> {
    pub(super) name: &'a str,
    pub(super) text: &'a str,
    pub(super) syntax: Syntax,
}

impl Source<'_> {
    pub(super) fn line(&self, position: usize) -> usize {
        text::line_at(self.text, position)
    }

    pub(super) fn mistake(&self, position: usize, mistake: &str) -> BadShopFile {
        BadShopFile(format!("{}, line {}: {mistake}", self.name, self.line(position)))
    }

    /// Reads the statement of a key.
    pub(super) fn statement(
        &self,
        key: &str,
        value: &Spanned<String>,
        check: fn(&Statement) -> Result<(), String>,
    ) -> Result<Statement, BadShopFile> {
        let start = value.span().start;
        let statement = Statement::parse(value.get_ref(), self.line(start), self.syntax);
        let checked = statement.and_then(|statement| check(&statement).map(|()| statement));
        checked.map_err(|mistake| self.mistake(start, &format!("`{key}`: {mistake}")))
    }

    /// Reads a query for the rows of many orders, if there is one.
    pub(super) fn query(&self, key: &str, value: Option<&Spanned<String>>) -> Result<Option<Statement>, BadShopFile> {
        value.map(|value| self.statement(key, value, check_query)).transpose()
    }

    /// Reads the steps of a close or of a payment.
    pub(super) fn steps(&self, tables: Vec<Spanned<StepTable>>) -> Result<Vec<Step>, BadShopFile> {
        let mut steps = Vec::with_capacity(tables.len());
        for step in tables {
            let (start, step) = (step.span().start, step.into_inner());
            let changes = [("must_change", &step.must_change.0), ("may_change", &step.may_change.0)];
            let changes = changes
                .into_iter()
                .flat_map(|(key, texts)| texts.iter().map(move |text| (key, text)));
            let change = |(key, text)| {
                let statement = self.statement(key, text, check_change)?;
                Ok(Change {
                    statement,
                    must_match: key == "must_change",
                })
            };
            let changes = changes.map(change).collect::<Result<Vec<_>, _>>()?;
            if changes.is_empty() {
                return Err(self.mistake(start, "a step needs `must_change` or `may_change`"));
            }

            let firsts = step.may_change.0.first().zip(step.must_change.0.first());
            let is_reordered = firsts.is_some_and(|(may, must)| may.span().start < must.span().start);
            steps.push(Step {
                rows: self.query("rows", step.rows.as_ref())?,
                changes,
                is_reordered,
            });
        }
        Ok(steps)
    }
}
