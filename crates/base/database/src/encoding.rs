//! Check that the database uses UTF-8, which runs before migrations and with the check of the schema.

use sqlx::PgConnection;

/// First migration that requires UTF-8. A database in another encoding, such as EUC_CN, that already has this migration
/// is not rejected, because it works as long as its IDs and strings fit its encoding.
const NEEDS_UTF8: i64 = 8;

/// Database whose encoding is not UTF-8.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OtherEncoding {
    /// Name of the encoding.
    pub encoding: String,
    /// Quoted name that the error suggests for a new database in UTF-8.
    pub new_database: String,
}

/// Returns the encoding of a database that must be rejected because it is not UTF-8, or else `None`. `version` is the
/// database's newest migration, or 0.
pub(crate) async fn unsupported_encoding(
    connection: &mut PgConnection,
    version: i64,
) -> Result<Option<OtherEncoding>, sqlx::Error> {
    if version >= NEEDS_UTF8 {
        return Ok(None);
    }

    let query = "select current_setting('server_encoding'), quote_ident(current_database() || '_utf8')
                 where current_setting('server_encoding') <> 'UTF8'";
    let row: Option<(String, String)> = sqlx::query_as(query).fetch_optional(connection).await?;

    Ok(row.map(|(encoding, new_database)| OtherEncoding { encoding, new_database }))
}
