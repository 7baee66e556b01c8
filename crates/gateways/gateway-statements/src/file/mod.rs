//! Reads statement files. `unpack` opens archives, `workbook` turns sheets into text, `detect` finds a text's encoding
//! and header, and `table` splits its lines into columns. `bill` converts those of WeChat Pay and Alipay to rows and
//! verifies the totals, and `stripe` converts those of Stripe.

mod bill;
mod detect;
mod error;
mod limits;
mod metered;
mod name;
mod stripe;
mod table;
#[cfg(test)]
mod tests;
mod unpack;
mod unsupported;
mod workbook;

use std::io::{self, Read, Seek};

pub use self::error::FileError;
pub use self::limits::{FILE_BYTES_MAX, UNPACKED_BYTES_MAX};
use crate::row::RowSender;
use crate::summary::Summary;

const BATCH_ROWS: usize = 1_000;

/// Sends the rows of a file from its start, and returns a summary for each statement in it, since an archive may have
/// several. After an error, the caller must discard the rows. The name may be empty.
pub async fn read_file(
    file: impl Read + Seek + Send + 'static,
    name: String,
    rows: RowSender,
) -> Result<Vec<Summary>, FileError> {
    tokio::task::spawn_blocking(move || send_batches(file, &name, &rows))
        .await
        .map_err(io::Error::other)?
}

fn send_batches(mut file: impl Read + Seek, name: &str, rows: &RowSender) -> Result<Vec<Summary>, FileError> {
    let send = |batch| rows.blocking_send(batch).map_err(|_| FileError::Cancelled);
    let mut batch = Vec::new();

    let summaries = unpack::read(&mut file, name, &mut |row| {
        batch.push(row);
        if batch.len() == BATCH_ROWS {
            send(std::mem::take(&mut batch))?;
        }
        Ok(())
    })?;

    if !batch.is_empty() {
        send(batch)?;
    }
    Ok(summaries)
}
