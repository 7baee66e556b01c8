//! Heartbeats of the running processes, and totals of their work per minute. They are stored in the database, because
//! the process that serves a page of the console has only its own counters and circuit breakers in memory. The console
//! cannot read them from Prometheus, because some shops do not run it.

use std::collections::BTreeMap;
use std::time::Duration;

use database::Client;
use time::OffsetDateTime;
use tokio_postgres::Row;
use tokio_postgres::types::ToSql;

use crate::StoreError;
use crate::monitoring::{CircuitState, CircuitTarget, DelayedLoop, Lateness, Startup, TOTALS_RETENTION};
use crate::sql::{bigint, seconds, unsigned};

/// Processes that use a database.
#[derive(Clone)]
pub struct Processes {
    client: Client,
}

/// Report that a process sends regularly about itself.
#[derive(Debug, Clone)]
pub struct Heartbeat {
    /// UUID of the process, which is new at each start.
    pub id: String,
    /// Name of the machine.
    pub host: String,
    /// Process ID on the machine.
    pub pid: u32,
    /// Version of the program.
    pub version: String,
    /// Roles of the process.
    pub roles: Vec<String>,
    /// Time at which the process started.
    pub started_at: OffsetDateTime,
    /// Configuration at that time. `None` if the version of the process does not report it.
    pub startup: Option<Startup>,
    /// True for the first heartbeat of the process. The totals per minute grow by the difference between a heartbeat
    /// and the stored one before it. If none is stored, a first heartbeat counts in full. A later one adds nothing,
    /// because its row was deleted and the difference is unknown.
    pub is_first: bool,
    /// True if the process watches without `--watch`, and so continues after the dry run.
    pub follows_mode: bool,
    /// True if the process leads the sweep.
    pub sweep_leader: bool,
    /// Number of orders that are buffered in memory until they are due.
    pub held_orders: i64,
    /// Counters since the start, by name.
    pub counters: BTreeMap<String, u64>,
    /// Circuit breakers of the process.
    pub circuits: Vec<CircuitState>,
    /// Loops that fail or make no progress. `None` if the version of the process does not report them.
    pub delayed_loops: Option<Vec<DelayedLoop>>,
    /// Lateness of the closes since the start, with the greatest since the last heartbeat.
    pub lateness: Lateness,
    /// Number of paid orders that the process has counted since the start.
    pub paid: u64,
    /// Number of timers fired since the start.
    pub fired: u64,
    /// Number of orders and timers that the sweep has settled since the start.
    pub rescued: u64,
}

/// Process with its last heartbeat.
#[derive(Debug, Clone)]
pub struct ProcessRow {
    /// Last heartbeat, without the greatest lateness.
    pub heartbeat: Heartbeat,
    /// Time of the last heartbeat, by the database's clock.
    pub seen_at: OffsetDateTime,
    /// Time since the last heartbeat.
    pub silent_for: Duration,
    /// Time since the start.
    pub up_for: Duration,
}

/// Request of an operator to call a gateway or endpoint although its circuit breaker is open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeRequest {
    /// Kind of service.
    pub target: CircuitTarget,
    /// Name of the gateway or endpoint.
    pub name: String,
    /// Time of the request.
    pub requested_at: OffsetDateTime,
}

/// Interval between the heartbeats of a process.
pub const HEARTBEAT_EVERY: Duration = Duration::from_secs(5);

/// Time without a heartbeat after which a process counts as silent.
pub const SILENT_AFTER: Duration = Duration::from_secs(15);

const COLUMNS: &str = "id::text as id, host, pid, version, roles, started_at, seen_at, follows_mode, sweep_leader,
    held_orders, counters::text as counters, circuits::text as circuits, late, paid, fired, rescued,
    delayed_loops::text as delayed_loops, startup::text as startup,
    extract(epoch from clock_timestamp() - seen_at)::float8 as silent_s,
    extract(epoch from clock_timestamp() - started_at)::float8 as up_s";

impl Processes {
    /// Returns the processes of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Records a heartbeat. Returns the probes that operators have requested in the last minute.
    ///
    /// # Errors
    /// [`StoreError`] if the heartbeat was not recorded, or if the result is unknown. It can be repeated safely.
    pub async fn record_heartbeat(&self, beat: &Heartbeat) -> Result<Vec<ProbeRequest>, StoreError> {
        let counters = serde_json::json!(beat.counters).to_string();

        // An error message may come from a gateway. PostgreSQL rejects NUL characters, even in JSON.
        let mut circuits = beat.circuits.clone();
        for error in circuits.iter_mut().filter_map(|circuit| circuit.fault.as_mut()) {
            error.retain(|c| c != '\0');
        }
        let circuits = serde_json::json!(circuits).to_string();

        let delayed_loops = beat
            .delayed_loops
            .as_ref()
            .map(|loops| serde_json::json!(loops).to_string());
        let startup = beat
            .startup
            .as_ref()
            .map(|startup| serde_json::json!(startup).to_string());
        let late: Vec<i64> = beat.lateness.counts.iter().copied().map(bigint).collect();

        let values: [&(dyn ToSql + Sync); 19] = [
            &beat.id,
            &beat.host,
            &i64::from(beat.pid),
            &beat.version,
            &beat.roles,
            &beat.started_at,
            &beat.sweep_leader,
            &beat.held_orders,
            &counters,
            &circuits,
            &late,
            &bigint(beat.lateness.max.as_millis()),
            &bigint(beat.fired),
            &bigint(beat.rescued),
            &beat.is_first,
            &bigint(beat.paid),
            &beat.follows_mode,
            &delayed_loops,
            &startup,
        ];

        let rows = self.client.query(include_str!("record_heartbeat.sql"), &values).await?;
        rows.iter().filter_map(|row| probe(row).transpose()).collect()
    }

