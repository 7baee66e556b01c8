//! Recognises a file by its first bytes.

use std::io::{self, Read};

use encoding_rs::{GB18030, UTF_8, UTF_16BE, UTF_16LE};

use super::bill::{Format, Overview};
use super::error::FileError;
use super::table::Header;
use super::{stripe, unsupported};

/// Length of the part in which the header is searched.
const HEAD_BYTES: u64 = 32 << 10;

/// Kind of a file.
pub(super) enum Content {
    Zip,
    Gzip,
    Bill(Format, Header),
    /// Alipay's separate file of totals.
    Overview(Header),
    StripePayments(Header),
    /// Changes of the account's balance, in a form that is not read.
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
    if let Some(reason) = unsupported::binary(head) {
        return Err(FileError::Unsupported(reason));
    }

    // Column names appear only in the right encoding, or in one that agrees with it on ASCII.
    [UTF_8, GB18030, UTF_16LE, UTF_16BE]
        .into_iter()
        .find_map(|encoding| {
            let (text, encoding, _) = encoding.decode(head);
            Header::candidates(&text, encoding).find_map(of_header)
        })
        .unwrap_or_else(|| Err(FileError::Unsupported(unsupported::text(head))))
}

fn of_header(header: Header) -> Option<Result<Content, FileError>> {
    let has_any = |names: &[&str]| names.iter().any(|name| header.has(name));

    Some(if header.has("标价币种") && !header.has("货币种类") {
        Err(FileError::Unsupported(unsupported::CROSS_BORDER))
    } else if has_any(&["balance_transaction_id", "reporting_category", "Available On (UTC)"]) {
        Err(FileError::Unsupported(unsupported::STRIPE_BALANCE))
    } else if has_any(&["资金流水单号", "资金流水总笔数", "账务类型"]) {
        Ok(Content::FundFlow)
    } else if let Some(format) = Format::of(&header) {
        Ok(Content::Bill(format, header))
    } else if header.has("账务流水号") {
        Ok(Content::FundFlow)
    } else if has_any(&[Overview::PAYMENTS, Overview::INCOMES]) {
        Ok(Content::Overview(header))
    } else if stripe::is_export(&header) {
        Ok(Content::StripePayments(header))
    } else {
        return None;
    })
}
