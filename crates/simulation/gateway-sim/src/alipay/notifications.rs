//! Signed notifications of Alipay about a trade.

use http::HeaderMap;
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use time::OffsetDateTime;

use super::BUYER_ID;
use super::form::{Form, join_pairs, status, text_to_sign};
use crate::State;
use crate::formats::{format_beijing_time, format_yuan};
use crate::keys::sign;
use crate::shared::{Shared, header_map};

/// Chinese character in the subject, so that a body differs between GBK and UTF-8.
const TEA: char = '\u{8336}';

/// Encoding of a notification. SDKs differ in whether signatures cover empty parameters, so both forms are available.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encoding {
    /// UTF-8 without empty parameters.
    Utf8,
    /// UTF-8 with an empty parameter that is not signed.
    Utf8WithEmptyParameter,
    /// GBK with an empty parameter that is signed.
    GbkWithEmptyParameter,
}

/// Returns a notification about a trade in its current state: headers and body.
pub(crate) fn notification(state: &Shared, trade_no: &str, encoding: Encoding) -> (HeaderMap, Vec<u8>) {
    let mut form = unsigned_form(state, trade_no, encoding);
    if encoding == Encoding::Utf8 {
        form.retain(|_, value| !value.is_empty());
    }

    let signed_text = match encoding {
        Encoding::Utf8 | Encoding::Utf8WithEmptyParameter => text_to_sign(&form),
        Encoding::GbkWithEmptyParameter => join_pairs(&form),
    };
    let identity = state.alipay_certificates.current(state.settings.lock().alipay_mode);
    let signature = sign(&identity.key, &encoding.encode(&signed_text));
    form.insert("sign".to_owned(), signature);
    form.insert("sign_type".to_owned(), "RSA2".to_owned());

    for value in form.values_mut() {
        *value = percent_encode(&encoding.encode(value), NON_ALPHANUMERIC).to_string();
    }

    let content_type = "application/x-www-form-urlencoded; charset=utf-8";
    let headers = header_map(&[("content-type", content_type.to_owned())]);
    (headers, join_pairs(&form).into_bytes())
}

fn unsigned_form(state: &Shared, trade_no: &str, encoding: Encoding) -> Form {
    let trade = state.ledger.trade(trade_no);
    let application = trade.as_ref().and_then(|trade| trade.application.clone());

    let mut fields = vec![
        ("notify_type", "trade_status_sync".to_owned()),
        ("notify_id", uuid::Uuid::now_v7().simple().to_string()),
        ("notify_time", format_beijing_time(OffsetDateTime::now_utc())),
        (
            "app_id",
            application.unwrap_or_else(|| state.merchant.alipay_app_id.to_owned()),
        ),
        ("charset", encoding.charset().to_owned()),
        ("subject", format!("tea & cakes {TEA}")),
        ("passback_params", String::new()),
        ("out_trade_no", trade_no.to_owned()),
    ];

    if let Some(trade) = trade {
        fields.extend([
            ("trade_status", status(trade.state).to_owned()),
            ("trade_no", trade.transaction_id.unwrap_or_default()),
            ("buyer_id", BUYER_ID.to_owned()),
            ("total_amount", format_yuan(trade.amount_minor)),
            (
                "gmt_payment",
                trade.paid_at.map(format_beijing_time).unwrap_or_default(),
            ),
        ]);

        if trade.state == State::Refunded {
            fields.push(("refund_fee", format_yuan(trade.amount_minor)));
        } else if trade.returned_minor > 0 {
            fields.push(("refund_fee", format_yuan(trade.returned_minor)));
        }
    }

    fields
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

impl Encoding {
    fn charset(self) -> &'static str {
        match self {
            Self::Utf8 | Self::Utf8WithEmptyParameter => "utf-8",
            Self::GbkWithEmptyParameter => "GBK",
        }
    }

    fn encode(self, text: &str) -> Vec<u8> {
        match self {
            Self::Utf8 | Self::Utf8WithEmptyParameter => text.as_bytes().to_vec(),
            Self::GbkWithEmptyParameter => encoding_rs::GBK.encode(text).0.into_owned(),
        }
    }
}
