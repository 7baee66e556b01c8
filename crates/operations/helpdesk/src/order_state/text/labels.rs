//! Short texts for payments, trades and events.

use crate::language::Language;
use crate::locale::Locale;
use crate::localized;
use crate::order_state::facts::OrderTrade;
use crate::order_state::payment::Fate;
use crate::order_state::story::{Event, StoryLine};

impl Fate {
    /// Returns the fate in a few words.
    #[must_use]
    pub fn label(self, language: Language) -> &'static str {
        let (english, chinese) = match self {
            Self::Paid => ("paid", "已入账"),
            Self::Recording => ("not recorded yet", "等待入账"),
            Self::NotRecorded => ("not recorded by the shop", "商城未入账"),
            Self::Accepted => ("accepted, not recorded yet", "已收下，等待入账"),
            Self::Deciding => ("being checked", "核对中"),
            Self::WrongAmount => ("wrong amount", "金额不符"),
            Self::WithoutOrder => ("no matching order", "无对应订单"),
            Self::UnderReview => ("needs a review", "待人工核实"),
            Self::Unapplied => ("received by the gateway", "网关已收款"),
            Self::Refunding => ("being refunded", "退款中"),
            Self::Refunded => ("refunded", "已退款"),
            Self::RefundFailed => ("refund failed", "退款失败"),
            Self::RefundedByShop => ("refunded by the shop", "商城已退款"),
            Self::Kept => ("kept", "已收下"),
            Self::Resolved => ("resolved by staff", "已人工处理"),
            Self::LeftToShop => ("left to the shop", "由商城处理"),
        };

        language.choose(english, chinese)
    }
}

impl OrderTrade {
    /// Returns the state of a trade without a known payment, in a few words.
    #[must_use]
    pub fn label(&self, language: Language) -> &'static str {
        if self.is_under_way {
            language.choose("authorized or under way", "已授权或处理中")
        } else if self.is_verified_unpaid {
            language.choose("unpaid", "未付款")
        } else {
            language.choose("no final result recorded", "未记录最终结果")
        }
    }
}

impl StoryLine {
    /// Returns the event as a line of text, without its time, operator and remark.
    #[must_use]
    pub fn text(&self, locale: &Locale) -> String {
        let language = locale.language;
        let gateway = locale.gateway(&self.gateway);
        let amount = self
            .amount
            .as_ref()
            .map_or_else(String::new, |amount| format!(" {}", amount.readable()));

        let (english, chinese) = match self.event {
            Event::PaymentBegun => {
                return localized!(language, "Payment started at {gateway}", "通过{gateway}发起支付");
            }
            Event::Paid => return localized!(language, "Paid{amount} at {gateway}", "通过{gateway}付款{amount}"),
            Event::RefundStarted => return localized!(language, "Started to refund{amount}", "发起退款{amount}"),
            Event::Refunded => return localized!(language, "Refunded{amount} at {gateway}", "{gateway}已退款{amount}"),
            Event::Created => ("Order created", "创建订单"),
            Event::Recorded => ("Order marked as paid", "订单标记为已支付"),
            Event::Recovered => (
                "Overdue found the payment and marked the order as paid",
                "Overdue 查到付款并补单",
            ),
            Event::SeenPaid => ("The shop reported the order as paid", "商城显示订单已支付"),
            Event::Closed => ("Order closed", "关闭订单"),
            Event::Cancelled => ("Order cancelled", "取消订单"),
            Event::SeenEnded => ("The shop reported the order as ended", "商城显示订单已结束"),
            Event::SeenUnclassified => ("The shop reported a status of its own", "商城显示订单处于其他状态"),
            Event::Reopened => ("Order reopened", "重新打开订单"),
            Event::DeadlineMoved => ("Deadline changed", "修改支付截止时间"),
            Event::DeadlineFollowed => (
                "Deadline recalculated from the shop's order and settings",
                "按商城的订单和设置更新支付截止时间",
            ),
            Event::TimeReturned => ("Deadline extended after a pause", "暂停结束，补回支付时间"),
            Event::CloseRequested => ("Immediate close requested", "要求立即关闭订单"),
            Event::ReviewOpened => ("Handed to staff for a review", "转人工核实"),
            Event::Accepted => ("Payment accepted", "确认收下款项"),
            Event::RefundApproved => ("Refund approved", "同意退款"),
            Event::Resolved => (
                "Resolved without a refund by Overdue",
                "标记为已处理（未由 Overdue 退款）",
            ),
        };

        language.choose(english, chinese).to_owned()
    }
}
