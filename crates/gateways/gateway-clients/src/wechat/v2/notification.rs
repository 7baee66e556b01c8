//! Notifications of API v2. Payment notifications are signed, and refund notifications are encrypted instead.

use aes::Aes256;
use aes::cipher::{BlockCipherDecrypt, KeyInit};
use data_encoding::{BASE64_MIME, HEXLOWER};
use md5::{Digest, Md5};
use order::TradeState;

use super::{Client, Message};
use crate::gateway::parse::invalid;
use crate::wechat::codes::{refund_state, trade_state};
use crate::{Acknowledgement, GatewayError, Notification, Refund, beijing_time};

pub(crate) const ACKNOWLEDGEMENT: Acknowledgement = Acknowledgement {
    status: 200,
    body: "<xml><return_code><![CDATA[SUCCESS]]></return_code><return_msg><![CDATA[OK]]></return_msg></xml>",
};

impl Client {
    /// Verifies and reads a notification for any application of the merchant.
    pub(crate) fn parse_notification(&self, body: &[u8]) -> Result<Notification, GatewayError> {
        let message = Message::parse(body)?;
        if let Some(encrypted) = message.get("req_info") {
            return read_refund(encrypted, self.key());
        }

        message.verify(self.key())?;
        if message.require("return_code")? != "SUCCESS" || message.require("result_code")? != "SUCCESS" {
            return Ok(Notification::Other("failed payment".to_owned()));
        }

        // Responses about unpaid trades are signed in the same way, so success alone does not prove a payment.
        message.require("transaction_id")?;
        message.require("time_end")?;
        let state = message.get("trade_state").map_or(TradeState::Paid, trade_state);

        let trade_no = message.require("out_trade_no")?.to_owned();
        Ok(Notification::Trade {
            trade_no,
            trade: self.trade(&message, state, body)?,
        })
    }
}

fn read_refund(encrypted: &str, key: &str) -> Result<Notification, GatewayError> {
    let content = decrypt(encrypted, key).ok_or_else(|| invalid("req_info is damaged, or the APIv2 key is wrong"))?;

    let state = refund_state(content.require("refund_status")?);
    let refund = Refund {
        state,
        succeeded_at: beijing_time::parse(content.get("success_time"))?,
    };
    Ok(Notification::Refund {
        refund_no: content.require("out_refund_no")?.to_owned(),
        refund,
    })
}

/// Decrypts AES-256-ECB. Its key is the MD5 of the APIv2 key in hexadecimal digits.
fn decrypt(encrypted: &str, key: &str) -> Option<Message> {
    let cipher = Aes256::new_from_slice(HEXLOWER.encode(&Md5::digest(key)).as_bytes()).ok()?;
    let mut data = BASE64_MIME.decode(encrypted.as_bytes()).ok()?;

    let (blocks, remainder) = aes::Block::slice_as_chunks_mut(&mut data);
    if !remainder.is_empty() {
        return None;
    }
    cipher.decrypt_blocks(blocks);

    // The last byte is the length of the PKCS#7 padding.
    let padding = usize::from(*data.last()?);
    let length = data.len().checked_sub(padding)?;
    Message::parse(&data[..length]).ok()
}
