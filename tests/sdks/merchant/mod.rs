//! Runs `main.js`, which calls the simulator through an SDK. Each request is a JSON line `[function, arguments]` on its
//! standard input, and each response a JSON line with `result` or `error`.

use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};
use tests::repository;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use crate::gateway::Gateway;

/// Merchant's payment code, with the credentials of a simulator.
pub(crate) struct Merchant {
    process: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Merchant {
    pub(crate) fn start(gateway: &Gateway) -> Self {
        let modules = repository("target/applications/sdks/node_modules");
        assert!(
            modules.is_dir(),
            "the SDKs are missing: run `scripts/applications sdks`"
        );

        let mut command = Command::new("node");
        command
            .arg(repository("tests/sdks/merchant/main.js"))
            .arg(gateway.account.protocol().module);

        // The developer's own credentials and proxies must not reach the SDKs.
        command
            .env_clear()
            .envs(std::env::vars_os().filter(|(name, _)| name == "PATH" || name == "HOME"));
        command
            .envs(&gateway.settings)
            .env("KEYS_DIRECTORY", gateway.keys.path());
        command
            .env("NODE_PATH", modules)
            .env("NODE_EXTRA_CA_CERTS", gateway.keys.path().join("ca.crt"));
        // Alipay's SDK sends the local time without a zone.
        command.env("TZ", "Asia/Shanghai");

        Self::spawn(command)
    }

    /// Starts any program that has the line protocol of `main.js`.
    pub(crate) fn spawn(mut command: Command) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut process = command.spawn().expect("the interpreter is installed");
        let output = BufReader::new(process.stdout.take().unwrap()).lines();

        Self { process, output }
    }

    pub(crate) async fn create(&mut self, trade_no: &str, notify_url: &str) {
        self.call("create", &json!({ "tradeNo": trade_no, "notifyUrl": notify_url }))
            .await;
    }

    /// Queries a trade, and returns the gateway's name of its state.
    pub(crate) async fn state(&mut self, trade_no: &str) -> Value {
        self.call("state", &json!({ "tradeNo": trade_no })).await
    }

    /// Calls a function that must succeed, and returns its result.
    pub(crate) async fn call(&mut self, function: &str, arguments: &Value) -> Value {
        let mut outcome = self.exchange(function, arguments).await;
        assert!(outcome["error"].is_null(), "{function}({arguments}): {outcome}");

        outcome["result"].take()
    }

    /// Calls a function that must fail with an error that contains `expected`.
    pub(crate) async fn assert_fails(&mut self, function: &str, arguments: &Value, expected: &str) {
        let outcome = self.exchange(function, arguments).await;
        assert!(
            outcome["error"].to_string().contains(expected),
            "{function} must fail with {expected}: {outcome}"
        );
    }

    async fn exchange(&mut self, function: &str, arguments: &Value) -> Value {
        let request = format!("{}\n", json!([function, arguments]));
        let stdin = self.process.stdin.as_mut().unwrap();
        stdin.write_all(request.as_bytes()).await.unwrap();

        let line = timeout(Duration::from_mins(2), self.output.next_line())
            .await
            .expect("the SDK responds");
        serde_json::from_str(&line.unwrap().expect("the merchant is running")).unwrap()
    }
}
