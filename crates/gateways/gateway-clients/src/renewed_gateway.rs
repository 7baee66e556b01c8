//! Payment gateway that reads its keys again when their files change.
//!
//! If the gateway rejects our keys, or its signature is invalid, and the files have changed, the call is repeated with
//! the new keys. They replace the old ones only after a call has succeeded with them, because a file may change before
//! the variable with the key's ID, or before the gateway accepts the key.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use gateway_statements::{Period, RowSender, Schedule, Summary};
use http::HeaderMap;
use order::{CloseOutcome, Trade};
use shop_types::GatewayName;
use support::finding::Evidence;
use support::reloadable::{ReloadOptions, Reloadable, Verdict};

use crate::{
    Acknowledgement, CallFailure, Capabilities, CloseReport, GatewayError, Language, LastRequest, Notification, Pacer,
    PaymentGateway, Refund, RefundRequest, StatementError, TradeReport,
};

type Gateway = Arc<dyn PaymentGateway>;

/// Wrapper around the client of a gateway. `files` are its key files, and `build` creates a new client from them.
pub struct RenewedGateway {
    /// Name of the gateway, for the variables in messages.
    name: String,
    files: Vec<PathBuf>,
    keys: Reloadable<Keys>,
    build: Box<dyn Fn() -> Option<Gateway> + Send + Sync>,
}

/// Gateway, with the contents of the files from which it was built.
struct Keys {
    gateway: Gateway,
    contents: Vec<Vec<u8>>,
}

/// Minimum time between two attempts with changed files, however many calls fail.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

impl RenewedGateway {
    /// Creates the wrapper. `build` builds the gateway from the current files, or returns `None` if they are invalid.
    pub fn new(
        gateway: Gateway,
        files: Vec<PathBuf>,
        build: impl Fn() -> Option<Gateway> + Send + Sync + 'static,
    ) -> Self {
        let options = ReloadOptions {
            read_interval: RELOAD_INTERVAL,
            first_read_at: None,
            returns_first_rejection: true,
            on_change: Some(|| tracing::info!("the changed keys of a payment gateway are in use")),
        };
        let contents = read_files(&files);
        let keys = Reloadable::with_options(Keys { gateway, contents }, options);

        Self {
            name: String::new(),
            files,
            keys,
            build: Box::new(build),
        }
    }

    /// Makes messages name the variables of this gateway, which differ for a named account.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self {
            name: name.to_owned(),
            ..self
        }
    }

    fn name_own_variables(&self, message: &mut String) {
        *message = GatewayName(&self.name).with_own_variables(message);
    }

    fn current(&self) -> Gateway {
        Arc::clone(&self.keys.current().gateway)
    }

    /// Makes a call, and repeats it with the changed keys if there are any and they may help.
    async fn call<T, E: CallFailure, F: Future<Output = Result<T, E>>>(
        &self,
        send: impl Fn(Gateway) -> F,
    ) -> F::Output {
        let read = |rejected: &Keys| {
            let contents = read_files(&self.files);
            if contents == rejected.contents {
                return None;
            }

            Some(Keys {
                gateway: (self.build)()?,
                contents,
            })
        };

        let mut result = self
            .keys
            .call(|keys| send(Arc::clone(&keys.gateway)), verdict, read)
            .await;

        if let Some(message) = result.as_mut().err().and_then(E::advice_mut) {
            self.name_own_variables(message);
        }
        result
    }
}

/// Returns the contents of each file. Those of an unreadable or irregular file are empty, which is harmless because the
/// contents are only compared to detect a change.
fn read_files(files: &[PathBuf]) -> Vec<Vec<u8>> {
    let read = |file: &PathBuf| {
        if file.is_file() {
            std::fs::read(file).unwrap_or_default()
        } else {
            Vec::new()
        }
    };

    files.iter().map(read).collect()
}

/// Returns whether the result of a call shows that the gateway accepts the keys.
fn verdict<T, E: CallFailure>(outcome: &Result<T, E>) -> Verdict {
    let Err(error) = outcome else {
        return Verdict::Accepted;
    };

    match error.gateway_error() {
        Some(GatewayError::Unauthenticated(_) | GatewayError::Misconfigured(_) | GatewayError::Protocol(_)) => {
            Verdict::Rejected
        }
        None | Some(GatewayError::Transient(_) | GatewayError::RateLimited(_) | GatewayError::MissingCredential(_)) => {
            Verdict::Untested
        }
        Some(GatewayError::Rejected { .. }) => Verdict::Accepted,
    }
}

#[async_trait]
impl PaymentGateway for RenewedGateway {
    fn min_close_age(&self) -> Duration {
        self.current().min_close_age()
    }

    fn account(&self) -> String {
        self.current().account()
    }

    fn accounts(&self) -> Vec<String> {
        self.current().accounts()
    }

    fn merchants(&self) -> Vec<String> {
        self.current().merchants()
    }

    fn capabilities(&self) -> Capabilities {
        self.current().capabilities()
    }

