//! Results of actions.

use order::Deadline;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use time::serde::rfc3339;

use super::error::{ActionError, status_name};
use super::trade_warning::TradeWarning;
use crate::Language;
use crate::locale::Locale;
use crate::texts;

/// Result of an action. The column `result` of `operator_actions` stores it, so the names of variants must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "code", content = "value", rename_all = "snake_case")]
pub enum ActionResult {
    /// The order was to be closed, or its deadline extended.
    OrderChanged {
        /// Status after the action.
        status: String,
        /// Deadline after the action.
        #[serde(with = "rfc3339")]
        deadline: OffsetDateTime,
        /// Warnings about the order's trades.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        warnings: Vec<TradeWarning>,
    },
    /// A timeout message for the order is in the outbox.
    CheckRequested,
    /// A check has found that the order is paid, or that a gateway has money for it.
    CheckedPaid,
    /// A check has found a payment that is not complete.
    CheckedInProgress,
    /// A check has found all trades of the order unpaid.
    CheckedUnpaid,
    /// A check had no trade to query.
    CheckedNoTrade,
    /// A pause has begun.
    Paused,
    /// The pause has ended, and orders got their time back. Their number is unknown for an order service.
    Resumed(Option<i64>),
    /// The pause has ended, and the operator has kept the deadlines.
    ResumedWithoutTime,
    /// Number of parked messages that were published again.
    Requeued(u64),
    /// Number of parked messages that were dropped.
    Dropped(u64),
    /// Number of dropped messages that were parked again.
    Restored(u64),
    /// The entry was resolved outside Overdue.
    Resolved,
    /// The refund is due for another request.
    RefundRetried,
    /// The payment was credited to the order with this ID.
    OrderPaid(String),
    /// The payment was accepted for an order that only the shop can change.
    PaymentKept,
    /// A refund of the payment was recorded.
    RefundOrdered,
    /// A worker applies the decision about a payment once it has queried the gateway.
    DecisionPending,
    /// The decision about a payment has taken effect, although no query was possible.
    DecisionUnverified,
    /// The entry had ended when its check did.
    EntryEnded,
    /// The entry or its order changed during its check.
    EntryRevised,
    /// The entry did not change while its check was awaited.
    EntryUnchanged,
    /// An unknown payment got an entry at an order.
    PaymentAssigned,
    /// Number of unknown payments that were dismissed.
    PaymentsDismissed(u64),
    /// The request for a probe was stored.
    ProbeRequested,
    /// The endpoint was stopped.
    EndpointStopped,
    /// The endpoint was resumed.
    EndpointResumed,
    /// The process was removed from the list.
    ProcessRemoved,
    /// The timer was made due.
    TimerDue,
    /// The timer was cancelled.
    TimerCancelled,
    /// The report of a check was stored.
    ReportStored,
    /// The action has started, and no end was recorded.
    Unknown,
    /// The action failed or was rejected.
    Failed(ActionError),
}

impl ActionResult {
    /// Returns the value for the column `result`.
    #[must_use]
    pub fn to_json(&self) -> serde_json::Value {
        serde_json::to_value(self).unwrap_or_default()
    }

    /// Returns the text for the columns `before` and `after`, which depends on no reader.
    #[must_use]
    pub fn stored_text(&self) -> String {
        match self {
            Self::OrderChanged { status, deadline, .. } => format!("{status}, due at {}", Deadline::at(*deadline)),
            _ => self.text(&Locale::of_machine(Language::English, OffsetDateTime::UNIX_EPOCH)),
        }
    }

    /// Returns the result as a clause that follows the name of the action.
    pub(super) fn text(&self, locale: &Locale) -> String {
        Texts::of(locale.language).result(self, locale)
    }
}

