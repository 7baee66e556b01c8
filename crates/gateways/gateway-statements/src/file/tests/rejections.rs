//! Each invalid file gets a message that names the cause.

use std::cell::Cell;
use std::io;

use super::assert_rejected;
use super::fixtures::{CUSTOMER, TIME, alipay, gzip, overview, trades, wechat, zip};
use crate::file::limits::{ENTRIES_MAX, LINE_BYTES_MAX};
use crate::file::metered::Metered;
use crate::file::unpack;
use crate::{FILE_BYTES_MAX, FileError};

/// Returns an archive with one changed byte in its directory entry.
fn patched_archive(offset: usize, byte: u8) -> Vec<u8> {
    let mut file = zip(&[("bill.csv", wechat(&trades()).text())]);
    let entry = file.windows(4).rposition(|bytes| bytes == b"PK\x01\x02").unwrap();

    file[entry + offset] = byte;
    file
}

#[test]
fn other_kinds_of_files_are_named() {
    for (file, cause) in [
        ("\u{feff}\r\n", "empty"),
        ("%PDF-1.7", "PDF"),
        ("Rar!", "unpack it"),
        (
            "<xml><return_msg>No Bill Exist</return_msg></xml>",
            "day without a statement",
        ),
        (r#"{"code":"SIGN_ERROR"}"#, "error response"),
        (
            "id,Created date (UTC),Amount,Currency",
            "lacks the column PaymentIntent ID",
        ),
        (
            "balance_transaction_id,created_utc,gross,payment_intent_id",
            "balance report",
        ),
        ("id,Amount,Created (UTC),Available On (UTC)", "balance report"),
        ("交易时间,微信订单号,标价币种,订单金额(标价币种)", "cross-border"),
        (
            "Time,App,Merchant,Vendor order number(out_transaction_id)",
            "cross-border",
        ),
        ("记账时间,微信支付业务单号,资金流水单号,业务名称", "fund-flow"),
        ("交易时间,交易类型,交易对方,收/支", "personal wallet"),
        ("????,????ID,???", "encoding"),
        ("总交易单数,总交易额\n`1,`1.00", "only the summary"),
        (&overview(), "only the summary"),
        ("a,b,c,d", "no header"),
    ] {
        assert_rejected(file, cause);
    }

    assert_rejected(b"\xd0\xcf\x11\xe0", "workbook");
    assert_rejected(zip(&[("[Content_Types].xml", "")]), "workbook");
}

#[test]
fn invalid_values_are_located() {
    let file = wechat(&trades()).text();
    let id = format!("`{}", trades()[1].id());

    for (from, to, cause) in [
        (id.as_str(), "4.2E+27", "line 3, column 微信订单号: a spreadsheet"),
        (
            &id,
            "4200001234202600000000000000",
            "line 3, column 微信订单号: a spreadsheet",
        ),
        ("`T2", "202601021234567000", "line 3, column 商户订单号: a spreadsheet"),
        ("`R1", "2E+11", "line 4, column 商户退款单号: a spreadsheet"),
        ("`T2", "", "line 3, column 商户订单号: the number is missing"),
        (
            "`5.00",
            "`5.001",
            "line 3, column 订单金额: the amount has more decimals",
        ),
        ("`5.00", "`-5.00", "negative"),
        ("2.50,", "x,", "line 4, column 申请退款金额"),
        (TIME, "1/2/2026 8:05", "line 2, column 交易时间"),
        ("REFUND", CUSTOMER, "line 4, column 交易状态"),
        ("PROCESSING", "NEW", "line 4, column 退款状态"),
        (",订单金额", ",金额", "lacks the column 订单金额"),
    ] {
        assert_rejected(file.replace(from, to), cause);
    }
}

#[test]
fn rows_must_add_up_to_the_totals() {
    let (wechat, alipay) = (wechat(&trades()).text(), alipay(&trades()).text());

    for (file, from, to, cause) in [
        (&wechat, "`3.0", "`4", "总交易单数 is 4, but the rows add up to 3"),
        (
            &wechat,
            "19.90",
            "19.91",
            "订单总金额 is 24.9, but the rows add up to 24.91",
        ),
        (&wechat, "2.50,", "2.51,", "申请退款总金额 is 2.5"),
        (&wechat, "总交易单数", "", "truncated"),
        (&alipay, "2笔", "3笔", "交易合计 is 3"),
        (&alipay, "-2.49,", "-2.48,", "退款合计 is 2.49"),
        (&alipay, "退款合计", "", "truncated"),
    ] {
        assert_rejected(file.replace(from, to), cause);
    }
    assert_rejected(wechat.repeat(2), "line 8 is a row after the totals");

    for (from, to, cause) in [
        (",2,1", ",3,1", "交易订单总笔数 is 3"),
        ("01月", "02月", "without the file"),
    ] {
        assert_rejected(zip(&[("a", &alipay), ("b", &overview().replace(from, to))]), cause);
    }
}

#[test]
fn a_product_name_cannot_replace_the_amount() {
    let mut trades = trades();
    trades[0].text = format!("x,{TIME},{TIME},,,,,,999.00,19.89,0,0,0,0,0,,0,0,,0,0,");

    assert_rejected(alipay(&trades).text(), "line 5");
}

#[test]
fn invalid_archives_are_rejected() {
    let (flags, checksum) = (8, 16);

    assert_rejected(patched_archive(flags, 1), "encrypted");
    assert_rejected(patched_archive(checksum, 0), "damaged");
    assert_rejected(gzip(gzip(gzip(""))), "nested");
}

#[test]
fn sizes_are_limited() {
    let bill = wechat(&trades()).text();
    assert_rejected(bill.replace("T2", &"x".repeat(LINE_BYTES_MAX)), "line 3 is longer");
    assert_rejected(bill + &"x\n".repeat(100), "do not match the columns");

    let highest_byte_of_size = 27;
    assert_rejected(patched_archive(highest_byte_of_size, 0x90), "too large");

    let names: Vec<_> = (0..=ENTRIES_MAX).map(|index| index.to_string()).collect();
    let entries: Vec<_> = names.iter().map(|name| (name.as_str(), "")).collect();
    assert_rejected(zip(&entries), "too large");

    let mut sparse = tempfile::tempfile().unwrap();
    sparse.set_len(FILE_BYTES_MAX + 1).unwrap();
    assert!(matches!(
        unpack::read(&mut sparse, "", &mut |_| Ok(())),
        Err(FileError::TooLarge)
    ));

    let error = io::read_to_string(Metered {
        reader: &b"123"[..],
        bytes_left: &Cell::new(2),
    })
    .unwrap_err();
    assert!(matches!(error.into(), FileError::TooLarge));
}
