mod fixtures;
mod formats;
mod properties;
mod rejections;

use std::io::Cursor;

use self::fixtures::{Trade, wechat};
use super::{BATCH_ROWS, FileError, read_file, unpack};
use crate::{Row, Summary};

fn read(file: impl AsRef<[u8]>) -> Result<(Vec<Row>, Vec<Summary>), FileError> {
    let mut rows = Vec::new();
    let summaries = unpack::read(&mut Cursor::new(file.as_ref()), &mut |row| {
        rows.push(row);
        Ok(())
    })?;

    Ok((rows, summaries))
}

#[tokio::test]
async fn rows_arrive_in_batches_until_the_receiver_is_dropped() {
    let trades: Vec<_> = (0..=BATCH_ROWS).map(|index| Trade::payment(index, 100)).collect();
    let file = Cursor::new(wechat(&trades).text());
    let (sender, mut receiver) = tokio::sync::mpsc::channel(2);

    read_file(file.clone(), sender.clone()).await.unwrap();
    assert_eq!(receiver.try_recv().unwrap().len(), BATCH_ROWS);
    assert_eq!(receiver.try_recv().unwrap(), [trades[BATCH_ROWS].row("wechat")]);

    drop(receiver);
    assert!(matches!(read_file(file, sender).await, Err(FileError::Cancelled)));
}
