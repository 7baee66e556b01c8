//! Warnings about the trades of an order that was extended or closed.

use order::{Deadline, PaymentFacts, PaymentState, Prepay};
use serde::{Deserialize, Serialize};
use shop_types::{GatewayName, Provider};
use time::serde::rfc3339;
use time::{Duration, OffsetDateTime};

use crate::locale::Locale;
use crate::texts;

/// Warning about a trade. It is stored, and the HTTP API returns its code, so the names of variants must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(tag = "code", content = "value", rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum TradeWarning {
    /// A trade at this gateway is closed.
    TradeClosed(String),
    /// A trade at this gateway has this expiry, which is before the deadline.
    TradeExpires(String, #[serde(with = "rfc3339")] OffsetDateTime),
    /// This gateway limits a trade to this number of hours, which may end before the deadline.
    GatewayLimit(String, i64),
    /// The shop may have set an expiry at the gateway.
    ExpiryUnknown,
    /// These orders share a trade with the order, but keep their own deadlines.
    SharedTrade(Vec<String>),
    /// These orders of a shop file share the trade, and therefore the extension.
    ExtendedTogether(Vec<String>),
    /// These orders of a shop file share the trade, so the close waits for them.
    ClosesTogether(Vec<String>),
}

impl TradeWarning {
    /// Returns the warnings about trades that may not be payable until the deadline.
    #[must_use]
    pub fn for_extension(trades: &[PaymentFacts], deadline: Deadline) -> Vec<Self> {
        let mut warnings = Vec::new();
        for warning in trades.iter().filter_map(|trade| Self::of(trade, deadline.instant())) {
            if !warnings.contains(&warning) {
                warnings.push(warning);
            }
        }
        warnings
    }

    fn of(trade: &PaymentFacts, deadline: OffsetDateTime) -> Option<Self> {
        let gateway = GatewayName(&trade.gateway).current().to_owned();
        if trade.prepay == Prepay::None || trade.state == PaymentState::Paid || gateway == GatewayName::NONE {
            return None;
        }
        if trade.state == PaymentState::Closed {
            return Some(Self::TradeClosed(gateway));
        }
        if let Some(expiry) = trade.payable_until.filter(|expiry| *expiry < deadline) {
            return Some(Self::TradeExpires(gateway, expiry));
        }

        let limit_hours = match GatewayName(&gateway).provider() {
            // The limit applies to `prepay_id` and `code_url`.
            Some(Provider::Wechat) => Some(2),
            Some(Provider::Alipay) => Some(15 * 24),
            Some(Provider::Stripe) if trade.trade_no.starts_with("cs_") => Some(24),
            // A PaymentIntent does not expire.
            Some(Provider::Stripe) => return None,
            _ => None,
        };

        // A shop file dates a trade at its order's creation, so the limit gives no exact time.
        match limit_hours.filter(|hours| deadline - trade.created_at > Duration::hours(*hours)) {
            Some(hours) => Some(Self::GatewayLimit(gateway, hours)),
            None => trade.payable_until.is_none().then_some(Self::ExpiryUnknown),
        }
    }

    /// Returns the warning as full sentences.
    #[must_use]
    pub fn text(&self, locale: &Locale) -> String {
        Texts::of(locale.language).warning(self, locale)
    }
}

texts! {
    warning(warning: &TradeWarning, locale: &Locale) {
        TradeWarning::TradeClosed(gateway) =>
            "A trade at {gateway} is already closed, so the customer must use another one.",
            "有一笔交易已在支付网关（{gateway}）关闭，顾客需要通过另一笔交易付款。",
            gateway = locale.gateway(gateway);
        TradeWarning::TradeExpires(gateway, at) =>
            "The trade at {gateway} expires at {at}, before the new deadline. After that, the customer must start a \
             new payment.",
            "交易在支付网关（{gateway}）的过期时间为 {at}，早于新的截止时间。过期后顾客需要重新发起支付。",
            gateway = locale.gateway(gateway),
            at = locale.format(*at, "%Y-%m-%d %H:%M %:z");
        TradeWarning::GatewayLimit(gateway, hours) =>
            "A payment started at {gateway} expires within {hours} hours, so the customer may have to start a new \
             one before the new deadline.",
            "在支付网关（{gateway}）发起的支付最多 {hours} 小时内有效，顾客可能需要重新发起支付。",
            gateway = locale.gateway(gateway);
        TradeWarning::ExpiryUnknown =>
            "The trade may expire earlier if the shop has set an expiry at the gateway, which Overdue cannot see.",
            "如果商城在支付网关设置了过期时间，交易可能提前过期，Overdue 无法得知该时间。";
        TradeWarning::SharedTrade(orders) =>
            "Other orders share the trade ({orders}). They keep their deadlines, and the first order to close closes \
             the trade for all.",
            "其他订单（{orders}）共用这笔交易，其截止时间不变。任一订单关闭时，这笔交易即被关闭。",
            orders = orders.join(", ");
        TradeWarning::ExtendedTogether(orders) =>
            "Other orders share the trade ({orders}), so the extension also applies to them.",
            "其他订单（{orders}）共用这笔交易，因此一并延长。",
            orders = orders.join(", ");
        TradeWarning::ClosesTogether(orders) =>
            "Other orders share the trade ({orders}). All close together, once each is due or its close is requested.",
            "其他订单（{orders}）共用这笔交易，须全部到期或全部申请关单后，才会一起关闭。",
            orders = orders.join(", ");
    }
}

#[cfg(test)]
mod tests {
    use order::Money;

    use super::TradeWarning::{ExpiryUnknown, GatewayLimit, TradeExpires};
    use super::*;

    #[test]
    fn a_warning_uses_the_recorded_expiry_or_else_the_gateways_limit() {
        let hour = |hours| OffsetDateTime::UNIX_EPOCH + Duration::hours(hours);

        for (gateway, trade_no, expiry, deadline, expected) in [
            ("alipay", "1", Some(1), 2, Some(TradeExpires("alipay".into(), hour(1)))),
            ("alipay", "1", Some(2), 2, None),
            ("alipay", "1", None, 360, Some(ExpiryUnknown)),
            ("alipay@7", "1", None, 361, Some(GatewayLimit("alipay".into(), 360))),
            ("wechat", "1", Some(9), 3, Some(GatewayLimit("wechat".into(), 2))),
            ("stripe", "cs_1", None, 25, Some(GatewayLimit("stripe".into(), 24))),
            ("stripe", "pi_1", None, 25, None),
            ("http", "1", None, 999, Some(ExpiryUnknown)),
        ] {
            let mut trade = PaymentFacts {
                gateway: gateway.to_owned(),
                trade_no: trade_no.to_owned(),
                amount: Money {
                    minor: 1,
                    currency: "CNY".to_owned(),
                },
                prepay: Prepay::Attempted,
                created_at: hour(0),
                not_found_at: None,
                payable_until: expiry.map(hour),
                state: PaymentState::Open,
            };
            assert_eq!(TradeWarning::of(&trade, hour(deadline)), expected, "{trade:?}");

            trade.prepay = Prepay::None;
            assert_eq!(TradeWarning::of(&trade, hour(deadline)), None, "{trade:?}");
        }
    }
}
