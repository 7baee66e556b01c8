mod fixtures;
mod formats;
mod ledger;
mod properties;
mod rejections;
mod stripe;
mod workbooks;

use std::io::Cursor;

use self::fixtures::{CUSTOMER, Trade, wechat};
use super::{BATCH_ROWS, FileError, read_file, unpack};
use crate::{Row, RowKind, Summary};

fn read(file: impl AsRef<[u8]>) -> Result<(Vec<Row>, Vec<Summary>), FileError> {
    let mut rows = Vec::new();
    let summaries = unpack::read(&mut Cursor::new(file.as_ref()), "", &mut |row| {
        rows.push(row);
        Ok(())
    })?;

    Ok((rows, summaries))
}

/// Returns each row as its trade or refund number, day and amount.
fn brief(file: impl AsRef<[u8]>) -> Vec<String> {
    let describe = |row: &Row| {
        let number = match &row.kind {
            RowKind::Payment { .. } => row.trade_no.clone(),
            RowKind::Refund { refund_no } => refund_no.clone(),
            other => format!("{other:?} {}", row.trade_no),
        };
        format!("{number} {} {}", row.at.day(), row.amount.readable())
    };

    read(file).unwrap().0.iter().map(describe).collect()
}

/// Returns the doubts of all statements.
fn doubt(file: impl AsRef<[u8]>) -> String {
    let summaries = read(file).unwrap().1.into_iter();

    summaries
        .filter_map(|summary| Some(summary.doubt?.to_string()))
        .collect()
}

#[track_caller]
fn assert_rejected(file: impl AsRef<[u8]>, cause: &str) {
    let message = read(file).expect_err(cause).to_string();

    assert!(
        message.contains(cause) && !message.contains(CUSTOMER),
        "expected {cause}: {message}"
    );
}

#[tokio::test]
async fn rows_arrive_in_batches_until_the_receiver_is_dropped() {
    let trades: Vec<_> = (0..=BATCH_ROWS).map(|index| Trade::payment(index, 100)).collect();
    let file = Cursor::new(wechat(&trades).text());
    let (sender, mut receiver) = tokio::sync::mpsc::channel(2);

    read_file(file.clone(), String::new(), sender.clone()).await.unwrap();
    assert_eq!(receiver.try_recv().unwrap().len(), BATCH_ROWS);
    assert_eq!(receiver.try_recv().unwrap(), [trades[BATCH_ROWS].row("wechat")]);

    drop(receiver);
    assert!(matches!(
        read_file(file, String::new(), sender).await,
        Err(FileError::Cancelled)
    ));
}
