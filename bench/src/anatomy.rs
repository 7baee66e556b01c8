//! CPU time that each part of a close costs the database, measured by leaving out one part at a time.

use anyhow::{Context, Result, ensure};
use database::Purpose;
use time::OffsetDateTime;

use crate::limits::{BATCH, next_batch};
use crate::ratio::Ratio;
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

/// A part of a close, and how it is left out.
struct Part {
    name: &'static str,
    description: &'static str,
    without: Without,
}

enum Without {
    Nothing,
    /// The first of these CTEs is replaced by an empty one. The second follows it in the statement.
    Cte(&'static str, &'static str),
    /// These statements remove the part from the schema.
    Schema(&'static str),
    /// The statement does not update `inventory`.
    Stock,
    /// The orders are not locked first.
    Lock,
}

const WITHOUT_CHECKS: &str = "do $$
declare
    rule record;
begin
    for rule in select conrelid::regclass as relation, conname from pg_constraint
        where contype = 'c'
            and conrelid in (
                'orders'::regclass, 'order_log'::regclass, 'inventory'::regclass, 'idempotency_keys'::regclass)
    loop
        execute format('alter table %s drop constraint %I', rule.relation, rule.conname);
    end loop;
end $$";

const WITHOUT_TRIGGERS: &str = "drop trigger order_moved on orders;
    drop trigger order_ended on orders;
    alter table order_items drop constraint order_items_order_id_fkey";

const WITHOUT_ITEMS: &str = "create or replace function overdue_items(id text) returns table (items text)
    language sql stable as $$ select 'null' $$";

const PARTS: [Part; 13] = [
    Part {
        name: "whole",
        description: "nothing left out",
        without: Without::Nothing,
    },
    Part {
        name: "events",
        description: "the events",
        without: Without::Cte("announced", "armed"),
    },
    Part {
        name: "items",
        description: "the items in the events",
        without: Without::Schema(WITHOUT_ITEMS),
    },
    Part {
        name: "log",
        description: "the row of the log",
        without: Without::Cte("logged", "announced"),
    },
    Part {
        name: "key",
        description: "the idempotency key",
        without: Without::Cte("recorded", "totalled"),
    },
    Part {
        name: "stock",
        description: "the stock",
        without: Without::Stock,
    },
    Part {
        name: "checks",
        description: "CHECK constraints",
        without: Without::Schema(WITHOUT_CHECKS),
    },
    Part {
        name: "triggers",
        description: "triggers and the foreign key of the items",
        without: Without::Schema(WITHOUT_TRIGGERS),
    },
    Part {
        name: "pending_index",
        description: "the index of pending orders",
        without: Without::Schema("drop index orders_pending_by_deadline"),
    },
    Part {
        name: "ended_index",
        description: "the index of ended orders",
        without: Without::Schema("drop index orders_ended_by_deadline"),
    },
    Part {
        name: "key_index",
        description: "the B-tree of idempotency keys, but with a hash index",
        without: Without::Schema(
            "alter table idempotency_keys drop constraint idempotency_keys_pkey;
             create index on idempotency_keys using hash (key)",
        ),
    },
    Part {
        name: "compression",
        description: "compression of events",
        without: Without::Schema("alter table outbox alter column data set storage external"),
    },
    Part {
        name: "lock",
        description: "the lock statement",
        without: Without::Lock,
    },
];

/// Mentions parameters whose only use may have been cut, because PostgreSQL infers their types from their use.
const ARGUMENTS: &str = " and coalesce($4::text, $6::text, $7::text, $8::text, $10::text) is not null";

// Keys in `Run::extra`: the database's CPU time for closing orders, and for loading them just before. The speed of a
// virtual machine changes within seconds, but the ratio of these two does not.
const CLOSE_CPU: &str = "close, CPU ms";
const LOAD_CPU: &str = "load, CPU ms";

pub(crate) async fn measure(servers: &Servers, orders: u32, runs: usize) -> Result<Vec<Measurement>> {
    let mut measurements: Vec<Measurement> = PARTS
        .iter()
        .map(|part| {
            Measurement::new(
                format!("anatomy_{}", part.name),
                match part.without {
                    Without::Nothing => format!("the statements of a close alone, {orders} orders"),
                    _ => format!("the same without {}", part.description),
                },
                Vec::new(),
            )
        })
        .collect();

    // Each round measures all parts, so that they share its noise. The first part is the whole close.
    for _ in 0..runs {
        for (part, measurement) in PARTS.iter().zip(&mut measurements) {
            measurement.runs.push(close(servers, orders, &part.without).await?);
        }
    }

    let whole = measurements[0].ratio_of(CLOSE_CPU, LOAD_CPU);
    let compare = |part: Measurement| {
        let share = Ratio::of(part.ratio_of(CLOSE_CPU, LOAD_CPU).value(), whole.value());
        part.with_ratio_of("times the load query", CLOSE_CPU, LOAD_CPU)
            .with_ratio("of the whole", share)
    };
    Ok(measurements.into_iter().map(compare).collect())
}

/// Loads and closes all orders over one connection.
async fn close(servers: &Servers, count: u32, without: &Without) -> Result<Run> {
    let stage = Stage::new(servers).await;
    let due = Orders::due_at(stage.seconds_from_now(-1.0).await?, count).unarmed();
    stage.seed(due).await?;
    if let Without::Schema(statements) = without {
        stage.world.execute(statements).await;
    }
    stage.vacuum_and_checkpoint().await?;

    let lock = statement("lock")?;
    let load = statement("load")?;
    let close = close_statement(without)?;

    let client = stage.world.client(1, Purpose::Settle);
    let next = std::sync::atomic::AtomicU32::new(0);
    let mut load_cpu = 0.0;
    let mut close_cpu = 0.0;
    while let Some(batch) = next_batch(&next, &due) {
        let ids: Vec<String> = batch.map(|number| due.id(number)).collect();
        let null_deadlines = vec![None::<OffsetDateTime>; ids.len()];
        let null_strings = vec![None::<String>; ids.len()];
        let null_rechecks = vec![None::<f64>; ids.len()];
        let null = None::<String>;

        let cpu_at_start = servers.cpu(&[])?.database;
        let rows = client.with_connection(async |client| {
            let load = client.prepare_cached(load).await?;
            client.query(&load, &[&ids, &null]).await.map(|rows| rows.len())
        });
        ensure!(rows.await? == ids.len(), "not all of {BATCH} orders were loaded");
        let cpu_after_load = servers.cpu(&[])?.database;

        let rows = client.with_connection(async |client| {
            let lock = client.prepare_cached(lock).await?;
            let close = client.prepare_cached(&close).await?;
            let transaction = client.transaction().await?;
            // The worker sets this too. Otherwise a trigger would attribute the release of stock to the shop's own SQL.
            transaction
                .batch_execute("set local overdue.agreeing_times = '{-infinity, infinity}'")
                .await?;
            if !matches!(without, Without::Lock) {
                transaction.execute(&lock, &[&ids]).await?;
            }

            let rows = transaction
                .query(
                    &close,
                    &[
                        &ids,
                        &null_deadlines,
                        &null_strings,
                        &"worker",
                        &null_strings,
                        &"payment timeout",
                        &null,
                        &null,
                        &null_rechecks,
                        &null,
                        &false,
                    ],
                )
                .await?;
            transaction.commit().await?;
            Ok(rows.len())
        });
        ensure!(rows.await? == ids.len(), "not all of {BATCH} orders were closed");

        load_cpu += cpu_after_load - cpu_at_start;
        close_cpu += servers.cpu(&[])?.database - cpu_after_load;
    }

    stage.world.close().await;
    Ok(Run {
        extra: [(CLOSE_CPU, close_cpu * 1000.0), (LOAD_CPU, load_cpu * 1000.0)].into(),
        ..Run::default()
    })
}

/// Returns one of the order store's statements.
fn statement(wanted: &str) -> Result<&'static str> {
    store::orders::order_statements()
        .iter()
        .find(|(name, _)| *name == wanted)
        .map(|(_, sql)| *sql)
        .with_context(|| format!("the store has no statement {wanted}"))
}

/// Returns the close statement with one part removed.
fn close_statement(without: &Without) -> Result<String> {
    let close = statement("close")?;

    Ok(match without {
        Without::Cte(name, next) => {
            let cte = between(close, &format!("{name} as ("), &format!("{next} as ("))?;
            close.replacen(cte, &format!("{name} as (select where false),"), 1) + ARGUMENTS
        }
        Without::Stock => {
            let stock = between(close, "stock as materialized (", "recorded as (")?;
            close.replacen(stock, "unwritten as (select where false),", 1)
        }
        _ => close.to_owned(),
    })
}

/// Returns the slice of a statement that starts with `from` and ends before `to`.
fn between<'a>(statement: &'a str, from: &str, to: &str) -> Result<&'a str> {
    let start = statement.find(from).context("the start marker is missing")?;
    let length = statement[start..].find(to).context("the end marker is missing")?;

    Ok(&statement[start..start + length])
}
