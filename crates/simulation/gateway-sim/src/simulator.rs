//! Handle with which tests and programs start and control the simulator.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use http::HeaderMap;
use serde_json::Value;
use time::Date;
use tokio::net::TcpListener;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;

use crate::alipay::Encoding;
use crate::alipay_certificates::Mode;
use crate::message::Notification;
use crate::shared::{Shared, Statistics};
use crate::wechat::v2::SignType;
use crate::{
    ALIPAY_APP_ID, API_V2_KEY, API_V3_KEY, APPID, Gateway, HookCounts, InjectedFault, Keys, Ledger, MCHID,
    MERCHANT_SERIAL, SERVICE_KEY, STRIPE_ACCOUNT, STRIPE_KEY, STRIPE_WEBHOOK_SECRET, Signer, alipay, notifier, server,
    service, statement, stripe, tls, wechat,
};

/// Simulated gateway, which serves on 127.0.0.1 until it is dropped.
pub struct Simulator {
    address: SocketAddr,
    shared: Arc<Shared>,
    outbox: UnboundedSender<Notification>,
    tasks: [JoinHandle<()>; 2],
}

impl Simulator {
    /// Starts serving on this port of 127.0.0.1; 0 chooses a free one.
    pub async fn start(port: u16, keys: Keys) -> anyhow::Result<Self> {
        let acceptor = tls::acceptor(&keys)?;
        let shared = Arc::new(Shared::new(keys)?);
        let listener = TcpListener::bind(("127.0.0.1", port))
            .await
            .with_context(|| format!("port {port}"))?;
        let address = listener.local_addr()?;

        let (outbox, queue) = unbounded_channel();
        let tasks = [
            tokio::spawn(server::serve(listener, acceptor, Arc::clone(&shared))),
            tokio::spawn(notifier::run(queue, Arc::clone(&shared))),
        ];

        Ok(Self {
            address,
            shared,
            outbox,
            tasks,
        })
    }

    /// Returns the URL of WeChat Pay's and Stripe's APIs.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns the URL of WeChat Pay's API with TLS. Clients must trust [`Keys::ca_file`].
    #[must_use]
    pub fn tls_url(&self) -> String {
        format!("https://{}", self.address)
    }

    /// Returns the URL of the signed HTTP contract.
    #[must_use]
    pub fn service_url(&self) -> String {
        format!("http://{}/service", self.address)
    }

    /// Returns the URL of Alipay's gateway.
    #[must_use]
    pub fn alipay_url(&self) -> String {
        format!("http://{}/alipay/gateway.do", self.address)
    }

    /// Returns the settings with which `overdue` uses all gateways but Stripe, as environment variables.
    #[must_use]
    pub fn settings(&self) -> Vec<(&'static str, String)> {
        [
            self.wechat_v3_settings(),
            self.alipay_key_settings(),
            self.service_settings(),
        ]
        .concat()
    }

    /// Returns the settings for WeChat Pay v3.
    #[must_use]
    pub fn wechat_v3_settings(&self) -> Vec<(&'static str, String)> {
        let keys = self.keys();
        vec![
            ("OVERDUE_WECHAT_BASE_URL", self.url()),
            ("OVERDUE_WECHAT_MCHID", MCHID.to_owned()),
            ("OVERDUE_WECHAT_APPID", APPID.to_owned()),
            ("OVERDUE_WECHAT_SERIAL_NO", MERCHANT_SERIAL.to_owned()),
            ("OVERDUE_WECHAT_PRIVATE_KEY_FILE", path_string(keys.merchant_key_file())),
            ("OVERDUE_WECHAT_API_V3_KEY", API_V3_KEY.to_owned()),
            (
                "OVERDUE_WECHAT_CERTIFICATE_FILES",
                path_string(keys.certificate_file(Signer::Certificate1)),
            ),
            ("OVERDUE_WECHAT_MIN_CLOSE_AGE", "0s".to_owned()),
        ]
    }

