//! Gateways and money: the gateways that all processes share (`gateways`), the orders behind trade numbers
//! (`trades`), the rule for late payments (`late_payment_rule`), and refunds (`refunds`).

mod gateways;
mod late_payment_rule;
mod refunds;
mod trades;

pub use self::gateways::{
    GatewayConflict, GatewayEntry, OpenTrades, RegisteredGateway, allow_other_account, disown_gateway, forget_gateway,
    gateway_conflicts, gateway_of, give_up_gateway, open_trades, record_default_trades, register_gateways,
    registered_gateways, replaced_gateway, set_default_gateway, unknown_gateways, unrecorded_trades, unserved_gateways,
};
pub use self::late_payment_rule::{LatePaymentRule, RuleOrigin};
pub use self::refunds::{DueRefund, RefundProgress, RefundRecord, RefundStep, Refunds};
pub use self::trades::Trades;
