//! Schema of the database. [`migrate()`] applies the numbered files of `migrations/` once each (`migrations`), and then
//! the SQL functions if their files have changed (`functions`). [`check()`] decides whether this program can use the
//! result. [`build_large_indexes`] adds the indexes that are too slow for a migration.

/// Embeds the SQL files of a folder of the repository, as pairs of name and content. sqlx's own macro would cost half
/// a minute of compile time.
macro_rules! sql_files {
    ($folder:literal: $($name:literal)*) => {
        &[$(($name, include_str!(concat!("../../../../../", $folder, "/", $name, ".sql")))),*]
    };
}

mod check;
mod error;
mod functions;
mod large_indexes;
mod migrate;
mod migrations;

pub use self::check::check;
pub use self::error::SchemaError;
pub use self::large_indexes::{LARGE_INDEXES, LargeIndex, build_large_indexes};
pub use self::migrate::migrate;

/// Returns the names of the SQL files in a folder of the repository, in order.
#[cfg(test)]
fn names_in(folder: &str) -> Vec<String> {
    let path = format!("{}/../../../{folder}", env!("CARGO_MANIFEST_DIR"));
    let mut names: Vec<String> = std::fs::read_dir(path)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter_map(|file| Some(file.strip_suffix(".sql")?.to_owned()))
        .collect();

    names.sort_unstable();
    names
}
