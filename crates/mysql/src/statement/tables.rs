//! Finds the tables that a statement of the shop file reads or changes, from its tokens and without a full SQL parser.
//! The checks of rights and engines use them, and so do the queries that lock or show the changed rows.

use std::ops::Range;

use super::tokens::TokenKind;
use super::{Query, Statement, quoted};
use crate::value::Value;

/// Table that a statement names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TableUse {
    /// Name of the database, if the statement has it.
    pub(crate) database: Option<String>,
    pub(crate) name: String,
    /// Name by which the rest of the statement refers to the table.
    pub(crate) alias: String,
    /// True if the statement may change rows of the table.
    pub(crate) is_changed: bool,
}

/// Words that may stand between `update`, `insert` or `delete` and the name of the table.
const MODIFIERS: [&str; 6] = ["low_priority", "high_priority", "delayed", "ignore", "quick", "only"];

/// Words after the name of a table that are no alias.
#[rustfmt::skip]
const AFTER_TABLE: [&str; 30] = [
    "where", "set", "on", "using", "join", "inner", "left", "right", "cross", "outer", "natural", "straight_join",
    "order", "group", "having", "limit", "union", "for", "lock", "use", "force", "ignore", "partition", "value",
    "values", "select", "with", "window", "procedure", "into",
];

impl TableUse {
    /// Returns the name in backticks, after that of the database if the statement has it.
    pub(crate) fn quoted_name(&self) -> String {
        self.database.iter().chain([&self.name]).map(|name| quoted(name)).collect::<Vec<_>>().join(".")
    }
}

impl Statement {
    /// Returns the tables that the statement names, also in subqueries. Names of functions may be among them.
    pub(crate) fn tables(&self) -> Vec<TableUse> {
        let changes = self.verb() != "select" && self.verb() != "with";
        let mut tables = Vec::new();
        // Depth of a list of tables in which a comma precedes another table.
        let mut list = None;
        let mut position = 0;
        while let Some(token) = self.tokens.get(position) {
            position += 1;
            let follows = |word: &str| position >= 2 && self.tokens[position - 2].is_word(word);
            // `Some` means that a table follows, and `Some(true)` that more may follow after commas.
            let table_follows = match &token.kind {
                TokenKind::Word(word) => match word.to_lowercase().as_str() {
                    "from" => Some(true),
                    // No table follows in `for update` and `on duplicate key update`.
                    "update" if !follows("for") && !follows("key") => Some(true),
                    "join" | "straight_join" | "into" => Some(false),
                    // `into` may be left out.
                    "insert" | "replace" if position == 1 && self.keyword("into").is_none() => Some(false),
                    "where" | "set" | "group" | "order" | "limit" | "values" if list == Some(token.depth) => {
                        list = None;
                        None
                    }
                    _ => None,
                },
                TokenKind::Symbol(',') if list == Some(token.depth) => Some(true),
                _ => None,
            };
            let Some(is_list) = table_follows else { continue };
            if is_list {
                list = Some(token.depth);
            }
            if let Some((mut table, after)) = self.table_at(position) {
                table.is_changed = changes && token.depth == 0 && self.is_target(position);
                tables.push(table);
                position = after;
            }
        }
        tables
    }

    /// Returns true if the table at this token is one that the statement changes, and not one that it only reads.
    fn is_target(&self, position: usize) -> bool {
        match self.verb().as_str() {
            "update" => self.keyword("set").is_none_or(|set| position < set),
            "insert" | "replace" => self.keyword("select").is_none_or(|select| position < select),
            _ => true,
        }
    }

    /// Reads the table at this token. Also returns the position after it.
    fn table_at(&self, mut position: usize) -> Option<(TableUse, usize)> {
        let word = |position: usize| self.tokens.get(position)?.name().map(str::to_owned);
        let is_one_of = |position: usize, words| self.tokens.get(position).is_some_and(|token| token.is_among(words));
        while is_one_of(position, &MODIFIERS) {
            position += 1;
        }
        let mut name = word(position)?;
        let mut database = None;
        position += 1;
        // A function such as `json_table(…)` returns rows, too. But `insert into log (order_id)` names a table.
        let is_function = self.tokens.get(position).is_some_and(|token| token.is_symbol('('));
        if is_function && !matches!(self.verb().as_str(), "insert" | "replace") {
            return None;
        }
        if self.tokens.get(position).is_some_and(|token| token.is_symbol('.')) {
            database = Some(std::mem::replace(&mut name, word(position + 1)?));
            position += 2;
        }
        if is_one_of(position, &["as"]) {
            position += 1;
        }
        let alias = word(position).filter(|_| !is_one_of(position, &AFTER_TABLE));
        position += usize::from(alias.is_some());
        Some((TableUse { database, alias: alias.unwrap_or_else(|| name.clone()), name, is_changed: false }, position))
    }

