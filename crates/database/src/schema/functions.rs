//! SQL functions. Each stands once, in a file of `migrations/functions/`. The first row of the list of migrations
//! records which texts the database has.

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use sqlx::{Connection as _, PgConnection};

/// Revision of [`FILES`], which rises with each change. It orders the texts of two programs, so that the `migrate` of a
/// rollback replaces no newer function.
const REVISION: i64 = 1;

const FILES: &[(&str, &str)] = sql_files! { "migrations/functions":
    "accounts" "deleted_stock" "events" "held_orders" "late_payments" "orders" "payments" "pruning" "reopened_stock"
    "sessions" "timers" "watch"
};

/// Returns true if this program's functions are newer than those of the database: they have a higher revision, or the
/// same one with a text that the database never had, as during development.
pub(super) async fn are_outdated(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    // The row is read as JSON, because it lacks the columns until the functions are first applied.
    let are_current = "select exists (
        select from overdue_migrations m,
            jsonb_to_record(to_jsonb(m)) as f (functions_revision bigint, functions_checksums text[])
        where m.version = 1
          and (f.functions_revision > $1 or f.functions_revision = $1 and $2 = any(f.functions_checksums)))";
    let are_current: bool =
        sqlx::query_scalar(are_current).bind(REVISION).bind(checksum()).fetch_one(connection).await?;
    Ok(!are_current)
}

/// Replaces the functions if they are outdated. One transaction does that, so that running processes see all or none
/// of the changes, and no function without its search path. Functions keep their rights.
pub(super) async fn apply(connection: &mut PgConnection) -> Result<(), sqlx::Error> {
    if !are_outdated(connection).await? {
        return Ok(());
    }
    let mut transaction = connection.begin().await?;
    // A change of the table waits for running backups, so it is made only once.
    let add_columns = "do $$ begin
        if not exists (select from overdue_migrations m where to_jsonb(m) ? 'functions_revision') then
            alter table overdue_migrations add column functions_revision bigint, add column functions_checksums text[];
        end if;
    end $$";
    sqlx::raw_sql(add_columns).execute(&mut *transaction).await?;
    // A check of the bodies would lock tables, and would depend on the order of the files.
    sqlx::raw_sql("set local check_function_bodies = off").execute(&mut *transaction).await?;
    for (_, functions) in FILES {
        sqlx::raw_sql(*functions).execute(&mut *transaction).await?;
    }
    sqlx::raw_sql("select overdue_find_tables()").execute(&mut *transaction).await?;
    let record = "update overdue_migrations
                  set functions_revision = $1, functions_checksums = functions_checksums || $2 where version = 1";
    sqlx::query(record).bind(REVISION).bind(checksum()).execute(&mut *transaction).await?;
    transaction.commit().await
}

fn checksum() -> String {
    let hash = FILES.iter().fold(Sha256::new(), |hash, (_, text)| hash.chain_update(text));
    HEXLOWER.encode(&hash.finalize()[..8])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checksum of each revision, beginning with the first.
    const CHECKSUMS: [&str; REVISION as usize] = ["5b91175dfa371963"];

    #[test]
    fn a_change_of_the_functions_has_a_new_revision() {
        assert_eq!(CHECKSUMS.last(), Some(&checksum().as_str()), "raise REVISION, and add this checksum to CHECKSUMS");
    }

    #[test]
    fn every_file_is_applied_and_has_each_function_once() {
        assert_eq!(super::super::names_in("migrations/functions"), FILES.iter().map(|file| file.0).collect::<Vec<_>>());
        let (text, mut names) = (FILES.iter().map(|file| file.1).collect::<String>(), std::collections::HashSet::new());
        for definition in text.split("create or replace function ").skip(1) {
            let name = definition.split('(').next().unwrap();
            assert!(names.insert(name), "{name} stands twice");
        }
    }
}
