//! Decides how certain the difference of a payment is.

use gateway_statements::{Period, RowKind};
use shop_types::{GatewayName, Provider};
use store::orders::Creation;
use support::bilingual::Bilingual;
use support::both;
use time::Duration;

use crate::compare::coverage::{Coverage, Rows};
use crate::compare::group::{Group, Link, Payment, Source};
use crate::inputs::{ListedOrder, ListedTrade};
use crate::report::{Certainty, Item, ItemKind};

/// Time that the shop's callback gets to record a payment.
const CALLBACK_TIME: Duration = Duration::seconds(30);

const OLDER_THAN_ORDER: Bilingual = Bilingual::new(
    "a payment is older than the order, so it may belong to another system with the same number, unless the order's \
     time zone is wrong; do not refund it for this order",
    "有一笔付款早于订单，除非订单的时区有误，否则它可能属于使用相同单号的其他系统；请勿为此订单退款",
);

const BALANCE_REFUNDS: Bilingual = Bilingual::new(
    "a refund from the available balance is only in WeChat Pay's separate bill RECHARGE_REFUND (充值退款)",
    "可用余额退款只出现在微信支付单独的充值退款账单（RECHARGE_REFUND）中",
);

/// Returns the certainty and remark of a payment's item. `kept` is the payment that its order keeps instead.
pub(super) fn evidence(
    group: &Group,
    link: &Link<'_>,
    item: &Item,
    kept: Option<&Link<'_>>,
    coverage: &Coverage,
) -> (Certainty, Option<Bilingual>) {
    let payment = link.payment;
    if item.kind == ItemKind::UnknownPayment {
        return (Certainty::Statement, None);
    }

    if [link]
        .into_iter()
        .chain(kept)
        .any(|link| is_older_than_order(link, coverage))
    {
        return (Certainty::NotVerified, Some(OLDER_THAN_ORDER));
    }

    // A payment is a second one only if the first has not gone back either.
    let involved = || [payment].into_iter().chain(kept.map(|kept| kept.payment));
    let doubt = ledger_doubt(link, item).or_else(|| involved().find_map(|payment| payment_doubt(payment, coverage)));
    if let Some(doubt) = doubt.or_else(|| order_doubt(group, link, item, coverage)) {
        return (Certainty::NotVerified, Some(doubt));
    }

    let certainty = if involved().any(|payment| payment.source == Source::Statement) {
        Certainty::Statement
    } else {
        Certainty::Confirmed
    };

    // Alipay's response to a query does not show a partial refund at all.
    let hides_refunds =
        certainty == Certainty::Confirmed && GatewayName(&item.gateway).provider() == Some(Provider::Alipay);
    let may_have_more_refunds =
        hides_refunds || involved().any(|payment| payment.has_unstated_refunds) || is_share(item);
    let other_payment = kept.map(|kept| (kept.trade_no, &kept.payment.row.gateway));
    let remarks = [
        other_payment.map(|(number, gateway)| {
            both!(
                "the other payment is {number} at {gateway}",
                "另一笔付款是 {gateway} 的 {number}"
            )
        }),
        may_have_more_refunds.then(|| {
            both!(
                "check for a partial refund since the latest statement",
                "请核实最新账单之后是否有部分退款"
            )
        }),
        payment.discrepancy.as_ref().map(Bilingual::untranslated),
    ];

    (certainty, Bilingual::clauses(remarks.into_iter().flatten()))
}

fn is_older_than_order(link: &Link<'_>, coverage: &Coverage) -> bool {
    let mut creations = link.orders.iter().filter_map(|order| order.created_at);
    creations.any(|at| Creation::is_after(at, link.payment.row.at, coverage.now))
}

/// Returns true if the item concerns a part of the remaining money, so that a partial refund would settle it.
fn is_share(item: &Item) -> bool {
    item.open_minor < item.amount.minor - item.refunded_minor
}

/// Returns a reason why an entry of a ledger may not be the amount that the customer has paid.
fn ledger_doubt(link: &Link<'_>, item: &Item) -> Option<Bilingual> {
    let due = link.orders.iter().map(|order| order.amount.minor);
    let is_lower = item.amount.minor < due.fold(0, i64::saturating_add);

    (link.payment.row.is_from_ledger && item.kind == ItemKind::WrongAmount && is_lower).then(|| {
        both!(
            "the ledger's amount may exclude a voucher of the merchant; use the trade bill (业务明细)",
            "账务明细的金额可能已扣除商家优惠；请使用业务明细",
        )
    })
}

/// Returns a reason why the gateway may not have the money.
fn payment_doubt(payment: &Payment, coverage: &Coverage) -> Option<Bilingual> {
    let row = &payment.row;
    let states_refunds = matches!(
        row.kind,
        RowKind::Payment {
            refunded_minor: Some(_),
            ..
        }
    );
    let may_lack_refund = payment.source == Source::Statement
        && !states_refunds
        && !coverage.rules_out(&row.gateway, Rows::Refunds, Period::at(row.at));

    if payment.source == Source::Contradicted {
        Some(both!(
            "a query does not find this payment; the statement may be of another account",
            "查询不到这笔付款；账单可能属于其他账户",
        ))
    } else if payment.may_be_refunded_in_full() {
        let doubt = both!(
            "it was refunded, and the gateway does not report whether in full; include the later statements",
            "这笔付款已有退款，但支付网关未说明是否全额；请加入之后的账单",
        );
        let is_wechat = GatewayName(&row.gateway).provider() == Some(Provider::Wechat);
        Bilingual::clauses([doubt].into_iter().chain(is_wechat.then_some(BALANCE_REFUNDS)))
    } else if may_lack_refund {
        Some(both!(
            "the statements may lack its refund; add those with the refunds of this day and the next",
            "账单可能缺少其退款；请加入包含当日和次日退款的账单",
        ))
    } else {
        None
    }
}

/// Returns a reason why the payment may fit its orders after all.
fn order_doubt(group: &Group, link: &Link<'_>, item: &Item, coverage: &Coverage) -> Option<Bilingual> {
    match (item.kind, &link.orders[..]) {
        (ItemKind::PaidButUnpaid, _) if (coverage.now - item.at).abs() < CALLBACK_TIME => Some(both!(
            "it was paid moments ago, so the shop may still record it",
            "刚刚付款，商城可能稍后才会记录",
        )),
        (ItemKind::WrongAmount, [order])
            if item.amount.minor < order.amount.minor && has_unknown_trade(group, order, coverage) =>
        {
            Some(both!(
                "another trade of the order may have paid the rest",
                "余款可能已通过该订单的其他交易支付"
            ))
        }
        _ if is_share(item) && link.payment.lacks_later_refunds => Some(both!(
            "this share of the payment may have been refunded; include the later statements",
            "这部分款项可能已退款；请加入之后的账单",
        )),
        _ => None,
    }
}

/// Returns true if neither the statements nor a query show whether one of the order's trades was paid.
fn has_unknown_trade(group: &Group, order: &ListedOrder, coverage: &Coverage) -> bool {
    let paid_trades = group.paid_trades();
    let is_absent = |trade: &ListedTrade| coverage.rules_out_payment(&trade.gateway, order, Duration::ZERO);

    order
        .trades
        .iter()
        .any(|trade| !paid_trades.contains(&trade.key()) && !group.is_unpaid(trade) && !is_absent(trade))
}
