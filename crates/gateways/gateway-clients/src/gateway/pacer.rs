//! Rate limit and retries for work that takes several requests.

use async_trait::async_trait;
use support::retry::Policy;

use super::error::{GatewayError, StatementError};

const ATTEMPTS_MAX: u32 = 4;

/// Rate limit that the caller imposes on the requests to one account.
#[async_trait]
pub trait Pacer: Send + Sync {
    /// Waits until the next request may start.
    async fn wait(&self);

    /// Records the result of a request, so that later ones pause if the gateway limits them.
    fn record(&self, error: Option<&GatewayError>);
}

/// Error that may be caused by a failed call.
pub trait CallFailure {
    /// Returns the error of the call, if one has failed.
    fn gateway_error(&self) -> Option<&GatewayError>;

    /// Returns the part of the message that may name a setting.
    fn advice_mut(&mut self) -> Option<&mut String>;
}

/// Makes a call within the rate limit, and repeats it a few times after temporary failures.
pub async fn call_paced<T, E, F>(pacer: &dyn Pacer, call: impl Fn() -> F) -> Result<T, E>
where
    E: CallFailure,
    F: Future<Output = Result<T, E>>,
{
    let mut attempt = 1;

    loop {
        pacer.wait().await;
        let result = call().await;
        let error = result.as_ref().err().and_then(E::gateway_error);
        pacer.record(error);

        if attempt == ATTEMPTS_MAX || !error.is_some_and(GatewayError::is_temporary) {
            return result;
        }

        tokio::time::sleep(Policy::RECONNECT.delay(attempt)).await;
        attempt += 1;
    }
}

impl CallFailure for GatewayError {
    fn gateway_error(&self) -> Option<&GatewayError> {
        Some(self)
    }

    fn advice_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Unauthenticated(text)
            | Self::Misconfigured(text)
            | Self::Protocol(text)
            | Self::MissingCredential(text) => Some(text),
            Self::Transient(_) | Self::RateLimited(_) | Self::Rejected { .. } => None,
        }
    }
}

impl CallFailure for StatementError {
    fn gateway_error(&self) -> Option<&GatewayError> {
        match self {
            Self::Gateway(error) => Some(error),
            Self::NotReady | Self::Invalid(_) | Self::Limited(_) => None,
        }
    }

    fn advice_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Gateway(error) => error.advice_mut(),
            Self::NotReady | Self::Invalid(_) | Self::Limited(_) => None,
        }
    }
}
