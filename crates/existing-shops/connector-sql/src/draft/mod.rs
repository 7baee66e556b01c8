//! Writes the shop file that `overdue shop init` prints: the ready file of a known shop, or else a draft that is
//! guessed from the tables of the database.
//!
//! A known shop has a file in `examples/shops`, and its tables in `tests/shops` or the shop itself in
//! `tests/applications`.

mod guess;
mod samples;
mod tables;
mod template;

use connector::ConnectorError;
use shop_file::{Catalog, GUESS, ShopFile, Syntax, TimeZone};

use self::tables::{Tables, tables};
use crate::driver::{Connection, Driver, Pool, SqlError};

/// File of macrozheng/mall.
pub const MALL: &str = include_str!("../../../../../examples/shops/mall.toml");

/// Files of known shops.
const KNOWN: [&str; 6] = [
    MALL,
    include_str!("../../../../../examples/shops/yudao.toml"),
    include_str!("../../../../../examples/shops/litemall.toml"),
    include_str!("../../../../../examples/shops/mall4j.toml"),
    include_str!("../../../../../examples/shops/oscar.toml"),
    include_str!("../../../../../examples/shops/vendure.toml"),
];

/// Returns a shop file for this database. `url` is written into the file. With `None`, the file gets a comment instead,
/// which points to `OVERDUE_SHOP_DATABASE_URL`.
pub async fn draft_file(
    driver: impl Driver,
    url: Option<&str>,
    time_zone: Option<&TimeZone>,
) -> Result<String, ConnectorError> {
    let pool = Pool::new(Box::new(driver));
    let text = pool.call(async |connection| known_or_draft(connection).await).await?;

    let url_line = match url {
        Some(url) => format!("url = {}\n", template::toml_string(url)),
        None => "# OVERDUE_SHOP_DATABASE_URL has the URL.\n".to_owned(),
    };

    let mut file = String::new();
    for line in text.lines() {
        if line.starts_with("url = ") {
            file += &url_line;
        } else if let Some(zone) = time_zone
            && line.trim_start_matches("# ").starts_with("time_zone = ")
        {
            file += &format!("time_zone = \"{}\"\n", zone.as_str());
        } else {
            file += &format!("{line}\n");
        }
    }

    Ok(file)
}

/// Returns the file of the known shop whose tables the database has, or else a draft.
async fn known_or_draft(connection: &mut Connection) -> Result<String, SqlError> {
    let tables = tables(connection).await?;
    let syntax = connection.dialect().syntax();

    match KNOWN.into_iter().find(|known| fits(known, &tables, syntax)) {
        Some(known) => Ok(known.lines().map(mark_default).collect()),
        None => template::draft(connection, &tables).await,
    }
}

/// Marks the settings of a known shop that differ between its installations.
fn mark_default(line: &str) -> String {
    match line.split_once(" = ") {
        Some(("time_zone" | "minutes" | "currency", _)) => format!("{line}  {GUESS}: the shop's default\n"),
        _ => format!("{line}\n"),
    }
}

/// Returns true if the database has all tables that a known shop's file changes.
fn fits(known: &str, tables: &Tables, syntax: Syntax) -> bool {
    let Ok(file) = ShopFile::parse("", known) else {
        return false;
    };
    if file.syntax != syntax {
        return false;
    }

    let exists = |needed: &str| tables.keys().any(|name| name.to_string().eq_ignore_ascii_case(needed));
    file.changes()
        .flat_map(|change| change.statement.changed_tables(&Catalog::new()))
        .all(|table| exists(&table.name.table))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_known_shops_are_valid_and_differ() {
        for known in KNOWN {
            let file = ShopFile::parse("shop.toml", known).unwrap();
            let tables: Tables = file
                .changes()
                .flat_map(|change| change.statement.tables())
                .map(|table| (table.name.clone(), Vec::new()))
                .collect();

            let matching_files = KNOWN.iter().filter(|other| fits(other, &tables, file.syntax)).count();
            assert_eq!(matching_files, 1, "{known}");
        }
    }
}
