//! The causes by which the list is grouped.

use store::money::OperatorReason as Reason;

use super::item::{AttentionItem, AttentionSubject};
use crate::{Language, texts};

impl AttentionItem {
    /// Returns the code of the cause, and its name in a few words.
    #[must_use]
    pub fn cause(&self, language: Language) -> (&str, &'static str) {
        let texts = Texts::of(language);

        match &self.subject {
            AttentionSubject::Entry(entry) => (&entry.record.cause, texts.reason(entry.record.operator_reason())),
            AttentionSubject::StuckRefund(_) => ("stuck_refund", texts.stuck_refund()),
            AttentionSubject::UnknownPayment(_) => ("unknown_payment", texts.unknown_payment()),
            AttentionSubject::MissedPayment(_) => ("missed_payment", texts.missed_payment()),
            AttentionSubject::ParkedMessages(..) => ("parked_messages", texts.parked_messages()),
            AttentionSubject::OldOrders { .. } => ("old_orders", texts.old_orders()),
        }
    }
}

/// Returns the name of the cause with this stored code.
#[must_use]
pub fn cause_name(code: &str, language: Language) -> &'static str {
    Texts::of(language).reason(code.parse().ok())
}

texts! {
    stuck_refund: "Refund delayed", "退款迟迟未完成";
    unknown_payment: "Unknown payment in a statement", "账单中的未知付款";
    missed_payment: "Payment missed in the dry run", "试运行期间的漏单";
    parked_messages: "Parked messages", "异常消息";
    old_orders: "Old orders", "旧订单";

    reason(reason: Option<Reason>) -> &'static str {
        Some(Reason::SharedTransaction) => "Transaction used twice", "交易号重复";
        Some(Reason::RefundedAtGateway) => "Refunded outside Overdue", "已在支付网关另行退款";
        Some(Reason::InvalidReport) => "Unusable payment report", "支付结果无效";
        Some(Reason::WrongAmount) => "Wrong amount", "金额不符";
        Some(Reason::UnknownOrder) => "Order not found", "找不到订单";
        Some(Reason::MissedByShop) => "Not recorded by the shop", "商城未入账";
        Some(Reason::UnclassifiedOrder) => "Unclassified order", "订单状态未分类";
        Some(Reason::OlderThanOrder) => "Payment older than its order", "付款早于下单";
        Some(Reason::PaidAfterClose) => "Marked as paid after its end", "订单结束后被标记为已支付";
        Some(Reason::JointPayment) => "Joint payment does not fit", "合并付款与订单不符";
        Some(Reason::UnclearSurplus) => "Paid more than once", "重复付款";
        Some(Reason::BeforeStart) => "Paid before Overdue took over", "接管前的付款";
        Some(Reason::OtherPayment) => "May have another payment", "可能另有付款";
        Some(Reason::CancelledByShop) => "Paid, but cancelled by the shop", "已付款但被商城取消";
        Some(Reason::Undecided) => "Processing failed", "处理失败";
        Some(Reason::RefundFailed) => "Refund failed", "退款失败";
        Some(Reason::RefundReversed) => "Refund reversed", "退款被退回";
        Some(Reason::PaidAfterRefund) => "Marked as paid despite a refund", "退款后被标记为已支付";
        Some(Reason::AuthorizationCancelled) => "Authorization cancelled", "预授权已撤销";
        Some(Reason::KeptPaymentChanged) => "Other payment has changed", "另一笔付款有变化";
        Some(Reason::SurplusUnverified) => "Refund on hold", "退款已暂停";
        Some(Reason::SurplusNow) => "Payment not needed", "多余的付款";
        Some(Reason::CancelledAgain) => "Cancelled twice", "订单再次被取消";
        Some(Reason::FoundInStatement) => "Payment found in a statement", "对账发现的付款";
        Some(Reason::AssignedByOperator) => "Assigned payment", "人工关联的付款";
        Some(Reason::JointInStatement) => "Joint payment in a statement", "对账发现的合并付款";
        Some(Reason::PaymentMissing) => "Payment missing at the gateway", "支付网关查不到付款";
        Some(Reason::RefundMissing) => "Refund missing at the gateway", "支付网关查不到退款";
        Some(Reason::OldOrder) => "Payment of an old order", "旧订单的付款";
        Some(Reason::OnlyPayment) => "Only payment of a paid order", "已支付订单的唯一付款";
        Some(Reason::ResolvedButWaiting) => "Resolved, but still pending", "已处理但订单仍待支付";
        Some(Reason::HookCloseFailed) => "Close by the hook unconfirmed", "钩子关单未确认";
        Some(Reason::HookPayFailed) => "Payment by the hook unconfirmed", "钩子入账未确认";
        None => "Other payment problem", "其他付款问题";
    }
}
