//! Check of the merchant's certificate, which a query in API v2 does not use.

use support::finding::{Code, Evidence, Finding};

use super::Client;
use crate::GatewayError;

impl Client {
    /// Makes the only call that uses the certificate: a refund. Its trade number is random, so no money can move.
    pub(crate) async fn check_certificate(&self) -> Evidence {
        let number = self.environment.nonce.next();
        let fields = [
            ("out_trade_no", number.as_str()),
            ("out_refund_no", &number),
            ("total_fee", "1"),
            ("refund_fee", "1"),
        ];

        let finding =
            |code, problem: &str, advice| Finding::new(code, "WeChat Pay's merchant certificate", problem, advice);
        let mut evidence = Evidence::default();

        match self.call_refund(&fields).await {
            Ok(_) if self.merchant.base_url.scheme() != "https" => {
                evidence.not_verified.push(finding(
                    Code::CredentialUnverified,
                    "was not presented",
                    "use an https:// URL",
                ));
            }
            Ok(_) => evidence
                .verified
                .push("WeChat Pay v2 accepts the merchant's certificate for refunds".to_owned()),
            Err(GatewayError::MissingCredential(problem)) => {
                evidence.not_verified.push(finding(
                    Code::CredentialMissing,
                    &problem,
                    "until then, refunds wait in `overdue refunds list`",
                ));
            }
            Err(error @ GatewayError::Unauthenticated(_)) => {
                evidence.failed.push(finding(
                    Code::CredentialFailed,
                    &error.to_string(),
                    "use the certificate with which the shop refunds",
                ));
            }
            Err(error) => {
                let advice = "follow the first refund in `overdue refunds list`";
                evidence
                    .not_verified
                    .push(finding(Code::CredentialUnverified, &error.to_string(), advice));
            }
        }
        evidence
    }
}