    /// Returns the settings for WeChat Pay v2, including the client certificate for refunds.
    #[must_use]
    pub fn wechat_v2_settings(&self) -> Vec<(&'static str, String)> {
        let keys = self.keys();
        vec![
            ("OVERDUE_WECHAT_BASE_URL", self.tls_url()),
            ("OVERDUE_CA_FILE", path_string(keys.ca_file())),
            ("OVERDUE_WECHAT_MCHID", MCHID.to_owned()),
            ("OVERDUE_WECHAT_APPID", APPID.to_owned()),
            ("OVERDUE_WECHAT_API_V2_KEY", API_V2_KEY.to_owned()),
            (
                "OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE",
                path_string(keys.merchant_p12_file()),
            ),
            ("OVERDUE_WECHAT_MIN_CLOSE_AGE", "0s".to_owned()),
        ]
    }

    /// Returns the settings for Alipay's key mode.
    #[must_use]
    pub fn alipay_key_settings(&self) -> Vec<(&'static str, String)> {
        let keys = self.keys();
        vec![
            ("OVERDUE_ALIPAY_APP_ID", ALIPAY_APP_ID.to_owned()),
            ("OVERDUE_ALIPAY_PRIVATE_KEY_FILE", path_string(keys.merchant_key_file())),
            (
                "OVERDUE_ALIPAY_PUBLIC_KEY_FILE",
                path_string(keys.public_key_file(Signer::PublicKey)),
            ),
            ("OVERDUE_ALIPAY_BASE_URL", self.alipay_url()),
        ]
    }

    /// Returns the settings for Alipay's certificate mode.
    #[must_use]
    pub fn alipay_certificate_settings(&self) -> Vec<(&'static str, String)> {
        let keys = self.keys();
        vec![
            ("OVERDUE_ALIPAY_APP_ID", ALIPAY_APP_ID.to_owned()),
            ("OVERDUE_ALIPAY_PRIVATE_KEY_FILE", path_string(keys.merchant_key_file())),
            (
                "OVERDUE_ALIPAY_APP_CERTIFICATE_FILE",
                path_string(keys.alipay_app_certificate_file()),
            ),
            (
                "OVERDUE_ALIPAY_CERTIFICATE_FILE",
                path_string(keys.alipay_certificate_file()),
            ),
            (
                "OVERDUE_ALIPAY_ROOT_CERTIFICATE_FILE",
                path_string(keys.alipay_root_certificate_file()),
            ),
            ("OVERDUE_ALIPAY_BASE_URL", self.alipay_url()),
        ]
    }

    /// Returns the settings for Stripe, without a rate limit.
    #[must_use]
    pub fn stripe_settings(&self) -> Vec<(&'static str, String)> {
        vec![
            ("OVERDUE_STRIPE_BASE_URL", self.url()),
            ("OVERDUE_STRIPE_KEY", STRIPE_KEY.to_owned()),
            ("OVERDUE_STRIPE_ACCOUNT", STRIPE_ACCOUNT.to_owned()),
            ("OVERDUE_STRIPE_WEBHOOK_SECRET", STRIPE_WEBHOOK_SECRET.to_owned()),
            ("OVERDUE_STRIPE_CALLS_PER_SECOND_MAX", "0".to_owned()),
        ]
    }

    /// Returns the settings for the signed HTTP contract.
    #[must_use]
    pub fn service_settings(&self) -> Vec<(&'static str, String)> {
        let (key_id, secret) = SERVICE_KEY;
        vec![
            ("OVERDUE_HTTP_GATEWAY_URL", self.service_url()),
            ("OVERDUE_HTTP_GATEWAY_KEY_ID", key_id.to_owned()),
            ("OVERDUE_HTTP_GATEWAY_SECRET", secret.to_owned()),
        ]
    }

    /// Returns the ledger, which has the true state of trades and refunds.
    #[must_use]
    pub fn ledger(&self) -> &Ledger {
        &self.shared.ledger
    }

    /// Returns the keys.
    #[must_use]
    pub fn keys(&self) -> &Keys {
        &self.shared.keys
    }

    /// Returns the number of webhooks that `/hooks` has received.
    #[must_use]
    pub fn hooks(&self) -> HookCounts {
        self.shared.hooks.counts()
    }

    /// Returns the events that `/hooks` accepts from now on, each once.
    #[must_use]
    pub fn events(&self) -> UnboundedReceiver<Value> {
        self.shared.hooks.events()
    }

    /// Signs all further responses and notifications of WeChat Pay v3 with this key.
    pub fn sign_with(&self, signer: Signer) {
        self.shared.settings.lock().signer = signer;
    }

