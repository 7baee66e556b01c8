//! A test client for the HTTP API, which validates every response against the server's OpenAPI document.

use std::net::SocketAddr;
use std::time::Duration;

use gateway_sim::Simulator;
use reqwest::{Client, Method, StatusCode};
use serde_json::{Value, json};
use tests::{Process, World};

pub(crate) const TOKEN: &str = "a-token-for-the-tests";

/// A running process that serves the API, and a client for it.
pub(crate) struct Server {
    pub(crate) process: Process,
    pub(crate) base: String,
    pub(crate) client: Client,
    /// The OpenAPI document that the process serves.
    pub(crate) document: Value,
}

impl Server {
    /// Starts only the API role: no relay, worker or sweep.
    pub(crate) async fn start(world: &World, environment: &[(&str, &str)]) -> Self {
        Self::start_with(world, &["--only", "api"], environment).await
    }

    /// Starts the API role with the simulator as its WeChat Pay gateway.
    pub(crate) async fn start_with_wechat(world: &World, simulator: &Simulator) -> Self {
        let settings = tests::wechat_environment(simulator);
        let environment: Vec<_> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();

        Self::start(world, &environment).await
    }

    pub(crate) async fn start_with(world: &World, arguments: &[&str], environment: &[(&str, &str)]) -> Self {
        let mut command = world.command(&["run", "--listen", "127.0.0.1:0"]);
        command
            .args(arguments)
            .env("OVERDUE_API_TOKEN", TOKEN)
            .envs(environment.iter().copied());
        let process = world.start_command(command);
        let base = process.http_base().await;

        let client = tests::http::builder().timeout(Duration::from_secs(60)).build().unwrap();
        let mut server = Self {
            process,
            base,
            client,
            document: Value::Null,
        };
        server.document = server.send(Method::GET, "/openapi.json", &[], None).await.1;
        server
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.base.trim_start_matches("http://").parse().unwrap()
    }

    /// Sends an authenticated request, validates the response, and returns its status and body.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: Option<Value>,
    ) -> (StatusCode, Value) {
        let mut request = self
            .client
            .request(method.clone(), format!("{}{path}", self.base))
            .bearer_auth(TOKEN);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        if let Some(body) = body {
            request = request.json(&body);
        }

        let response = request.send().await.unwrap();
        let status = response.status();
        let content_type = response
            .headers()
            .get("content-type")
            .map(|content_type| content_type.to_str().unwrap().to_owned());
        let text = response.text().await.unwrap();
        if status.as_u16() >= 400 {
            assert_eq!(
                content_type.as_deref(),
                Some("application/problem+json"),
                "{path}: {text}"
            );
        }

        let body = serde_json::from_str(&text).unwrap_or(Value::String(text));
        if !self.document.is_null() {
            self.assert_documented(&method, path, status, &body);
        }

        (status, body)
    }

    pub(crate) async fn get(&self, path: &str) -> (StatusCode, Value) {
        self.send(Method::GET, path, &[], None).await
    }

    pub(crate) async fn post(&self, path: &str, body: Value) -> (StatusCode, Value) {
        self.send(Method::POST, path, &[], Some(body)).await
    }

    /// Closes an order as the operator `alice`, with `key` as the idempotency key.
    pub(crate) async fn close(&self, id: &str, key: &str, reason: &str) -> (StatusCode, Value) {
        let body = json!({ "operator_type": "merchant", "operator": "alice", "reason": reason });
        self.send(
            Method::POST,
            &format!("/orders/{id}/close"),
            &[("Idempotency-Key", key)],
            Some(body),
        )
        .await
    }

    /// Asserts that the OpenAPI document allows this status and body. Undocumented paths are not checked.
    pub(crate) fn assert_documented(&self, method: &Method, path: &str, status: StatusCode, body: &Value) {
        let path = path.split('?').next().unwrap();
        let paths = self.document["paths"].as_object().unwrap();
        let Some((_, operations)) = paths.iter().find(|(template, _)| matches_template(template, path)) else {
            return;
        };

        let responses = &operations[method.as_str().to_lowercase()]["responses"];
        if responses.is_null() {
            assert_eq!(status, 405, "{method} {path} is not documented");
            return;
        }

        let exact = &responses[status.as_str()];
        let response = if exact.is_object() {
            exact
        } else {
            &responses[format!("{}XX", status.as_u16() / 100)]
        };
        assert!(
            response.is_object(),
            "{method} {path} is not documented to return {status}"
        );

        let Some(content) = response["content"].as_object() else {
            return;
        };
        let mut schema = content.values().next().unwrap()["schema"].clone();
        schema["components"] = self.document["components"].clone();
        let validator = jsonschema::validator_for(&schema).unwrap();

        let errors: Vec<String> = validator.iter_errors(body).map(|error| error.to_string()).collect();
        assert!(errors.is_empty(), "{method} {path} {status}: {errors:?} in {body}");
    }
}

/// Returns whether a path matches an OpenAPI template such as `/orders/{id}`.
pub(crate) fn matches_template(template: &str, path: &str) -> bool {
    let patterns: Vec<&str> = template.trim_start_matches('/').split('/').collect();
    let segments: Vec<&str> = path.trim_start_matches('/').split('/').collect();

    patterns.len() == segments.len()
        && std::iter::zip(patterns, segments).all(|(pattern, segment)| pattern.starts_with('{') || pattern == segment)
}
