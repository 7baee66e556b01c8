//! The advice on a problem. `entry_advice` has that on entries.

use store::orders::order_location::OrderLocation;
use store::reconciliation::UnknownPayment;

use super::entry_advice::entry_advice;
use super::item::{AttentionItem, AttentionSubject};
use super::refund_text::remedy;
use crate::{Language, Locale, texts};

impl AttentionItem {
    /// Returns what to do. Of Overdue's actions, it recommends only those in [`Self::actions`].
    #[must_use]
    pub fn advice(&self, locale: &Locale) -> String {
        let language = locale.language;
        let texts = Texts::of(language);
        let gateway = self.gateway(locale);

        let sentences = match &self.subject {
            AttentionSubject::Entry(_) if self.deployment.is_watching => vec![texts.entry_in_dry_run(gateway)],
            AttentionSubject::Entry(entry) => entry_advice(self, entry, locale),
            AttentionSubject::StuckRefund(refund) => vec![remedy(refund, locale), texts.keeps_trying().to_owned()],
            AttentionSubject::UnknownPayment(payment) => self.unknown_payment_advice(payment, locale),
            AttentionSubject::MissedPayment(payment) if payment.has_order_ended => {
                vec![texts.missed_of_ended_order(gateway)]
            }
            AttentionSubject::MissedPayment(_) => vec![texts.missed_of_waiting_order().to_owned()],
            AttentionSubject::ParkedMessages(group, advice) => {
                let first = texts.pass_on().to_owned();
                [first]
                    .into_iter()
                    .chain(advice.for_code(&group.reason, language))
                    .collect()
            }
            AttentionSubject::OldOrders { is_zone_in_doubt, .. } => {
                vec![self.old_orders_advice(*is_zone_in_doubt, language)]
            }
        };
        language.join_sentences(&sentences)
    }

    fn unknown_payment_advice(&self, payment: &UnknownPayment, locale: &Locale) -> Vec<String> {
        let texts = Texts::of(locale.language);
        let gateway = self.gateway(locale);
        let day = payment.day;

        let assign = if self.deployment.is_watching {
            texts.assign_when_live().to_owned()
        } else {
            texts.assign().to_owned()
        };

        vec![texts.look_up(gateway), assign, texts.dismiss(day)]
    }

    fn old_orders_advice(&self, is_zone_in_doubt: bool, language: Language) -> String {
        let texts = Texts::of(language);

        match self.deployment.location {
            _ if is_zone_in_doubt => texts.zone_in_doubt().to_owned(),
            OrderLocation::Database => texts.old_own_orders().to_owned(),
            _ => texts.old_shop_orders().to_owned(),
        }
    }
}

texts! {
    entry_in_dry_run(gateway):
        "Overdue changes nothing during the dry run. Settle this in the shop or at {gateway}, or decide after going \
         live.",
        "试运行期间 Overdue 不做任何更改。请在商城或{gateway}处理，或正式上线后再决定。";
    keeps_trying:
        "Overdue keeps trying, so do not pay the customer in another way yet.",
        "Overdue 会继续尝试，请暂勿通过其他方式退款。";
    missed_of_ended_order(gateway):
        "Unless the customer was compensated already, restore the order in the shop or refund the payment at \
         {gateway}. Overdue changes nothing during the dry run.",
        "如果尚未补偿顾客，请在商城恢复订单，或在{gateway}退款。试运行期间 Overdue 不做任何更改。";
    missed_of_waiting_order:
        "Mark the order as paid in the shop. Overdue changes nothing during the dry run.",
        "请在商城中将订单标记为已支付。试运行期间 Overdue 不做任何更改。";
    pass_on: "Pass this to your administrator.", "请转给管理员处理。";
    assign_when_live:
        "If it belongs to an order of this shop, assign it after going live.",
        "如果属于本商城的订单，请在正式上线后关联。";
    assign:
        "If it belongs to an order of this shop, assign it; you can then accept or refund it.",
        "如果属于本商城的订单，请关联到该订单，之后即可接受或退款。";
    look_up(gateway): "Look up the payment at {gateway}.", "请在{gateway}查看这笔付款。";
    dismiss(day):
        "If the remaining unknown payments of {day} are not this shop's, dismiss them.",
        "如果 {day} 剩余的未知付款都不属于本商城，请忽略它们。";
    zone_in_doubt:
        "Do not close anything yet: if the shop's time zone is set wrongly, recent orders look old. Place a test \
         order, then have your administrator run the command below.",
        "请暂勿关闭：如果商城的时区设置有误，新订单会被当成旧订单。请先下一个测试订单，再请管理员运行下面的命令。";
    old_own_orders:
        "Cancel any that must not be closed. Then have your administrator run the first command below if their stock \
         is reserved in Overdue, and otherwise the second.",
        "请先取消不应关闭的订单，再请管理员运行下面的命令：库存已在 Overdue 中预占则用第一条，否则用第二条。";
    old_shop_orders:
        "Settle any that must not be closed in the shop. Then have your administrator close the rest with the \
         command below.",
        "请先在商城中处理不应关闭的订单，再请管理员用下面的命令关闭其余订单。";
}
