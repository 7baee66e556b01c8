//! Calls to API v2: signed requests and verified responses.

use std::sync::Arc;

use http::header::CONTENT_TYPE;
use http::{Request, Response, StatusCode};
use secrecy::{ExposeSecret, SecretString};
use signed_http::{Environment, ReplayGuard, Transport};

use super::message::{Message, SignType};
use crate::GatewayError;
use crate::gateway::parse::{check_number, invalid, truncate};
use crate::wechat::codes::{Rejection, classify};
use crate::wechat::merchant::Merchant;

/// Credentials for WeChat Pay's API v2.
#[derive(Clone)]
pub struct V2Credentials {
    /// Key of 32 bytes with which both sides sign.
    pub key: SecretString,
    /// Algorithm for requests. The gateway's messages may use either.
    pub sign_type: SignType,
    /// Transport that presents the merchant's certificate. Only refunds need it.
    pub refund_transport: Option<Arc<dyn Transport>>,
}

/// Client that calls the API under one application ID.
pub(crate) struct Client {
    pub(super) merchant: Merchant,
    pub(super) environment: Environment,
    appid: String,
    credentials: V2Credentials,
    replays: ReplayGuard,
}

/// Verified response: its fields and its body, or the error.
type Reply = Result<(Message, Vec<u8>), Rejection>;

const NO_CERTIFICATE: &str = "refunds in WeChat Pay v2 need the merchant's certificate: set \
    OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE to apiclient_cert.p12, or refund on the merchant platform";

impl Client {
    /// Creates one client for each of the merchant's application IDs.
    pub(crate) fn per_application(
        merchant: &Merchant,
        credentials: &V2Credentials,
        environment: &Environment,
    ) -> Vec<Self> {
        let client = |appid: &String| Self {
            merchant: merchant.clone(),
            environment: environment.clone(),
            appid: appid.clone(),
            credentials: credentials.clone(),
            replays: ReplayGuard::default(),
        };
        merchant.appids.iter().map(client).collect()
    }

    pub(super) fn key(&self) -> &str {
        self.credentials.key.expose_secret()
    }

    pub(super) async fn call(&self, path: &str, fields: &[(&str, &str)]) -> Result<Reply, GatewayError> {
        let response = self.environment.transport.send(self.request(path, fields)?).await?;
        self.verify_response(response).map_err(|error| self.annotate(error))
    }

    pub(super) async fn call_refund(&self, fields: &[(&str, &str)]) -> Result<Reply, GatewayError> {
        let Some(transport) = &self.credentials.refund_transport else {
            return Err(GatewayError::MissingCredential(NO_CERTIFICATE.to_owned()));
        };
        let response = transport.send(self.request("/secapi/pay/refund", fields)?).await?;

        // The gateway's web server rejects a certificate with an HTML page.
        if let status @ (400 | 403) = response.status().as_u16() {
            return Err(GatewayError::Unauthenticated(format!(
                "HTTP {status}: check the merchant's certificate"
            )));
        }
        self.verify_response(response).map_err(|error| self.annotate(error))
    }

    pub(super) fn request(&self, path: &str, fields: &[(&str, &str)]) -> Result<Request<Vec<u8>>, http::Error> {
        let nonce = self.environment.nonce.next();
        let common = [
            ("appid", self.appid.as_str()),
            ("mch_id", &self.merchant.mchid),
            ("nonce_str", &nonce),
        ];
        let xml = Message::new(&[&common, fields].concat()).into_signed_xml(self.key(), self.credentials.sign_type);

        Request::post(self.merchant.url(path))
            .header(CONTENT_TYPE, "text/xml; charset=utf-8")
            .body(xml.into_bytes())
    }

    /// Verifies a response. `return_code` shows whether the request was understood, and `result_code` whether the call
    /// succeeded. Neither is the state of the trade.
    fn verify_response(&self, response: Response<Vec<u8>>) -> Result<Reply, GatewayError> {
        if response.status() != StatusCode::OK {
            return Err(GatewayError::from_status(response.status()));
        }

        // A rejected request has neither a signature nor a code. The usual causes are a wrong key or ID.
        let message = Message::parse(response.body())?;
        if message.require("return_code")? != "SUCCESS" {
            return Err(GatewayError::Misconfigured(truncate(
                message.get("return_msg").unwrap_or("FAIL"),
            )));
        }

        // The signature covers the gateway's nonce, so it identifies the response.
        message.verify(self.key())?;
        let signature = message.require("sign")?;
        if !self.replays.is_new(signature, self.environment.clock.now()) {
            return Err(invalid("the response was sent before"));
        }

        if message.require("result_code")? == "SUCCESS" {
            return Ok(Ok((message, response.into_body())));
        }

        // An error counts only if it names no other merchant or application.
        for (field, own) in [("mch_id", &self.merchant.mchid), ("appid", &self.appid)] {
            check_number(message.get(field).unwrap_or(own), own, field)?;
        }

        let code = truncate(message.require("err_code")?);
        let description = truncate(message.get("err_code_des").unwrap_or_default());
        match classify(200, Some(&code), &description) {
            Rejection::Error(error) => Err(error),
            rejection => Ok(Err(rejection)),
        }
    }

    fn annotate(&self, error: GatewayError) -> GatewayError {
        error.with_note(&format!("API v2, application {}", self.appid))
    }
}