texts! {
    result(result: &ActionResult, locale: &Locale) {
        ActionResult::OrderChanged { status, deadline, .. } =>
            "{status}, deadline {deadline}",
            "订单{status}，支付截止时间为 {deadline}",
            status = status_name(status, locale.language),
            deadline = locale.time(*deadline);
        ActionResult::CheckRequested => "a worker checks the order in a moment", "已安排检查该订单";
        ActionResult::CheckedPaid => "a payment was found", "已查到付款";
        ActionResult::CheckedInProgress => "a payment has started, but is not complete", "付款已发起，尚未完成";
        ActionResult::CheckedUnpaid => "the gateway reports no payment", "支付网关显示未付款";
        ActionResult::CheckedNoTrade =>
            "the order has no trade that Overdue can query",
            "该订单没有可供 Overdue 查询的交易";
        ActionResult::Paused => "paused", "已暂停";
        ActionResult::Resumed(Some(count)) =>
            "resumed; orders that got their time back: {count}",
            "已恢复，已为 {count} 笔订单补回支付时间";
        ActionResult::Resumed(None) =>
            "resumed; pending orders get their time back",
            "已恢复，待支付订单将补回支付时间";
        ActionResult::ResumedWithoutTime => "resumed with unchanged deadlines", "已恢复，支付截止时间保持不变";
        ActionResult::Requeued(count) => "{count} requeued", "已重新投递 {count} 条";
        ActionResult::Dropped(count) => "{count} dropped", "已丢弃 {count} 条";
        ActionResult::Restored(count) => "{count} restored", "已恢复 {count} 条";
        ActionResult::Resolved => "resolved", "已处理";
        ActionResult::RefundRetried => "the refund is requested again", "已安排再次申请退款";
        ActionResult::OrderPaid(id) => "order {id} is paid", "订单 {id} 已支付";
        ActionResult::PaymentKept =>
            "the payment is accepted; if its order is pending, the problem stays until the shop records it",
            "已接受付款；如果订单仍待支付，此问题会保留到商城入账为止";
        ActionResult::RefundOrdered => "the payment will be refunded", "已安排退还这笔付款";
        ActionResult::DecisionPending =>
            "pending until a worker has checked the payment; the problem stays listed if the facts have changed",
            "等待 worker 核实付款后生效；如果情况已有变化，此问题会保留在列表中";
        ActionResult::DecisionUnverified =>
            "done on your decision alone, because the gateway cannot be queried about this payment",
            "无法向支付网关核实这笔付款，已仅凭你的决定执行";
        ActionResult::EntryEnded => "the payment needs no further attention", "这笔付款已无需处理";
        ActionResult::EntryRevised =>
            "the situation has changed; read the new advice",
            "情况已有变化，请阅读新的处理建议";
        ActionResult::EntryUnchanged =>
            "no change has been seen yet; if you have changed the order in the shop, reload this page in a moment",
            "暂未发现变化；如果已在商城中修改订单，请稍后刷新本页";
        ActionResult::PaymentAssigned =>
            "the payment is assigned, and now needs attention",
            "付款已关联到订单，请继续决定如何处理";
        ActionResult::PaymentsDismissed(count) => "{count} dismissed", "已忽略 {count} 笔";
        ActionResult::ProbeRequested => "every process probes it with its next call", "各进程将在下一次调用时探测";
        ActionResult::EndpointStopped => "stopped; deliveries end within two seconds", "已停用，投递在两秒内停止";
        ActionResult::EndpointResumed => "deliveries resume", "已恢复投递";
        ActionResult::ProcessRemoved => "removed", "已移除";
        ActionResult::TimerDue => "the timer fires in a moment", "已安排立即触发";
        ActionResult::TimerCancelled => "cancelled", "已取消";
        ActionResult::ReportStored => "the report is ready", "报告已生成";
        ActionResult::Unknown =>
            "the process died, or could not record the result; check if the action took effect",
            "进程已退出或未能记录结果，请核实操作是否已生效";
        ActionResult::Failed(error) => "{error}", "{error}", error = error.text(locale.language);
    }
}
