//! The columns and row types of each gateway. WeChat Pay's are documented at
//! <https://pay.weixin.qq.com/docs/merchant/products/bill-download/format-trade.html>.

use support::both;

use crate::file::error::FileError;
use crate::file::table::value::Decimal;
use crate::file::table::{Field, Header, Layout, Record};
use crate::summary::Contents;

/// Fields with the names of their columns, the preferred one first.
type Columns = &'static [(Field, &'static [&'static str])];

const WECHAT: Columns = &[
    (Field::TransactionId, &["微信订单号", "微信支付单号"]),
    (Field::TradeNo, &["商户订单号"]),
    (Field::Merchant, &["商户号"]),
    (Field::Kind, &["交易状态"]),
    // In a bill of refunds only, 交易时间 is the time of the payment.
    (Field::Time, &["退款申请时间", "交易时间"]),
    (Field::Amount, &["订单金额", "总金额", "交易金额"]),
    (Field::Settled, &["应结订单金额", "总金额"]),
];
const WECHAT_CURRENCY: Columns = &[(Field::Currency, &["货币种类"])];
const WECHAT_PAID_AT: Columns = &[(Field::PaidAt, &["支付成功时间"])];
const WECHAT_REFUNDS: Columns = &[
    (Field::RefundNo, &["商户退款单号"]),
    (Field::RefundId, &["微信退款单号"]),
    (Field::RefundAmount, &["申请退款金额", "退款金额"]),
    (Field::RefundSettled, &["退款金额"]),
    (Field::RefundStatus, &["退款状态"]),
];
const ALIPAY: Columns = &[
    (Field::TransactionId, &["支付宝交易号"]),
    (Field::TradeNo, &["商户订单号", "商家订单号"]),
    (Field::Kind, &["业务类型"]),
    (Field::Time, &["完成时间"]),
    (Field::Amount, &["订单金额"]),
    (Field::Settled, &["商家实收", "交易金额"]),
    (Field::RefundNo, &["退款批次号/请求号", "退款批次号", "退款请求号"]),
];
const ALIPAY_LEDGER: Columns = &[
    (Field::Serial, &["账务流水号"]),
    (Field::TransactionId, &["业务流水号"]),
    (Field::TradeNo, &["商户订单号", "商家订单号"]),
    (Field::Kind, &["业务类型"]),
    (Field::Time, &["发生时间"]),
    (Field::Income, &["收入金额"]),
    (Field::Expense, &["支出金额"]),
];

/// Number of digits that tell the number of a ledger's entry from a piece of a product name.
const SERIAL_DIGITS_MIN: usize = 10;

/// Format of a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// Trade bill of the type `ALL`, `SUCCESS`, `REFUND` or `RECHARGE_REFUND`.
    Wechat(Contents),
    /// Result of an order search in WeChat Pay's merchant portal.
    WechatOrders,
    /// Trade bill (业务明细).
    Alipay,
    /// Changes of the account's balance (账务明细).
    AlipayLedger,
}

/// Type of a row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Movement {
    Payment,
    Refund,
    Reversal,
    /// Failed refund, unpaid order, fee or transfer.
    Void,
    /// Entry of a ledger that has a trade number and an unknown type.
    Unclear,
}

impl Format {
    /// Returns the format that has this header, if any.
    pub(crate) fn of(header: &Header) -> Option<Self> {
        let has_any = |columns: Columns| {
            columns
                .iter()
                .flat_map(|(_, names)| *names)
                .any(|name| header.has(name))
        };

        if header.has("账务流水号") {
            Self::AlipayLedger.layout(header).is_ok().then_some(Self::AlipayLedger)
        } else if has_any(&ALIPAY[..1]) {
            Some(Self::Alipay)
        } else if !has_any(&WECHAT[..1]) {
            None
        } else if has_any(WECHAT_PAID_AT) {
            Some(Self::WechatOrders)
        } else if header.has("退款申请时间") && header.has("返还手续费") {
            Some(Self::Wechat(Contents::BalanceRefunds))
        } else if header.has("退款申请时间") {
            Some(Self::Wechat(Contents::Refunds))
        } else if has_any(WECHAT_REFUNDS) {
            Some(Self::Wechat(Contents::All))
        } else {
            Some(Self::Wechat(Contents::Payments))
        }
    }

