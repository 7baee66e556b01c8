//! Clients for payment gateways, which the worker queries before it closes an order, and through which it refunds
//! payments. Start with the trait [`PaymentGateway`]; [`WeChatPay`], [`Alipay`], [`Stripe`] and [`SignedHttp`]
//! implement it. All failures of a call are a [`GatewayError`], so that none can be mistaken for "not paid".

mod alipay;
mod beijing_time;
mod capabilities;
pub mod config;
mod download;
#[cfg(test)]
mod fakes;
mod gateway;
mod keys;
mod refund_number;
mod renewed_gateway;
mod report;
mod signed_http;
mod stripe;
mod throttle;
mod verify;
mod wechat;

pub use alipay::{Alipay, AlipayCertificates, AlipaySettings};
pub use capabilities::Capabilities;
pub use gateway::{
    Acknowledgement, CallFailure, GatewayError, Language, Notification, NotifiedTrade, Pacer, PaymentGateway, Refund,
    RefundRequest, RefundState, StatementError, call_paced,
};
pub use keys::{BadKey, Certificate, KeyFile, PrivateKey, PublicKey};
pub use refund_number::{legacy_refund_no, refund_no};
pub use renewed_gateway::RenewedGateway;
pub use report::{CloseReport, LastRequest, Phase, PhaseAction, TradeReport};
pub use signed_http::{SignedHttp, SignedHttpSettings};
pub use stripe::{Stripe, StripeSettings};
pub use verify::{ProbeTrades, verify};
pub use wechat::{SignType, V2Credentials, V3Credentials, VerificationKey, WeChatPay, WeChatSettings};