    fn currencies(&self) -> Option<&'static str> {
        self.current().currencies()
    }

    fn customers_language(&self) -> Option<Language> {
        self.current().customers_language()
    }

    fn payment_no<'a>(&self, trade_no: &'a str) -> &'a str {
        self.current().payment_no(trade_no)
    }

    fn payable_for(&self) -> Duration {
        self.current().payable_for()
    }

    fn has_late_trades(&self) -> bool {
        self.current().has_late_trades()
    }

    fn trade_numbers(&self) -> Option<(&'static str, &'static str)> {
        self.current().trade_numbers()
    }

    fn check_trade_no(&self, trade_no: &str) -> Result<(), String> {
        self.current().check_trade_no(trade_no)
    }

    async fn query(&self, trade_no: &str) -> Result<Trade, GatewayError> {
        self.call(|gateway| async move { gateway.query(trade_no).await }).await
    }

    async fn report(&self, trade_no: &str, last: LastRequest) -> Result<TradeReport, GatewayError> {
        self.call(|gateway| async move { gateway.report(trade_no, last).await })
            .await
    }

    fn payer(&self, trade: &Trade) -> Option<String> {
        self.current().payer(trade)
    }

    async fn close(&self, trade_no: &str) -> Result<CloseOutcome, GatewayError> {
        self.call(|gateway| async move { gateway.close(trade_no).await }).await
    }

    async fn close_with_report(&self, trade_no: &str) -> Result<CloseReport, GatewayError> {
        self.call(|gateway| async move { gateway.close_with_report(trade_no).await })
            .await
    }

    async fn release(&self, transaction_id: &str) -> Result<CloseReport, GatewayError> {
        self.call(|gateway| async move { gateway.release(transaction_id).await })
            .await
    }

    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        self.call(|gateway| async move { gateway.refund(request).await }).await
    }

    async fn query_refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        self.call(|gateway| async move { gateway.query_refund(request).await })
            .await
    }

    fn statement_schedule(&self) -> Option<Schedule> {
        self.current().statement_schedule()
    }

    async fn statement(&self, period: Period, pacer: &dyn Pacer, rows: RowSender) -> Result<Summary, StatementError> {
        let rows = &rows;
        self.call(|gateway| async move { gateway.statement(period, pacer, rows.clone()).await })
            .await
    }

    async fn check_other_credentials(&self) -> Evidence {
        let mut evidence = self.current().check_other_credentials().await;

        for finding in evidence.failed.iter_mut().chain(&mut evidence.not_verified) {
            self.name_own_variables(&mut finding.problem);
            self.name_own_variables(&mut finding.advice);
        }
        evidence
    }

    fn acknowledgement(&self, notification: &[u8]) -> Acknowledgement {
        self.current().acknowledgement(notification)
    }

    async fn parse_notification(&self, headers: &HeaderMap, body: &[u8]) -> Result<Notification, GatewayError> {
        self.call(|gateway| async move { gateway.parse_notification(headers, body).await })
            .await
    }
}

#[cfg(test)]
mod tests {
    use order::TradeState;
    use parking_lot::Mutex;

    use super::*;

    /// Gateway client whose calls succeed only if its key is the accepted one.
    struct FakeGateway {
        key: Vec<u8>,
        accepted_key: Arc<Mutex<&'static str>>,
    }

    #[async_trait]
    impl PaymentGateway for FakeGateway {
        fn min_close_age(&self) -> Duration {
            Duration::ZERO
        }

        async fn query(&self, _trade_no: &str) -> Result<Trade, GatewayError> {
            if self.key == self.accepted_key.lock().as_bytes() {
                Ok(Trade::in_state(TradeState::NotPaid))
            } else {
                Err(GatewayError::Unauthenticated("a wrong key".to_owned()))
            }
        }

        async fn close(&self, _trade_no: &str) -> Result<CloseOutcome, GatewayError> {
            unreachable!()
        }

        async fn refund(&self, _request: &RefundRequest) -> Result<Refund, GatewayError> {
            unreachable!()
        }

        async fn query_refund(&self, _request: &RefundRequest) -> Result<Refund, GatewayError> {
            unreachable!()
        }

        async fn parse_notification(&self, _headers: &HeaderMap, _body: &[u8]) -> Result<Notification, GatewayError> {
            unreachable!()
        }
    }

    fn create_gateway(file: PathBuf, accepted_key: Arc<Mutex<&'static str>>) -> RenewedGateway {
        let files = vec![file.clone()];
        let build = move || -> Option<Gateway> {
            Some(Arc::new(FakeGateway {
                key: std::fs::read(&file).unwrap(),
                accepted_key: Arc::clone(&accepted_key),
            }))
        };

        RenewedGateway::new(build().unwrap(), files, build)
    }

    #[tokio::test]
    async fn changed_keys_replace_the_old_ones_after_a_successful_call() {
        let file = std::env::temp_dir().join(format!("overdue-key-{}", std::process::id()));
        std::fs::write(&file, "one").unwrap();
        let accepted_key = Arc::new(Mutex::new("one"));
        let gateway = create_gateway(file.clone(), Arc::clone(&accepted_key));

        // The gateway rejects both the old key and the changed one.
        std::fs::write(&file, "half-written").unwrap();
        *accepted_key.lock() = "neither";
        assert!(gateway.query("1").await.is_err());

        *accepted_key.lock() = "one";
        assert!(
            gateway.query("1").await.is_ok(),
            "a rejected key does not replace the old one"
        );

        // The key is rotated on both sides.
        std::fs::write(&file, "two").unwrap();
        *accepted_key.lock() = "two";
        assert!(
            gateway.query("1").await.is_err(),
            "changed files are tried once a second at most"
        );

        tokio::time::sleep(RELOAD_INTERVAL).await;
        assert!(gateway.query("1").await.is_ok());

        std::fs::remove_file(&file).unwrap();
    }

    #[test]
    fn a_rate_limit_does_not_show_that_keys_are_accepted() {
        let result: Result<(), _> = Err(GatewayError::RateLimited("HTTP 429".to_owned()));

        assert!(matches!(verdict(&result), Verdict::Untested));
    }
}
