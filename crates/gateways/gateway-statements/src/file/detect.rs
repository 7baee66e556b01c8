//! Recognises a file by its first bytes.

use std::io::{self, Read};

use encoding_rs::{Encoding, GB18030, UTF_8, UTF_16BE, UTF_16LE};

use super::bill::{Format, Overview};
use super::error::FileError;
use super::table::Header;

/// Length of the part in which the header is searched.
const HEAD_BYTES: u64 = 32 << 10;

pub(super) const WORKBOOK: &str =
    "this is a spreadsheet workbook (xlsx, xls or ods); download the statement as CSV, or save it as CSV UTF-8";
pub(super) const OTHER_ARCHIVE: &str = "this kind of archive is not supported; unpack it, and pass the CSV files";
pub(super) const FUND_FLOW: &str = "this is a fund-flow bill (资金账单, 账务明细), which lists changes of the balance; \
    download WeChat Pay's trade bill (交易账单) or Alipay's (业务明细)";
pub(super) const ONLY_TOTALS: &str =
    "this is only the summary (汇总) of a statement; pass the file with the rows, or the whole ZIP archive";

/// Kind of a file.
pub(super) enum Content {
    Zip,
    Gzip,
    Bill(Format, Header),
    /// Alipay's separate file of totals.
    Overview(Header),
    /// Changes of the account's balance.
    FundFlow,
}

/// Reads the part of a file that [`content`] needs.
pub(super) fn head(input: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    input.take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok(head)
}

pub(super) fn is_zip(head: &[u8]) -> bool {
    head.starts_with(b"PK\x03\x04") || head.starts_with(b"PK\x05\x06")
}

/// Returns the kind of a file, or an error that describes an unsupported one.
pub(super) fn content(head: &[u8]) -> Result<Content, FileError> {
    if is_zip(head) {
        return Ok(Content::Zip);
    }
    if head.starts_with(b"\x1f\x8b") {
        return Ok(Content::Gzip);
    }
    if let Some(reason) = other_binary(head) {
        return Err(FileError::Unsupported(reason));
    }

    // Column names are Chinese, so they appear only in the right encoding.
    [UTF_8, GB18030, UTF_16LE, UTF_16BE]
        .into_iter()
        .find_map(|encoding| find_header(head, encoding))
        .ok_or_else(|| FileError::Unsupported(other_text(head)))
}

fn other_binary(head: &[u8]) -> Option<&'static str> {
    let archives: [&[u8]; 5] = [b"Rar!", b"7z\xbc\xaf", b"BZh", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd"];

    if head.starts_with(b"\xd0\xcf\x11\xe0") {
        Some(WORKBOOK)
    } else if head.starts_with(b"%PDF") {
        Some("this is a PDF document; download the statement as CSV")
    } else if archives.iter().any(|magic| head.starts_with(magic)) || head.get(257..262) == Some(b"ustar") {
        Some(OTHER_ARCHIVE)
    } else {
        None
    }
}

fn find_header(head: &[u8], encoding: &'static Encoding) -> Option<Content> {
    let (text, encoding, _) = encoding.decode(head);

    Header::candidates(&text, encoding).find_map(|header| {
        if ["资金流水单号", "账务流水号", "账务类型", "收入笔数"]
            .iter()
            .any(|name| header.has(name))
        {
            Some(Content::FundFlow)
        } else if let Some(format) = Format::of(&header) {
            Some(Content::Bill(format, header))
        } else {
            header.has(Overview::PAYMENTS).then_some(Content::Overview(header))
        }
    })
}

fn other_text(head: &[u8]) -> &'static str {
    let texts = [UTF_8, GB18030].map(|encoding| encoding.decode(head).0.to_lowercase());
    let has = |words: &[&str]| words.iter().any(|word| texts.iter().any(|text| text.contains(word)));
    let start = texts[0].trim_start();

    if start.is_empty() {
        "the file is empty; download the statement again"
    } else if has(&["no bill exist", "no_statement_exist", "bill_not_exist"]) {
        "this is the gateway's error response for a day without a statement; leave the file out"
    } else if has(&["schemas-microsoft-com:office"]) {
        WORKBOOK
    } else if start.starts_with(['<', '{', '[']) {
        "this is XML, HTML or JSON, such as a gateway's error response; download the statement again as CSV"
    } else if has(&[
        "created (utc)",
        "created date (utc)",
        "balance_transaction_id",
        "paymentintent id",
    ]) {
        "exports of the Stripe Dashboard are not supported; set Stripe's API key, and use --since instead of a file"
    } else if has(&["收/支"]) {
        "this is the history of a personal wallet; download the trade bill from the merchant portal"
    } else if has(&["(out_trade_no)", "partner_transaction_id"]) {
        "statements of cross-border accounts, with English column names, are not supported"
    } else if start.starts_with("总交易单数") || has(&["业务汇总"]) {
        ONLY_TOTALS
    } else if has(&["????,", "锟斤拷", "äº¤æ", "浜ゆ槗鏃"]) && !has(&["交易时间"]) {
        "the column names were lost by saving in the wrong encoding; download the statement again"
    } else {
        "no header with 微信订单号 or 支付宝交易号 was found; download WeChat Pay's trade bill (交易账单) or Alipay's \
         (业务明细) as CSV"
    }
}
