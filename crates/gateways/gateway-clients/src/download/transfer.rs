//! Receives responses that are too large or too slow for an ordinary call.

use std::io;
use std::time::Duration;

use futures_util::TryStreamExt;
use gateway_statements::FILE_BYTES_MAX;
use http::header::CONTENT_LENGTH;
use http::{Request, Response, StatusCode};
use signed_http::{BodyStream, Transport, TransportError};
use tokio::fs::File;
use tokio::io::{AsyncSeekExt, AsyncWrite, AsyncWriteExt};

use crate::gateway::{GatewayError, StatementError};

/// Time without any data after which a download fails.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// Downloads a bill, and returns the file at its start. The file has no name, so that the customers' identifiers in it
/// do not outlive the process.
pub(crate) async fn to_file(transport: &dyn Transport, request: Request<Vec<u8>>) -> Result<File, StatementError> {
    let note = format!("download from {}", request.uri().host().unwrap_or_default());
    let mut response = unless_idle(transport.open(request))
        .await
        .map_err(|error| error.with_note(&note))?;

    // The body of an error is not read, because it may quote the URL's token.
    if response.status() != StatusCode::OK {
        return Err(GatewayError::from_status(response.status()).with_note(&note).into());
    }

    let mut file = File::from_std(tempfile::tempfile().map_err(file_error)?);
    copy_body(&mut response, &mut file, FILE_BYTES_MAX).await?;
    file.rewind().await.map_err(file_error)?;

    Ok(file)
}

/// Returns a whole response, with any status.
pub(crate) async fn to_memory(
    transport: &dyn Transport,
    request: Request<Vec<u8>>,
    bytes_max: u64,
) -> Result<Response<Vec<u8>>, StatementError> {
    let mut response = unless_idle(transport.open(request)).await?;

    let mut body = Vec::new();
    copy_body(&mut response, &mut body, bytes_max).await?;

    Ok(response.map(|_| body))
}

/// Converts an error of the temporary file.
pub(crate) fn file_error(error: io::Error) -> StatementError {
    StatementError::Invalid(format!(
        "cannot store the download: {error}; set TMPDIR to a writable directory with free space"
    ))
}

async fn copy_body(
    response: &mut Response<BodyStream>,
    target: &mut (impl AsyncWrite + Unpin),
    bytes_max: u64,
) -> Result<(), StatementError> {
    let too_large = || StatementError::Invalid(format!("the download exceeds the limit of {} MiB", bytes_max >> 20));

    let announced_bytes = response
        .headers()
        .get(CONTENT_LENGTH)
        .and_then(|length| length.to_str().ok()?.parse::<u64>().ok());
    if announced_bytes.is_some_and(|bytes| bytes > bytes_max) {
        return Err(too_large());
    }

    let mut bytes = 0;
    while let Some(chunk) = unless_idle(response.body_mut().try_next()).await? {
        bytes += chunk.len() as u64;
        if bytes > bytes_max {
            return Err(too_large());
        }
        target.write_all(&chunk).await.map_err(file_error)?;
    }

    target.flush().await.map_err(file_error)
}

async fn unless_idle<T>(read: impl Future<Output = Result<T, TransportError>>) -> Result<T, GatewayError> {
    let idle = |_| GatewayError::Transient(format!("no data has arrived for {} s", IDLE_MAX.as_secs()));

    Ok(tokio::time::timeout(IDLE_MAX, read).await.map_err(idle)??)
}

#[cfg(test)]
mod tests {
    use futures_util::{StreamExt, stream};

    use super::*;
    use crate::fakes::{FakeGateway, statement_error_kind};

    /// Copies a body with a limit of ten bytes.
    async fn copy(mut response: Response<BodyStream>) -> Result<usize, &'static str> {
        let mut target = Vec::new();
        let result = copy_body(&mut response, &mut target, 10).await;

        result.map(|()| target.len()).map_err(statement_error_kind)
    }

    fn slow_response(bytes: usize, pause: Duration) -> Response<BodyStream> {
        let body = stream::iter(0..bytes).then(move |_| async move {
            tokio::time::sleep(pause).await;
            Ok(vec![0])
        });
        Response::new(body.boxed())
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_download_continues_until_it_stalls_or_is_too_large() {
        assert_eq!(copy(slow_response(10, IDLE_MAX / 2)).await, Ok(10));
        assert_eq!(copy(slow_response(11, IDLE_MAX / 2)).await, Err("invalid"));
        assert_eq!(copy(slow_response(1, IDLE_MAX * 2)).await, Err("transient"));
    }

    #[tokio::test(start_paused = true)]
    async fn an_excessive_length_is_rejected_before_the_body_arrives() {
        let response = Response::builder().header(CONTENT_LENGTH, 11);

        assert_eq!(
            copy(response.body(stream::pending().boxed()).unwrap()).await,
            Err("invalid")
        );
    }

    #[tokio::test]
    async fn a_redirect_is_an_error_without_the_token() {
        let url = "http://localhost/bill?token=secret";
        let redirect = Response::builder().status(302).header("location", url);
        let gateway = FakeGateway::returning(redirect.body(url.into()).unwrap());

        let result = to_file(&*gateway, Request::get(url).body(Vec::new()).unwrap()).await;

        let expected = GatewayError::Protocol("HTTP 302 (download from localhost)".to_owned());
        assert_eq!(result.unwrap_err(), expected.into());
    }
}
