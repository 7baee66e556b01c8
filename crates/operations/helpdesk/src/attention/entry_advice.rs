//! The advice on an entry: a first step, and then a sentence for each offered action that suits the reason.

use order::Money;
use shop_types::ShopStatus;
use store::money::OperatorReason as Reason;

use super::actions::{
    AttentionAction, ReturnBlocker, has_status, is_fully_refunded, is_undecided_payment, return_blocker,
};
use super::item::{AttentionItem, AttentionSubject};
use super::refund_text::remedy;
use crate::attention::records::OpenRecord;
use crate::{Language, Locale, texts};

pub(super) fn entry_advice(item: &AttentionItem, entry: &OpenRecord, locale: &Locale) -> Vec<String> {
    let language = locale.language;
    let texts = Texts::of(language);
    let gateway = &item.gateway(locale);
    let actions = item.actions();
    // The advice for a payment from a statement assumes nothing, so it also suits the reasons of a newer version.
    let reason = entry.record.operator_reason().unwrap_or(Reason::FoundInStatement);

    let mut sentences = Vec::from_iter(first_step(entry, reason, gateway, locale));
    for action in &actions {
        let sentence = match action {
            AttentionAction::Check if reason.awaits_shop() => Some(texts.mark_as_paid()),
            AttentionAction::Accept => when_to_accept(reason, language),
            AttentionAction::Return => when_to_return(reason, language),
            AttentionAction::Retry => Some(texts.retry()),
            AttentionAction::Resolve => when_to_resolve(reason, &actions, language),
            _ => None,
        };
        sentences.extend(sentence.map(str::to_owned));
        sentences.extend(excess_warning(item, *action, locale));
    }

    let blocker = return_blocker(entry).filter(|_| is_undecided_payment(&entry.record));
    sentences.extend(blocker.map(|blocker| match blocker {
        ReturnBlocker::PaysOrder => texts.refund_would_unpay().to_owned(),
        ReturnBlocker::OnlyAtGateway => texts.refund_at_gateway(gateway),
    }));

    sentences.extend(joint_warning(item, language).filter(|_| is_undecided_payment(&entry.record)));
    sentences
}

/// Names all orders of a joint payment, because its entry follows only one of them.
pub(super) fn joint_warning(item: &AttentionItem, language: Language) -> Option<String> {
    let texts = Texts::of(language);
    let first = item.order_label().filter(|_| !item.joint_labels.is_empty())?;
    let others = item.joint_labels.join(texts.comma());

    Some(texts.joint_payment(first, others))
}

/// Names the part of an overpayment that accepting it leaves with the shop.
pub(super) fn excess_warning(item: &AttentionItem, action: AttentionAction, locale: &Locale) -> Option<String> {
    let (AttentionSubject::Entry(entry), AttentionAction::Accept) = (&item.subject, action) else {
        return None;
    };
    let (paid, due) = entry.record.amount().zip(entry.facts.expected())?;
    let is_comparable = entry.record.operator_reason() == Some(Reason::WrongAmount)
        && !entry.record.went_back()
        && item.joint_labels.is_empty()
        && paid.currency == due.currency;

    let minor = paid
        .minor
        .checked_sub(due.minor)
        .filter(|minor| is_comparable && *minor > 0)?;
    Some(Texts::of(locale.language).excess(Money { minor, ..paid }.readable(), item.gateway(locale)))
}

fn first_step(entry: &OpenRecord, reason: Reason, gateway: &str, locale: &Locale) -> Option<String> {
    let texts = Texts::of(locale.language);
    let has_ended = has_status(entry, ShopStatus::Closed) || has_status(entry, ShopStatus::Cancelled);

    Some(match reason {
        Reason::RefundFailed => remedy(&entry.record, locale),
        Reason::RefundedAtGateway if is_fully_refunded(&entry.record) => texts.ensure_cancelled().to_owned(),
        Reason::SharedTransaction
        | Reason::RefundedAtGateway
        | Reason::JointInStatement
        | Reason::RefundReversed
        | Reason::RefundMissing
        | Reason::InvalidReport
        | Reason::UnknownOrder
        | Reason::OlderThanOrder => texts.step_at_gateway(reason, gateway),
        Reason::WrongAmount if !has_ended => texts.do_not_ship().to_owned(),
        // An operator may have returned the payment of an order that never ended.
        Reason::PaidAfterClose if entry.record.is_held() && !has_ended => texts.look_at_history().to_owned(),
        Reason::PaidAfterClose => texts.take_stock_again().to_owned(),
        Reason::JointPayment => texts.look_up_orders().to_owned(),
        Reason::UnclearSurplus | Reason::OtherPayment => texts.look_up_recorded().to_owned(),
        Reason::Undecided => texts.fix_error().to_owned(),
        Reason::AuthorizationCancelled => texts.tell_customer().to_owned(),
        Reason::PaidAfterRefund | Reason::PaymentMissing => texts.hold_shipment().to_owned(),
        Reason::OldOrder => texts.find_out_delivery().to_owned(),
        Reason::OnlyPayment => texts.cancel_first().to_owned(),
        Reason::ResolvedButWaiting => texts.end_order().to_owned(),
        Reason::CancelledAgain => texts.check_stock().to_owned(),
        Reason::HookCloseFailed => texts.check_cancellation().to_owned(),
        Reason::HookPayFailed => texts.check_delivery().to_owned(),
        Reason::KeptPaymentChanged
        | Reason::SurplusUnverified
        | Reason::FoundInStatement
        | Reason::AssignedByOperator => texts.look_up_payments().to_owned(),
        Reason::WrongAmount
        | Reason::MissedByShop
        | Reason::UnclassifiedOrder
        | Reason::BeforeStart
        | Reason::CancelledByShop
        | Reason::SurplusNow => return None,
    })
}

