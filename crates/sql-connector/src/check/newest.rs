//! Part of `overdue shop check` that reads the newest orders. They reveal a wrong `time_zone`, wrong conditions in
//! `waiting` and `paid`, a `minutes` that is no number, and gateways that are not configured.

use std::collections::{BTreeSet, HashMap};

use connector::GatewayName;
use order::{OrderId, OrderStatus};
use shop_file::{Orders, Query};
use support::finding::Finding;
use time::Duration;

use super::examination::Check;
use crate::driver::{Fetch as _, SqlError};
use crate::orders::{Columns, Schema, Snapshot, newest_ids, read};
use crate::search::zone_for_lag;

/// Number of orders that are examined.
const NEWEST: usize = 200;

/// Maximum number of values that are shown per state.
const VALUES_MAX: usize = 10;

/// Name of a column, and some of its values.
type StateValues = (String, BTreeSet<String>);

impl Check<'_> {
    pub(super) async fn examine_newest(&mut self, columns: Columns, gateways: &[String]) -> Result<(), SqlError> {
        let schema = Schema {
            file: self.file,
            columns,
        };
        let newest = newest_ids(self.connection, schema, "true", NEWEST).await?;
        let snapshot = read(self.connection, schema, &newest).await?;
        self.report.now = Some(snapshot.now);
        self.examine_minutes().await?;
        self.describe_states(columns, &snapshot).await?;
        self.examine_gateways(&snapshot, gateways);
        self.examine_times(columns, &snapshot).await
    }

    /// Evaluates `minutes` for some orders, and reports the server's warnings as faults. The server only warns if it
    /// has to convert a text that is no number, such as a number in quotes from a JSON column.
    async fn examine_minutes(&mut self) -> Result<(), SqlError> {
        let Orders { minutes, table, .. } = &self.file.orders;
        Query::new(&format!("select ({}\n) from {}\n limit 20", minutes.text, table.text))
            .rows(self.connection)
            .await?;
        for warning in self.connection.warnings().await? {
            self.report
                .fault(Some(minutes.line), format!("`minutes`: {warning}"), "return a number");
        }
        Ok(())
    }

    /// Notes how many orders wait, are paid, or have ended, so that the user notices a wrong `waiting` or `paid`.
    async fn describe_states(&mut self, columns: Columns, snapshot: &Snapshot) -> Result<(), SqlError> {
        let rows = snapshot
            .rows
            .iter()
            .filter_map(|(id, row)| Some((id, row.as_ref().ok()?.status)));
        let statuses: HashMap<&OrderId, OrderStatus> = rows.collect();
        let values = self.state_values(columns, &statuses).await?;
        let described = |status: OrderStatus, name: &str| {
            let count = statuses.values().filter(|other| **other == status).count();
            let values = values
                .get(&status)
                .map(|values| format!(" ({})", listed(values)))
                .unwrap_or_default();
            format!("{count} {name}{values}")
        };
        let problem = format!(
            "states of the newest {} orders: {}, {}, {}",
            statuses.len(),
            described(OrderStatus::Pending, "waiting"),
            described(OrderStatus::Paid, "paid"),
            described(OrderStatus::Closed, "ended without a payment"),
        );
        let line = Some(self.file.orders.waiting.line);
        self.report
            .note(line, problem, "if that is wrong, correct `waiting` or `paid`");
        if let Some(several) = values.get(&OrderStatus::Pending).filter(|(_, values)| values.len() > 1) {
            let problem = format!(
                "`waiting` matches orders with {} values: {}",
                several.1.len(),
                listed(several)
            );
            let advice = "if one of them means an order that has ended, add a condition: such orders would close again, and their stock would return twice";
            self.report.note(line, problem, advice);
        }
        Ok(())
    }

    /// Returns, for each status, the name of the shop's status column and the values that these orders have in it.
    async fn state_values(
        &mut self,
        columns: Columns,
        statuses: &HashMap<&OrderId, OrderStatus>,
    ) -> Result<HashMap<OrderStatus, StateValues>, SqlError> {
        let ids = columns.padded_ids(statuses.keys().copied());
        let (Some(column), false) = (self.file.state_column(), ids.is_empty()) else {
            return Ok(HashMap::new());
        };
        let Orders { id, table, .. } = &self.file.orders;
        let definition = self.file.orders_table().and_then(|name| self.catalog.get(name));
        let column = definition.map_or(column, |table| table.spelling(column));
        let (id, table, state) = (&id.text, &table.text, self.file.syntax.quoted(column));
        let mut query = Query::new(&format!("select {id}\n, {state} from {table}\n where {id}\n in ("));
        let mut found: HashMap<OrderStatus, BTreeSet<String>> = HashMap::new();
        for row in query.values(&ids).text(")").rows(self.connection).await? {
            if let Some(status) = row.order_id().and_then(|id| statuses.get(&id)) {
                found.entry(*status).or_default().insert(row.at(1).to_string());
            }
        }
        Ok(found
            .into_iter()
            .map(|(status, values)| (status, (column.to_owned(), values)))
            .collect())
    }

    /// Reports gateways of the newest orders that this process cannot query, because orders with a payment at such a
    /// gateway would never close. `configured` names the gateways that it can query.
    fn examine_gateways(&mut self, snapshot: &Snapshot, configured: &[String]) {
        let Some(trades) = &self.file.orders.trades else { return };
        let names: BTreeSet<&String> = snapshot.trades.iter().map(|(_, trade)| &trade.gateway).collect();
        let unqueried = &self.file.orders.unqueried_gateways;
        let supported: Vec<&str> = GatewayName::supported().map(GatewayName::as_str).collect();

        for name in names
            .into_iter()
            .filter(|name| !configured.contains(name) && !unqueried.contains(name))
        {
            let (problem, cure) = match supported.contains(&name.as_str()) {
                true => (
                    "which is not configured here",
                    "configure it as for `overdue run` (docs/payments.md)".to_owned(),
                ),
                false => (
                    "which Overdue does not support",
                    format!("correct it to one of {}", supported.join(", ")),
                ),
            };
            let problem = format!("orders have payments at the gateway {name:?}, {problem}: they stay open");
            let advice =
                format!("{cure}; or let the shop's tables alone decide about them: unqueried_gateways = [{name:?}]");
            self.report.fault(Some(trades.line), problem, advice);
        }
    }

    /// Compares the creation of the newest order with the database's time. An order from the future is a fault, because
    /// the time zone is wrong. An old order proves nothing, because the shop may have had no customers.
    async fn examine_times(&mut self, columns: Columns, snapshot: &Snapshot) -> Result<(), SqlError> {
        const VERIFY: &str = "place an order in the shop, and run the check again";
        let line = self.file.time_zone_line;

        // Time zones differ by up to 26 hours, so a wrong zone cannot explain a greater age.
        let ages = snapshot
            .rows
            .values()
            .flatten()
            .map(|row| snapshot.now - row.times.created_at);
        let Some(age) = ages.filter(|age| age.abs() < Duration::hours(26)).min() else {
            self.report
                .not_verified
                .push(Finding::new("`time_zone`", "there is no order of the last day", VERIFY));
            return Ok(());
        };
        let zone = zone_for_lag(self.connection, columns, age, Duration::HOUR).await?;

        if age < -Duration::minutes(2) {
            let advice = match zone {
                Some(zone) if line.is_none() => {
                    format!("write the time zone of the shop above `[orders]`, probably time_zone = \"{zone}\"")
                }
                Some(zone) => format!("`time_zone` is wrong: write that of the shop, probably \"{zone}\""),
                None => "correct `created`, for example by `create_time - interval '8' hour`".to_owned(),
            };
            self.report.fault(
                line,
                format!("the newest order was created {} in the future", hours(-age)),
                advice,
            );
        } else if age > Duration::minutes(10) {
            let advice = match zone.filter(|_| age >= Duration::HOUR) {
                Some(zone) => format!("if it was placed just now, set time_zone = \"{zone}\"; otherwise {VERIFY}"),
                None => VERIFY.to_owned(),
            };
            let problem = format!("the newest order is {} old", hours(age));
            self.report
                .not_verified
                .push(Finding::new("`time_zone`", problem, advice));
        } else {
            self.report
                .verified
                .push("`created` and `time_zone` fit an order of the last ten minutes".to_owned());
        }

        Ok(())
    }
}

/// Lists the values of a column, such as `status 1, 2, 3`.
fn listed((column, values): &StateValues) -> String {
    let shown: Vec<&str> = values.iter().take(VALUES_MAX).map(String::as_str).collect();
    format!("{column} {}", shown.join(", "))
}

fn hours(duration: Duration) -> String {
    format!("{} h {} min", duration.whole_hours(), duration.whole_minutes() % 60)
}
