//! Results of a search in the reader's language.

use connector::SkipReason;

use super::result::{SearchGap, SearchHit, SearchResult};
use super::search_text::{BadSearchText, SearchText};
use crate::Language;
use crate::locale::Locale;
use crate::search::records::{MatchedField, OrphanPayment, OrphanState};
use crate::texts;

impl BadSearchText {
    /// Returns the problem and its remedy.
    #[must_use]
    pub fn sentence(self, language: Language) -> &'static str {
        Texts::of(language).bad_text(self)
    }
}

impl SearchResult {
    /// Returns the sentence for an empty result. It rules a record out only if there is no gap.
    #[must_use]
    pub fn absence(&self, text: &SearchText, language: Language) -> String {
        let texts = Texts::of(language);
        let text = text.as_str();

        if self.gaps.is_empty() {
            texts.no_record(text)
        } else {
            texts.no_result(text)
        }
    }
}

impl SearchHit {
    /// Returns the names of the fields that match.
    #[must_use]
    pub fn matched(&self, language: Language) -> String {
        let texts = Texts::of(language);
        let names: Vec<_> = self.fields.iter().map(|field| texts.field(*field)).collect();
        names.join(texts.comma())
    }
}

impl SearchGap {
    /// Returns the part that was not searched, and the remedy.
    #[must_use]
    pub fn sentence(&self, locale: &Locale) -> String {
        Texts::of(locale.language).gap(self, locale)
    }
}

/// Returns the facts about a payment without an order, and its state.
#[must_use]
pub fn describe_orphan(payment: &OrphanPayment, locale: &Locale) -> String {
    let texts = Texts::of(locale.language);
    let gateway = locale.gateway(&payment.gateway);
    let reference = &payment.reference;
    let amount = match &payment.amount {
        Some(amount) => amount.readable(),
        None => texts.unknown_amount().to_owned(),
    };

    let state = texts.orphan_state(payment.state);

    texts.orphan(reference, gateway, amount, state)
}

texts! {
    no_record(text):
        "No recorded order, payment or refund has the number {text}.",
        "没有单号为 {text} 的订单、支付或退款记录。";
    no_result(text):
        "The search for {text} has no result, but the order may still exist.",
        "未搜索到 {text}，但该订单仍可能存在。";
    comma: ", ", "、";
    unknown_amount: "amount unknown", "金额未知";
    orphan(reference, gateway, amount, state):
        "The payment {reference} at {gateway} ({amount}) belongs to no known order. {state}",
        "支付 {reference}（{gateway}，{amount}）没有对应的已知订单。{state}";

    bad_text(text: BadSearchText) -> &'static str {
        BadSearchText::Empty => "Enter a number to search for.", "请输入要搜索的单号。";
        BadSearchText::TooLong => "The text is too long. Enter only one number.", "内容过长，请只输入一个单号。";
        BadSearchText::ControlCharacter =>
            "The text contains a line break or a control character. Enter only one number.",
            "内容包含换行或控制字符，请只输入一个单号。";
    }

    gap(gap: &SearchGap, locale: &Locale) {
        SearchGap::ShopUnavailable { .. } =>
            "The shop cannot be read now, so only Overdue's own records were searched. Try again later.",
            "目前无法读取商城，因此只搜索了 Overdue 自己的记录，请稍后重试。";
        SearchGap::ShopNotConfigured =>
            "Only Overdue's own records were searched. To search the shop too, use the settings of `overdue run`.",
            "只搜索了 Overdue 自己的记录。如需同时搜索商城，请使用与 `overdue run` 相同的配置。";
        SearchGap::Skipped(field, SkipReason::NoIndex(_)) =>
            "The shop's orders were not searched by {field}, because the database has no index for that. An \
             administrator can add one.",
            "数据库缺少索引，未能按“{field}”搜索商城的订单，可请管理员添加索引。",
            field = Texts::of(locale.language).field(*field);
        SearchGap::Skipped(field, SkipReason::Failed(_)) =>
            "The search of the shop's orders by {field} has failed. If that happens again, ask an administrator.",
            "按“{field}”搜索商城的订单失败。如再次出现，请联系管理员。",
            field = Texts::of(locale.language).field(*field);
        SearchGap::NoNumbers =>
            "If customers see an order number other than the ID, ask an administrator to set `number` in the shop \
             file.",
            "如果顾客看到的订单号不是订单 ID，请联系管理员在商城配置文件中设置 `number`。";
        SearchGap::ServiceHasOnlyIds =>
            "The shop's service can be searched only by order ID. Other numbers are found once Overdue has recorded \
             them.",
            "商城的订单服务只能按订单 ID 查询，其他单号在 Overdue 记录之后才能搜到。";
        SearchGap::Pruned(before) =>
            "Overdue may have deleted its records of orders from before {before}.",
            "Overdue 可能已清理 {before} 之前的订单记录。",
            before = locale.time(*before);
        SearchGap::Truncated =>
            "More orders match than are listed. Search by another number.",
            "匹配的订单过多，未全部列出，请换一个单号搜索。";
    }

    field(field: MatchedField) -> &'static str {
        MatchedField::Id => "order ID", "订单 ID";
        MatchedField::Number => "order number", "订单号";
        MatchedField::Trade => "trade number", "商户单号";
        MatchedField::Transaction => "transaction ID", "交易号";
        MatchedField::Refund => "refund or problem number", "退款单号或问题编号";
    }

    orphan_state(state: OrphanState) -> &'static str {
        OrphanState::Deciding => "Overdue is still processing it.", "Overdue 仍在处理。";
        OrphanState::NeedsOperator => "It needs attention.", "该付款待处理。";
        OrphanState::Refunding => "Its refund is in progress.", "正在退款。";
        OrphanState::Refunded => "It was refunded.", "已退款。";
        OrphanState::Resolved =>
            "It was marked as resolved, without a refund by Overdue.",
            "已标记为已处理，Overdue 未退款。";
    }
}
