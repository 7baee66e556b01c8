//! Checks of the credentials that a query in API v3 may leave unused.

use support::finding::{Code, Evidence, Finding};

use super::Client;
use crate::GatewayError;

impl Client {
    /// Tests the APIv3 key on the platform certificates, which are the only encrypted data that can be requested.
    pub(crate) async fn check_api_key(&self) -> Evidence {
        let finding = |code, problem: &str, advice| Finding::new(code, "WeChat Pay's APIv3 key", problem, advice);
        let mut evidence = Evidence::default();

        match self.download_certificates().await {
            Ok(Some(_)) => evidence
                .verified
                .push("the APIv3 key decrypts WeChat Pay's certificates".to_owned()),
            Ok(None) => evidence.not_verified.push(finding(
                Code::CredentialUnverified,
                "the merchant has no platform certificates to test it on",
                "after the first notification, search the log for `a notification was rejected`",
            )),
            Err(GatewayError::MissingCredential(problem)) => {
                evidence
                    .not_verified
                    .push(finding(Code::CredentialMissing, &problem, "set it if you use either"));
            }
            Err(error) => evidence.failed.push(finding(
                Code::CredentialFailed,
                &error.to_string(),
                "compare it with the shop's configuration",
            )),
        }
        evidence
    }

    /// Returns a finding if a public key is configured, but the gateway does not sign with it.
    pub(crate) async fn untested_public_key(&self) -> Option<Finding> {
        let id = self.public_key_id.as_ref()?;

        let signer = self.signer_of(&self.query_path("overdue-check")).await;
        if signer.is_ok_and(|signer| signer == *id) {
            return None;
        }

        let advice = "compare its file and ID with the merchant platform";
        Some(Finding::new(
            Code::CredentialUnverified,
            "WeChat Pay's public key",
            "did not sign the response to a test query",
            advice,
        ))
    }
}