fn when_to_accept(reason: Reason, language: Language) -> Option<&'static str> {
    let texts = Texts::of(language);

    Some(match reason {
        Reason::Undecided | Reason::SurplusNow => return None,
        Reason::WrongAmount | Reason::RefundedAtGateway => texts.accept_amount(),
        Reason::PaidAfterClose => texts.accept_if_shipped(),
        _ => texts.accept_if_it_pays(),
    })
}

fn when_to_return(reason: Reason, language: Language) -> Option<&'static str> {
    let texts = Texts::of(language);

    Some(match reason {
        Reason::Undecided | Reason::PaidAfterClose => return None,
        Reason::WrongAmount | Reason::MissedByShop | Reason::UnclassifiedOrder => texts.return_if_undelivered(),
        Reason::UnknownOrder
        | Reason::OlderThanOrder
        | Reason::InvalidReport
        | Reason::JointPayment
        | Reason::AssignedByOperator => texts.return_if_unneeded(),
        Reason::CancelledByShop | Reason::SurplusNow | Reason::BeforeStart | Reason::OldOrder => {
            texts.return_unless_delivered()
        }
        _ => texts.return_if_surplus(),
    })
}

fn when_to_resolve(reason: Reason, actions: &[AttentionAction], language: Language) -> Option<&'static str> {
    let texts = Texts::of(language);

    Some(match reason {
        Reason::Undecided => return None,
        Reason::RefundFailed => texts.resolve_if_paid_back(),
        Reason::UnknownOrder | Reason::OlderThanOrder => texts.resolve_if_foreign(),
        _ if actions == [AttentionAction::Resolve] => texts.resolve_when_settled(),
        _ => texts.resolve_if_settled(),
    })
}

