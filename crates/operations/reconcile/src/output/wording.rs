//! The names of kinds and states in the text of a report.

use support::bilingual::Bilingual;
use support::both;
use support::plural::counted;

use crate::{Certainty, Handling, ItemKind, OrderState};

/// Returns the title of a kind.
pub(super) fn title(kind: ItemKind) -> Bilingual {
    match kind {
        ItemKind::PaidButCancelled => both!("Paid, but the order is cancelled", "已付款，但订单已取消"),
        ItemKind::PaidButUnpaid => both!(
            "Paid, but the order is not marked as paid",
            "已付款，但订单未标记为已付款"
        ),
        ItemKind::PaidTwice => both!("Paid twice", "重复付款"),
        ItemKind::WrongAmount => both!("Paid with another amount than the order's", "付款金额与订单金额不符"),
        ItemKind::PaymentMissing => both!(
            "Marked as paid, but no payment was found",
            "订单标记为已付款，但未找到付款"
        ),
        ItemKind::RefundMissing => both!(
            "Refunded by Overdue, but no refund was found",
            "Overdue 已退款，但未找到退款"
        ),
        ItemKind::UnknownPayment => both!("Unknown trade number", "交易号未知"),
    }
}

/// Returns a number of items with the noun of their kind.
pub(super) fn items(kind: ItemKind, count: u64) -> Bilingual {
    let (noun, chinese) = match kind {
        ItemKind::PaidTwice => ("extra payment", "笔多余的付款"),
        ItemKind::PaymentMissing => ("order", "个订单"),
        ItemKind::RefundMissing => ("refund", "笔退款"),
        ItemKind::PaidButCancelled | ItemKind::PaidButUnpaid | ItemKind::WrongAmount | ItemKind::UnknownPayment => {
            ("payment", "笔付款")
        }
    };
    let english = counted(count, noun);

    both!("{english}", "{count} {chinese}")
}

/// Returns the advice for the items of a kind.
pub(super) fn advice(kind: ItemKind, has_verified_item: bool) -> Bilingual {
    match kind {
        _ if !has_verified_item => both!(
            "look these up at the gateway and in the shop; this report alone is no reason to act",
            "请在支付网关和商城中核实；不要仅凭本报告采取行动",
        ),
        ItemKind::PaidButCancelled => both!(
            "check that the customer has no refund yet, then deliver the order or refund the payment",
            "请先确认顾客尚未收到退款，再发货或退款",
        ),
        ItemKind::PaidButUnpaid => both!(
            "check that the customer has no refund yet, then mark the order as paid or refund the payment",
            "请先确认顾客尚未收到退款，再将订单标记为已付款或退款",
        ),
        ItemKind::PaidTwice => both!(
            "check all payments of the order in the merchant portal, then refund the extra one",
            "请在商户平台核对该订单的全部付款，再退回多余的一笔",
        ),
        ItemKind::WrongAmount => both!(
            "check for a changed price or a discount, then refund or collect the difference",
            "请检查是否改过价或有优惠，再退还或补收差额",
        ),
        ItemKind::PaymentMissing => both!(
            "check whether the customer paid on another day, to another account or in another way",
            "请核实顾客是否在其他日期、向其他账户或以其他方式付了款",
        ),
        ItemKind::RefundMissing => both!(
            "look up the refund number in the merchant portal before you refund again",
            "再次退款之前，请先在商户平台查询该退款单号",
        ),
        ItemKind::UnknownPayment => both!(
            "expected if other shops or tills use the account; otherwise find the order with the merchant portal",
            "如果其他商城或收银台也使用该账户，这是正常的；否则请通过商户平台查找订单",
        ),
    }
}

pub(super) fn state(state: OrderState) -> Bilingual {
    match state {
        OrderState::Unpaid => both!("unpaid", "未付款"),
        OrderState::Paid => both!("paid", "已付款"),
        OrderState::Cancelled => both!("cancelled", "已取消"),
        OrderState::Unclassified => both!("unclassified", "未分类"),
    }
}

pub(super) fn evidence(certainty: Certainty) -> Bilingual {
    match certainty {
        Certainty::Confirmed => both!("confirmed by a query", "已通过查询确认"),
        Certainty::Statement => both!(
            "by the statement only, later events not verified",
            "仅依据账单，之后的变化未经核实"
        ),
        Certainty::NotVerified => both!("not verified", "未经核实"),
    }
}

pub(super) fn handling(handling: Handling) -> Bilingual {
    match handling {
        Handling::InProgress => both!(
            "Overdue is handling it, so do not refund it yourself",
            "Overdue 正在处理，请勿自行退款",
        ),
        Handling::Refunded => both!("Overdue has refunded it", "Overdue 已退款"),
        Handling::Open => both!("it is listed in `overdue attention`", "已列在 `overdue attention` 中",),
        Handling::Resolved | Handling::Applied | Handling::Explained => {
            both!("an operator has resolved it", "已由人工处理")
        }
    }
}
