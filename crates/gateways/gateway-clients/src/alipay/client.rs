//! Calls to Alipay's gateway: signed requests, verified responses, and the download of a renewed certificate.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, Request, StatusCode};
use parking_lot::RwLock;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use signed_http::Environment;
use url::Url;

use super::certificates::AlipayCertificates;
use super::codes::{Rejection, classify};
use super::form::{encode_form, text_to_sign};
use crate::gateway::parse::{invalid, parse_json, truncate, unsigned};
use crate::throttle::Throttle;
use crate::{GatewayError, PrivateKey, PublicKey, beijing_time};

/// Code of a successful call.
const SUCCESS: &str = "10000";

/// Settings of a merchant at Alipay.
#[derive(Clone)]
pub struct AlipaySettings {
    /// URL of the gateway: [`Alipay::BASE_URL`](crate::Alipay::BASE_URL), or a simulator.
    pub base_url: Url,
    /// Application that signs the requests. Further applications of the same merchant may follow, separated by commas;
    /// notifications about their trades are accepted.
    pub app_id: String,
    /// Private key of the application.
    pub private_key: PrivateKey,
    /// Public keys of Alipay, in addition to those in `certificates`. Applications may have different ones.
    pub public_keys: Vec<PublicKey>,
    /// Certificates of an application in certificate mode.
    pub certificates: Option<AlipayCertificates>,
}

pub(super) struct Client {
    /// Application that signs the requests.
    pub(super) app_id: String,
    pub(super) base_url: Url,
    private_key: PrivateKey,
    certificates: Option<AlipayCertificates>,
    /// Alipay's keys: the configured ones, and those of downloaded certificates.
    public_keys: RwLock<Vec<PublicKey>>,
    pub(super) environment: Environment,
    /// Rate limit for downloads of a renewed certificate.
    downloads: Throttle,
    /// Rate limit for the queries that check for a renewal after a notification has failed verification.
    probes: Throttle,
}

/// Verified response: the signed JSON of the result, or the reason why Alipay rejected the call.
type Reply = Result<Vec<u8>, Rejection>;

/// Response before its verification.
struct Envelope {
    /// JSON of the result, from the member that is named after the method. The signature covers its exact bytes.
    node: String,
    signature: Option<String>,
    /// ID of the certificate that has signed, in certificate mode.
    certificate_sn: Option<String>,
    headers: HeaderMap,
}

/// Fields of every result, which show whether the call has succeeded.
#[derive(Deserialize)]
struct ResultStatus {
    code: String,
    msg: Option<String>,
    sub_code: Option<String>,
    sub_msg: Option<String>,
}

#[derive(Deserialize)]
struct CertificateDownload {
    alipay_cert_content: String,
}

impl Client {
    pub(super) fn new(app_id: String, settings: &AlipaySettings, environment: Environment) -> Self {
        let AlipaySettings {
            base_url,
            private_key,
            mut public_keys,
            certificates,
            ..
        } = settings.clone();
        public_keys.extend(certificates.iter().flat_map(AlipayCertificates::public_keys));

        Self {
            app_id,
            base_url,
            private_key,
            certificates,
            public_keys: RwLock::new(public_keys),
            environment,
            downloads: Throttle::default(),
            probes: Throttle::default(),
        }
    }

    /// Makes a call. A response about a trade is accepted only if it is signed.
    pub(super) async fn call(&self, method: &str, content: &Value) -> Result<Reply, GatewayError> {
        let response = self.send(method, content).await?;
        if let Some(signature) = &response.signature {
            self.verify_response(&response, signature).await?;
        }

        // An unsigned error about the state of a trade may come from a proxy, so it is not accepted. Other errors
        // change no order, and Alipay does not sign all of them.
        match (response.rejection()?, &response.signature) {
            (Some(Rejection::Error(error)), _) => {
                Err(error.with_clock_hint(&response.headers, self.environment.clock.now()))
            }
            (Some(rejection @ Rejection::BillLimit(_)), _) | (Some(rejection), Some(_)) => Ok(Err(rejection)),
            (Some(rejection), None) => Err(unsigned(rejection.into_error())),
            (None, Some(_)) => Ok(Ok(response.node.into_bytes())),
            (None, None) => Err(invalid("the signature is missing")),
        }
    }

    /// Checks that Alipay has signed one of the candidate forms of a notification.
    pub(super) async fn verify_notification(
        &self,
        candidates: &[Vec<u8>],
        signature: &str,
    ) -> Result<(), GatewayError> {
        let verified = self.verify(candidates, signature);
        if verified.is_ok() || self.certificates.is_none() {
            return verified;
        }

        // Alipay may have renewed its certificate. A notification does not name its certificate, but every response
        // does, so a query for a random trade makes `verify_response` download the new one.
        if let Some(_probe) = self.probes.admit(self.environment.clock.now()).await {
            let content = json!({ "out_trade_no": self.environment.nonce.next() });
            let _ = self.call("alipay.trade.query", &content).await;
        }

        self.verify(candidates, signature)
    }

    pub(super) fn has_several_keys(&self) -> bool {
        let keys = self.public_keys.read();
        keys.iter().any(|key| *key != keys[0])
    }

