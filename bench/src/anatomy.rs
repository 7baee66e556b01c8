//! CPU time that each part of a close costs the database, measured by leaving out one part at a time.

use anyhow::{Context, Result, ensure};
use database::Purpose;
use time::OffsetDateTime;

use crate::limits::{BATCH, next_batch};
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

/// A part of a close, and how it is left out.
struct Part {
    name: &'static str,
    what: &'static str,
    without: Without,
}

enum Without {
    Nothing,
    /// The statement lacks the parts from the first name up to the second.
    Text(&'static str, &'static str),
    /// The tables lack something, after these statements.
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
            and conrelid in ('orders'::regclass, 'order_log'::regclass, 'inventory'::regclass, 'idempotency_keys'::regclass)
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
        what: "nothing left out",
        without: Without::Nothing,
    },
    Part {
        name: "events",
        what: "the events",
        without: Without::Text("announced as (", "armed as ("),
    },
    Part {
        name: "items",
        what: "the items in the events",
        without: Without::Schema(WITHOUT_ITEMS),
    },
    Part {
        name: "log",
        what: "the row of the log",
        without: Without::Text("logged as (", "announced as ("),
    },
    Part {
        name: "key",
        what: "the idempotency key",
        without: Without::Text("recorded as (", "missing_skus as ("),
    },
    Part {
        name: "stock",
        what: "the stock",
        without: Without::Stock,
    },
    Part {
        name: "checks",
        what: "CHECK constraints",
        without: Without::Schema(WITHOUT_CHECKS),
    },
    Part {
        name: "triggers",
        what: "triggers and the foreign key of the items",
        without: Without::Schema(WITHOUT_TRIGGERS),
    },
    Part {
        name: "pending_index",
        what: "the index of pending orders",
        without: Without::Schema("drop index orders_pending_by_deadline"),
    },
    Part {
        name: "ended_index",
        what: "the index of ended orders",
        without: Without::Schema("drop index orders_ended_by_deadline"),
    },
    Part {
        name: "key_index",
        what: "the B-tree of idempotency keys, but with a hash index",
        without: Without::Schema(
            "alter table idempotency_keys drop constraint idempotency_keys_pkey;
             create index on idempotency_keys using hash (key)",
        ),
    },
    Part {
        name: "compression",
        what: "compression of events",
        without: Without::Schema("alter table outbox alter column data set storage external"),
    },
    Part {
        name: "lock",
        what: "the lock statement",
        without: Without::Lock,
    },
];

/// PostgreSQL infers the types of arguments from their use, and the part that is left out may have the only one.
const ARGUMENTS: &str = " where coalesce($4::text, $6::text, $7::text, $8::text, $10::text) is not null";

/// In [`Run::more`]: CPU time of the database for closing an order, of that for loading it just before. The speed of a
/// virtual machine changes within seconds, and this ratio does not.
const CPU: &str = "times the load query";

pub(crate) async fn measure(servers: &Servers, orders: u32, runs: usize) -> Result<Vec<Measurement>> {
    let mut measurements: Vec<Measurement> = PARTS
        .iter()
        .map(|part| Measurement {
            name: format!("anatomy_{}", part.name),
            what: match part.without {
                Without::Nothing => format!("the statements of a close alone, {orders} orders"),
                _ => format!("the same without {}", part.what),
            },
            beside: "",
            runs: Vec::new(),
        })
        .collect();
    // Round by round, so that each round shares its noise.
    for _ in 0..runs {
        let mut whole = None;
        for (part, measurement) in PARTS.iter().zip(&mut measurements) {
            let cpu = close(servers, orders, &part.without).await?;
            let whole = *whole.get_or_insert(cpu);
            let mut run = Run::default();
            run.more.insert(CPU, cpu);
            run.more.insert("of the whole %", cpu / whole * 100.0);
            measurement.runs.push(run);
        }
    }
    Ok(measurements)
}

/// Loads and closes all orders over one connection. Returns the database's CPU time for closing, of that for loading.
async fn close(servers: &Servers, count: u32, without: &Without) -> Result<f64> {
    let stage = Stage::set(servers).await;
    let due = Orders {
        armed: false,
        ..Orders::due_at(stage.after(-1.0).await?, count)
    };
    stage.seed(due).await?;
    if let Without::Schema(statements) = without {
        stage.world.execute(statements).await;
    }
    stage.settle_down().await?;
    let statements = store::order_statements();
    let text = |name| {
        statements
            .iter()
            .find(|(is, _)| *is == name)
            .map(|(_, text)| *text)
            .context("a statement")
    };
    let (lock, load) = (text("lock")?, text("load")?);
    let close = match without {
        Without::Text(from, to) => text("close")?.replacen(between(text("close")?, from, to)?, "", 1) + ARGUMENTS,
        Without::Stock => {
            let stock = between(text("close")?, "stock as materialized (", "recorded as (")?;
            text("close")?.replacen(stock, "unwritten as (select where false),", 1)
        }
        _ => text("close")?.to_owned(),
    };
    let client = stage.world.client(1, Purpose::Settle);
    let next = std::sync::atomic::AtomicU32::new(0);
    let (mut loading, mut closing) = (0.0, 0.0);
    while let Some(batch) = next_batch(&next, &due) {
        let ids: Vec<String> = batch.map(|number| due.id(number)).collect();
        let (deadlines, texts) = (vec![None::<OffsetDateTime>; ids.len()], vec![None::<String>; ids.len()]);
        let (rechecks, none) = (vec![None::<f64>; ids.len()], None::<String>);
        let begun = servers.cpu(&[])?.database;
        let rows = client.within(async |client| {
            let load = client.prepare_cached(load).await?;
            client.query(&load, &[&ids, &none]).await.map(|rows| rows.len())
        });
        ensure!(rows.await? == ids.len(), "not all of {BATCH} orders were loaded");
        let loaded = servers.cpu(&[])?.database;
        let rows = client.within(async |client| {
            let (lock, close) = (client.prepare_cached(lock).await?, client.prepare_cached(&close).await?);
            let transaction = client.transaction().await?;
            // The worker sets this, too. Without it, a trigger takes the release of stock for the shop's own SQL.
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
                        &deadlines,
                        &texts,
                        &"worker",
                        &texts,
                        &"payment timeout",
                        &none,
                        &none,
                        &rechecks,
                        &none,
                        &false,
                    ],
                )
                .await?;
            transaction.commit().await?;
            Ok(rows.len())
        });
        ensure!(rows.await? == ids.len(), "not all of {BATCH} orders were closed");
        loading += loaded - begun;
        closing += servers.cpu(&[])?.database - loaded;
    }
    stage.world.close().await;
    Ok(closing / loading)
}

/// Returns the parts of a statement from the first name up to the second.
fn between<'a>(statement: &'a str, from: &str, to: &str) -> Result<&'a str> {
    let rest = &statement[statement.find(from).context("the part is in the statement")?..];
    Ok(&rest[..rest.find(to).context("the next part is in the statement")?])
}
