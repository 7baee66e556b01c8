//! Reads the export of the Payments page in Stripe's Dashboard. It has one row per charge and the columns that the
//! merchant has selected, but neither totals nor a period.

use std::io::Read;

use support::bilingual::Bilingual;
use support::both;
use time::UtcOffset;

use super::bill::Sink;
use super::error::FileError;
use super::limits::ROW_BYTES_MAX;
use super::table::{Field, Header, Layout, Line, Lines, Record, Splitter};
use crate::period::Period;
use crate::row::{Row, RowKind};
use crate::summary::{Contents, Summary};

const GATEWAY: &str = "stripe";

const INTENT: &str = "PaymentIntent ID";
const CREATED: &[&str] = &["Created date (UTC)", "Created (UTC)"];

const COLUMNS: &[(Field, &[&str])] = &[
    (Field::TransactionId, &[INTENT]),
    (Field::Time, CREATED),
    (Field::Amount, &["Amount"]),
    (Field::Currency, &["Currency"]),
    (Field::Kind, &["Status"]),
    (Field::RefundSettled, &["Amount Refunded"]),
    (Field::Captured, &["Captured"]),
    (Field::Charge, &["id"]),
    (Field::Session, &["Checkout Session ID"]),
];

/// Returns true if the header may be that of an export, even if it lacks required columns.
pub(super) fn is_export(header: &Header) -> bool {
    CREATED
        .iter()
        .chain(&[INTENT, "Amount Refunded"])
        .any(|name| header.has(name))
}

/// Sends a row for each charge that has succeeded.
pub(super) fn read(header: &Header, input: &mut dyn Read, sink: Sink<'_>) -> Result<Summary, FileError> {
    let layout = Layout::new(header, COLUMNS).map_err(with_advice)?;
    let mut lines = Lines::new(header, input);
    let mut splitter = Splitter::new(header.delimiter);
    let mut days = None;
    let (mut first_line, mut row_text) = (0, String::new());

    while let Some(Line { number, text, blanks }) = lines.read()? {
        if number <= header.line {
            continue;
        } else if row_text.is_empty() {
            first_line = number;
        } else {
            row_text.extend(["\r", blanks]);
        }

        row_text += text;
        if row_text.len() > ROW_BYTES_MAX {
            return Err(FileError::LongLine(first_line));
        }
        // A quoted value with a line break continues on the next line.
        if row_text.matches('"').count() % 2 == 1 {
            continue;
        }

        let record = splitter.exact_record(&layout, first_line, &row_text)?;
        let day = Period::day(record.time(Field::Time)?.date(), UtcOffset::UTC);
        days = Some(day.through(days.unwrap_or(day)));

        if let Some(row) = row(&layout, &record)? {
            sink(row)?;
        }
        row_text.clear();
    }

    if !row_text.is_empty() {
        return Err(FileError::Columns(first_line));
    }
    Ok(summary(&layout, days))
}

fn with_advice(error: FileError) -> FileError {
    let FileError::MissingColumn(column) = error else {
        return error;
    };

    FileError::Unsupported(both!(
        "this export of Stripe lacks the column {column}; export the Payments page again and select that column, or \
         use --since with an API key",
        "这份 Stripe 导出文件缺少 {column} 列；请在 Payments 页面重新导出并勾选该列，或配置 API 密钥后使用 --since",
    ))
}

fn row(layout: &Layout, record: &Record<'_>) -> Result<Option<Row>, FileError> {
    let status = record.text(Field::Kind).to_lowercase().replace('_', " ");
    let captured = record.text(Field::Captured).to_lowercase();
    let is_unpaid = [
        "failed",
        "cancel",
        "requires",
        "incomplete",
        "uncaptured",
        "blocked",
        "expired",
    ];
    if captured == "false" || is_unpaid.iter().any(|start| status.starts_with(start)) {
        return Ok(None);
    }

    // A charge of the older API has no PaymentIntent.
    let fields = [Field::TransactionId, Field::Charge, Field::Session];
    let numbers = fields.map(|field| record.text(field));
    let mut numbers = numbers
        .into_iter()
        .filter(|number| !number.is_empty())
        .map(str::to_owned);
    let id = numbers.next().filter(|id| order::is_transaction_id(id));
    let id = id.ok_or_else(|| {
        record.error(
            Field::TransactionId,
            both!("the ID is missing or invalid", "ID 缺失或无效"),
        )
    })?;

    let amount = record.money(Field::Amount)?;
    let refunded_minor = record.money(Field::RefundSettled)?.minor;
    if amount.minor < 0 || record.text(Field::Currency).is_empty() {
        let problem = both!(
            "expected a positive amount with its currency",
            "应为正数金额，并带有币种"
        );
        return Err(record.error(Field::Amount, problem));
    }

    let payment = |refunded_minor| RowKind::Payment {
        other_numbers: numbers.collect(),
        order_hints: Vec::new(),
        refunded_minor,
    };
    let kind = match (status.as_str(), captured.as_str()) {
        ("refunded", "true" | "") if refunded_minor == 0 => payment(Some(amount.minor)),
        ("paid" | "succeeded" | "refunded" | "partially refunded" | "partial refund", "true" | "") => {
            payment((refunded_minor != 0 || is_complete(layout)).then_some(refunded_minor.abs()))
        }
        _ => RowKind::Unclear,
    };

    Ok(Some(Row {
        gateway: GATEWAY.to_owned(),
        merchant: None,
        trade_no: id.clone(),
        transaction_id: id,
        at: record.time(Field::Time)?.replace_offset(UtcOffset::UTC),
        amount,
        is_from_ledger: false,
        kind,
    }))
}

/// Returns true if the columns show whether the merchant has the money of a paid charge.
fn is_complete(layout: &Layout) -> bool {
    layout.has(Field::RefundSettled) && layout.has(Field::Captured)
}

fn summary(layout: &Layout, days: Option<Period>) -> Summary {
    let filtered = both!(
        "Stripe's export has no totals or period and may be filtered, so it cannot show that a payment is missing",
        "Stripe 的导出文件没有合计和起止时间，且可能经过筛选，因此无法证明某笔付款不存在",
    );
    let incomplete = both!(
        "select the columns Amount Refunded and Captured too",
        "导出时请同时勾选 Amount Refunded 和 Captured 列",
    );
    let limitations = [
        Some(both!(
            "Stripe's export has only the refunded sum of each payment, so single refunds are not compared",
            "Stripe 的导出文件只有每笔付款的退款总额，因此不核对单笔退款",
        )),
        (!layout.has(Field::Session)).then_some(both!(
            "orders that know only their session (cs_…) match only with the column Checkout Session ID",
            "只记录了会话（cs_…）的订单，需要 Checkout Session ID 列才能匹配",
        )),
    ];

    Summary {
        merchants: [None].into(),
        contents: Contents::Payments,
        doubt: Bilingual::clauses(
            [filtered]
                .into_iter()
                .chain((!is_complete(layout)).then_some(incomplete)),
        ),
        limitation: Bilingual::clauses(limitations.into_iter().flatten()),
        ..Summary::new(GATEWAY, Vec::from_iter(days))
    }
}
