//! The cause of a refund, and the gateway's objection to it.

use shop_types::{GatewayName, Provider};
use store::money::RefundRecord;
use support::rejection::Rejection;

use crate::{Language, Locale, texts};

/// Returns why a payment is refunded, as a phrase.
#[must_use]
pub fn refund_cause(refund: &RefundRecord, language: Language) -> &'static str {
    Texts::of(language).cause(&refund.cause, refund)
}

/// Returns why the gateway has rejected the last attempt, as a phrase, if Overdue knows its error code.
#[must_use]
pub fn refund_error(refund: &RefundRecord, locale: &Locale) -> Option<String> {
    Some(Texts::of(locale.language).rejection(refund.rejection()?))
}

/// Returns the first step for a refund that has failed or is stuck.
pub(super) fn remedy(refund: &RefundRecord, locale: &Locale) -> String {
    let texts = Texts::of(locale.language);
    let mut sentences = vec![texts.remedy(refund.rejection(), locale.gateway(&refund.gateway))];

    if refund.rejection() == Some(Rejection::LowBalance)
        && GatewayName(&refund.gateway).provider() == Some(Provider::Wechat)
    {
        sentences.push(texts.unsettled_funds().to_owned());
    }
    locale.language.join_sentences(&sentences)
}

texts! {
    cause(cause: &str, refund: &RefundRecord) -> &'static str {
        "late" => "paid after the order had ended", "订单结束后才付款";
        "second_payment" => "the order was paid twice", "订单重复付款";
        "returned_by_operator" => "decided by an operator", "人工决定退款";
        // The reason of an open entry replaces the cause.
        _ if refund.is_held() => "the refund is on hold", "退款已暂停";
        _ if refund.refund().is_some_and(|refund| refund.has_failed) => "the refund has failed", "退款失败";
        _ => "unknown", "未知";
    }

    rejection(rejection: Rejection) {
        Rejection::LowBalance => "the merchant account's balance is too low", "商户账户余额不足";
        Rejection::PeriodOver => "the period for refunds is over", "已超过可退款期限";
        Rejection::CustomerAccount => "the customer's account cannot receive it", "顾客的账户无法收款";
        Rejection::Disputed => "the payment is disputed or frozen", "这笔付款存在争议或已被冻结";
        Rejection::AlreadyRefunded => "the payment has a refund already", "这笔付款已有退款";
        Rejection::AmountTooHigh => "it exceeds the refundable amount", "超过了可退金额";
    }

    unsettled_funds:
        "If the account refunds from unsettled funds, wait for new payments, or refund from the available balance in \
         the merchant portal.",
        "如果该账户使用未结算资金退款，请等待新的收款，或在商户平台使用可用余额退款。";

    remedy(rejection: Option<Rejection>, gateway) {
        Some(Rejection::LowBalance) => "Top up the merchant account at {gateway}.", "请为{gateway}商户账户充值。";
        Some(Rejection::CustomerAccount) => "Ask the customer to check their account.", "请顾客检查自己的账户。";
        Some(Rejection::Disputed) =>
            "Settle the dispute or the freeze at {gateway}.",
            "请先在{gateway}处理争议或冻结。";
        Some(Rejection::PeriodOver) =>
            "Agree with the customer on another way to pay the money back.",
            "请与顾客商定其他退款方式。";
        Some(Rejection::AlreadyRefunded | Rejection::AmountTooHigh) =>
            "Look up at {gateway} how much the customer has received.",
            "请在{gateway}查看已退给顾客多少。";
        None =>
            "Look up the refund at {gateway}, or pass the technical details to your administrator.",
            "请在{gateway}查看这笔退款，或将技术详情转给管理员。";
    }
}
