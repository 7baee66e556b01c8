//! Actions that operators can start, and their names.

use store::monitoring::ActionRow;
use strum::{EnumString, IntoStaticStr, VariantArray};

use crate::Language;
use crate::texts;

/// Action that an operator can start. Its form is posted to `/console/act/` followed by [`Action::slug`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    /// Close an order now.
    OrderClose,
    /// Extend the deadline of an order.
    OrderExtend,
    /// Publish a timeout for an order, so that a worker checks it now.
    OrderLook,
    /// Pause the closing of orders at their deadlines.
    ClosingPause,
    /// End the pause.
    ClosingResume,
    /// Publish parked messages again.
    ParkedRequeue,
    /// Drop parked messages.
    ParkedDrop,
    /// Park dropped messages again.
    ParkedRestore,
    /// Mark a refund as resolved outside Overdue.
    RefundResolve,
    /// Request a refund from the gateway again.
    RefundRetry,
    /// Accept a payment that Overdue could not credit, as the payment of its order.
    PaymentAccept,
    /// Refund a payment that Overdue could not credit.
    PaymentReturn,
    /// Compare an entry with its order now.
    PaymentCheck,
    /// Assign an unknown payment to an order.
    PaymentAssign,
    /// Dismiss the unknown payments of a day.
    PaymentDismiss,
    /// Probe a gateway or an endpoint whose circuit breaker is open.
    CircuitProbe,
    /// Stop the deliveries to an endpoint.
    EndpointStop,
    /// Resume the deliveries to an endpoint.
    EndpointResume,
    /// Remove a process that stopped sending heartbeats.
    ProcessForget,
    /// Fire a timer now.
    TimerFire,
    /// Cancel a timer.
    TimerCancel,
    /// Run `overdue doctor`.
    DoctorRun,
    /// Run `overdue audit`.
    AuditRun,
}

impl Action {
    /// Every action.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Returns the action of a row, or `None` if this version does not have it.
    #[must_use]
    pub fn of(row: &ActionRow) -> Option<Self> {
        Self::ALL
            .iter()
            .copied()
            .find(|action| action.name() == row.action.action)
    }

    /// Returns the last segment of the path to which the action's form is posted, such as `order-close`.
    #[must_use]
    pub fn slug(self) -> &'static str {
        self.into()
    }

    /// Returns the name under which the action is recorded, such as `order.close`.
    #[must_use]
    pub fn name(self) -> String {
        self.slug().replace('-', ".")
    }

    /// Returns the name for readers. It is an imperative, so that it fits a button, and an action that has failed.
    #[must_use]
    pub fn label(self, language: Language) -> &'static str {
        Texts::of(language).label(self)
    }
}

texts! {
    label(action: Action) -> &'static str {
        Action::OrderClose => "Close order", "关闭订单";
        Action::OrderExtend => "Extend deadline", "延长截止时间";
        Action::OrderLook => "Check the payment", "查单";
        Action::ClosingPause => "Pause closing", "暂停自动关单";
        Action::ClosingResume => "Resume closing", "恢复自动关单";
        Action::ParkedRequeue => "Requeue messages", "重新投递异常消息";
        Action::ParkedDrop => "Drop messages", "丢弃异常消息";
        Action::ParkedRestore => "Restore messages", "恢复异常消息";
        Action::RefundResolve => "Mark as resolved", "标记为已处理";
        Action::RefundRetry => "Retry the refund", "重试退款";
        Action::PaymentAccept => "Accept the payment", "接受付款";
        Action::PaymentReturn => "Refund to the customer", "退款给顾客";
        Action::PaymentCheck => "Reload from the shop", "重新读取商城订单";
        Action::PaymentAssign => "Assign to the order", "关联到订单";
        Action::PaymentDismiss => "Dismiss the whole day", "忽略当天全部未知付款";
        Action::CircuitProbe => "Probe connection", "探测连接";
        Action::EndpointStop => "Stop endpoint", "停用端点";
        Action::EndpointResume => "Resume endpoint", "恢复端点";
        Action::ProcessForget => "Remove process", "移除进程";
        Action::TimerFire => "Fire timer", "触发定时器";
        Action::TimerCancel => "Cancel timer", "取消定时器";
        Action::DoctorRun => "Run doctor", "运行诊断";
        Action::AuditRun => "Run audit", "运行数据校验";
    }
}
