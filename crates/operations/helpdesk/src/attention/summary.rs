//! The sentence that describes a problem.

use store::money::{OperatorReason as Reason, RecordStatus};
use support::plural::plural;

use super::actions::is_fully_refunded;
use super::item::{AttentionItem, AttentionSubject};
use super::list::AttentionCount;
use super::refund_text::refund_error;
use crate::attention::records::OpenRecord;
use crate::{Language, Locale, texts};

/// Values that the sentences about money contain.
#[derive(Clone, Copy)]
struct Terms<'a> {
    texts: Texts,
    gateway: &'a str,
    amount: &'a str,
}

impl AttentionItem {
    /// Returns what has happened. The sentence does not depend on the current time.
    #[must_use]
    pub fn summary(&self, locale: &Locale) -> String {
        let language = locale.language;
        let texts = Texts::of(language);
        let gateway = &self.gateway(locale);
        let amount = &self.amount_text(language);
        let terms = Terms { texts, gateway, amount };

        let clause = match &self.subject {
            AttentionSubject::Entry(entry) => entry_clause(entry, terms),
            AttentionSubject::StuckRefund(refund) => texts.stuck_refund(&refund.status, gateway, amount),
            AttentionSubject::UnknownPayment(_) => texts.unknown_payment(gateway, amount),
            AttentionSubject::MissedPayment(payment) if payment.has_order_ended => paid(texts.but_order_ended(), terms),
            AttentionSubject::MissedPayment(_) => paid(texts.complication(Some(Reason::MissedByShop)), terms),
            AttentionSubject::ParkedMessages(group, _) => texts.parked_messages(AttentionCount::of(group.messages)),
            AttentionSubject::OldOrders { count, .. } => texts.old_orders(AttentionCount::of(*count)),
        };

        let refund = self.record().filter(|record| !record.is_held());
        match refund.and_then(|refund| refund_error(refund, locale)) {
            Some(error) => texts.with_error(clause, error),
            None => texts.sentence(clause),
        }
    }

    /// Returns the amount for a sentence.
    pub(super) fn amount_text(&self, language: Language) -> String {
        match self.amount() {
            Some(amount) => amount.readable(),
            None => Texts::of(language).unknown_amount().to_owned(),
        }
    }
}

fn entry_clause(entry: &OpenRecord, terms: Terms<'_>) -> String {
    let Terms { texts, gateway, amount } = terms;
    let record = &entry.record;

    match record.operator_reason() {
        Some(Reason::RefundFailed) => texts.refund_failed(amount, gateway),
        Some(Reason::RefundReversed) => texts.refund_reversed(amount, gateway),
        Some(Reason::RefundMissing) => texts.refund_missing(amount, gateway),
        Some(Reason::PaymentMissing) => texts.payment_missing(amount, gateway),
        Some(Reason::AuthorizationCancelled) => texts.authorization_cancelled(gateway),
        Some(Reason::PaidAfterClose) if record.is_held() => texts.refund_held(amount),
        Some(Reason::PaidAfterClose) => texts.paid_after_close().to_owned(),
        Some(Reason::PaidAfterRefund) => texts.paid_after_refund(gateway),
        Some(Reason::CancelledAgain) => texts.cancelled_again().to_owned(),
        Some(Reason::HookCloseFailed) => texts.hook_close_failed().to_owned(),
        Some(Reason::HookPayFailed) => texts.hook_pay_failed().to_owned(),
        Some(Reason::RefundedAtGateway) if is_fully_refunded(record) => texts.fully_refunded(gateway),
        Some(Reason::RefundedAtGateway) => texts.partly_refunded(gateway, amount),
        reason => payment_clause(entry, reason, terms),
    }
}

fn payment_clause(OpenRecord { record, facts }: &OpenRecord, reason: Option<Reason>, terms: Terms<'_>) -> String {
    let Terms { texts, gateway, amount } = terms;
    let complication = texts.complication(reason);

    if record.went_back() {
        return texts.paid_with_refund(gateway, amount, complication);
    }

    match facts.expected() {
        Some(expected) if reason == Some(Reason::WrongAmount) && Some(&expected) != record.amount().as_ref() => {
            let expected = expected.readable();
            paid(&texts.but_other_amount_due(expected), terms)
        }
        _ => paid(complication, terms),
    }
}

