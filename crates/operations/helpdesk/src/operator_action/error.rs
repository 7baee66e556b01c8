//! Reasons why an action fails or is rejected.

use serde::{Deserialize, Serialize};
use shop::OrderError;
use store::sql::WATCHING;

use crate::Language;
use crate::texts;

/// Reason why an action failed or was rejected. It is stored, so the names of variants must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(tag = "code", content = "value", rename_all = "snake_case")]
#[error("{}", self.text(Language::English))]
pub enum ActionError {
    /// The order has this status, but the action needs a pending one.
    NotPending(String),
    /// The user has the role `look`.
    RoleRequired,
    /// Another site's page has sent the form.
    ForeignOrigin,
    /// A field is missing or invalid.
    InvalidForm,
    /// The note is empty.
    NoteRequired,
    /// Only the shop can change its orders.
    OrdersInShop,
    /// Overdue's database has no order with this ID.
    UnknownOrder(String),
    /// The order is pending past its deadline.
    PastDeadline,
    /// The order waits for `overdue order close-old`.
    OnHold,
    /// Overdue has begun to close the order at the shop or its gateway.
    CloseBegun,
    /// Overdue's copy of the order could not be updated from the shop.
    NotSynced,
    /// A dry run changes no order.
    DryRun,
    /// These processes of an earlier release would ignore the change.
    OlderProcesses(Vec<String>),
    /// The check of an order got no usable response from the gateway, or followed another too soon.
    PaymentUnknown,
    /// The extension is not between 1 and this number of minutes.
    InvalidExtension(i64),
    /// The new deadline is beyond the limit.
    DeadlineTooFar,
    /// The deadline was extended in the meantime.
    DeadlineNotLater,
    /// A view has several rows for one key.
    DuplicateRows,
    /// The entry with this number does not wait for an operator.
    NoWaitingEntry(String),
    /// The entry with this number cannot be retried.
    NotRetryable(String),
    /// The payment does not wait for a decision.
    NoWaitingPayment,
    /// The entry differs from what the page showed.
    EntryChanged,
    /// The problem has ended since the page was loaded.
    AlreadyDecided,
    /// The entered text does not identify one order.
    OrderRequired,
    /// The entered amount is not a part of the payment.
    InvalidAmount,
    /// Overdue cannot request a refund of this payment.
    NotRefundable,
    /// The form selects no parked messages.
    NothingSelected,
    /// The form names no action that has dropped messages.
    NothingToUndo,
    /// The process has no connection to RabbitMQ.
    NoBroker,
    /// Only this number of messages was published again.
    PartlyRequeued(u64),
    /// A drop or restore failed after this number of messages.
    PartlyChecked(u64),
    /// A pause had begun before.
    AlreadyPaused,
    /// There is no pause to end.
    NotPaused,
    /// A dry run cannot be paused.
    PauseInDryRun,
    /// A running process of an earlier release would ignore the pause.
    PauseUnsupported,
    /// The database was too busy to end the pause.
    ResumeBlocked,
    /// The endpoint was stopped before.
    AlreadyStopped,
    /// The endpoint is running.
    NotStopped,
    /// The process is running or is not listed.
    ProcessNotSilent,
    /// The timer has ended or does not exist.
    TimerNotArmed,
    /// The check with this name took too long.
    CheckTimedOut(String),
    /// The process stopped during the action.
    ShuttingDown,
    /// A server has failed, or the error has no variant.
    Unexpected,
}

impl ActionError {
    /// Returns the reason for a reader. Commands are in backticks.
    #[must_use]
    pub fn text(&self, language: Language) -> String {
        Texts::of(language).reason(self, language)
    }

    /// Returns the message of the original error, unless it only repeats this reason.
    #[must_use]
    pub fn detail(&self, original: &str) -> Option<String> {
        (original != self.to_string()).then(|| original.to_owned())
    }
}

impl From<&OrderError> for ActionError {
    fn from(error: &OrderError) -> Self {
        match error {
            OrderError::Unknown(id) | OrderError::Unseen(id) => Self::UnknownOrder(id.to_string()),
            OrderError::NotPending { status, .. } => Self::NotPending(status.to_string()),
            OrderError::OtherStatus { status, .. } => Self::NotPending(status.clone()),
            OrderError::Overdue { .. } => Self::PastDeadline,
            OrderError::BadTimeout => Self::DeadlineTooFar,
            OrderError::NotLater { .. } => Self::DeadlineNotLater,
            OrderError::DeadlineComputed => Self::OrdersInShop,
            OrderError::DuplicateRows { .. } => Self::DuplicateRows,
            OrderError::BadAmount => Self::InvalidAmount,
            OrderError::NoWaitingPayment(_) => Self::NoWaitingPayment,
            OrderError::IncompletePayment { .. } => Self::NotRefundable,
            // The others are failures of the database, or concern operations that the console does not offer.
            _ => Self::Unexpected,
        }
    }
}

/// Translates the status of an order. A status that only the shop uses stays as it is.
pub(super) fn status_name(status: &str, language: Language) -> &str {
    Texts::of(language).status(status)
}

