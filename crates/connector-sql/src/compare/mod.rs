//! Compares the close of a shop file with the shop's own close of the same orders.
//!
//! One connection holds a snapshot, the `baseline`. A second one closes the `orders` and rolls back (`prediction`), and
//! then waits for the shop (`wait`). Both closes are read as differences to the baseline, so changes by triggers and in
//! unmentioned tables count. `matching` pairs the changes, and `conclusion` judges them.

mod activity;
mod baseline;
mod conclusion;
mod delta;
mod hints;
mod matching;
mod orders;
mod prediction;
mod scope;
mod stop;
mod values;
mod wait;

use std::time::Duration;

use connector::{Agreement, CloseComparison, CompareRequest};

use self::baseline::Baseline;
use self::conclusion::Observation;
use self::scope::Scope;
use self::stop::Stop;
use self::values::Period;
use crate::database::Database;
use crate::driver::{Connection, SqlError};
use crate::orders::now;

/// Runs a comparison. It has dedicated connections, because it outlasts the time limits of the pool.
pub(crate) async fn compare(database: &Database, request: CompareRequest<'_>) -> Result<CloseComparison, SqlError> {
    let mut connection = database.pool.driver().connect().await?;
    let mut comparison = CloseComparison::default();

    match observe(database, &mut connection, request, &mut comparison.orders).await {
        Ok(observation) => observation.conclude(&database.file, connection.dialect(), &mut comparison),
        Err(Stop::NotVerified(finding)) => comparison.evidence.not_verified.push(finding),
        Err(Stop::Failed(findings)) => {
            comparison.result = Agreement::Different;
            comparison.evidence.failed = findings;
        }
        Err(Stop::Error(error)) => return Err(error),
    }

    let _ = connection.close().await;
    Ok(comparison)
}

/// Collects the changes of both closes. `chosen` receives the IDs of the orders as soon as they are known.
async fn observe(
    database: &Database,
    connection: &mut Connection,
    request: CompareRequest<'_>,
    chosen: &mut Vec<String>,
) -> Result<Observation, Stop> {
    let blockers = database.trial_blockers(connection).await?;
    if !blockers.is_empty() {
        return Err(Stop::Failed(blockers));
    }

    let schema = database.schema(connection).await?;
    let catalog = database.catalog(connection).await?;
    let scope = Scope::read(connection, schema.file).await?;

    let groups = orders::choose(connection, schema, request.ids).await?;
    let ids = groups.concat();
    chosen.extend(ids.iter().map(ToString::to_string));

    // Wait for the next second: in the second in which an order was placed, `updated_at = now()` would change nothing.
    let start = now(connection).await?;
    let until_next_second = Duration::from_millis(1000 - u64::from(start.millisecond()));
    tokio::time::sleep(until_next_second).await;

    let mut baseline = Baseline::open(database.pool.driver().connect().await?, &scope).await?;
    let prediction = prediction::predict(connection, &mut baseline, &scope, schema, &catalog, &groups).await?;

    let request = CompareRequest { ids: &ids, ..request };
    let ending = wait::until_ended(connection, &mut baseline, &scope, schema, request).await?;

    connection.begin_snapshot().await?;
    let period = Period {
        start,
        end: now(connection).await?,
    };
    let tables = scope.changed_since(connection, start, &prediction.changes).await?;
    let by_shop = baseline.changes(connection, &tables).await?;

    let unread = baseline.close().await;

    Ok(Observation {
        scope,
        period,
        prediction,
        ending,
        by_shop,
        unread,
    })
}
