//! State that all parts of the simulator share: ledger, keys, and the settings that apply to every call.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue};
use parking_lot::Mutex;
use ring::signature::RsaKeyPair;
use serde_json::Value;
use time::Date;

use crate::alipay_certificates::{Certificates, Mode};
use crate::downloads::Downloads;
use crate::hooks::Hooks;
use crate::ledger::Version;
use crate::merchant::Merchant;
use crate::message::Reply;
use crate::{InjectedFault, Keys, Ledger, Signer};

/// Statistics about the calls to the simulator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
pub struct Statistics {
    /// Number of merchants' calls, whatever their outcome.
    pub calls: u64,
    /// Maximum number of calls at the same time.
    pub in_flight_max: u64,
}

/// State of one merchant, shared by the connections.
pub(crate) struct Shared {
    pub(crate) merchant: &'static Merchant,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) hooks: Hooks,
    /// Files of all merchants, because a download need not name one.
    pub(crate) downloads: Arc<Downloads>,
    pub(crate) keys: Keys,
    pub(crate) alipay_certificates: Certificates,
    pub(crate) merchant_public_key: Vec<u8>,
    signers: HashMap<Signer, (String, RsaKeyPair)>,
    pub(crate) settings: Mutex<Settings>,
    /// Faults of the statements of single days.
    statement_faults: Mutex<HashMap<Date, InjectedFault>>,
    calls: AtomicU64,
    in_flight: AtomicU64,
    in_flight_max: AtomicU64,
    /// Nonces that signed requests have used, so that a replayed request is rejected.
    nonces: Mutex<HashSet<String>>,
    /// Last reply to each kind of call, such as `query`, which `InjectedFault::Replay` sends again.
    pub(crate) last_replies: Mutex<HashMap<(Version, &'static str), Reply>>,
    /// Stripe's replies by API key and idempotency key.
    pub(crate) idempotent_replies: Mutex<HashMap<String, StoredReply>>,
    /// Outcomes of the notifications sent to shops, oldest first.
    pub(crate) deliveries: Mutex<Vec<Value>>,
}

/// Reply that is stored under an idempotency key.
pub(crate) struct StoredReply {
    /// Path and parameters of the first request, which a repeated one must match.
    pub(crate) parameters: String,
    pub(crate) reply: Reply,
}

/// Settings that apply to every call.
#[derive(Clone)]
pub(crate) struct Settings {
    pub(crate) signer: Signer,
    pub(crate) alipay_mode: Mode,
    pub(crate) delay: Duration,
    /// Fault that is injected into every call.
    pub(crate) outage: Option<InjectedFault>,
}

impl Shared {
    pub(crate) fn new(
        merchant: &'static Merchant,
        keys: Keys,
        ledger: Arc<Ledger>,
        downloads: Arc<Downloads>,
    ) -> anyhow::Result<Self> {
        let mut signers = HashMap::new();
        for signer in [
            Signer::Certificate1,
            Signer::Certificate2,
            Signer::PublicKey,
            Signer::Unknown,
        ] {
            signers.insert(signer, (keys.serial(signer)?, keys.signing_key(signer)?));
        }

        Ok(Self {
            merchant,
            ledger,
            hooks: Hooks::default(),
            downloads,
            merchant_public_key: keys.merchant_public_key()?,
            alipay_certificates: Certificates::load(&keys)?,
            keys,
            signers,
            settings: Mutex::new(Settings {
                signer: if merchant.has_certificates() {
                    Signer::Certificate1
                } else {
                    Signer::PublicKey
                },
                alipay_mode: Mode::Keys,
                delay: Duration::ZERO,
                outage: None,
            }),
            statement_faults: Mutex::default(),
            calls: AtomicU64::new(0),
            in_flight: AtomicU64::new(0),
            in_flight_max: AtomicU64::new(0),
            nonces: Mutex::default(),
            last_replies: Mutex::default(),
            idempotent_replies: Mutex::default(),
            deliveries: Mutex::default(),
        })
    }

    pub(crate) fn set_statement_fault(&self, day: Date, fault: Option<InjectedFault>) {
        let mut faults = self.statement_faults.lock();
        match fault {
            Some(fault) => faults.insert(day, fault),
            None => faults.remove(&day),
        };
    }

    /// Returns the faults of a day's statements, including an outage.
    pub(crate) fn statement_faults(&self, day: Date) -> Vec<InjectedFault> {
        let planned = self.statement_faults.lock().get(&day).cloned();
        planned.into_iter().chain(self.settings.lock().outage.clone()).collect()
    }

    /// Returns true if a nonce is used for the first time.
    pub(crate) fn is_new_nonce(&self, nonce: &str) -> bool {
        self.nonces.lock().insert(nonce.to_owned())
    }

    /// Returns the name of a key, as the header `Wechatpay-Serial` has it, and the key.
    pub(crate) fn signer(&self, signer: Signer) -> &(String, RsaKeyPair) {
        &self.signers[&signer]
    }

    /// Counts a call for the statistics, waits for `Settings::delay`, and then runs `handler`.
    pub(crate) async fn track_call(&self, handler: impl Future<Output = Option<Reply>>) -> Option<Reply> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        let in_flight = self.in_flight.fetch_add(1, Ordering::Relaxed) + 1;
        self.in_flight_max.fetch_max(in_flight, Ordering::Relaxed);

        let delay = self.settings.lock().delay;
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        let reply = handler.await;

        self.in_flight.fetch_sub(1, Ordering::Relaxed);
        reply
    }

    pub(crate) fn statistics(&self) -> Statistics {
        Statistics {
            calls: self.calls.load(Ordering::Relaxed),
            in_flight_max: self.in_flight_max.load(Ordering::Relaxed),
        }
    }
}

/// Converts headers to the form of HTTP libraries.
pub(crate) fn header_map(headers: &[(&'static str, String)]) -> HeaderMap {
    let header = |(name, value): &(&'static str, String)| {
        Some((HeaderName::from_static(name), HeaderValue::from_str(value).ok()?))
    };
    headers.iter().filter_map(header).collect()
}
