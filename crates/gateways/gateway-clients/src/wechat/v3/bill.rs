//! Download of a bill in API v3. The file has no signature, but the signed response with its URL has its hash.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek};

use data_encoding::HEXLOWER;
use flate2::bufread::MultiGzDecoder;
use gateway_statements::UNPACKED_BYTES_MAX;
use http::Method;
use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY};
use serde::Deserialize;
use time::Date;
use url::Position;

use super::client::Client;
use crate::download::bills::Download;
use crate::download::location::trusted_url;
use crate::download::transfer::{self, file_error};
use crate::gateway::parse::{invalid, parse_json};
use crate::gateway::{Pacer, StatementError};
use crate::wechat::codes::Rejection;

const DOMAINS: [&str; 1] = ["mch.weixin.qq.com"];

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

#[derive(Deserialize)]
struct BillLink {
    download_url: String,
    hash_type: String,
    hash_value: String,
}

impl Client {
    /// Downloads a bill. That of a service provider has all its sub-merchants, because the request names none.
    pub(crate) async fn download_bill(&self, date: Date, pacer: &dyn Pacer) -> Download {
        let path = format!("/v3/bill/tradebill?bill_date={date}&bill_type=ALL&tar_type=GZIP");
        let link: BillLink = match self.get(&path).await? {
            Ok(body) => parse_json(&body)?,
            Err(Rejection::NoBill) => return Ok(None),
            Err(Rejection::BillNotReady) => return Err(StatementError::NotReady),
            Err(rejection) => return Err(rejection.into_error().into()),
        };

        let url = trusted_url(&link.download_url, &self.merchant.base_url, &DOMAINS)?;
        if !link.hash_type.eq_ignore_ascii_case("SHA1") {
            return Err(invalid("the hash of the statement is not SHA1").into());
        }

        pacer.wait().await;
        let path_and_query = &url[Position::BeforePath..Position::AfterQuery];
        let request = self
            .request(Method::GET, url.as_str(), path_and_query, Vec::new())
            .await?;
        let file = transfer::to_file(&*self.environment.transport, request).await?;

        let file = file.into_std().await;
        let verified = tokio::task::spawn_blocking(move || verify(file, &link.hash_value))
            .await
            .map_err(|error| StatementError::Invalid(error.to_string()))??;
        Ok(Some(verified.into()))
    }
}

/// Returns the file at its start if it has this hash.
fn verify(mut file: File, expected: &str) -> Result<File, StatementError> {
    let hash = unpacked_hash(BufReader::new(&file), UNPACKED_BYTES_MAX)
        .map_err(|error| StatementError::Invalid(format!("the downloaded file cannot be unpacked: {error}")))?;
    if !hash.eq_ignore_ascii_case(expected) {
        let problem = "the downloaded file does not have the hash that WeChat Pay has signed; try again later";
        return Err(StatementError::Invalid(problem.to_owned()));
    }

    file.rewind().map_err(file_error)?;
    Ok(file)
}

fn unpacked_hash(mut file: impl BufRead, bytes_max: u64) -> io::Result<String> {
    if file.fill_buf()?.starts_with(&GZIP_MAGIC) {
        hash(MultiGzDecoder::new(file), bytes_max)
    } else {
        hash(file, bytes_max)
    }
}

fn hash(content: impl Read, bytes_max: u64) -> io::Result<String> {
    let mut content = content.take(bytes_max + 1);
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    let mut buffer = [0; 16 << 10];

    while let length @ 1.. = content.read(&mut buffer)? {
        context.update(&buffer[..length]);
    }

    if content.limit() == 0 {
        return Err(io::Error::other(format!(
            "it exceeds the limit of {} MiB",
            bytes_max >> 20
        )));
    }
    Ok(HEXLOWER.encode(context.finish().as_ref()))
}

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::read::GzEncoder;

    use super::*;

    #[test]
    fn hash_and_size_limit_apply_to_the_unpacked_bill() {
        let plain = b"abc".as_slice();
        let mut packed = Vec::new();
        GzEncoder::new(plain, Compression::fast())
            .read_to_end(&mut packed)
            .unwrap();

        for file in [plain, &packed] {
            assert_eq!(
                unpacked_hash(file, 3).unwrap(),
                "a9993e364706816aba3e25717850c26c9cd0d89d"
            );
            assert!(unpacked_hash(file, 2).is_err());
        }
    }
}