fn paid(complication: &str, Terms { texts, gateway, amount }: Terms<'_>) -> String {
    texts.paid(amount, gateway, complication)
}

texts! {
    unknown_payment(gateway, amount):
        "The statement of {gateway} lists a payment of {amount}, for which no order was found",
        "{gateway}账单中有一笔 {amount} 的付款，未找到对应的订单";
    but_order_ended: "but the order has ended, and no refund is known", "但订单已结束，且没有退款记录";
    parked_messages(count):
        "{count} {subject} could not be processed, and will not be retried automatically",
        "{count} 条消息无法处理，不会自动重试",
        subject = plural(&count, "message", "messages");
    old_orders(count):
        "{count} {subject} overdue before Overdue took over, and will not be closed automatically",
        "{count} 个订单在 Overdue 接管前已经超时，不会自动关闭",
        subject = plural(&count, "order was", "orders were");
    with_error(clause, error): "{clause}: {error}.", "{clause}：{error}。";
    sentence(clause): "{clause}.", "{clause}。";
    unknown_amount: "an unknown amount", "未知金额";
    refund_failed(amount, gateway): "The refund of {amount} at {gateway} has failed", "通过{gateway}退款 {amount} 失败";
    refund_reversed(amount, gateway):
        "The refund of {amount} was reported as successful by {gateway}, and later as failed",
        "{gateway}曾报告 {amount} 退款成功，之后又报告退款失败";
    refund_missing(amount, gateway):
        "A refund of {amount} is on record, but was not found at {gateway}",
        "记录中有一笔 {amount} 的退款，但在{gateway}查不到";
    payment_missing(amount, gateway):
        "The order of {amount} was marked as paid, but {gateway} reported no payment for it",
        "订单（{amount}）被标记为已支付，但在{gateway}查不到付款";
    authorization_cancelled(gateway):
        "The customer's authorization at {gateway} was cancelled when its trade closed, so nothing was charged",
        "顾客在{gateway}的预授权已随关单撤销，没有扣款";
    refund_held(amount):
        "The refund of {amount} is on hold, because the shop has marked the order as paid",
        "商城已将订单标记为已支付，因此 {amount} 的退款已暂停";
    paid_after_close: "The shop marked the order as paid after it had ended", "订单结束后，商城又将它标记为已支付";
    paid_after_refund(gateway):
        "The shop has marked the order as paid, although its payment at {gateway} has a refund",
        "商城将订单标记为已支付，但它在{gateway}的付款已发起退款";
    cancelled_again:
        "The shop had marked the ended order as paid, and has now cancelled it",
        "商城曾将已结束的订单标记为已支付，现在又取消了它";
    hook_close_failed:
        "A call of the shop's hook to cancel the order failed or was not confirmed, so its changes may be incomplete \
         or repeated",
        "调用商城钩子取消订单时出错或未得到确认，相关变更可能不完整或被重复执行";
    hook_pay_failed:
        "A call of the shop's hook to record the payment failed or was not confirmed, so its changes may be incomplete \
         or repeated",
        "调用商城钩子入账时出错或未得到确认，相关变更可能不完整或被重复执行";
    fully_refunded(gateway):
        "The whole payment was refunded at {gateway}, but not by Overdue",
        "这笔付款已在{gateway}全额退款，但不是由 Overdue 发起的";
    partly_refunded(gateway, amount):
        "The payment has a refund at {gateway} that Overdue did not request; at most {amount} is left",
        "这笔付款在{gateway}有一笔并非由 Overdue 发起的退款，最多还剩 {amount}";
    paid_with_refund(gateway, amount, complication):
        "The customer paid at {gateway} (at most {amount} is left after a refund), {complication}",
        "顾客已通过{gateway}付款（退款后最多还剩 {amount}），{complication}";
    but_other_amount_due(expected): "but {expected} was due", "但应付金额是 {expected}";
    paid(amount, gateway, complication):
        "The customer paid {amount} at {gateway}, {complication}",
        "顾客已通过{gateway}支付 {amount}，{complication}";

    /// Returns the end of a sentence that begins with the payment.
    complication(reason: Option<Reason>) -> &'static str {
        Some(Reason::SharedTransaction) =>
            "but the same transaction is on record for another trade",
            "但同一交易号已记在另一笔交易上";
        Some(Reason::InvalidReport) =>
            "according to a report that is incomplete, disputed or for another account",
            "但支付结果不完整、存在争议或属于其他商户账户";
        Some(Reason::WrongAmount) => "which was not the amount due", "与当时的应付金额不符";
        Some(Reason::UnknownOrder) => "but the order was not found", "但未找到对应的订单";
        Some(Reason::MissedByShop) => "but the shop has not recorded it", "但商城没有入账";
        Some(Reason::UnclassifiedOrder) =>
            "but the shop shows the order as neither pending, paid nor cancelled",
            "但订单在商城中既非待支付、已支付，也非已取消";
        Some(Reason::OlderThanOrder) =>
            "but the payment is older than the order or than Overdue's records",
            "但付款时间早于下单时间或 Overdue 保留的记录";
        Some(Reason::JointPayment | Reason::JointInStatement) =>
            "but the payment is for several orders, and does not match all of them",
            "但这是多个订单的合并付款，与这些订单不完全相符";
        Some(Reason::UnclearSurplus) =>
            "but the order has several payments, and it is unclear which one the shop has recorded",
            "但订单有多笔付款，无法确定商城入账的是哪一笔";
        Some(Reason::BeforeStart) =>
            "before Overdue took over, and the order does not seem to need the payment",
            "付款发生在 Overdue 接管之前，且订单似乎不需要这笔付款";
        Some(Reason::OtherPayment) =>
            "but the order may have been paid in another way too",
            "但订单可能还通过其他方式支付过";
        Some(Reason::CancelledByShop) => "but the shop has cancelled the order", "但商城已取消订单";
        Some(Reason::Undecided) => "but the order could not be read or changed in time", "但未能及时读取或更新订单";
        Some(Reason::KeptPaymentChanged) =>
            "and the order's other payment has since been refunded, disputed or replaced",
            "而订单的另一笔付款已被退款、发生争议或被替换";
        Some(Reason::SurplusUnverified) =>
            "and its refund is on hold, because Overdue could not check whether the order needs the payment",
            "因无法核实订单是否需要这笔付款，退款已暂停";
        Some(Reason::SurplusNow) => "which the order no longer needs", "但订单已不再需要这笔付款";
        Some(Reason::FoundInStatement) =>
            "but the reconciliation found the order cancelled, unpaid or paid twice",
            "但对账时发现订单已取消、未支付或被重复支付";
        Some(Reason::AssignedByOperator) =>
            "and an operator has assigned the payment to this order",
            "这笔付款已由人工关联到此订单";
        Some(Reason::OldOrder) =>
            "before Overdue took over, and the order has been overdue since then",
            "付款发生在 Overdue 接管之前，订单自那时起一直超时未处理";
        Some(Reason::OnlyPayment) =>
            "and the order is marked as paid, with no other payment that covers it",
            "订单已标记为已支付，且没有其他足额付款";
        Some(Reason::ResolvedButWaiting) =>
            "and the payment was resolved, but the order is still pending, and does not close by itself",
            "这笔付款已由人工处理，但订单仍待支付，且不会自动关闭";
        // `entry_clause` has the other reasons, and a newer version may store further ones.
        _ => "and the payment needs attention", "这笔付款待处理";
    }

    stuck_refund(status: &RecordStatus, gateway, amount) {
        RecordStatus::Processing =>
            "The refund of {amount} was accepted by {gateway}, but is still not complete",
            "{gateway}已受理 {amount} 的退款，但至今未完成";
        _ => "The refund of {amount} has not been accepted by {gateway} yet", "{amount} 的退款尚未被{gateway}受理";
    }
}
