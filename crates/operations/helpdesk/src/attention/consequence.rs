//! The effect of an action, which an operator reads before confirming it.

use shop_types::ShopStatus;

use super::actions::{AttentionAction, has_status};
use super::entry_advice::{excess_warning, joint_warning};
use super::item::{AttentionItem, AttentionSubject};
use crate::{Locale, texts};

impl AttentionItem {
    /// Returns the effect of one of the item's actions.
    #[must_use]
    pub fn consequence(&self, action: AttentionAction, locale: &Locale) -> String {
        let mut sentences = vec![self.direct_effect(action, locale)];
        sentences.extend(excess_warning(self, action, locale));
        sentences.extend(joint_warning(self, locale.language));
        locale.language.join_sentences(&sentences)
    }

    fn direct_effect(&self, action: AttentionAction, locale: &Locale) -> String {
        let language = locale.language;
        let texts = Texts::of(language);
        let gateway = self.gateway(locale);
        let amount = self.amount_text(language);
        let order_is = |status| matches!(&self.subject, AttentionSubject::Entry(entry) if has_status(entry, status));

        match action {
            AttentionAction::Check => texts.check().to_owned(),
            AttentionAction::Accept if order_is(ShopStatus::Paid) => texts.accept_for_paid().to_owned(),
            AttentionAction::Accept if self.deployment.location.is_remote() => texts.accept_in_shop().to_owned(),
            AttentionAction::Accept => texts.accept().to_owned(),
            AttentionAction::Return if order_is(ShopStatus::Pending) => texts.return_for_pending(gateway, amount),
            AttentionAction::Return if order_is(ShopStatus::Paid) => texts.return_for_paid(gateway, amount),
            AttentionAction::Return => texts.return_for_ended(gateway, amount),
            AttentionAction::Retry => texts.retry(gateway, amount),
            AttentionAction::Resolve if order_is(ShopStatus::Pending) => texts.resolve_for_pending().to_owned(),
            AttentionAction::Resolve => texts.resolve().to_owned(),
            AttentionAction::Assign => texts.assign().to_owned(),
            AttentionAction::Dismiss => texts.dismiss().to_owned(),
        }
    }
}

texts! {
    check: "Overdue reads the order again.", "Overdue 将重新读取订单。";
    accept_for_paid:
        "The payment is accepted, and Overdue will not refund it. The order stays paid.",
        "这笔付款将被接受，Overdue 不会退款。订单保持已支付。";
    accept_in_shop:
        "The payment is accepted. If Overdue cannot mark the order as paid in the shop, the payment returns to \
         the list until you have done so.",
        "这笔付款将被接受。如果 Overdue 无法在商城中将订单标记为已支付，它会回到待处理列表，直到你完成标记。";
    accept:
        "The order becomes paid with this payment, and Overdue will not refund it.",
        "订单将凭这笔付款变为已支付，Overdue 不会退款。";
    return_for_pending(gateway, amount):
        "Overdue asks {gateway} to refund {amount} to the customer, which cannot be undone. Without another payment, \
         the order closes once its deadline has passed.",
        "Overdue 将通过{gateway}向顾客退款 {amount}，无法撤销。如果没有其他付款，订单超时后即关闭。";
    return_for_paid(gateway, amount):
        "Overdue asks {gateway} to refund {amount} to the customer, which cannot be undone. The order stays marked \
         as paid, so cancel it in the shop unless it has another payment.",
        "Overdue 将通过{gateway}向顾客退款 {amount}，无法撤销。订单仍标记为已支付；如果没有其他付款，\
         请在商城中取消订单。";
    return_for_ended(gateway, amount):
        "Overdue asks {gateway} to refund {amount} to the customer, which cannot be undone.",
        "Overdue 将通过{gateway}向顾客退款 {amount}，无法撤销。";
    retry(gateway, amount):
        "Overdue asks {gateway} again to refund {amount}. Do not confirm if you have paid the customer back in \
         another way.",
        "Overdue 将再次通过{gateway}退款 {amount}。如果已通过其他方式退给顾客，请勿确认。";
    resolve_for_pending:
        "Overdue refunds nothing. Mark the order as paid or cancel it yourself, or the problem may return.",
        "Overdue 不会退款。请自行将订单标记为已支付或取消订单，否则此问题可能再次出现。";
    resolve:
        "The problem leaves the list, and Overdue refunds nothing. This cannot be undone.",
        "此问题将从列表中移除，Overdue 不会退款。此操作无法撤销。";
    assign:
        "The payment is assigned to this order, which cannot be undone. No money moves until you decide about the \
         payment, and an unpaid order still closes at its deadline.",
        "这笔付款将关联到此订单，无法撤销。在你作出决定之前不会有资金变动，未支付的订单到期仍会关闭。";
    dismiss:
        "All unknown payments of this day leave the list, and Overdue refunds none of them.",
        "当天所有的未知付款都将从列表中移除，Overdue 不会为它们退款。";
}
