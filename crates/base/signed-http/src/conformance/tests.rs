//! The checks of signatures, against services in memory that have one flaw each.

use std::collections::HashSet;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use async_trait::async_trait;
use http::{Request, Response};
use parking_lot::Mutex;
use time::OffsetDateTime;

use super::*;
use crate::{Clock, Nonce, RandomNonce, TransportError};

const SECRET: &str = "0123456789abcdef0123456789abcdef";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flaw {
    None,
    AcceptsUnsigned,
    IgnoresKeyId,
    RepeatsNonce,
    ReturnsOtherStatus,
}

struct Service {
    flaw: Flaw,
    nonces: Mutex<HashSet<String>>,
}

impl Service {
    fn accepts(&self, request: &Request<Vec<u8>>) -> bool {
        let Some(key_id) = request.headers().get("overdue-key-id") else {
            return self.flaw == Flaw::AcceptsUnsigned;
        };

        if key_id != "1" && self.flaw != Flaw::IgnoresKeyId {
            return false;
        }

        let secrets = Secrets::new("1", &SECRET.into(), None).unwrap();
        let first_line = format!("{} {}", request.method(), request.uri().path());
        let Ok(nonce) = secrets.verify(request.headers(), &first_line, request.body(), self.now()) else {
            return false;
        };

        // A nonce is accepted only once.
        self.nonces.lock().insert(nonce.to_owned())
    }
}

impl Clock for Service {
    fn now(&self) -> OffsetDateTime {
        OffsetDateTime::UNIX_EPOCH
    }
}

#[async_trait]
impl crate::Transport for Service {
    async fn send(&self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, TransportError> {
        let accepted = if self.flaw == Flaw::ReturnsOtherStatus {
            202
        } else {
            200
        };
        let status = if self.accepts(&request) { accepted } else { 401 };

        let request_nonce = request
            .headers()
            .get("overdue-nonce")
            .map_or("", |nonce| nonce.to_str().unwrap());
        let nonce = if self.flaw == Flaw::RepeatsNonce {
            "same".to_owned()
        } else {
            RandomNonce::default().next()
        };
        let signature = hmac_signature(
            SECRET.as_bytes(),
            &format!("{status} {request_nonce}"),
            "0",
            &nonce,
            b"",
        );

        Ok(Response::builder()
            .status(status)
            .header("overdue-timestamp", "0")
            .header("overdue-nonce", nonce)
            .header("overdue-signature", signature)
            .body(Vec::new())
            .unwrap())
    }
}

fn failed_checks(flaw: Flaw) -> Vec<String> {
    let service = Arc::new(Service {
        flaw,
        nonces: Mutex::default(),
    });
    let caller = Caller {
        base_url: "http://localhost".parse().unwrap(),
        key_id: "1".to_owned(),
        secret: SECRET.into(),
        headers: Vec::new(),
        replays: ReplayGuard::default(),
        environment: Environment {
            transport: service.clone(),
            clock: service,
            nonce: Arc::new(RandomNonce::default()),
        },
    };

    // The service never waits, so one poll completes the checks without a runtime.
    let checks = pin!(signature_checks(&caller, &Method::POST, "/orders", b"{}", 200));
    let Poll::Ready(checks) = checks.poll(&mut Context::from_waker(Waker::noop())) else {
        panic!("the service responds immediately")
    };

    checks
        .into_iter()
        .filter(|check| check.verdict != Verdict::Passed)
        .map(|check| check.name)
        .collect()
}

#[test]
fn a_service_fails_only_the_checks_of_its_flaw() {
    for (flaw, failed) in [
        (Flaw::None, &[][..]),
        (Flaw::AcceptsUnsigned, &["unsigned"]),
        (Flaw::IgnoresKeyId, &["other_key_id"]),
        (Flaw::RepeatsNonce, &["answer_nonce"]),
        (Flaw::ReturnsOtherStatus, &["replayed", "answer_signed"]),
    ] {
        assert_eq!(failed_checks(flaw), failed, "{flaw:?}");
    }
}
