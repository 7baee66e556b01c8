//! Result codes and the signed envelope of Alipay's responses.

use serde_json::{Value, json};

use super::form::{Form, parameter};
use crate::InjectedFault;
use crate::keys::sign;
use crate::message::Reply;
use crate::shared::Shared;

// Values of `code`, which is the category of a result.
pub(super) const SUCCESS: &str = "10000";
pub(super) const MISSING_ARGUMENTS: &str = "40001";
pub(super) const INVALID_ARGUMENTS: &str = "40002";
pub(super) const BUSINESS_FAILED: &str = "40004";

/// Returns the content of an error response.
pub(super) fn error_node(code: &str, sub_code: &str) -> Value {
    json!({ "code": code, "msg": "Business Failed", "sub_code": sub_code, "sub_msg": "simulated" })
}

/// Wraps the content `node` in Alipay's envelope and signs it. Faults can make the signature wrong or leave it out.
pub(super) fn reply(state: &Shared, request: &Form, node: &Value, faults: &[InjectedFault]) -> Reply {
    let certificates = &state.alipay_certificates;
    let identity = if faults.contains(&InjectedFault::UnknownKey) {
        &certificates.untrusted
    } else {
        certificates.current(state.settings.lock().alipay_mode)
    };

    let node = node.to_string();
    let mut signed = node.clone();
    if faults.contains(&InjectedFault::BadSignature) {
        signed.push('!');
    }

    let mut members = vec![format!(
        r#""{}_response":{node}"#,
        parameter(request, "method").replace('.', "_")
    )];
    if !faults.contains(&InjectedFault::Unsigned) {
        if request.contains_key("app_cert_sn") {
            members.push(format!(r#""alipay_cert_sn":"{}""#, identity.sn));
        }
        members.push(format!(r#""sign":"{}""#, sign(&identity.key, signed.as_bytes())));
    }

    let body = format!("{{{}}}", members.join(","));
    Reply::new(200, body.into_bytes()).with("content-type", "text/html;charset=utf-8")
}
