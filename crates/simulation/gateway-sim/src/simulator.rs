//! Handle with which tests and programs start and control the simulator.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use http::HeaderMap;
use parking_lot::RwLock;
use serde_json::Value;
use time::Date;
use tokio::net::TcpListener;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;

use crate::alipay::Encoding;
use crate::alipay_certificates::Mode;
use crate::merchant::MERCHANTS;
use crate::merchants::Merchants;
use crate::message::Notification;
use crate::shared::{Shared, Statistics};
use crate::wechat::v2::SignType;
use crate::{
    Gateway, HookCounts, InjectedFault, Keys, Ledger, Merchant, Signer, alipay, notifier, server, service, statement,
    stripe, tls, wechat,
};

/// Simulated gateway as one merchant sees it. It serves on 127.0.0.1 until the value from [`Self::start`] is dropped.
pub struct Simulator {
    address: SocketAddr,
    shared: Arc<Shared>,
    merchants: Arc<Merchants>,
    outbox: UnboundedSender<Notification>,
    tasks: Vec<JoinHandle<()>>,
}

impl Simulator {
    /// Starts serving on this port of 127.0.0.1; 0 chooses a free one.
    pub async fn start(port: u16, keys: Keys) -> anyhow::Result<Self> {
        let acceptor = tls::acceptor(&keys)?;
        let shared = Arc::new(Shared::new(&MERCHANTS[0], keys, Arc::default(), Arc::default())?);
        let listener = TcpListener::bind(("127.0.0.1", port))
            .await
            .with_context(|| format!("port {port}"))?;

        let merchants = Arc::new(Merchants {
            first: Arc::clone(&shared),
            named: RwLock::default(),
        });
        let mut simulator = Self::with_notifier(listener.local_addr()?, shared, Arc::clone(&merchants));

        simulator
            .tasks
            .push(tokio::spawn(server::serve(listener, acceptor, merchants)));
        Ok(simulator)
    }

    /// Serves a further merchant on the same port, with its own keys, ledger and faults. Its control routes begin with
    /// `/sim/accounts/{name}`.
    pub fn add_merchant(&self, name: &str) -> anyhow::Result<Self> {
        self.add(name, Arc::default())
    }

    /// As [`Self::add_merchant`], but with this ledger, like a second Alipay application that finds the trades of the
    /// first.
    pub fn add_application(&self, name: &str) -> anyhow::Result<Self> {
        self.add(name, Arc::clone(&self.shared.ledger))
    }

    fn add(&self, name: &str, ledger: Arc<Ledger>) -> anyhow::Result<Self> {
        let mut named = self.merchants.named.write();
        let merchant = MERCHANTS
            .get(named.len() + 1)
            .with_context(|| format!("the simulator has keys for {} merchants", MERCHANTS.len()))?;

        let downloads = Arc::clone(&self.shared.downloads);
        let shared = Arc::new(Shared::new(merchant, self.keys().of(merchant), ledger, downloads)?);
        named.push((name.to_owned(), Arc::clone(&shared)));

        Ok(Self::with_notifier(self.address, shared, Arc::clone(&self.merchants)))
    }

    fn with_notifier(address: SocketAddr, shared: Arc<Shared>, merchants: Arc<Merchants>) -> Self {
        let (outbox, queue) = unbounded_channel();
        let notifier = tokio::spawn(notifier::run(queue, Arc::clone(&shared)));

        Self {
            address,
            shared,
            merchants,
            outbox,
            tasks: vec![notifier],
        }
    }

    /// Returns the IDs and secrets of the merchant.
    #[must_use]
    pub fn merchant(&self) -> &'static Merchant {
        self.shared.merchant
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

    pub(crate) fn signer(&self) -> Signer {
        self.shared.settings.lock().signer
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
        stripe::events::notification(&self.shared, trade_no)
    }

    /// Returns Stripe's event about a refund in its current state: headers and body.
    #[must_use]
    pub fn stripe_refund_notification(&self, refund_no: &str) -> (HeaderMap, Vec<u8>) {
        stripe::events::refund_notification(&self.shared, refund_no)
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
