//! Queries that can be limited to a range of primary keys: `where …` becomes `where (…) and id between ? and ?`.

use std::ops::RangeInclusive;

use super::{ORDERS, Query, Statement, TableUse, quoted};
use crate::value::Value;

/// Query of the form `select … from table where …` whose result for a row depends on no other row.
#[derive(Debug, Clone)]
pub(crate) struct RangedSelect {
    statement: Statement,
    pub(crate) table: TableUse,
    /// Position of `where` among the tokens.
    condition: usize,
}

impl RangedSelect {
    /// Returns `None` unless the statement certainly has this form.
    pub(crate) fn of(statement: &Statement) -> Option<Self> {
        let condition = statement.keyword("where")?;
        let [table] = <[TableUse; 1]>::try_from(statement.tables()).ok()?;
        let is_ranged =
            statement.verb() == "select" && statement.is_per_row() && statement.parameters().all(|name| name == ORDERS);
        is_ranged.then(|| Self { statement: statement.clone(), table, condition })
    }

    /// Returns the query for the first and the last value of this column.
    pub(crate) fn bounds(&self, key: &str) -> Query {
        Query::new(&format!("select min({0}), max({0}) from {1}", quoted(key), self.table.quoted_name()))
    }

    /// Returns the query for the rows of these orders whose primary key is in this range.
    pub(crate) fn query(&self, orders: &[Value], key: &str, range: RangeInclusive<i64>) -> Query {
        let (statement, condition) = (&self.statement, &self.statement.tokens[self.condition]);
        let mut query = Query::default();
        // `add_part` fails only for a parameter without values, and here each parameter gets the orders.
        let add = |part, query: &mut Query| statement.add_part(part, query, |_| Some(orders)).unwrap_or_default();
        add(0..condition.start, &mut query);
        // The index is forced because the server might otherwise read all of a smaller index for each range.
        query.text(" force index (primary) where (");
        add(condition.end..statement.text.len(), &mut query);
        // The line break ends a `--` comment with which the statement may end.
        query.text(&format!("\n) and {} between ", quoted(key))).values(&[Value::Int(*range.start())]);
        query.text(" and ").values(&[Value::Int(*range.end())]);
        query
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn for_a_range(text: &str) -> Option<String> {
        let select = RangedSelect::of(&Statement::parse(text, 1).unwrap())?;
        let query = select.query(&[Value::Int(1), Value::Int(2)], "id", 1..=9);
        Some(query.sql.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn the_range_limits_the_whole_condition() {
        assert_eq!(
            for_a_range("SELECT o AS order_id FROM shop.l x WHERE o in (:orders) or (p in (:orders)) -- all").unwrap(),
            "SELECT o AS order_id FROM shop.l x force index (primary) \
             where ( o in (?, ?) or (p in (?, ?)) -- all ) and `id` between ? and ?"
        );
    }

    #[test]
    fn queries_that_could_mean_something_else_in_ranges_stay_as_they_are() {
        for text in [
            "select distinct o, sku from l where o in (:orders)",
            "select o, sku from l where o in (:orders) group by o, sku",
            "select min(o), sum(n) from l where o in (:orders)",
            "select o, sum(n) over (partition by o) from l where o in (:orders)",
            "select o from l where o in (:orders) having o > 1",
            "select o from l where o in (:orders) order by sku",
            "select o from l where o in (:orders) limit 9",
            "select o from l where o in (:orders) fetch first 9 rows only",
            "select o from l where o in (:orders) /*! limit 9 */",
            "select o from l where o in (:orders) union select 1",
            "select o from l where o in (:orders) and n > (select 1)",
            "select o from l where o in (:orders) for update",
            "select o from l where o in (:orders) lock in share mode",
            "select o from l where o in (:orders) and n = :other",
            "select o, @n := @n + 1 from l where o in (:orders)",
            "select o from l join s on s.id = l.sku where o in (:orders)",
            "select o from l, s where o in (:orders)",
            "select o from l use index (other) where o in (:orders)",
            "select o from l",
            "with x as (select 1) select o from l where o in (:orders)",
        ] {
            assert_eq!(for_a_range(text), None, "{text}");
        }
    }
}
