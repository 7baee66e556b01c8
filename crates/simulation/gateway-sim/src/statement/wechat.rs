//! WeChat Pay's statement of the type `ALL`, which is the same in both versions of the API.

use super::rows::{Row, join, settled, voucher};
use crate::formats::{format_beijing_time, format_yuan};
use crate::{InjectedFault, Merchant};

const HEADER: &str = "\u{feff}交易时间,公众账号ID,商户号,特约商户号,设备号,微信订单号,商户订单号,用户标识,\
    交易类型,交易状态,付款银行,货币种类,应结订单金额,代金券金额,微信退款单号,商户退款单号,退款金额,充值券退款金额,\
    退款类型,退款状态,商品名称,商户数据包,手续费,费率,订单金额,申请退款金额,费率备注";
const SUMMARY_HEADER: &str =
    "总交易单数,应结订单总金额,退款总金额,充值券退款总金额,手续费总金额,订单总金额,申请退款总金额";

/// Returns the file, in UTF-8 with a byte-order mark.
pub(super) fn file(merchant: &Merchant, rows: &[Row], faults: &[InjectedFault]) -> Vec<u8> {
    let lines = rows.iter().map(|row| line(merchant, row)).collect();

    join(HEADER.to_owned(), lines, summary(rows), faults).into_bytes()
}

fn line(merchant: &Merchant, row: &Row) -> String {
    let (state, refund_id, refund_no, refund_type, refund_status) = match &row.refund {
        None => ("SUCCESS", "0".to_owned(), "0", "", ""),
        Some((no, refund)) => (
            "REFUND",
            format!("5000{no}"),
            no.as_str(),
            "ORIGINAL",
            refund_status(&refund.status),
        ),
    };

    with_backticks(&[
        &format_beijing_time(row.at),
        merchant.application(row.trade.application.as_deref()),
        merchant.mchid,
        "0",
        "",
        row.trade.transaction_id.as_deref().unwrap_or_default(),
        &row.trade_no,
        "oSimulatedCustomer",
        "NATIVE",
        state,
        "OTHERS",
        &row.trade.currency,
        &format_yuan(settled(row.paid_minor())),
        &format_yuan(voucher(row.paid_minor())),
        &refund_id,
        refund_no,
        &format_yuan(settled(row.refunded_minor())),
        "0.00",
        refund_type,
        refund_status,
        "绿茶,250克",
        "",
        &format!("{}000", format_yuan(row.fee_minor())),
        "0.60%",
        &format_yuan(row.paid_minor()),
        &format_yuan(row.refunded_minor()),
        "",
    ])
}

/// Translates the status of a refund, which the ledger has under its name in the API.
fn refund_status(status: &str) -> &str {
    match status {
        "ABNORMAL" => "CHANGE",
        "CLOSED" => "FAIL",
        status => status,
    }
}

fn summary(rows: &[Row]) -> String {
    let sum = |amount: fn(&Row) -> i64| format_yuan(rows.iter().map(amount).sum());
    let totals = with_backticks(&[
        &rows.len().to_string(),
        &sum(|row| settled(row.paid_minor())),
        &sum(|row| settled(row.refunded_minor())),
        "0.00",
        &format!("{}000", sum(Row::fee_minor)),
        &sum(Row::paid_minor),
        &sum(Row::refunded_minor),
    ]);

    format!("{SUMMARY_HEADER}\n{totals}")
}

fn with_backticks(values: &[&str]) -> String {
    format!("`{}", values.join(",`"))
}
