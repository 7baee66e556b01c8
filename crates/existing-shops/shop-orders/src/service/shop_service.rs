//! Client for a shop's order service: it limits simultaneous calls, divides batches into parts, and caches the
//! service's description. `signed_client` sends each request. Notes are optional reports to the service about unpaid
//! trades.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use connector::OrderError;
use futures_util::future::BoxFuture;
use order::OrderId;
use secrecy::SecretString;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use signed_http::{Environment, SKEW_MAX};
use store::StoreError;
use time::OffsetDateTime;
use tokio::sync::{Mutex, Semaphore};
use trace::Throttle;
use url::Url;

use crate::backend::ShopReply;
use crate::service::contract::{
    BODY_BYTES_MAX, BatchResponse, CONTRACT, Description, Feature, ITEMS_MAX, OverdueResponse,
};
use crate::service::error::ServiceError;
use crate::service::pause::Pause;
use crate::service::requests::{Item, body, split_batch};
use crate::service::responses::{Results, results_by_id};
use crate::service::signed_client::SignedClient;

/// Settings of the shop's service.
#[derive(Clone)]
pub struct ShopServiceSettings {
    /// Base URL, to which the paths of the contract are appended.
    pub base_url: Url,
    /// Name of the secret, so that it can be replaced without an interruption.
    pub key_id: String,
    /// Shared secret of at least 32 bytes.
    pub secret: SecretString,
    /// Previous secret, whose signatures are still accepted.
    pub old_secret: Option<SecretString>,
    /// Time limit for a call.
    pub call_timeout: Duration,
    /// Maximum number of calls at the same time.
    pub calls_in_flight_max: usize,
}

/// Client for the shop's service.
pub struct ShopService {
    client: SignedClient,
    /// One permit per call that may run at the same time.
    permits: Semaphore,
    /// Permit for notes, which are sent one at a time. If it is taken, further notes are dropped.
    note_permit: Semaphore,
    /// Last response to `/describe`, with the time at which it arrived.
    description: Mutex<Option<(Instant, Description)>>,
    /// Pause that the service has requested by `Retry-After`. It stops all calls.
    pause: Pause,
    /// Pause that the service has requested in response to `/orders/overdue`. It stops only calls to that path.
    overdue_pause: Pause,
    /// Pause that the service has requested in response to `/orders/note`. It stops only notes.
    note_pause: Pause,
    pub(super) warnings: Throttle,
}

/// Room in a request's body for the JSON around the items.
const ENVELOPE_BYTES: usize = 1024;

/// Time for which a description of the service is reused.
const DESCRIPTION_TTL: Duration = Duration::from_mins(1);

impl ShopService {
    /// Creates a client. It sends nothing yet. Fails if a secret is too short.
    pub fn new(settings: &ShopServiceSettings, environment: Environment) -> Result<Self, String> {
        let ShopServiceSettings {
            base_url,
            key_id,
            secret,
            old_secret,
            call_timeout,
            ..
        } = settings.clone();
        let client = SignedClient::new(base_url, &key_id, (secret, old_secret), call_timeout, environment);

        Ok(Self {
            client: client.ok_or("the secret of the shop's service must have 32 bytes or more")?,
            permits: Semaphore::new(settings.calls_in_flight_max.max(1)),
            note_permit: Semaphore::new(1),
            description: Mutex::new(None),
            pause: Pause::default(),
            overdue_pause: Pause::default(),
            note_pause: Pause::default(),
            warnings: Throttle::default(),
        })
    }

    /// Adds a function that returns the current and the previous secret from their files. It is called if the service
    /// rejects the signature, or if its response cannot be verified.
    #[must_use]
    pub fn with_secret_reload(
        self,
        reread: impl Fn() -> Option<(SecretString, Option<SecretString>)> + Send + Sync + 'static,
    ) -> Self {
        Self {
            client: self.client.rereading(reread),
            ..self
        }
    }

    /// Returns host and port, for messages.
    #[must_use]
    pub fn host(&self) -> String {
        self.client.host()
    }

    /// Returns the features and the current time of the service. The response is reused for a minute, with its time
    /// advanced. Fails with `ServiceError::Misconfigured` if the service implements another contract, or if its clock
    /// differs from this machine's by five minutes or more.
    pub async fn description(&self) -> Result<Description, ServiceError> {
        let mut cached = self.description.lock().await;
        if let Some((at, description)) = cached.as_ref().filter(|(at, _)| at.elapsed() < DESCRIPTION_TTL) {
            return Ok(Description {
                clock: description.clock + at.elapsed(),
                ..description.clone()
            });
        }

        let description = self.describe().await?;
        *cached = Some((Instant::now(), description.clone()));
        Ok(description)
    }

    async fn describe(&self) -> Result<Description, ServiceError> {
        // Some errors make callers retry with fewer orders. That cannot help `/describe`, which has no orders, so these
        // errors are converted to `Unavailable` or `Misconfigured`.
        let result = self.call("/describe", &json!({}), &self.pause).await;
        let description: Description = result.map_err(|error| match error {
            ServiceError::InvalidResponse(detail) => ServiceError::Misconfigured(detail),
            ServiceError::Slow(_) | ServiceError::Failed(500.., _) => ServiceError::Unavailable(error.to_string()),
            ServiceError::Failed(..) => ServiceError::Misconfigured(error.to_string()),
            error => error,
        })?;

        if !description.contracts.iter().any(|contract| contract == CONTRACT) {
            let contracts = description.contracts.join(", ");
            let detail = format!("it implements {contracts:?} instead of the contract {CONTRACT}");
            return Err(ServiceError::Misconfigured(detail));
        }

        self.check_clock(description.clock)?;
        Ok(description)
    }