    /// Switches Alipay to certificate mode, which rejects requests that name no certificates.
    pub fn require_alipay_certificates(&self) {
        let mut settings = self.shared.settings.lock();
        if settings.alipay_mode == Mode::Keys {
            settings.alipay_mode = Mode::Certificate;
        }
    }

    /// Switches Alipay to certificate mode with its renewed certificate, whose new key signs all further messages.
    pub fn renew_alipay_certificate(&self) {
        self.shared.settings.lock().alipay_mode = Mode::RenewedCertificate;
    }

    /// Enables notifications to the `notify_url` of trades and refunds that were created through a gateway's API.
    pub fn send_notifications(&self) {
        self.ledger().set_outbox(self.outbox.clone());
    }

    /// Delays all further calls by this time.
    pub fn set_delay(&self, delay: Duration) {
        self.shared.settings.lock().delay = delay;
    }

    /// Applies a fault to all further queries, closes, refunds and statements. `None` ends that.
    pub fn set_outage(&self, fault: Option<InjectedFault>) {
        self.shared.settings.lock().outage = fault;
    }

    /// Applies a fault to one day's statements of WeChat Pay and Alipay. `None` ends that.
    pub fn set_statement_fault(&self, day: Date, fault: Option<InjectedFault>) {
        self.shared.set_statement_fault(day, fault);
    }

    /// Returns a day's statement as a file from the merchant portal of WeChat Pay or Alipay, if there is one.
    #[must_use]
    pub fn statement_file(&self, gateway: Gateway, day: Date) -> Option<Vec<u8>> {
        statement::file(&self.shared, gateway, day).ok()
    }

    /// Returns statistics about the calls so far.
    #[must_use]
    pub fn statistics(&self) -> Statistics {
        self.shared.statistics()
    }

    /// Returns a notification of WeChat Pay v3 about a trade in its current state: headers and body.
    #[must_use]
    pub fn notification(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        wechat::v3::notification(&self.shared, trade_no)
    }

    /// Returns a notification of Alipay about a trade in its current state: headers and body.
    #[must_use]
    pub fn alipay_notification(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        alipay::notification(&self.shared, trade_no, Encoding::Utf8WithEmptyParameter)
    }

    /// Returns the same notification of Alipay in GBK, which Alipay uses for some merchants.
    #[must_use]
    pub fn alipay_notification_in_gbk(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        alipay::notification(&self.shared, trade_no, Encoding::GbkWithEmptyParameter)
    }

    /// Returns a notification of WeChat Pay v3 about a refund in its current state: headers and body.
    #[must_use]
    pub fn refund_notification(&self, refund_no: &str) -> (HeaderMap, Vec<u8>) {
        wechat::v3::refund_notification(&self.shared, refund_no)
    }

    /// Returns a notification of WeChat Pay v2 about a trade in its current state, signed with MD5: headers and body.
    #[must_use]
    pub fn v2_notification(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        wechat::v2::notification(&self.shared, trade_no, SignType::Md5)
    }

    /// Returns the same notification of WeChat Pay v2, signed with HMAC-SHA256.
    #[must_use]
    pub fn v2_notification_with_hmac(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        wechat::v2::notification(&self.shared, trade_no, SignType::HmacSha256)
    }

    /// Returns a notification of WeChat Pay v2 about a refund in its current state: headers and body.
    #[must_use]
    pub fn v2_refund_notification(&self, refund_no: &str) -> (HeaderMap, Vec<u8>) {
        wechat::v2::refund_notification(&self.shared, refund_no)
    }

    /// Returns Stripe's latest event about a trade, or about a session's PaymentIntent: headers and body.
    #[must_use]
    pub fn stripe_notification(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        stripe::events::notification(self.ledger(), trade_no)
    }

    /// Returns Stripe's event about a refund in its current state: headers and body.
    #[must_use]
    pub fn stripe_refund_notification(&self, refund_no: &str) -> (HeaderMap, Vec<u8>) {
        stripe::events::refund_notification(self.ledger(), refund_no)
    }

    /// Returns a notification of the signed HTTP contract about a trade in its current state: headers and body.
    #[must_use]
    pub fn service_notification(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        service::notification(&self.shared, trade_no)
    }
}

impl Drop for Simulator {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

fn path_string(path: PathBuf) -> String {
    path.display().to_string()
}