    async fn send(&self, method: &str, content: &Value) -> Result<Envelope, GatewayError> {
        let request = self.request(method, &content.to_string()).await?;
        let response = self.environment.transport.send(request).await?;

        let (parts, body) = response.into_parts();
        if parts.status != StatusCode::OK {
            return Err(GatewayError::from_status(parts.status));
        }

        let nodes: BTreeMap<String, Box<RawValue>> = parse_json(&body)?;
        let name = format!("{}_response", method.replace('.', "_"));
        let Some(node) = nodes.get(&name).or_else(|| nodes.get("error_response")) else {
            return Err(invalid(&format!("{name} is missing")));
        };

        let text = |name: &str| serde_json::from_str(nodes.get(name)?.get()).ok();
        Ok(Envelope {
            node: node.get().to_owned(),
            signature: text("sign"),
            certificate_sn: text("alipay_cert_sn"),
            headers: parts.headers,
        })
    }

    async fn request(&self, method: &str, content: &str) -> Result<Request<Vec<u8>>, GatewayError> {
        let timestamp = beijing_time::format(self.environment.clock.now());
        let mut parameters = BTreeMap::from([
            ("app_id", self.app_id.as_str()),
            ("method", method),
            ("format", "JSON"),
            ("charset", "utf-8"),
            ("sign_type", "RSA2"),
            ("timestamp", &timestamp),
            ("version", "1.0"),
            ("biz_content", content),
        ]);
        parameters.extend(self.certificates.iter().flat_map(AlipayCertificates::parameters));
        let signature = self.private_key.sign(text_to_sign(&parameters).into_bytes()).await?;

        // The signature covers all parameters, but `biz_content` is sent in the body, and the others in the URL.
        parameters.remove("biz_content");
        parameters.insert("sign", &signature);
        let mut url = self.base_url.clone();
        url.set_query(Some(&encode_form(&parameters)));

        let body = encode_form(&BTreeMap::from([("biz_content", content)]));
        let request = Request::post(url.as_str())
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded;charset=utf-8")
            .body(body.into_bytes())?;
        Ok(request)
    }

    /// Verifies a response. A renewed certificate usually keeps its key, so it is downloaded only if no key fits.
    async fn verify_response(&self, response: &Envelope, signature: &str) -> Result<(), GatewayError> {
        // Alipay's own SDKs also accept a signature of the text without escaped slashes.
        let candidates = [response.node.clone(), response.node.replace("\\/", "/")].map(String::into_bytes);
        let Err(error) = self.verify(&candidates, signature) else {
            return Ok(());
        };

        let (Some(certificates), Some(sn)) = (&self.certificates, &response.certificate_sn) else {
            return Err(error);
        };

        if !certificates.contains(sn)
            && let Some(_download) = self.downloads.admit(self.environment.clock.now()).await
        {
            self.download(certificates, sn).await.map_err(|cause| {
                invalid(&format!(
                    "it is signed with the unknown certificate {}, whose download failed ({cause}); put Alipay's \
                     current certificate into OVERDUE_ALIPAY_CERTIFICATE_FILE",
                    truncate(sn)
                ))
            })?;
        }

        self.verify(&candidates, signature)
    }

    /// Adds the key of a renewed certificate. No known key signs the download, so its chain is verified instead.
    async fn download(&self, certificates: &AlipayCertificates, sn: &str) -> Result<(), GatewayError> {
        let response = self
            .send("alipay.open.app.alipaycert.download", &json!({ "alipay_cert_sn": sn }))
            .await?;
        if let Some(rejection) = response.rejection()? {
            return Err(rejection.into_error());
        }

        let CertificateDownload { alipay_cert_content } = parse_json(response.node.as_bytes())?;
        let key = certificates
            .verify_renewal(alipay_cert_content.as_bytes(), self.environment.clock.now())
            .map_err(|error| invalid(&error.0))?;

        let mut keys = self.public_keys.write();
        if !keys.contains(&key) {
            tracing::info!(sn, "Alipay's renewed certificate is in use");
            keys.push(key);
        }
        Ok(())
    }

    /// Checks that one of the candidates was signed with one of the gateway's keys.
    fn verify(&self, candidates: &[Vec<u8>], signature: &str) -> Result<(), GatewayError> {
        let signature = BASE64
            .decode(signature.as_bytes())
            .map_err(|_| invalid("the signature is not base64"))?;

        let keys = self.public_keys.read();
        for message in candidates {
            if keys.iter().any(|key| key.verify(message, &signature).is_ok()) {
                return Ok(());
            }
        }

        let variable = match self.certificates {
            Some(_) => "OVERDUE_ALIPAY_CERTIFICATE_FILE",
            None => "OVERDUE_ALIPAY_PUBLIC_KEY_FILE",
        };
        Err(invalid(&format!(
            "the signature is wrong, or {variable} lacks Alipay's public key for this application"
        )))
    }
}

impl Envelope {
    /// Returns the error, or `None` if the call has succeeded.
    fn rejection(&self) -> Result<Option<Rejection>, GatewayError> {
        let ResultStatus {
            code,
            msg,
            sub_code,
            sub_msg,
        } = parse_json(self.node.as_bytes())?;
        if code == SUCCESS {
            return Ok(None);
        }

        let detail = sub_msg.or(msg).unwrap_or_default();
        Ok(Some(classify(&code, &sub_code.unwrap_or_default(), &detail)))
    }
}
