//! The cause of a refund, and the gateway's objection to it.

use store::money::RefundRecord;
use support::rejection::Rejection;

use crate::{Language, Locale, localized};

/// Returns why a payment is refunded, as a phrase.
#[must_use]
pub fn refund_cause(refund: &RefundRecord, language: Language) -> &'static str {
    match refund.cause.as_str() {
        "late" => language.choose("paid after the order had ended", "订单结束后才付款"),
        "second_payment" => language.choose("the order was paid twice", "订单重复付款"),
        "returned_by_operator" => language.choose("decided by an operator", "人工决定退款"),
        // The reason of an open entry replaces the cause.
        _ if refund.is_held() => language.choose("the refund is on hold", "退款已暂停"),
        _ if refund.refund().is_some_and(|refund| refund.has_failed) => {
            language.choose("the refund has failed", "退款失败")
        }
        _ => language.choose("unknown", "未知"),
    }
}

/// Returns why the gateway has rejected the last attempt, as a phrase, if Overdue knows its error code.
#[must_use]
pub fn refund_error(refund: &RefundRecord, locale: &Locale) -> Option<String> {
    let language = locale.language;

    Some(match refund.rejection()? {
        Rejection::LowBalance => localized!(
            language,
            "the merchant account's balance is too low",
            "商户账户余额不足"
        ),
        Rejection::PeriodOver => localized!(language, "the period for refunds is over", "已超过可退款期限"),
        Rejection::CustomerAccount => localized!(
            language,
            "the customer's account cannot receive it",
            "顾客的账户无法收款"
        ),
        Rejection::Disputed => localized!(
            language,
            "the payment is disputed or frozen",
            "这笔付款存在争议或已被冻结"
        ),
        Rejection::AlreadyRefunded => localized!(language, "the payment has a refund already", "这笔付款已有退款"),
        Rejection::AmountTooHigh => localized!(language, "it exceeds the refundable amount", "超过了可退金额"),
    })
}

/// Returns the first step for a refund that has failed or is stuck.
pub(super) fn remedy(refund: &RefundRecord, locale: &Locale) -> String {
    let language = locale.language;
    let gateway = locale.gateway(&refund.gateway);

    match refund.rejection() {
        Some(Rejection::LowBalance) => localized!(
            language,
            "Top up the merchant account at {gateway}.",
            "请为{gateway}商户账户充值。"
        ),
        Some(Rejection::CustomerAccount) => localized!(
            language,
            "Ask the customer to check their account.",
            "请顾客检查自己的账户。"
        ),
        Some(Rejection::Disputed) => localized!(
            language,
            "Settle the dispute or the freeze at {gateway}.",
            "请先在{gateway}处理争议或冻结。"
        ),
        Some(Rejection::PeriodOver) => localized!(
            language,
            "Agree with the customer on another way to pay the money back.",
            "请与顾客商定其他退款方式。"
        ),
        Some(Rejection::AlreadyRefunded | Rejection::AmountTooHigh) => localized!(
            language,
            "Look up at {gateway} how much the customer has received.",
            "请在{gateway}查看已退给顾客多少。"
        ),
        None => localized!(
            language,
            "Look up the refund at {gateway}, or pass the technical details to your administrator.",
            "请在{gateway}查看这笔退款，或将技术详情转给管理员。"
        ),
    }
}
