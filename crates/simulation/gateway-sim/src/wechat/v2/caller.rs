//! Authentication of a request to WeChat Pay v2, and the envelope of its response.

use serde_json::{Value, json};

use super::fields::{Fields, SignType};
use crate::ledger::Version;
use crate::message::Reply;
use crate::shared::Shared;
use crate::wechat::attempt::{Api, CallResult};
use crate::{Call, InjectedFault, Merchant};

/// Application and algorithm of an authenticated request, which its response uses too.
pub(super) struct Caller<'a> {
    pub(super) merchant: &'a Merchant,
    pub(super) appid: &'a str,
    pub(super) sign_type: SignType,
}

impl<'a> Caller<'a> {
    /// Checks the common fields and the signature. The error is the gateway's `return_msg`, which is in Chinese.
    pub(super) fn authenticate(merchant: &'a Merchant, request: &'a Fields) -> Result<Self, &'static str> {
        if request.get("mch_id") != merchant.mchid {
            // "Malformed mch_id."
            return Err("mch_id参数格式错误");
        }
        if !(1..=32).contains(&request.get("nonce_str").len()) {
            // "nonce_str has the wrong length."
            return Err("nonce_str参数长度有误");
        }

        let sign_type = match request.get("sign_type") {
            "" | "MD5" => SignType::Md5,
            "HMAC-SHA256" => SignType::HmacSha256,
            // "Malformed sign_type."
            _ => return Err("sign_type参数格式错误"),
        };
        if request.get("sign") != request.signature(sign_type, merchant.api_v2_key) {
            // "Wrong signature."
            return Err("签名错误");
        }

        let appid = request.get("appid");
        if !merchant.appids.contains(&appid) {
            // "appid and mch_id do not match."
            return Err("appid和mch_id不匹配");
        }

        Ok(Self {
            merchant,
            appid,
            sign_type,
        })
    }

    /// Adds the common fields to a result and signs it, with the planned defects.
    pub(super) fn signed(&self, result: &Value, faults: &[InjectedFault]) -> Fields {
        let mut fields = envelope(self.merchant, self.appid)
            .with(&json!({ "result_code": "SUCCESS" }))
            .with(result);

        let breaks_signature = |fault| {
            matches!(
                fault,
                &InjectedFault::BadSignature | &InjectedFault::UnknownKey | &InjectedFault::Probe
            )
        };
        let key = if faults.iter().any(breaks_signature) {
            "another key"
        } else {
            self.merchant.api_v2_key
        };
        if !faults.contains(&InjectedFault::Unsigned) {
            fields.set("sign", &fields.signature(self.sign_type, key));
        }

        fields
    }
}

impl Api for Caller<'_> {
    const VERSION: Version = Version::V2;

    fn covers_application(&self, appid: Option<&str>) -> bool {
        self.appid == self.merchant.application(appid)
    }

    fn not_found(call: Call) -> CallResult {
        match call {
            Call::RefundQuery(_) => CallResult::Error(200, "REFUNDNOTEXIST"),
            _ => CallResult::Error(200, "ORDERNOTEXIST"),
        }
    }

    fn success(&self, _: &Shared, _status: u16, body: Option<Value>, faults: &[InjectedFault]) -> Reply {
        let mut result = body.unwrap_or_default();
        result["return_msg"] = json!("OK");

        reply(&self.signed(&result, faults))
    }

    fn error(&self, state: &Shared, status: u16, code: &str, faults: &[InjectedFault]) -> Reply {
        // Codes of v3 get the spelling of v2, so that one plan of faults serves both versions.
        let code = match code {
            "SYSTEM_ERROR" | "SIGN_ERROR" | "NO_AUTH" | "NOT_ENOUGH" | "ORDER_NOT_EXIST" | "ORDER_PAID"
            | "ORDER_CLOSED" => code.replace('_', ""),
            _ => code.to_owned(),
        };
        let result = json!({ "result_code": "FAIL", "err_code": code, "err_code_des": "模拟错误" });

        self.success(state, status, Some(result), faults)
    }
}

/// Returns the fields that responses and notifications have in common.
pub(super) fn envelope(merchant: &Merchant, appid: &str) -> Fields {
    let nonce = uuid::Uuid::now_v7().simple().to_string();
    let fields = json!({ "return_code": "SUCCESS", "appid": appid, "mch_id": merchant.mchid, "nonce_str": nonce });

    Fields::default().with(&fields)
}

/// Returns the unsigned response to a request that is malformed or not authentic.
pub(super) fn rejection(message: &str) -> Reply {
    reply(&Fields::default().with(&json!({ "return_code": "FAIL", "return_msg": message })))
}

pub(super) fn reply(fields: &Fields) -> Reply {
    Reply::new(200, fields.to_xml("xml")).with("content-type", "text/plain")
}
