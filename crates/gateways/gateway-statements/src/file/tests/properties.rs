//! Properties that hold for every form of a file.

use encoding_rs::GB18030;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use time::macros::{date, datetime, offset};

use super::fixtures::{
    CUSTOMER, Sheet, TIME, Trade, alipay, gzip, ledger, stripe, text_cell, trades, typed_cell, wechat, workbook, zip,
};
use super::read;
use crate::{Contents, Period, Row, RowKind};

type Gateway = (&'static str, fn(&[Trade]) -> Sheet);
type Saver = fn(Sheet) -> String;
type Encoder = fn(&str) -> Vec<u8>;
type Packer = fn(Vec<u8>) -> Vec<u8>;

const GATEWAYS: &[Gateway] = &[("wechat", wechat), ("alipay", alipay)];

/// Formats with totals.
const BILLS: &[fn(&[Trade]) -> Sheet] = &[wechat, alipay, ledger];

const CELLS: &[fn(&str) -> String] = &[text_cell, typed_cell];

/// Ways to save a file whose free text is quoted.
const QUOTING_SAVERS: &[Saver] = &[
    |sheet| saved(&sheet, b',', str::to_owned),
    |sheet| format!("January\n\n{}\n,,,\n", saved(&sheet, b',', converted)),
    |sheet| saved(&sheet, b';', |cell| converted(cell).replace('.', ",")),
    |sheet| saved(&sheet, b'\t', str::to_owned),
];

const SAVERS: &[Saver] = &[
    |sheet| sheet.text(),
    |sheet| format!("一月账单,,,\n\n{}", sheet.text()),
    |sheet| sheet.text().replace('`', ""),
    |sheet| sheet.text().replace("\r\n", "\n").replace('\n', "\r"),
    |sheet| saved(&sheet, b',', converted),
    |sheet| saved(&sheet, b';', |cell| converted(cell).replace('.', ",")),
    |sheet| saved(&sheet, b'\t', str::to_owned),
    |sheet| saved(&sheet, b',', |cell| format!("=\"{}\"", cell.trim_matches(['`', '\t']))),
    |sheet| saved(&opened(&sheet), b',', str::to_owned),
];

const ENCODERS: &[Encoder] = &[
    |text| text.into(),
    |text| format!("\u{feff}{text}").into(),
    |text| GB18030.encode(text).0.into(),
    |text| {
        format!("\u{feff}{text}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect()
    },
    |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
];

const PACKERS: &[Packer] = &[
    |file| file,
    gzip,
    |file| {
        zip(&[
            ("账单/", vec![]),
            ("账单/明细.csv", file),
            ("__MACOSX/._明细", vec![0, 5]),
        ])
    },
    |file| zip(&[("inner.zip", zip(&[("bill", file)]))]),
];

proptest! {
    #[test]
    fn every_form_gives_the_same_rows(
        trades in any_trades(),
        (gateway, write) in select(GATEWAYS),
        (save, encode, pack) in (select(SAVERS), select(ENCODERS), select(PACKERS)),
    ) {
        let text = save(write(&trades));
        let (rows, summaries) = read(pack(encode(&text))).unwrap_or_else(|error| panic!("{error}\n{text}"));

        prop_assert_eq!(rows, trades.iter().map(|trade| trade.row(gateway)).collect::<Vec<_>>(), "{}", text);
        prop_assert_eq!(&summaries[0].periods, &[Period::day(date!(2026-01-02), offset!(+8))]);
        prop_assert_eq!((summaries.len(), summaries[0].contents, &summaries[0].doubt), (1, Contents::All, &None));
    }

    #[test]
    fn every_form_of_a_ledger_has_the_payments_and_refunds(
        trades in any_trades(),
        (save, encode, pack) in (select(SAVERS), select(ENCODERS), select(PACKERS)),
    ) {
        let text = save(ledger(&trades));
        let (rows, summaries) = read(pack(encode(&text))).unwrap_or_else(|error| panic!("{error}\n{text}"));
        let facts = |row: Row| {
            (row.trade_no, row.transaction_id, row.at, row.amount, matches!(row.kind, RowKind::Refund { .. }))
        };

        let expected = trades.iter().map(|trade| facts(trade.row("alipay")));
        prop_assert_eq!(Vec::from_iter(rows.into_iter().map(facts)), Vec::from_iter(expected), "{}", text);
        prop_assert_eq!(&summaries[0].doubt, &None);
    }

    #[test]
    fn every_form_of_an_export_has_the_charges(
        trades in any_trades(),
        (save, encode, pack) in (select(QUOTING_SAVERS), select(ENCODERS), select(PACKERS)),
        cell in proptest::option::of(select(CELLS)),
    ) {
        let file = match cell {
            Some(cell) => workbook(&[&stripe(&trades)], cell),
            None => pack(encode(&save(stripe(&trades)))),
        };
        let rows = read(file).unwrap().0;

        prop_assert_eq!(rows.len(), trades.len());
        for (row, Trade { index, fen, is_refund, .. }) in rows.into_iter().zip(trades) {
            let kind = RowKind::Payment {
                other_numbers: vec![format!("ch_{index}")],
                order_hints: Vec::new(),
                refunded_minor: Some(fen * i64::from(is_refund)),
            };
            prop_assert_eq!((row.trade_no, row.amount.minor, row.kind), (format!("pi_{index}"), fen, kind));
            prop_assert_eq!(row.at, datetime!(2026-01-02 8:05 UTC));
        }
    }

    #[test]
    fn a_workbook_gives_the_same_result_as_its_text(
        trades in any_trades(),
        (write, cell, pack) in (select(BILLS), select(CELLS), select(&PACKERS[..3])),
        (was_opened, title_rows) in (any::<bool>(), 0..3_usize),
    ) {
        let text = write(&trades).text();
        let mut sheet = if was_opened { opened(&write(&trades)) } else { write(&trades) };
        sheet.0.splice(..0, [vec!["一月".to_owned()], Vec::new()].into_iter().take(title_rows));

        let result = read(pack(workbook(&[&sheet], cell))).unwrap_or_else(|error| panic!("{error}\n{text}"));
        prop_assert_eq!(result, read(text).unwrap());
    }

    #[test]
    fn a_damaged_workbook_is_rejected_or_has_every_row(index: Index, byte: u8, is_cut: bool) {
        let mut file = workbook(&[&wechat(&trades())], typed_cell);
        let expected = read(&file).unwrap().0;
        let position = index.index(file.len());
        file[position] = byte;
        file.truncate(if is_cut { position } else { file.len() });

        if let Ok((rows, _)) = read(file) {
            prop_assert_eq!(rows, expected);
        }
    }

    #[test]
    fn a_truncated_file_is_rejected_or_has_every_row(
        trades in any_trades(),
        write in select(BILLS),
        (save, encode, pack) in (select(SAVERS), select(ENCODERS), select(PACKERS)),
        cut: Index,
    ) {
        let file = pack(encode(&save(write(&trades))));

        if let Ok(result) = read(&file[..cut.index(file.len())]) {
            prop_assert_eq!(result, read(&file).unwrap());
        }
    }

    #[test]
    fn arbitrary_bytes_lose_no_row_and_reveal_no_customer(
        (_, write) in select(GATEWAYS),
        pack in select(PACKERS),
        edits in vec((any::<Index>(), 0..4_usize, vec(any::<u8>(), 0..4)), 1..4),
        noise: Vec<u8>,
    ) {
        let mut file = pack(write(&trades()).text().into());
        for (index, length, bytes) in edits {
            let start = index.index(file.len() - length);
            file.splice(start..start + length, bytes);
        }

        match read(file) {
            Ok((rows, _)) => prop_assert_eq!(rows.len(), 3),
            Err(error) => prop_assert!(!error.to_string().contains(CUSTOMER)),
        }
        prop_assert!(read(pack(noise)).is_err());
    }
}

#[test]
fn no_cut_of_an_archive_passes_as_one_of_its_inner_archives() {
    let inner = zip(&[("bill.csv", wechat(&trades()).text())]);
    let file = zip(&[("1.zip", &inner), ("2.zip", &inner)]);

    assert_eq!(read(&file).unwrap().1.len(), 2);
    for length in 0..file.len() {
        assert!(read(&file[..length]).is_err(), "{length} of {}", file.len());
    }
}

fn any_trades() -> impl Strategy<Value = Vec<Trade>> {
    let words = &[
        "茶", "🍵", "x1", ",", ",", "\\,", "\"", "`", ",`", "\\", "\n", "\r\n", "\t", ";", "#", " ",
    ][..];

    vec((1..10_000_000_i64, any::<bool>(), vec(select(words), 0..7)), 1..4).prop_map(|trades| {
        let trades = trades.into_iter().enumerate();
        trades
            .map(|(index, (fen, is_refund, words))| Trade {
                index,
                fen,
                is_refund,
                text: words.concat(),
            })
            .collect()
    })
}

/// Splits free text over several cells and lines, as a spreadsheet does when it opens a file.
fn opened(sheet: &Sheet) -> Sheet {
    Sheet(
        sheet
            .text()
            .lines()
            .map(|line| line.split(',').map(str::to_owned).collect())
            .collect(),
    )
}

/// Writes quoted lines of equal width.
fn saved(sheet: &Sheet, delimiter: u8, convert: fn(&str) -> String) -> String {
    let width = sheet.0.iter().map(Vec::len).max().unwrap();
    let mut writer = csv::WriterBuilder::new().delimiter(delimiter).from_writer(Vec::new());

    for cells in &sheet.0 {
        let cells = (0..width).map(|index| cells.get(index).map(|cell| convert(cell)).unwrap_or_default());
        writer.write_record(cells).unwrap();
    }
    String::from_utf8(writer.into_inner().unwrap()).unwrap()
}

/// Removes marks, seconds and trailing zeros.
fn converted(cell: &str) -> String {
    let cell = cell.trim_matches(['`', '\t']);

    match cell.parse::<f64>() {
        Ok(number) if cell.contains('.') => number.to_string(),
        _ => cell.replace(TIME, "2026/1/2 8:05"),
    }
}
