//! Finds the rows that differ from a snapshot of the database. Rows are hashed into buckets, the server computes a
//! checksum per bucket, and only the buckets that differ are transferred.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use connector::ErrorKind;
use shop_file::{Query, Row, Table, TableName, Value};

use super::delta::{Changes, TableDelta, Values, identity_columns};
use super::scope::Scope;
use crate::driver::{Connection, Fetch as _, SqlError, TableStatus};

/// Rows per bucket, and the range of buckets per table. The minimum covers stale estimates of a table's size.
const BUCKET_ROWS: u64 = 200;
const BUCKETS_MIN: u64 = 256;
const BUCKETS_MAX: u64 = 65_536;

/// Maximum number of rows that are transferred per table and state.
const ROWS_MAX: usize = 100_000;

/// Maximum number of changed rows per table. More are not the work of a few closes.
const CHANGES_MAX: usize = 2_000;

/// State of the database at the start of a comparison. It holds no locks between calls.
pub(super) struct Baseline {
    connection: Connection,
    tables: HashMap<TableName, KnownTable>,
    /// Tables that could not be compared, with the reason.
    unread: BTreeMap<TableName, String>,
}

/// Old state of a table.
struct KnownTable {
    scan: Scan,
    checksums: Checksums,
    /// Rows by bucket, for a table that the snapshot does not cover.
    copy: Option<Vec<BucketRow>>,
}

#[derive(Clone)]
struct BucketRow {
    bucket: i64,
    values: Values,
}

/// Number of rows and sum of their hashes, by bucket.
type Checksums = BTreeMap<i64, Row>;

/// Queries over the buckets of one table.
struct Scan {
    table: String,
    definition: Table,
    /// SQL for the bucket of a row.
    bucket: String,
}

impl Baseline {
    /// Copies the tables without transactions, and takes a snapshot of the others.
    pub(super) async fn open(connection: Connection, scope: &Scope) -> Result<Self, SqlError> {
        let mut baseline = Self {
            connection,
            tables: HashMap::new(),
            unread: BTreeMap::new(),
        };

        for table in scope.tables.values().filter(|table| !table.has_snapshots) {
            let copied = baseline.copy(table).await;
            baseline.skip_if_unreadable(&table.name, copied)?;
        }

        baseline.connection.begin_snapshot().await?;
        Ok(baseline)
    }

    async fn copy(&mut self, table: &TableStatus) -> Result<(), SqlError> {
        let scan = Scan::new(&mut self.connection, table).await?;
        let checksums = scan.checksums(&mut self.connection).await?;

        let mut copy = None;
        if table.rows <= ROWS_MAX as u64 {
            let all_buckets = checksums.keys().copied().collect();
            copy = Some(scan.rows(&mut self.connection, &all_buckets).await?);
        }

        self.tables
            .insert(table.name.clone(), KnownTable { scan, checksums, copy });
        Ok(())
    }

    /// Returns the changes that `current` sees in these tables.
    pub(super) async fn changes(
        &mut self,
        current: &mut Connection,
        tables: &[TableStatus],
    ) -> Result<Changes, SqlError> {
        let mut changes = Changes::new();

        for table in tables {
            let delta = self.delta(current, table).await;
            if let Some(delta) = self.skip_if_unreadable(&table.name, delta)?
                && !delta.rows.is_empty()
            {
                changes.insert(table.name.clone(), delta);
            }

            self.connection.release_tables().await?;
        }

        Ok(changes)
    }

    /// Moves the baseline to the present, on a new connection. Returns the changes in all tables since the old state.
    pub(super) async fn advance(&mut self, mut connection: Connection, scope: &Scope) -> Result<Changes, SqlError> {
        let tables = scope.current(&mut connection).await?;
        let mut next = Self::open(connection, scope).await?;

        let changes = self.changes(&mut next.connection, &tables).await?;
        next.connection.release_tables().await?;

        let unread = std::mem::replace(self, next).close().await;
        self.unread.extend(unread);
        Ok(changes)
    }

    /// Compares the checksums of a table, and then the old and new rows of the buckets that differ.
    async fn delta(&mut self, current: &mut Connection, table: &TableStatus) -> Result<TableDelta, SqlError> {
        let new = self.current_checksums(current, table).await?;
        let KnownTable {
            scan,
            checksums: old,
            copy,
        } = &self.tables[&table.name];

        let buckets: BTreeSet<i64> = old
            .keys()
            .chain(new.keys())
            .copied()
            .filter(|bucket| old.get(bucket) != new.get(bucket))
            .collect();

        let reading_old = async {
            match copy {
                Some(rows) => Ok(rows
                    .iter()
                    .filter(|row| buckets.contains(&row.bucket))
                    .cloned()
                    .collect()),
                None if table.has_snapshots || buckets.is_empty() => scan.rows(&mut self.connection, &buckets).await,
                None => Err(unreadable(
                    "it has changed, but has no transactions and is too large to copy",
                )),
            }
        };
        let (before, after) = tokio::join!(reading_old, scan.rows(current, &buckets));

        let values = |rows: Vec<BucketRow>| rows.into_iter().map(|row| row.values).collect();
        let delta = TableDelta::between(scan.definition.clone(), values(before?), values(after?));

        match delta.rows.len() {
            0 if !buckets.is_empty() => Err(unreadable("it has changed in a value that cannot be shown as text")),
            ..=CHANGES_MAX => Ok(delta),
            _ => Err(too_many_changes()),
        }
    }

