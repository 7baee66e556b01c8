//! Download of a bill in API v2. The response is the file or an error in XML, and neither has a signature.

use time::Date;
use tokio::io::{AsyncReadExt, AsyncSeekExt};

use super::client::Client;
use super::message::{Message, is_xml};
use crate::download::bills::Download;
use crate::download::transfer::{self, file_error};
use crate::gateway::parse::truncate;
use crate::gateway::{GatewayError, StatementError};

const ERROR_BYTES_MAX: u64 = 16 << 10;

impl Client {
    pub(crate) async fn download_bill(&self, date: Date) -> Download {
        let date = date.to_string().replace('-', "");
        let fields = [("bill_date", date.as_str()), ("bill_type", "ALL"), ("tar_type", "GZIP")];
        let request = self.request("/pay/downloadbill", &fields).map_err(GatewayError::from)?;
        let file = transfer::to_file(&*self.environment.transport, request).await?;

        let mut start = Vec::new();
        let mut reader = file.take(ERROR_BYTES_MAX);
        reader.read_to_end(&mut start).await.map_err(file_error)?;
        if is_xml(&start) {
            return classify(&Message::parse(&start)?);
        }

        let mut file = reader.into_inner();
        file.rewind().await.map_err(file_error)?;
        Ok(Some(file))
    }
}

/// Returns the meaning of an error. Its text is needed, because an empty day and an unfinished bill share one code.
fn classify(message: &Message) -> Download {
    let code = message.get("error_code").or(message.get("err_code")).unwrap_or("FAIL");
    let text = message.get("return_msg").unwrap_or_default();
    let detail = truncate(&format!("{code}: {text}"));

    let error = match (code, text.replace([' ', '_'], "").to_ascii_lowercase().as_str()) {
        (_, "nobillexist") => return Ok(None),
        (_, "billcreating") => return Err(StatementError::NotReady),
        ("100" | "20003" | "20100" | "SYSTEMERROR", _) | (_, "systemerror" | "compressgziperror") => {
            GatewayError::Transient(detail)
        }
        (_, "frequencylimited") => GatewayError::RateLimited(detail),
        // 20007 means that downloads are disabled for the merchant.
        ("20007", _) | (_, "signerror" | "签名错误") => GatewayError::Unauthenticated(detail),
        _ => GatewayError::Misconfigured(detail),
    };

    Err(error.into())
}
