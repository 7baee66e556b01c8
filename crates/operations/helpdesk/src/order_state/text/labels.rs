//! Short texts for payments, trades and events.

use crate::Language;
use crate::locale::Locale;
use crate::order_state::facts::OrderTrade;
use crate::order_state::payment::Fate;
use crate::order_state::story::{Event, StoryLine};
use crate::texts;

impl Fate {
    /// Returns the fate in a few words.
    #[must_use]
    pub fn label(self, language: Language) -> &'static str {
        Texts::of(language).fate(self)
    }
}

impl OrderTrade {
    /// Returns the state of a trade without a known payment, in a few words.
    #[must_use]
    pub fn label(&self, language: Language) -> &'static str {
        let texts = Texts::of(language);

        if self.is_under_way {
            texts.under_way()
        } else if self.is_verified_unpaid && self.is_open {
            texts.unpaid()
        } else if self.is_verified_unpaid {
            texts.unpaid_and_closed()
        } else {
            texts.no_result()
        }
    }
}

impl StoryLine {
    /// Returns the event as a line of text, without its time, operator and remark.
    #[must_use]
    pub fn text(&self, locale: &Locale) -> String {
        let gateway = locale.gateway(&self.gateway);
        let amount = self
            .amount
            .as_ref()
            .map_or_else(String::new, |amount| format!(" {}", amount.readable()));

        Texts::of(locale.language).event(self.event, gateway, amount)
    }
}

texts! {
    under_way: "authorized or under way", "已授权或处理中";
    unpaid: "unpaid", "未付款";
    unpaid_and_closed: "unpaid, closed", "未付款，已关闭";
    no_result: "no final result recorded", "未记录最终结果";

    fate(fate: Fate) -> &'static str {
        Fate::Paid => "recorded", "已入账";
        Fate::Recording => "not recorded yet", "等待入账";
        Fate::NotRecorded => "not recorded by the shop", "商城未入账";
        Fate::Accepted => "accepted, not recorded yet", "已接受，等待入账";
        Fate::Deciding => "being checked", "核对中";
        Fate::WrongAmount => "wrong amount", "金额不符";
        Fate::WithoutOrder => "no matching order", "无对应订单";
        Fate::UnderReview => "needs attention", "待处理";
        Fate::Unapplied => "received by the gateway", "网关已收款";
        Fate::Refunding => "being refunded", "退款中";
        Fate::Refunded => "refunded", "已退款";
        Fate::RefundFailed => "refund failed", "退款失败";
        Fate::RefundedByShop => "refunded by the shop", "商城已退款";
        Fate::Kept => "accepted", "已接受";
        Fate::Resolved => "resolved by an operator", "已人工处理";
        Fate::LeftToShop => "left to the shop", "由商城处理";
    }

    event(event: Event, gateway, amount) {
        Event::PaymentBegun => "Payment started at {gateway}", "通过{gateway}发起支付";
        Event::Paid => "Paid{amount} at {gateway}", "通过{gateway}付款{amount}";
        Event::RefundStarted => "Started to refund{amount}", "发起退款{amount}";
        Event::Refunded => "Refunded{amount} at {gateway}", "{gateway}已退款{amount}";
        Event::Created => "Order created", "创建订单";
        Event::Recorded => "Order marked as paid", "订单标记为已支付";
        Event::Recovered => "Overdue found the payment and marked the order as paid", "Overdue 查到付款并补单";
        Event::SeenPaid => "The shop reported the order as paid", "商城显示订单已支付";
        Event::Closed => "Order closed", "关闭订单";
        Event::Cancelled => "Order cancelled", "取消订单";
        Event::SeenEnded => "The shop reported the order as ended", "商城显示订单已结束";
        Event::SeenUnclassified => "The shop reported an unclassified status", "商城显示订单处于未分类的状态";
        Event::Reopened => "Order reopened", "重新打开订单";
        Event::DeadlineMoved => "Deadline changed", "修改支付截止时间";
        Event::DeadlineFollowed =>
            "Deadline recalculated from the shop's order and settings",
            "按商城的订单和设置更新支付截止时间";
        Event::TimeReturned => "Deadline extended after a pause", "暂停结束，补回支付时间";
        Event::CloseRequested => "Immediate close requested", "要求立即关闭订单";
        Event::ReviewOpened => "Listed as a problem", "列为待处理问题";
        Event::Accepted => "Payment accepted", "接受付款";
        Event::RefundApproved => "Refund approved", "同意退款";
        Event::Resolved => "Resolved without a refund by Overdue", "标记为已处理（未由 Overdue 退款）";
    }
}
