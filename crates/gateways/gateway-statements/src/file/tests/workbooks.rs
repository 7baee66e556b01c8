//! Workbooks. Their ordinary forms are in `properties`.

use super::fixtures::{Sheet, alipay, text_cell, trades, typed_cell, wechat, workbook};
use super::{assert_rejected, doubt, read};
use crate::file::limits::{LINE_BYTES_MAX, WORKBOOK_PART_BYTES_MAX};

/// Returns a bill in which the cells with one text have another.
fn changed(from: &str, to: &str) -> Sheet {
    let mut sheet = wechat(&trades());
    for cell in sheet.0.iter_mut().flatten().filter(|cell| *cell == from) {
        to.clone_into(cell);
    }
    sheet
}

fn numeric_cell(text: &str) -> String {
    text.parse::<f64>()
        .map_or_else(|_| text_cell(text), |_| format!("><v>{text}</v>"))
}

#[test]
fn a_numeric_cell_is_trusted_only_as_far_as_it_keeps_digits() {
    for number in ["4200001234202601027700000002", "2026010212345678", "4E+27"] {
        assert_rejected(
            workbook(&[&changed("`T2", number)], numeric_cell),
            "Sheet0: line 3, column 商户订单号: a spreadsheet",
        );
    }

    let short = changed("`T2", "17");
    assert!(doubt(workbook(&[&short], numeric_cell)).contains("leading zeros"));
    assert_eq!(doubt(workbook(&[&short], typed_cell)), "");
}

#[test]
fn a_number_in_a_column_of_times_is_one_even_without_the_style() {
    let sheet = wechat(&trades());
    let file = workbook(&[&sheet], |text| typed_cell(text).replace(r#" s="1""#, ""));

    assert_eq!(read(file).unwrap(), read(sheet.text()).unwrap());
}

#[test]
fn each_sheet_is_read_or_reported() {
    let notes = Sheet(vec![vec!["备注".to_owned()]]);
    let sheets = [&wechat(&trades()), &Sheet::default(), &alipay(&trades()), &notes];

    assert_eq!(read(workbook(&sheets[..3], text_cell)).unwrap().0.len(), 6);
    assert_eq!(doubt(workbook(&sheets, text_cell)), "");

    let limitation = read(workbook(&sheets, text_cell)).unwrap().1.remove(0).limitation;
    assert!(limitation.unwrap().english().contains("skipped: Sheet3"));
    assert_rejected(workbook(&sheets[1..2], text_cell), "empty");
}

#[test]
fn sizes_and_positions_of_cells_are_limited() {
    let part_bytes = usize::try_from(WORKBOOK_PART_BYTES_MAX).unwrap();
    let end = "</t></is></c>";

    for (text, cause) in [
        ("x".repeat(LINE_BYTES_MAX), "line 3 is longer"),
        ("x".repeat(part_bytes), "workbook is too large"),
        (format!(r#"x{end}<c r="A99999999" t="inlineStr"><is><t>x"#), "damaged"),
        (format!(r#"x{end}<c r="A1" t="inlineStr"><is><t>x"#), "damaged"),
    ] {
        assert_rejected(workbook(&[&changed("`T2", &text)], text_cell), cause);
    }
}
