//! Writes the shop file that `overdue shop init` prints: the ready file of a known shop, or else a draft that is
//! guessed from the tables of the database.

mod guess;
mod samples;
mod tables;
mod template;

use connector::ConnectorError;
use shop_file::{Catalog, GUESS, ShopFile, Syntax, TimeZone};

use self::tables::{Tables, tables};
use crate::driver::{Connection, Driver, Pool, SqlError};

/// File of macrozheng/mall.
pub const MALL: &str = include_str!("../../../../examples/shops/mall.toml");

/// Files of known shops.
const KNOWN: [&str; 6] = [
    MALL,
    include_str!("../../../../examples/shops/yudao.toml"),
    include_str!("../../../../examples/shops/litemall.toml"),
    include_str!("../../../../examples/shops/mall4j.toml"),
    include_str!("../../../../examples/shops/oscar.toml"),
    include_str!("../../../../examples/shops/vendure.toml"),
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

    let fill_in = |line: &str| match time_zone {
        _ if line.starts_with("url = ") => url_line.clone(),
        Some(zone) if line.trim_start_matches("# ").starts_with("time_zone = ") => {
            format!("time_zone = \"{}\"\n", zone.as_str())
        }
        _ => format!("{line}\n"),
    };
    Ok(text.lines().map(fill_in).collect())
}

/// Returns the file of the known shop whose tables the database has, or else a draft.
async fn known_or_draft(connection: &mut Connection) -> Result<String, SqlError> {
    let tables = tables(connection).await?;

    match KNOWN
        .into_iter()
        .find(|known| fits(known, &tables, connection.dialect().syntax()))
    {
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
    let mut needed = file
        .changes()
        .flat_map(|change| change.statement.changed_tables(&Catalog::new()));
    file.syntax == syntax
        && needed.all(|table| {
            tables
                .keys()
                .any(|name| name.to_string().eq_ignore_ascii_case(&table.name.table))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_known_shops_are_valid_and_differ() {
        for known in KNOWN {
            let file = ShopFile::parse("shop.toml", known).unwrap();
            let changes = file.changes();
            let names = changes
                .flat_map(|change| change.statement.tables())
                .map(|table| (table.name.clone(), Vec::new()));
            let tables: Tables = names.collect();
            assert_eq!(
                KNOWN.iter().filter(|other| fits(other, &tables, file.syntax)).count(),
                1,
                "{known}"
            );
        }
    }
}
