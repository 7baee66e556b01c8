//! Results of a search in the reader's language.

use connector::SkipReason;

use super::result::{SearchGap, SearchHit, SearchResult};
use super::search_text::{BadSearchText, SearchText};
use crate::language::Language;
use crate::locale::Locale;
use crate::localized;
use crate::search::records::{MatchedField, OrphanPayment, OrphanState};

impl BadSearchText {
    /// Returns the problem and its remedy.
    #[must_use]
    pub fn sentence(self, language: Language) -> &'static str {
        match self {
            Self::Empty => language.choose("Enter a number to search for.", "请输入要搜索的单号。"),
            Self::TooLong => language.choose(
                "The text is too long. Enter only one number.",
                "内容过长，请只输入一个单号。",
            ),
            Self::ControlCharacter => language.choose(
                "The text contains a line break or a control character. Enter only one number.",
                "内容包含换行或控制字符，请只输入一个单号。",
            ),
        }
    }
}

impl SearchResult {
    /// Returns the sentence for an empty result. It rules a record out only if there is no gap.
    #[must_use]
    pub fn absence(&self, text: &SearchText, language: Language) -> String {
        let text = text.as_str();

        if self.gaps.is_empty() {
            localized!(
                language,
                "No recorded order, payment or refund has the number {text}.",
                "没有单号为 {text} 的订单、支付或退款记录。"
            )
        } else {
            localized!(
                language,
                "The search for {text} has no result, but the order may still exist.",
                "未搜索到 {text}，但该订单仍可能存在。"
            )
        }
    }
}

impl SearchHit {
    /// Returns the names of the fields that match.
    #[must_use]
    pub fn matched(&self, language: Language) -> String {
        let names: Vec<_> = self.fields.iter().map(|field| field_name(*field, language)).collect();
        names.join(language.choose(", ", "、"))
    }
}

impl SearchGap {
    /// Returns the part that was not searched, and the remedy.
    #[must_use]
    pub fn sentence(&self, locale: &Locale) -> String {
        let language = locale.language;

        match self {
            Self::ShopUnavailable { .. } => localized!(
                language,
                "The shop cannot be read now, so only Overdue's own records were searched. Try again later.",
                "目前无法读取商城，因此只搜索了 Overdue 自己的记录，请稍后重试。",
            ),
            Self::ShopNotConfigured => localized!(
                language,
                "Only Overdue's own records were searched. To search the shop too, use the settings of `overdue run`.",
                "只搜索了 Overdue 自己的记录。如需同时搜索商城，请使用与 `overdue run` 相同的配置。",
            ),
            Self::Skipped(field, reason) => skipped(field_name(*field, language), reason, language),
            Self::NoNumbers => localized!(
                language,
                "If customers see an order number other than the ID, ask an administrator to set `number` in the \
                 shop file.",
                "如果顾客看到的订单号不是订单 ID，请联系管理员在商城配置文件中设置 `number`。",
            ),
            Self::ServiceHasOnlyIds => localized!(
                language,
                "The shop's service can be searched only by order ID. Other numbers are found once Overdue has \
                 recorded them.",
                "商城的订单服务只能按订单 ID 查询，其他单号在 Overdue 记录之后才能搜到。",
            ),
            Self::Pruned(before) => {
                let before = locale.time(*before);
                localized!(
                    language,
                    "Overdue may have deleted its records of orders from before {before}.",
                    "Overdue 可能已清理 {before} 之前的订单记录。"
                )
            }
            Self::Truncated => localized!(
                language,
                "More orders match than are listed. Search by another number.",
                "匹配的订单过多，未全部列出，请换一个单号搜索。",
            ),
        }
    }
}

fn skipped(field: &str, reason: &SkipReason, language: Language) -> String {
    match reason {
        SkipReason::NoIndex(_) => localized!(
            language,
            "The shop's orders were not searched by {field}, because the database has no index for that. An \
             administrator can add one.",
            "数据库缺少索引，未能按“{field}”搜索商城的订单，可请管理员添加索引。",
        ),
        SkipReason::Failed(_) => localized!(
            language,
            "The search of the shop's orders by {field} has failed. If that happens again, ask an administrator.",
            "按“{field}”搜索商城的订单失败。如再次出现，请联系管理员。",
        ),
    }
}

fn field_name(field: MatchedField, language: Language) -> &'static str {
    match field {
        MatchedField::Id => language.choose("order ID", "订单 ID"),
        MatchedField::Number => language.choose("order number", "订单号"),
        MatchedField::Trade => language.choose("trade number", "商户单号"),
        MatchedField::Transaction => language.choose("transaction ID", "交易号"),
        MatchedField::Refund => language.choose("refund or entry number", "退款单号或记录编号"),
    }
}

/// Returns the facts about a payment without an order, and its state.
#[must_use]
pub fn describe_orphan(payment: &OrphanPayment, locale: &Locale) -> String {
    let language = locale.language;
    let gateway = locale.gateway(&payment.gateway);
    let reference = &payment.reference;
    let amount = match &payment.amount {
        Some(amount) => amount.readable(),
        None => language.choose("amount unknown", "金额未知").to_owned(),
    };

    let state = match payment.state {
        OrphanState::Deciding => language.choose("Overdue is still processing it.", "Overdue 仍在处理。"),
        OrphanState::NeedsOperator => language.choose("It needs a decision.", "需要人工处理。"),
        OrphanState::Refunding => language.choose("Its refund is in progress.", "正在退款。"),
        OrphanState::Refunded => language.choose("It was refunded.", "已退款。"),
        OrphanState::Resolved => language.choose(
            "It was marked as handled, without a refund by Overdue.",
            "已标记为已处理，Overdue 未退款。",
        ),
    };

    localized!(
        language,
        "The payment {reference} at {gateway} ({amount}) belongs to no known order. {state}",
        "支付 {reference}（{gateway}，{amount}）没有对应的已知订单。{state}",
    )
}