    /// Returns the checksums that `current` sees. On first use of a table, it reads the old ones concurrently.
    async fn current_checksums(
        &mut self,
        current: &mut Connection,
        table: &TableStatus,
    ) -> Result<Checksums, SqlError> {
        if let Some(known) = self.tables.get(&table.name) {
            return known.scan.checksums(current).await;
        }
        if !table.has_snapshots {
            return Err(unreadable("its earlier state is unknown"));
        }

        let scan = Scan::new(current, table).await?;
        let (old, new) = tokio::join!(scan.checksums(&mut self.connection), scan.checksums(current));

        let known = KnownTable {
            scan,
            checksums: old?,
            copy: None,
        };

        self.tables.insert(table.name.clone(), known);

        new
    }

    /// Notes an error that concerns only this table, so that the others are still compared.
    fn skip_if_unreadable<T>(&mut self, name: &TableName, result: Result<T, SqlError>) -> Result<Option<T>, SqlError> {
        match result {
            Err(error) if error.kind != ErrorKind::Unreachable => {
                self.unread.entry(name.clone()).or_insert(error.text);
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    /// Keeps the server from closing the idle connection.
    pub(super) async fn keep_alive(&mut self) -> Result<(), SqlError> {
        self.connection.ping().await
    }

    /// Ends the snapshot. Returns the tables that could not be compared, with the reason.
    pub(super) async fn close(self) -> BTreeMap<TableName, String> {
        let _ = self.connection.close().await;
        self.unread
    }
}

impl Scan {
    async fn new(connection: &mut Connection, table: &TableStatus) -> Result<Self, SqlError> {
        let definition = connection.table(&table.name).await?;
        let identity: Vec<_> = identity_columns(&definition)
            .into_iter()
            .map(|column| &definition.columns[column])
            .collect();

        let buckets = (table.rows / BUCKET_ROWS).clamp(BUCKETS_MIN, BUCKETS_MAX);
        let bucket = format!("{} % {buckets}", connection.dialect().hash(&identity));

        Ok(Self {
            table: table.name.quoted(connection.dialect().syntax()),
            definition,
            bucket,
        })
    }

    async fn checksums(&self, connection: &mut Connection) -> Result<Checksums, SqlError> {
        let Self { table, bucket, .. } = self;
        let columns: Vec<_> = self.definition.columns.iter().collect();
        let hash = connection.dialect().hash(&columns);

        let sql = format!("select {bucket} as b, count(*) as n, sum({hash}) as h from {table} group by 1");
        let rows = Query::new(&sql).rows(connection).await?;
        Ok(rows.into_iter().map(|row| (bucket_of(&row), row)).collect())
    }

    /// Returns the rows of these buckets, each with its bucket.
    async fn rows(&self, connection: &mut Connection, buckets: &BTreeSet<i64>) -> Result<Vec<BucketRow>, SqlError> {
        if buckets.is_empty() {
            return Ok(Vec::new());
        }

        let Self { table, bucket, .. } = self;
        let dialect = connection.dialect();
        let columns = self
            .definition
            .columns
            .iter()
            .map(|column| format!("{} as v", dialect.readable("t", column)))
            .collect::<Vec<_>>()
            .join(", ");
        let list = buckets.iter().map(i64::to_string).collect::<Vec<_>>().join(", ");
        let limit = ROWS_MAX + 1;

        let sql = format!("select {bucket} as b, {columns} from {table} as t where {bucket} in ({list}) limit {limit}");
        let rows = Query::new(&sql).rows(connection).await?;
        if rows.len() > ROWS_MAX {
            return Err(too_many_changes());
        }

        let bucket_rows = rows.iter().map(|row| BucketRow {
            bucket: bucket_of(row),
            values: row.values().skip(1).map(Value::to_text).collect(),
        });

        Ok(bucket_rows.collect())
    }
}

/// Returns the bucket, which is the first column in both queries of a [`Scan`].
fn bucket_of(row: &Row) -> i64 {
    row.at(0).integer().unwrap_or_default()
}

fn too_many_changes() -> SqlError {
    unreadable("too many of its rows have changed")
}

fn unreadable(reason: &str) -> SqlError {
    SqlError::rejected(reason)
}