texts! {
    mark_as_paid:
        "Mark the order as paid in the shop, then reload it from the shop here.",
        "请在商城中将订单标记为已支付，然后在这里重新读取商城订单。";
    retry: "Once the cause is fixed, retry the refund.", "原因排除后，请重试退款。";
    refund_would_unpay:
        "The order is marked as paid with this payment, so a refund requires cancelling it in the shop first.",
        "订单已凭这笔付款标记为已支付；如需退款，请先在商城中取消订单。";
    refund_at_gateway(gateway):
        "Overdue cannot refund this payment; make any refund at {gateway}.",
        "Overdue 无法退还这笔付款；如需退款，请在{gateway}操作。";
    comma: ", ", "、";
    joint_payment(first, others):
        "This is one payment for the orders {first}, {others}. If you keep it, make sure in the shop that each of \
         them is marked as paid or cancelled.",
        "这是订单 {first}、{others} 的合并付款。如果接受，请在商城中逐一确认这些订单已标记为已支付或已取消。";
    ensure_cancelled:
        "Make sure that the order is cancelled, unless it has another payment.",
        "除非订单另有付款，否则请确认订单已取消。";
    do_not_ship: "Do not ship yet.", "请暂勿发货。";
    look_at_history:
        "Look at the order's history: only if it had ended, take its stock and discounts again before you ship.",
        "请查看订单动态：仅当订单曾经结束时，才需要在发货前重新扣减库存和优惠。";
    take_stock_again:
        "Its stock and discounts may have been released. Take them again before you ship, or cancel the order and \
         pay the customer back.",
        "订单的库存和优惠可能已经退回。请在发货前重新扣减，或取消订单并把钱退给顾客。";
    look_up_orders: "Look up all its orders in the shop.", "请在商城中查看它的所有订单。";
    look_up_recorded: "Look up which payment the shop has recorded.", "请查明商城入账的是哪一笔付款。";
    fix_error:
        "Have your administrator fix the error in the log or in the order's parked message, and requeue that \
         message. Overdue then decides by itself.",
        "请管理员修复日志或该订单异常消息中的错误并重新投递，Overdue 随后会自动处理。";
    tell_customer:
        "Do not ship. Tell the customer, and cancel the order if it is marked as paid.",
        "请勿发货。请通知顾客；若订单已标记为已支付，请取消订单。";
    hold_shipment:
        "Do not ship yet. Unless the order was paid in another way, cancel it or collect the money, and check its \
         stock.",
        "请暂勿发货。如果订单并未通过其他方式付款，请取消订单或重新收款，并核对库存。";
    find_out_delivery:
        "Find out whether the customer has received goods or money for it.",
        "请查明顾客是否已因这笔付款收到商品或补偿。";
    cancel_first: "If the order will not be delivered, cancel it first.", "如果不再发货，请先取消订单。";
    end_order:
        "Mark the order as paid if you keep the money for this order, and otherwise cancel it. This problem then ends.",
        "如果这笔钱用于支付此订单，请将订单标记为已支付，否则请取消订单。此问题随后会自动结束。";
    check_stock:
        "Check that the stock has returned only once, and that the customer has the money back.",
        "请确认库存只退回了一次，且顾客已收到退款。";
    check_cancellation:
        "Check in the shop that stock, coupons and points have returned once if the order is cancelled, and otherwise \
         not at all.",
        "请在商城中核对库存、优惠券和积分：订单已取消的，应只退回一次；未取消的，不应退回。";
    check_delivery:
        "Check in the shop that goods, points and messages have gone out once if the order is paid, and otherwise not \
         at all.",
        "请在商城中核对商品、积分和通知：订单已支付的，应只发放一次；未支付的，不应发放。";
    look_up_payments: "Look up the order and all its payments.", "请核对订单及其所有付款。";
    accept_amount: "If you agree to this amount, accept the payment.", "如果认可这个金额，请接受付款。";
    excess(amount, gateway):
        "The customer has paid {amount} too much, which Overdue will not refund: do that at {gateway} after accepting.",
        "顾客多付了 {amount}，Overdue 不会退还差额，请在接受后到{gateway}退还。";
    accept_if_shipped: "If you ship, accept the payment.", "如果照常发货，请接受付款。";
    accept_if_it_pays: "If this is the payment that pays the order, accept it.", "如果订单应由这笔付款支付，请接受。";
    return_if_undelivered: "If the order will not be delivered, refund the payment.", "如果不再发货，请退款给顾客。";
    return_if_unneeded:
        "Refund it only if no order needs it, here or in another system.",
        "仅当本商城和其他系统都没有订单需要它时才退款。";
    return_unless_delivered:
        "Refund the payment, unless the customer has received goods or money for it.",
        "除非顾客已因这笔付款收到商品或补偿，否则请退款。";
    return_if_surplus:
        "If the order is cancelled or paid in another way, refund this payment.",
        "如果订单已取消或已通过其他方式支付，请退款。";
    resolve_if_paid_back:
        "If you pay the customer back yourself, mark this as resolved.",
        "如果已自行退款给顾客，请标记为已处理。";
    resolve_if_foreign:
        "If it belongs to an earlier order or another system, mark this as resolved.",
        "如果它属于更早的订单或其他系统，请标记为已处理。";
    resolve_when_settled: "Once it is settled, mark this as resolved.", "处理完毕后，请标记为已处理。";
    resolve_if_settled:
        "If you have settled it in another way, mark this as resolved.",
        "如果已通过其他方式解决，请标记为已处理。";

    step_at_gateway(reason: Reason, gateway) {
        Reason::SharedTransaction =>
            "Find out at {gateway} which order it pays, and correct the other one.",
            "请在{gateway}核实它属于哪个订单，并更正另一个订单。";
        Reason::RefundedAtGateway => "Look up at {gateway} how much is left.", "请在{gateway}查看还剩多少。";
        Reason::JointInStatement =>
            "Look up all its orders in the shop. Correct them, or refund the surplus at {gateway}.",
            "请在商城中查看它的所有订单，更正订单或在{gateway}退回多付的金额。";
        Reason::RefundReversed =>
            "Unless {gateway} is asking the customer for other bank details, pay the customer in another way.",
            "除非{gateway}正在向顾客索取新的银行账户，否则请用其他方式退给顾客。";
        Reason::RefundMissing =>
            "Look up the payment at {gateway}, and refund it there unless the customer has the money back.",
            "请在{gateway}查看这笔付款；如果顾客尚未收到退款，请在那里退款。";
        _ => "Look up the payment at {gateway}.", "请在{gateway}查看这笔付款。";
    }
}
