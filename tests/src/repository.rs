use std::path::{Path, PathBuf};

/// Returns the path of a file or folder in the repository.
///
/// # Panics
/// Never, because this crate is in a subfolder of the repository.
#[must_use]
pub fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the repository")
        .join(path)
}

/// Returns the text of a file in the repository.
///
/// # Panics
/// If it cannot be read.
#[must_use]
pub fn read(path: &str) -> String {
    std::fs::read_to_string(repository(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Returns the SQL that creates the tables of a known shop. Sample rows follow, from the first `insert` on.
///
/// # Panics
/// If it cannot be read.
#[must_use]
pub fn shop_tables(name: &str) -> String {
    let sql = read(&format!("tests/shops/tables/{name}.sql"));

    // The tables of mall are defined in its simulator, which the demo uses.
    if name == "mall" {
        read("crates/simulation/mall-sim/src/tables.sql") + &sql
    } else {
        sql
    }
}

/// Returns the file of a known shop, from `examples/shops` or the folder in `OVERDUE_TEST_SHOP_FILES`.
///
/// # Panics
/// If it cannot be read.
#[must_use]
pub fn shop_file_text(name: &str) -> String {
    let folder = std::env::var("OVERDUE_TEST_SHOP_FILES").unwrap_or_else(|_| "examples/shops".to_owned());
    read(&format!("{folder}/{name}.toml"))
}

/// Splits the file of a known shop before its last section, `[payment]`. The section is uncommented if necessary, and
/// empty if the file has none.
#[must_use]
pub fn split_off_payment(text: &str) -> (&str, String) {
    if let Some(line_end) = text.find("\n# [payment]\n") {
        let (rest, section) = text.split_at(line_end);
        return (rest, section.replace("\n#\n", "\n\n").replace("\n# ", "\n"));
    }

    let start = text.find("\n[payment]\n").map_or(text.len(), |line_end| line_end + 1);
    let (rest, section) = text.split_at(start);
    (rest, section.to_owned())
}

/// Returns the contents of the SQL files in a folder of the repository, sorted by file name.
///
/// # Panics
/// If the folder cannot be read.
#[must_use]
pub fn sql_files(folder: &str) -> Vec<String> {
    let entries = std::fs::read_dir(repository(folder)).expect(folder);
    let mut paths: Vec<_> = entries
        .map(|entry| entry.expect(folder).path())
        .filter(|path| path.is_file())
        .collect();
    paths.sort();

    paths
        .iter()
        .map(|path| std::fs::read_to_string(path).expect(folder))
        .collect()
}