    /// Removes a process that has stopped. Returns true if it had a row.
    pub async fn remove(&self, id: &str) -> Result<bool, StoreError> {
        let delete = "delete from processes where id::text = $1";
        Ok(self.client.execute(delete, &[&id]).await? > 0)
    }

    /// Removes a silent process, so that it is not reported as missing. Returns false if no silent process has this ID.
    pub async fn remove_silent(&self, id: &str) -> Result<bool, StoreError> {
        let silent_s = SILENT_AFTER.as_secs_f64();
        let delete =
            "delete from processes where id::text = $1 and seen_at < clock_timestamp() - $2 * interval '1 second'";
        Ok(self.client.execute(delete, &[&id, &silent_s]).await? > 0)
    }

    /// Returns the stored processes, sorted by roles. A silent process is listed until the leader of the sweep calls
    /// `tidy`, an hour or more after its last heartbeat.
    pub async fn all(&self) -> Result<Vec<ProcessRow>, StoreError> {
        let all = format!("select {COLUMNS} from processes order by roles, host, started_at, id limit 1000");
        let rows = self.client.query(&all, &[]).await?;
        rows.iter().map(process).collect()
    }

    /// Returns the number of orders and timers that the sweep settled in each hour of the last day, the newest first.
    /// Hours without any are left out.
    pub async fn rescued_by_hour(&self) -> Result<Vec<(OffsetDateTime, u64)>, StoreError> {
        let hours = "select date_trunc('hour', minute) as hour, sum(rescued)::bigint as rescued from process_minutes
                     where rescued > 0 and minute > statement_timestamp() - interval '1 day'
                     group by 1 order by 1 desc";

        let rows = self.client.query(hours, &[]).await?;
        let hour = |row: &Row| Ok((row.try_get("hour")?, unsigned(row.try_get("rescued")?)));
        rows.iter().map(hour).collect()
    }

    /// Requests that every process calls a gateway or endpoint immediately, even if its circuit breaker is open.
    pub async fn request_probe(&self, target: CircuitTarget, name: &str, by: &str) -> Result<(), StoreError> {
        let request = "insert into probes (kind, name, requested_by) values ($1, $2, $3)
                       on conflict (kind, name) do update
                       set requested_at = clock_timestamp(), requested_by = excluded.requested_by";

        self.client.execute(request, &[&target.as_str(), &name, &by]).await?;
        Ok(())
    }

    /// Deletes old rows, and merges the totals of closed orders.
    pub async fn tidy(&self) -> Result<(), StoreError> {
        let retention_s = TOTALS_RETENTION.as_secs_f64();
        self.client.execute(include_str!("tidy.sql"), &[&retention_s]).await?;
        Ok(())
    }
}

/// Returns the request of a row, or `None` if a newer version has written it for another kind of service.
fn probe(row: &Row) -> Result<Option<ProbeRequest>, StoreError> {
    let target = match row.try_get("kind")? {
        "gateway" => CircuitTarget::Gateway,
        "endpoint" => CircuitTarget::Endpoint,
        _ => return Ok(None),
    };

    Ok(Some(ProbeRequest {
        target,
        name: row.try_get("name")?,
        requested_at: row.try_get("requested_at")?,
    }))
}

fn process(row: &Row) -> Result<ProcessRow, StoreError> {
    let delayed_loops: Option<&str> = row.try_get("delayed_loops")?;
    let startup: Option<&str> = row.try_get("startup")?;
    let heartbeat = Heartbeat {
        id: row.try_get("id")?,
        host: row.try_get("host")?,
        pid: u32::try_from(row.try_get::<_, i64>("pid")?).unwrap_or_default(),
        version: row.try_get("version")?,
        roles: row.try_get("roles")?,
        started_at: row.try_get("started_at")?,
        is_first: false,
        follows_mode: row.try_get("follows_mode")?,
        sweep_leader: row.try_get("sweep_leader")?,
        held_orders: row.try_get("held_orders")?,
        // A newer version may write another format.
        counters: serde_json::from_str(row.try_get("counters")?).unwrap_or_default(),
        circuits: serde_json::from_str(row.try_get("circuits")?).unwrap_or_default(),
        delayed_loops: delayed_loops.and_then(|loops| serde_json::from_str(loops).ok()),
        startup: startup.and_then(|startup| serde_json::from_str(startup).ok()),
        lateness: Lateness::from_columns(row.try_get("late")?, 0),
        paid: unsigned(row.try_get("paid")?),
        fired: unsigned(row.try_get("fired")?),
        rescued: unsigned(row.try_get("rescued")?),
    };

    Ok(ProcessRow {
        heartbeat,
        seen_at: row.try_get("seen_at")?,
        silent_for: seconds(row.try_get("silent_s")?),
        up_for: seconds(row.try_get("up_s")?),
    })
}

impl ProcessRow {
    /// Returns true if the process has sent no heartbeat for too long.
    #[must_use]
    pub fn is_silent(&self) -> bool {
        self.silent_for > SILENT_AFTER
    }

    /// Returns true if the process runs and has this role.
    #[must_use]
    pub fn serves(&self, role: &str) -> bool {
        !self.is_silent() && self.heartbeat.roles.iter().any(|other| other == role)
    }
}
