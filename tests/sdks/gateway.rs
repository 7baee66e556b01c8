//! A running `overdue-gateway-sim` process, controlled over HTTP.

use std::collections::HashMap;

use serde_json::Value;
use tempfile::TempDir;
use tests::{Process, binary};
use tokio::process::Command;
use url::Url;

use crate::account::Account;

/// Simulator that serves one test.
pub(crate) struct Gateway {
    pub(crate) account: Account,
    /// Environment variables with the account's credentials.
    pub(crate) settings: HashMap<String, String>,
    pub(crate) keys: TempDir,
    client: reqwest::Client,
    _process: Process,
}

impl Gateway {
    pub(crate) async fn start(account: Account) -> Self {
        let keys = TempDir::new().unwrap();
        let mut command = Command::new(binary().with_file_name("overdue-gateway-sim"));
        command
            .arg("--keys")
            .arg(keys.path())
            .args(account.simulator_arguments());

        let process = Process::spawn(command, "gateway-sim");
        process.wait_for_log("# serving").await;

        let mut settings: HashMap<_, _> = process.log_text().lines().filter_map(parse_export).collect();
        if account == Account::WechatV2Hmac {
            settings.insert("OVERDUE_WECHAT_V2_SIGN_TYPE".to_owned(), "hmac-sha256".to_owned());
        }

        Self {
            account,
            settings,
            keys,
            client: http_client(),
            _process: process,
        }
    }

    /// Pays a trade without a notification, and returns the transaction ID.
    pub(crate) async fn pay_silently(&self, trade_no: &str) -> Value {
        let response = self.post(&format!("trades/{trade_no}/pay-silently"), Value::Null).await;
        assert_eq!(response["paid"], true, "{trade_no}");

        self.get("ledger").await["trades"][trade_no]["transaction_id"].take()
    }

    /// Calls a control route that must succeed.
    pub(crate) async fn post(&self, route: &str, body: Value) -> Value {
        let response = self.client.post(self.url(route)).json(&body).send().await.unwrap();
        assert!(response.status().is_success(), "{route}: {:?}", response.text().await);

        response.json().await.unwrap()
    }

    pub(crate) async fn get(&self, route: &str) -> Value {
        let response = self.client.get(self.url(route)).send().await.unwrap();
        response.json().await.unwrap()
    }

    fn url(&self, route: &str) -> Url {
        Url::parse(&self.settings["OVERDUE_HTTP_GATEWAY_URL"])
            .unwrap()
            .join(&format!("/sim/{route}"))
            .unwrap()
    }
}

pub(crate) fn http_client() -> reqwest::Client {
    // Another test may have installed the provider already.
    let _ = network::tls::provider().install_default();

    tests::http::builder().no_proxy().build().unwrap()
}

/// Parses a line `export NAME='value'` of the simulator's output.
fn parse_export(line: &str) -> Option<(String, String)> {
    let (name, value) = line.strip_prefix("export ")?.split_once('=')?;
    Some((name.to_owned(), value.trim_matches('\'').to_owned()))
}
