//! The sentence with which an order's page begins, and which support can read to the customer.

use order::Money;

use crate::locale::Locale;
use crate::order_state::current_order::{CurrentOrder, Standing};
use crate::order_state::payment::{Fate, OrderPayment, Surplus};
use crate::order_state::situation::{Delay, Phase, Situation};
use crate::order_state::state::OrderState;
use crate::texts;

impl OrderState {
    /// Returns the state as one sentence.
    #[must_use]
    pub fn headline(&self, locale: &Locale) -> String {
        match &self.situation {
            Situation::Payment(payment) => {
                let paid = paid(payment, locale);
                let fate = fate(payment, &self.order, locale);
                Texts::of(locale.language).payment_sentence(paid, fate)
            }
            Situation::Overdue(delay) => overdue(*delay, &self.order, locale),
            Situation::Order(phase) => without_payment(*phase, &self.order, locale),
        }
    }

    /// Returns a warning if the headline rests on a copy that may be outdated.
    #[must_use]
    pub fn caveat(&self, locale: &Locale) -> Option<String> {
        let at = locale.time(self.stale.as_ref()?.as_of?);

        Some(Texts::of(locale.language).outdated_copy(at))
    }
}

/// Returns the first clause, such as "Paid 19.99 CNY at Alipay at 15:01".
fn paid(payment: &OrderPayment, locale: &Locale) -> String {
    let texts = Texts::of(locale.language);
    let gateway = locale.gateway(&payment.gateway);
    let amount = payment
        .amount
        .as_ref()
        .map_or_else(String::new, |amount| format!(" {}", amount.readable()));
    let at = at(payment.paid_at, locale);

    let circumstance = match payment.surplus {
        // A late payment may have been made in time, and reported late.
        Some(Surplus::Late) => texts.late(),
        Some(Surplus::SecondPayment) => texts.second_payment(),
        None if payment.went_back && payment.refunded.is_none() => texts.went_back(),
        None if payment.is_joint => texts.joint(),
        None => "",
    };

    texts.paid(amount, gateway, at, circumstance)
}

/// Returns the rest of the sentence about a payment.
fn fate(payment: &OrderPayment, order: &CurrentOrder, locale: &Locale) -> String {
    let texts = Texts::of(locale.language);
    let status = status(order, locale);
    let due = order
        .amount
        .as_ref()
        .filter(|due| !payment.is_joint && payment.amount.as_ref() != Some(due));
    let refunded_at = at(payment.refunded_at, locale);

    let outcome = match payment.fate {
        Fate::Recording => return texts.recording().to_owned(),
        Fate::NotRecorded => return texts.not_recorded().to_owned(),
        Fate::WithoutOrder => return texts.without_order().to_owned(),
        Fate::WrongAmount => {
            return match due.map(Money::readable) {
                Some(due) => texts.amount_due(due),
                None => texts.other_amount_due().to_owned(),
            };
        }
        Fate::Paid => match payment.refunded.as_ref().map(Money::readable) {
            Some(part) => texts.partly_refunded(part),
            None => return texts.and_order(status),
        },
        Fate::Accepted => texts.accepted().to_owned(),
        Fate::Deciding => texts.deciding().to_owned(),
        Fate::UnderReview => texts.under_review().to_owned(),
        Fate::Unapplied => texts.unapplied().to_owned(),
        Fate::Refunding => texts.refunding().to_owned(),
        Fate::Refunded => texts.refunded(refunded_at),
        Fate::RefundFailed => texts.refund_failed().to_owned(),
        Fate::RefundedByShop => texts.refunded_by_shop().to_owned(),
        Fate::Kept => texts.kept().to_owned(),
        Fate::Resolved => texts.resolved().to_owned(),
        Fate::LeftToShop => texts.left_to_shop().to_owned(),
    };

    texts.outcome_and_order(outcome, status)
}

fn overdue(delay: Delay, order: &CurrentOrder, locale: &Locale) -> String {
    let texts = Texts::of(locale.language);
    let at = at(order.deadline, locale);

    texts.overdue(at, texts.delay(delay))
}

fn without_payment(phase: Phase, order: &CurrentOrder, locale: &Locale) -> String {
    let texts = Texts::of(locale.language);
    if matches!(phase, Phase::NotFound) {
        return texts.not_found().to_owned();
    }

    let status = status(order, locale);
    let detail = texts.phase(phase);

    texts.order_sentence(status, detail)
}

/// Returns the words that follow "the order".
fn status(order: &CurrentOrder, locale: &Locale) -> String {
    let closed_at = at(order.closed_at, locale);
    let until = order.deadline.filter(|_| !order.is_overdue).map(|at| locale.time(at));

    Texts::of(locale.language).status((order.standing, until), order.is_paused, closed_at)
}

/// Returns " at 15:01", or nothing for an unknown time.
fn at(time: Option<time::OffsetDateTime>, locale: &Locale) -> String {
    let time = time.map(|time| locale.time(time));
    time.map_or_else(String::new, |time| Texts::of(locale.language).at(time))
}