texts! {
    reason(error: &ActionError, language: Language) {
        ActionError::NotPending(status) =>
            "the order is {status}",
            "订单状态为“{status}”，无法执行此操作",
            status = status_name(status, language);
        ActionError::RoleRequired => "This action requires the role act.", "你的账号是只读的，此操作需要 act 角色";
        ActionError::ForeignOrigin =>
            "the request does not come from a page of this console",
            "该请求不是从本控制台的页面发出的";
        ActionError::InvalidForm =>
            "the form is invalid; reload the page and try again",
            "表单内容无效，请刷新页面后重试";
        ActionError::NoteRequired => "Enter a note.", "请填写备注";
        ActionError::OrdersInShop => "change this order in the shop's own system", "请在商城后台修改此订单";
        ActionError::UnknownOrder(id) => "Overdue has no record of order {id}", "Overdue 没有订单 {id} 的记录";
        ActionError::PastDeadline => "the order's deadline has passed", "订单已过支付截止时间";
        ActionError::OnHold =>
            "the order was overdue before Overdue took over, and is on hold; change it in the shop, or close all \
             such orders with `overdue order close-old`",
            "订单在 Overdue 接管前已超时，请在商城后台处理，或用 `overdue order close-old` 关闭所有此类订单";
        ActionError::CloseBegun =>
            "the order is already being closed, so nothing was changed",
            "订单已在关闭过程中，本次未做任何更改";
        ActionError::NotSynced =>
            "the order could not be read from the shop, so nothing was changed; try again in a moment",
            "暂未能从商城读取该订单，本次未做任何更改，请稍后重试";
        ActionError::DryRun => "{WATCHING}", "试运行期间 Overdue 不会修改订单";
        ActionError::OlderProcesses(names) =>
            "processes of an earlier release would ignore the change; upgrade or stop them first: {names}",
            "旧版本的进程会忽略此更改，请先升级或停止这些进程：{names}",
            names = names.join(", ");
        ActionError::PaymentUnknown =>
            "the gateway could not be queried; try again in a few seconds",
            "暂未从支付网关查到结果，请几秒后重试";
        ActionError::InvalidExtension(max) => "extend by 1 to {max} minutes", "延长时长须为 1 至 {max} 分钟";
        ActionError::DeadlineTooFar => "the new deadline is too far away", "新的支付截止时间过于遥远";
        ActionError::DeadlineNotLater => "the deadline is already that late or later", "支付截止时间已不早于所选时间";
        ActionError::DuplicateRows =>
            "the order or its stock is listed twice, so nothing was changed; contact your administrator",
            "订单或其库存有重复记录，未做任何更改，请联系管理员";
        ActionError::NoWaitingEntry(number) =>
            "no open problem has the number {number}",
            "{number} 不存在或已处理";
        ActionError::NotRetryable(number) =>
            "no refund {number} needs attention and can be retried",
            "{number} 不是可以重试的退款";
        ActionError::NoWaitingPayment => "this payment does not need a decision", "这笔付款目前无需处理";
        ActionError::EntryChanged =>
            "the situation has changed, so nothing was done; read the new advice, and decide again",
            "情况已有变化，本次未做任何更改，请阅读新的处理建议后再决定";
        ActionError::AlreadyDecided =>
            "this has been dealt with already, so nothing was changed",
            "此问题已经处理过，本次未做任何更改";
        ActionError::OrderRequired =>
            "no single order was found; enter the ID or the number of one order",
            "未找到唯一的订单，请输入一个订单的 ID 或订单号";
        ActionError::InvalidAmount =>
            "enter an amount above zero and not above that of the payment",
            "请输入大于零且不超过付款金额的金额";
        ActionError::NotRefundable =>
            "Overdue cannot refund this payment; refund it at the gateway, then mark it as resolved",
            "Overdue 无法退还这笔付款，请在支付网关退款，然后标记为已处理";
        ActionError::NothingSelected => "No messages are selected.", "未选择异常消息";
        ActionError::NothingToUndo => "no such action", "找不到要撤销的操作";
        ActionError::NoBroker =>
            "RabbitMQ is not configured for this process (OVERDUE_AMQP_URL).",
            "本进程未配置 RabbitMQ（OVERDUE_AMQP_URL）";
        ActionError::PartlyRequeued(count) =>
            "{count} requeued; the others stay parked",
            "已重新投递 {count} 条，其余仍待处理";
        ActionError::PartlyChecked(count) => "{count} checked before an error", "处理 {count} 条后出错";
        ActionError::AlreadyPaused => "closing is already paused", "自动关单已处于暂停状态";
        ActionError::NotPaused => "closing is not paused", "自动关单并未暂停";
        ActionError::PauseInDryRun =>
            "Overdue closes no orders during a dry run; pause the shop's own job instead",
            "试运行期间 Overdue 不会关闭订单，请暂停商城自己的关单任务";
        ActionError::PauseUnsupported =>
            "a process of an earlier release would keep closing orders; have it upgraded or stopped first",
            "有旧版本的进程在运行，它会继续关单；请先联系管理员升级或停止该进程";
        ActionError::ResumeBlocked =>
            "an order is locked or the database is busy, so the pause may continue; try again",
            "有订单被锁定或数据库繁忙，自动关单可能尚未恢复，请重试";
        ActionError::AlreadyStopped => "the endpoint is already stopped", "该端点已处于停用状态";
        ActionError::NotStopped => "the endpoint is not stopped", "该端点并未停用";
        ActionError::ProcessNotSilent =>
            "no such process, or it still sends heartbeats",
            "该进程不存在，或仍在发送心跳";
        ActionError::TimerNotArmed => "no armed timer has this name", "该定时器不存在、已触发或已取消";
        ActionError::CheckTimedOut(name) =>
            "not finished in time; run `overdue {name}` in a shell",
            "未能按时完成，请在命令行运行 `overdue {name}`";
        ActionError::ShuttingDown => "the process is shutting down", "进程正在退出";
        ActionError::Unexpected =>
            "an error occurred; check if the action took effect before you repeat it",
            "发生错误，请先核实操作是否已生效，再决定是否重试";
    }

    status(status: &str) -> &str {
        "pending" => status, "待支付";
        "paid" => status, "已支付";
        "cancelled" => status, "已取消";
        "closed" => status, "已关闭";
        "unclassified" => status, "未分类";
        _ => status, status;
    }
}
