//! Compares the close or payment of a shop file with the shop's own, for the same orders.
//!
//! One connection holds a snapshot, the `baseline`. A second one settles the `orders` and rolls back (`prediction`),
//! and then waits for the shop (`wait`). Both results are read as differences to the baseline, so changes by triggers
//! and in unmentioned tables count. `matching` pairs the changes, and `conclusion` judges them. A `payment` also has
//! values that are not known in advance, the `unknowns`. `hook_test` uses the same snapshots to test a hook.

mod activity;
mod baseline;
mod conclusion;
mod delta;
mod hints;
mod hook_test;
mod matching;
mod orders;
mod payment;
mod prediction;
mod scope;
mod stop;
mod unknowns;
mod values;
mod wait;

use std::time::Duration;

use connector::{Agreement, CompareRequest, CompareSubject, Comparison};
use support::finding::{Code, Finding};

use self::baseline::Baseline;
use self::conclusion::Observation;
pub(crate) use self::hook_test::test_hooks;
use self::prediction::Predictor;
use self::scope::Scope;
use self::stop::Stop;
use self::values::Period;
use crate::check::{HOOK_UNTRIED, hook_advice};
use crate::database::Database;
use crate::driver::{Connection, SqlError};
use crate::recording_signal::RecordingListener;

/// Runs a comparison. It has dedicated connections, because it outlasts the time limits of the pool.
pub(crate) async fn compare(database: &Database, request: CompareRequest<'_>) -> Result<Comparison, SqlError> {
    let mut connection = database.pool.driver().connect().await?;
    let mut comparison = Comparison::default();
    let subject = request.subject;

    let listener = match subject {
        CompareSubject::Close => None,
        CompareSubject::Payment => Some(RecordingListener::start(database.pool.driver().connect().await?).await?),
    };
    let mut observed = observe(database, &mut connection, request, &mut comparison.orders).await;
    if let Some(listener) = listener {
        observed = exclude_own_recording(observed, listener).await;
    }

    match observed {
        Ok(observation) => observation.conclude(&database.file, connection.dialect(), &mut comparison),
        Err(Stop::NotVerified { reason, advice }) => {
            let finding = Finding::new(subject.not_compared(), subject.name(), reason, advice);
            comparison.evidence.not_verified.push(finding);
        }
        Err(Stop::Failed(findings)) => {
            comparison.result = Agreement::Different;
            comparison.evidence.failed = findings;
        }
        Err(Stop::Error(error)) => return Err(error),
    }

    let _ = connection.close().await;
    Ok(comparison)
}

/// Collects the changes of both sides. `chosen` receives the IDs of the orders as soon as they are known.
async fn observe(
    database: &Database,
    connection: &mut Connection,
    request: CompareRequest<'_>,
    chosen: &mut Vec<String>,
) -> Result<Observation, Stop> {
    let hook = match request.subject {
        CompareSubject::Close => database.file.close.hook(),
        CompareSubject::Payment => database.file.payment.hook(),
    };
    if hook.is_some() {
        return Err(Stop::not_verified(HOOK_UNTRIED, hook_advice(&database.file)));
    }

    let blockers = database.trial_blockers(connection).await?;
    if !blockers.is_empty() {
        return Err(Stop::Failed(blockers));
    }

    let schema = database.schema(connection).await?;
    let catalog = database.catalog(connection).await?;
    let scope = Scope::read(connection, schema.file).await?;

    let (groups, payments) = match request.subject {
        CompareSubject::Close => (orders::choose(connection, schema, request.ids).await?, Vec::new()),
        CompareSubject::Payment => {
            let ids = orders::choose_for_payment(connection, schema, request.ids).await?;
            let payments = payment::candidates(connection, schema, &ids).await?;
            (vec![ids], payments)
        }
    };
    let ids = groups.concat();
    chosen.extend(ids.iter().map(ToString::to_string));

    // Wait for the next second: in the second in which an order was placed, `updated_at = now()` would change nothing.
    let start = connection.read_clock().await?;
    let until_next_second = Duration::from_millis(1000 - u64::from(start.millisecond()));
    tokio::time::sleep(until_next_second).await;

    let mut baseline = Baseline::open(database.pool.driver().connect().await?, &scope).await?;
    let mut predictor = Predictor {
        connection,
        baseline: &mut baseline,
        scope: &scope,
        schema,
        catalog: &catalog,
    };
    let predictions = match request.subject {
        CompareSubject::Close => vec![predictor.predict(database.close_statements()?, &groups, None).await?],
        CompareSubject::Payment => payment::predict(&mut predictor, &payments, start).await?,
    };

    let request = CompareRequest { ids: &ids, ..request };
    let ending = wait::until_ended(connection, &mut baseline, &scope, schema, request).await?;

    connection.begin_snapshot().await?;
    let period = Period {
        start,
        end: connection.read_clock().await?,
    };
    let predicted = predictions
        .iter()
        .flat_map(|prediction| prediction.changes.keys())
        .collect();
    let tables = scope.changed_since(connection, start, &predicted).await?;
    let by_shop = baseline.changes(connection, &tables).await?;

    let unread = baseline.close().await;

    Ok(Observation {
        subject: request.subject,
        scope,
        period,
        predictions,
        ending,
        by_shop,
        unread,
        doubt: None,
    })
}

/// Keeps a payment that Overdue has recorded, or may have, from counting as the shop's.
async fn exclude_own_recording(
    observed: Result<Observation, Stop>,
    listener: RecordingListener,
) -> Result<Observation, Stop> {
    let has_recorded = listener.finish().await;
    let mut observation = observed?;
    let advice = "stop Overdue on this copy, check that the gateway can reach the shop, and repeat with a new order";

    match has_recorded {
        Ok(false) => {}
        Ok(true) => {
            let reason = "a running Overdue ran [payment] meanwhile, so the changes may not be the shop's";
            return Err(Stop::not_verified(reason, advice));
        }
        Err(error) => {
            let problem = format!("a running Overdue could have recorded it unnoticed: {error}");
            let advice = "repeat with a new order, or make sure that no Overdue is live on this copy";
            observation.doubt = Some(Finding::new(Code::ComparisonDisturbed, "the payment", problem, advice));
        }
    }

    Ok(observation)
}