texts! {
    payment_sentence(paid, fate): "{paid}{fate}.", "{paid}{fate}。";
    outdated_copy(at):
        "The order cannot be read from the shop now. Its status is as of {at}, and may have changed since.",
        "目前无法从商城读取该订单。此处是 {at} 时的订单状态，之后可能已有变化。";
    late: ", but it arrived after the order had ended", "，但到账时订单已结束";
    second_payment: ", in addition to another payment", "，属于重复付款";
    went_back: ", with a refund made outside Overdue", "，之后有并非由 Overdue 发起的退款";
    joint: " for several orders together", "（多笔订单合并支付）";
    paid(amount, gateway, at, circumstance):
        "Paid{amount} at {gateway}{at}{circumstance}",
        "顾客已{at}通过{gateway}付款{amount}{circumstance}";
    recording: ", but the shop has not recorded it yet", "，商城尚未入账";
    not_recorded: ", but the shop has not recorded it", "，但商城没有入账";
    without_order: ", but no order matches it", "，但找不到对应的订单";
    amount_due(due): ", but {due} was due", "，但应付金额为 {due}";
    other_amount_due: ", but another amount was due", "，但与应付金额不符";
    partly_refunded(part): "{part} of it was refunded", "其中 {part} 已退款";
    and_order(status): ", and the order {status}", "，订单{status}";
    accepted: "it was accepted but is not recorded yet", "该款项已接受，尚未入账";
    deciding: "the payment is still being checked", "该款项正在核对";
    under_review: "the payment needs attention", "该款项待处理";
    unapplied: "it is not known to be recorded", "无法确认该款项已入账";
    refunding: "it is being refunded", "该款项正在退款";
    refunded(refunded_at): "it was refunded{refunded_at}", "该款项已{refunded_at}退回";
    refund_failed: "its refund has not gone through", "退款未成功";
    refunded_by_shop: "the shop has refunded it", "商城已自行退款";
    kept: "the payment was accepted", "该款项已接受";
    resolved: "an operator has marked the problem as resolved", "该款项已由人工标记为已处理";
    left_to_shop: "any refund is up to the shop", "是否退款由商城处理";
    outcome_and_order(outcome, status): "; {outcome}, and the order {status}", "；{outcome}，订单{status}";
    overdue(at, cause):
        "The time to pay ended{at} and no payment is known, but the order is still pending{cause}.",
        "支付时限已{at}截止，暂无付款记录；{cause}。";
    not_found: "No order has this ID.", "没有此 ID 的订单。";
    order_sentence(status, detail): "The order {status}{detail}.", "订单{status}{detail}。";
    at(time): " at {time}", "于 {time} ";

    delay(delay: Delay) -> &'static str {
        Delay::DryRun => " because the shop has not closed it", "商城尚未关闭订单";
        Delay::Held => " because it predates automatic closing", "订单早于自动关单启用时间，因此仍未关闭";
        Delay::Paused => " because closing is paused", "自动关单已暂停，因此订单仍未关闭";
        Delay::Parked => " because an error has stopped its processing", "订单处理出错，因此仍未关闭";
        Delay::NoWorker => " because automatic closing is interrupted", "自动关单已中断，因此订单仍未关闭";
        Delay::GatewayDown => " because calls to its gateway are failing", "支付网关调用失败，因此订单仍未关闭";
        Delay::Hook => " because the shop has not confirmed the close", "商城尚未确认关单，因此订单仍未关闭";
        Delay::Postponed => " because the shop has asked to wait", "商城要求暂缓关单，因此订单仍未关闭";
        Delay::Unexplained => "", "订单尚未关闭";
    }

    phase(phase: Phase) -> &'static str {
        Phase::ShopUnavailable => ", and Overdue has no record of it", "，Overdue 也没有它的记录";
        Phase::Waiting => "; no payment is known so far", "，暂无付款记录";
        Phase::PaymentBegun =>
            "; a payment was started, but is not known to be complete",
            "；顾客已发起支付，尚未确认付款成功";
        Phase::PaymentUnderWay =>
            "; a payment is authorized or under way, but not complete",
            "；有一笔付款已授权或正在处理，尚未到账";
        Phase::PaymentFound => ", although its gateway has reported a payment", "，但支付网关显示已有付款";
        Phase::MarkedPaid | Phase::Unclassified | Phase::NotFound => "", "";
        Phase::EndedUnpaid => "; its gateway reported it as unpaid", "，经支付网关确认未付款";
        Phase::Ended | Phase::Deleted => "; no payment is known", "，暂无付款记录";
        Phase::EndedAfterPayment => ", but had been marked as paid before", "，但此前曾标记为已支付";
        Phase::NeedsReview => ", but needs attention", "，但待处理";
        Phase::ReusedId =>
            "; the records below may belong to an earlier order with the same ID",
            "；以下记录可能属于此前使用同一 ID 的订单";
    }

    status(state: (Standing, Option<String>), is_paused: bool, closed_at) {
        _ if is_paused => "stays pending while closing is paused", "在自动关单暂停期间保持待支付";
        (Standing::Pending, Some(until)) => "can be paid until {until}", "可在 {until} 前支付";
        (Standing::Pending, None) => "is still pending", "仍为待支付";
        (Standing::Paid, _) => "is marked as paid", "已标记为已支付";
        (Standing::Closed, _) => "was closed{closed_at}", "已{closed_at}关闭";
        (Standing::Cancelled, _) => "was cancelled", "已取消";
        (Standing::Unclassified, _) =>
            "has a status other than pending, paid or cancelled",
            "处于待支付、已支付、已取消以外的状态";
        (Standing::Deleted, _) => "no longer exists in the shop", "在商城中已不存在";
        (Standing::Missing, _) => "does not exist", "不存在";
        (Standing::Unknown, _) => "cannot be read from the shop now", "目前无法从商城读取";
    }
}
