//! Installs the SQL functions, each of which is defined once, in a file of `migrations/functions/`. The row of
//! migration 1 in `overdue_migrations` stores the revision of the installed functions, and the checksums of all texts
//! that were ever installed.

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use sqlx::{Connection as _, PgConnection};

/// Revision of [`FILES`], which must be raised with each change of a function. It shows which of two programs has the
/// newer functions, so that `migrate` of an older program, after a rollback, does not replace them.
const REVISION: i64 = 21;

/// Name and SQL of each file.
const FILES: &[(&str, &str)] = sql_files! { "migrations/functions":
    "accounts" "compatibility" "deadline_changes" "deleted_stock" "early_queries" "events" "held_orders"
    "late_payments" "orders" "pauses" "payment_entries" "payment_facts" "payment_groups" "payment_outcomes"
    "payment_refunds" "payments" "pruning" "reopened_stock" "replaced_orders" "sessions" "timers"
    "unclassified_orders" "watch"
};

/// Returns true if this program's functions are newer than those of the database: they have a higher revision, or the
/// same one with a text that the database never had, as during development.
pub(super) async fn are_outdated(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    // The row is read through JSON, so that the query also works before `apply` has added the two columns.
    let query = "select exists (
        select from overdue_migrations m,
            jsonb_to_record(to_jsonb(m)) as f (functions_revision bigint, functions_checksums text[])
        where m.version = 1
          and (f.functions_revision > $1 or f.functions_revision = $1 and $2 = any(f.functions_checksums)))";
    let are_current: bool = sqlx::query_scalar(query)
        .bind(REVISION)
        .bind(checksum())
        .fetch_one(connection)
        .await?;

    Ok(!are_current)
}

/// Replaces the functions if they are outdated. Replaced functions keep their grants. Everything happens in one
/// transaction, so that running processes see all changes or none, and never call a function before
/// `overdue_find_tables` has set its search path.
pub(super) async fn apply(connection: &mut PgConnection) -> Result<(), sqlx::Error> {
    if !are_outdated(connection).await? {
        return Ok(());
    }

    let mut transaction = connection.begin().await?;

    // `alter table` waits for running backups even with `if not exists`, so it runs only if the columns are missing.
    let add_columns = "do $$ begin
        if not exists (select from overdue_migrations m where to_jsonb(m) ? 'functions_revision') then
            alter table overdue_migrations add column functions_revision bigint, add column functions_checksums text[];
        end if;
    end $$";
    sqlx::raw_sql(add_columns).execute(&mut *transaction).await?;

    // A check of the bodies would lock tables, and would depend on the order of the files.
    sqlx::raw_sql("set local check_function_bodies = off")
        .execute(&mut *transaction)
        .await?;

    for (_, functions) in FILES {
        sqlx::raw_sql(*functions).execute(&mut *transaction).await?;
    }
    sqlx::raw_sql("select overdue_find_tables()")
        .execute(&mut *transaction)
        .await?;

    let record = "update overdue_migrations
                  set functions_revision = $1, functions_checksums = functions_checksums || $2 where version = 1";
    sqlx::query(record)
        .bind(REVISION)
        .bind(checksum())
        .execute(&mut *transaction)
        .await?;

    transaction.commit().await
}

fn checksum() -> String {
    let mut hash = Sha256::new();
    for (_, sql) in FILES {
        hash.update(sql);
    }

    HEXLOWER.encode(&hash.finalize()[..8])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checksum of each revision, starting with the first.
    const CHECKSUMS: [&str; REVISION as usize] = [
        "c30e0456c20f31bd",
        "b49c957ddb5e163d",
        "f946818b784d1ebb",
        "8336be6598459f0a",
        "43fa0b52214bf339",
        "d58ad16d532ad32d",
        "cccf7dcefcebc471",
        "d4afca77cef93ff7",
        "2532cca421a10a69",
        "73d406beaf21b2da",
        "b49d10d977cdb13b",
        "44a692d1318fd35a",
        "a440be7be3e41564",
        "c0766570bbeffc79",
        "e3818d4b736f764e",
        "d09f080de2dbbea6",
        "43c9a27427de24e3",
        "d2fd6bd0ce1e9aad",
        "2dbba82e251e3884",
        "b60b25552b0a51c5",
        "cc77f6b0f5cafac9",
    ];

    #[test]
    fn a_change_of_the_functions_has_a_new_revision() {
        assert_eq!(
            CHECKSUMS.last(),
            Some(&checksum().as_str()),
            "raise REVISION, and add this checksum to CHECKSUMS"
        );
    }

    #[test]
    fn every_file_is_applied_and_has_each_function_once() {
        let listed: Vec<&str> = FILES.iter().map(|(name, _)| *name).collect();
        assert_eq!(super::super::names_in("migrations/functions"), listed);

        let text: String = FILES.iter().map(|(_, sql)| sql.to_lowercase()).collect();
        let mut names = std::collections::HashSet::new();

        for definition in text.split("create or replace function ").skip(1) {
            let name = definition.split('(').next().unwrap();
            assert!(names.insert(name), "{name} is defined twice");
        }
    }
}