    /// Returns a query for these columns of the rows that an `update` or `delete` with these values changes. Returns
    /// `None` for other statements, and if a value is missing.
    pub(crate) fn rows_query<'v>(&self, columns: &str, values: impl Fn(&str) -> Option<&'v [Value]>) -> Option<Query> {
        let (tables, condition) = self.chosen_rows()?;
        let mut query = Query::new(&format!("select {columns} from "));
        self.add_part(tables, &mut query, &values).ok()?;
        query.text(" ");
        self.add_part(condition, &mut query, &values).ok()?;
        Some(query)
    }

    /// Returns the parts of an `update` or `delete` that name its tables and choose its rows, in bytes.
    fn chosen_rows(&self) -> Option<(Range<usize>, Range<usize>)> {
        let start_of = |position: usize| self.tokens.get(position).map_or(self.text.len(), |token| token.start);
        let condition = |from: usize| {
            let keywords = ["where", "order", "limit"];
            let first = keywords.iter().filter_map(|keyword| self.keyword(keyword)).filter(|found| *found > from).min();
            first.unwrap_or(self.tokens.len())
        };
        match self.verb().as_str() {
            "update" => {
                let set = self.keyword("set")?;
                let first = 1 + self.tokens.iter().skip(1).take_while(|token| token.is_among(&MODIFIERS)).count();
                Some((start_of(first)..start_of(set), start_of(condition(set))..self.text.len()))
            }
            "delete" => {
                let from = self.keyword("from")?;
                let end = start_of(condition(from));
                Some((start_of(from + 1)..end, end..self.text.len()))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tables(text: &str) -> Vec<String> {
        let shown = |table: TableUse| {
            let database = table.database.map(|database| format!("{database}.")).unwrap_or_default();
            format!("{database}{} {}{}", table.name, table.alias, if table.is_changed { " changed" } else { "" })
        };
        Statement::parse(text, 1).unwrap().tables().into_iter().map(shown).collect()
    }

    #[test]
    fn tables_are_found_in_every_part_of_a_statement() {
        assert_eq!(
            tables(
                "select a.x from a join `shop`.`b c` as b on a.id = b.id, d where a.x in (select y from e, f g) for update"
            ),
            ["a a", "shop.b c b", "d d", "e e", "f g"]
        );
        assert_eq!(tables("update stock s set s.n = (select 1 from t) where s.id = 1"), ["stock s changed", "t t"]);
        assert_eq!(tables("insert ignore into log (a) select a from orders o"), ["log log changed", "orders o"]);
        assert_eq!(tables("insert log (a) values (1)"), ["log log changed"]);
        assert_eq!(tables("update `order` set `limit` = 1, x = 2 where `set` = 1"), ["order order changed"]);
        assert_eq!(tables("select j.a from json_table('[]', '$') j, t where t.id in (:orders)"), ["t t"]);
        assert_eq!(tables("delete from holds where id = 1"), ["holds holds changed"]);
        assert_eq!(tables("update a, b set a.x = b.x"), ["a a changed", "b b changed"]);
    }

    #[test]
    fn the_rows_that_a_change_chooses_are_known() {
        let parts = |text: &str| {
            let statement = Statement::parse(text, 1).unwrap();
            let (tables, condition) = statement.chosen_rows()?;
            Some(format!("{}|{}", statement.text[tables].trim(), &statement.text[condition]))
        };
        assert_eq!(
            parts("update ignore a set x = (select 1 where 1) where id = 1 limit 1").unwrap(),
            "a|where id = 1 limit 1"
        );
        assert_eq!(parts("update a set x = 1 order by id limit 1").unwrap(), "a|order by id limit 1");
        assert_eq!(
            parts("delete a from a join b on a.id = b.id where b.x = 1").unwrap(),
            "a join b on a.id = b.id|where b.x = 1"
        );
        assert_eq!(parts("delete from a").unwrap(), "a|");
        assert_eq!(parts("insert into a values (1)"), None);
    }
}