    pub(super) fn gateway(self) -> &'static str {
        match self {
            Self::Wechat(_) | Self::WechatOrders => "wechat",
            Self::Alipay | Self::AlipayLedger => "alipay",
        }
    }

    pub(super) fn contents(self) -> Contents {
        match self {
            Self::Wechat(contents) => contents,
            Self::WechatOrders => Contents::Payments,
            Self::Alipay | Self::AlipayLedger => Contents::All,
        }
    }

    pub(super) fn layout(self, header: &Header) -> Result<Layout, FileError> {
        let columns = match self {
            Self::Wechat(Contents::Payments) => [WECHAT, WECHAT_CURRENCY].concat(),
            Self::Wechat(_) => [WECHAT, WECHAT_CURRENCY, WECHAT_REFUNDS].concat(),
            Self::WechatOrders => [WECHAT, WECHAT_PAID_AT].concat(),
            Self::Alipay => ALIPAY.to_vec(),
            Self::AlipayLedger => ALIPAY_LEDGER.to_vec(),
        };

        Layout::new(header, &columns)
    }

    /// Fails unless the columns before the free text are those of a row. In a ledger, the type follows that text.
    pub(super) fn check_start(self, record: &Record<'_>) -> Result<(), FileError> {
        let serial = record.text(Field::Serial);
        let is_serial = serial.bytes().filter(u8::is_ascii_digit).count() >= SERIAL_DIGITS_MIN || serial.contains("E+");

        if self == Self::AlipayLedger && !is_serial {
            return Err(FileError::Columns(record.line));
        }
        self.movement(record).map(drop)
    }

    pub(super) fn movement(self, record: &Record<'_>) -> Result<Movement, FileError> {
        let expected = |kinds: &str| Err(record.error(Field::Kind, both!("expected {kinds}", "应为 {kinds}")));

        match (self, record.text(Field::Kind)) {
            (Self::AlipayLedger, _) => ledger_movement(record),

            (Self::Alipay, "交易") | (Self::Wechat(_), "SUCCESS") => Ok(Movement::Payment),
            (Self::Alipay, "退款") => Ok(Movement::Refund),
            (Self::Alipay, _) => expected("交易 / 退款"),

            (Self::Wechat(Contents::Payments), "REFUND") => Err(FileError::MissingColumn("申请退款金额")),
            (Self::Wechat(_), "REFUND") => unless_failed(record, Movement::Refund),
            (Self::Wechat(_), "REVOKED") => unless_failed(record, Movement::Reversal),
            (Self::Wechat(_), _) => expected("SUCCESS / REFUND / REVOKED"),

            (Self::WechatOrders, _) if matches!(record.text(Field::PaidAt), "" | "-") => Ok(Movement::Void),
            (Self::WechatOrders, _) => Ok(Movement::Payment),
        }
    }
}

fn unless_failed(record: &Record<'_>, movement: Movement) -> Result<Movement, FileError> {
    match record.text(Field::RefundStatus) {
        "" | "SUCCESS" | "PROCESSING" => Ok(movement),
        "FAIL" | "REFUNDCLOSE" | "CLOSED" | "CHANGE" | "ABNORMAL" => Ok(Movement::Void),
        _ => Err(record.error(
            Field::RefundStatus,
            both!(
                "expected a status such as SUCCESS, PROCESSING or FAIL",
                "应为 SUCCESS、PROCESSING 或 FAIL 等状态"
            ),
        )),
    }
}

/// Classifies an entry of a ledger. The direction matters, because the merchant's own purchases have the same types.
fn ledger_movement(record: &Record<'_>) -> Result<Movement, FileError> {
    let has = |field| record.decimal(field).map(|amount| amount != Decimal::ZERO);

    Ok(
        match (record.text(Field::Kind), has(Field::Income)?, has(Field::Expense)?) {
            ("在线支付" | "交易付款", true, false) => Movement::Payment,
            ("交易退款", false, true) => Movement::Refund,
            ("收费" | "退费" | "提现" | "充值" | "分账" | "交易分账", ..) | (_, false, false) => {
                Movement::Void
            }
            _ if record.text(Field::TradeNo).is_empty() => Movement::Void,
            _ => Movement::Unclear,
        },
    )
}