    /// Returns the difference between the service's clock and this machine's.
    #[must_use]
    pub fn skew(&self, description: &Description) -> time::Duration {
        description.clock - self.client.now()
    }

    fn check_clock(&self, now: OffsetDateTime) -> Result<(), ServiceError> {
        let skew = now - self.client.now();
        if skew.unsigned_abs() >= SKEW_MAX {
            let text = format!("its clock differs from this machine's by {} s", skew.whole_seconds());
            return Err(ServiceError::Misconfigured(text));
        }
        Ok(())
    }

    /// Returns a page of pending orders that are past their deadline.
    pub(crate) async fn overdue_orders(&self, request: &Value) -> Result<OverdueResponse, ServiceError> {
        self.overdue_pause.check()?;
        self.call("/orders/overdue", request, &self.overdue_pause).await
    }

    /// Reports the state of unpaid trades at their gateways, if the service supports that. Reports are dropped while an
    /// earlier one is being sent or no call is free, so that they never delay other calls.
    pub(crate) async fn send_notes(&self, items: Vec<Value>) -> Result<(), ServiceError> {
        let description = self.description().await?;
        if !description.offers(Feature::Note) {
            return Ok(());
        }
        let Ok(_note_permit) = self.note_permit.try_acquire() else {
            return Ok(());
        };

        for part in items.chunks(description.items_max.clamp(1, ITEMS_MAX)) {
            let Ok(_permit) = self.permits.try_acquire() else {
                return Ok(());
            };
            self.pause.check()?;
            self.note_pause.check()?;

            self.client
                .exchange::<Value>("/orders/note", &body("items", part.to_vec()), &self.note_pause)
                .await?;
        }
        Ok(())
    }

    /// Sends the items to `path` in one or more requests, which run at the same time. `field` names the list in the
    /// body, and `read` converts an item of the response.
    ///
    /// Returns an error only if all requests fail.
    pub(super) async fn send_batch<T: Send>(
        &self,
        path: &str,
        field: &str,
        items: Vec<Item>,
        read: fn(Value) -> Result<T, OrderError>,
    ) -> Result<ShopReply<Result<T, OrderError>>, StoreError> {
        let items_max = self.description().await?.items_max.clamp(1, ITEMS_MAX);
        let parts = split_batch(items, items_max, BODY_BYTES_MAX - ENVELOPE_BYTES);
        let calls = parts.into_iter().map(async |part| {
            let ids: Vec<OrderId> = part.iter().map(|item| item.id.clone()).collect();
            self.send_part(path, field, part, read)
                .await
                .map_err(|error| (ids, error))
        });

        let mut time = None;
        let mut all_results = HashMap::new();
        let mut errors = Vec::new();
        for part in futures_util::future::join_all(calls).await {
            match part {
                Ok((now, results)) => {
                    time = time.max(Some(now));
                    all_results.extend(results);
                }
                Err((ids, error)) => {
                    all_results.extend(ids.into_iter().map(|id| (id, Err(OrderError::NoResponse))));
                    errors.push(error);
                }
            }
        }

        // Without a time, no request has succeeded: either all have failed, or there were no items.
        if time.is_none() && !errors.is_empty() {
            return Err(errors.remove(0).into());
        }

        if let Some(error) = errors.first()
            && let Some(more) = self.warnings.lets_through("parts")
        {
            tracing::warn!(fault = %error, more, "some calls to the shop's service failed, while others succeeded");
        }

        Ok(ShopReply {
            now: time.unwrap_or_else(|| self.client.now()),
            results: all_results,
            partial_failure: errors
                .into_iter()
                .find(ServiceError::may_be_due_to_items)
                .map(StoreError::from),
        })
    }

    /// Sends one part. It is halved as long as the service rejects it as too large.
    fn send_part<'a, T>(
        &'a self,
        path: &'a str,
        field: &'a str,
        mut items: Vec<Item>,
        read: fn(Value) -> Result<T, OrderError>,
    ) -> BoxFuture<'a, Result<(OffsetDateTime, Results<T>), ServiceError>>
    where
        T: Send + 'a,
    {
        Box::pin(async move {
            let request = body(field, items.iter().map(|item| item.json.clone()).collect());
            match self.call::<BatchResponse>(path, &request, &self.pause).await {
                Ok(response) => {
                    self.check_clock(response.now)?;
                    let requested: Vec<OrderId> = items.into_iter().map(|item| item.id).collect();
                    Ok((response.now, results_by_id(&requested, response.items, read)))
                }
                Err(ServiceError::TooLarge) if items.len() > 1 => {
                    let rest = items.split_off(items.len() / 2);
                    let (_, mut results) = self.send_part(path, field, items, read).await?;
                    let (now, more) = self.send_part(path, field, rest, read).await?;
                    results.extend(more);
                    Ok((now, results))
                }
                Err(error) => Err(error),
            }
        })
    }

    /// Makes a call once a permit is free. Fails without sending while `self.pause` lasts. If the response has
    /// `Retry-After`, the parameter `pause` is extended, which may be the pause of a single path.
    async fn call<A: DeserializeOwned>(&self, path: &str, body: &Value, pause: &Pause) -> Result<A, ServiceError> {
        let _permit = self.permits.acquire().await;
        self.pause.check()?;
        self.client.exchange(path, body, pause).await
    }
}
