use std::net::SocketAddr;
use std::sync::Arc;

use data_encoding::BASE64;
use parking_lot::Mutex;
use ring::hmac;
use serde_json::Value;
use time::OffsetDateTime;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use crate::receiver::{Received, Reply, read_request, write_reply};

/// The key of every [`ShopHook`], for `OVERDUE_SHOP_HOOK_KEY`.
pub const HOOK_KEY: &str = "whsec_dGhlIGtleSBvZiB0aGUgaG9vayBpbiB0ZXN0";

/// A shop's hook. It returns 401 for a wrong signature and 200 for a ping, and passes other requests to a handler.
pub struct ShopHook {
    address: SocketAddr,
    requests: Arc<Mutex<Vec<Value>>>,
    task: JoinHandle<()>,
}

impl ShopHook {
    /// Starts a hook whose handler gets the JSON of each close and payment. Handlers run concurrently, and like a
    /// shop's code they continue if the caller disconnects.
    ///
    /// # Panics
    /// If no port is free.
    pub async fn start<F>(handler: impl Fn(Value) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Reply> + Send + 'static,
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let requests = Arc::default();

        let handler = Arc::new(handler);
        let shared = Arc::clone(&requests);
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, Arc::clone(&handler), Arc::clone(&shared)));
            }
        });

        Self {
            address,
            requests,
            task,
        }
    }

    /// Returns the URL for a shop file.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}/overdue", self.address)
    }

    /// Returns the correctly signed requests with this action, including those that are still being handled.
    #[must_use]
    pub fn requests(&self, action: &str) -> Vec<Value> {
        let mut requests = self.requests.lock().clone();
        requests.retain(|request| request["action"] == action);
        requests
    }
}

impl Drop for ShopHook {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Verifies a request as Standard Webhooks specifies, without Overdue's code.
///
/// # Panics
/// If the key is not base64 after `whsec_`.
#[must_use]
pub fn is_signed_with(request: &Received, key: &str) -> bool {
    let key = BASE64.decode(key.trim_start_matches("whsec_").as_bytes());
    let key = hmac::Key::new(hmac::HMAC_SHA256, &key.expect("a key"));

    let timestamp = request.header("webhook-timestamp");
    let now = OffsetDateTime::now_utc().unix_timestamp();
    let is_recent = timestamp.parse().is_ok_and(|sent| now.abs_diff(sent) <= 300);

    let prefix = format!("{}.{timestamp}.", request.header("webhook-id"));
    let tag = hmac::sign(&key, &[prefix.as_bytes(), &request.body].concat());
    let expected = format!("v1,{}", BASE64.encode(tag.as_ref()));

    let mut signatures = request.header("webhook-signature").split(' ');
    is_recent && signatures.any(|signature| signature == expected)
}

async fn serve<F: Future<Output = Reply>>(
    mut stream: TcpStream,
    handler: Arc<impl Fn(Value) -> F>,
    requests: Arc<Mutex<Vec<Value>>>,
) {
    let Some(request) = read_request(&mut stream, &mut Vec::new()).await else {
        return;
    };
    if !is_signed_with(&request, HOOK_KEY) {
        write_reply(&mut stream, Reply::status(401)).await;
        return;
    }

    let body = request.event();
    requests.lock().push(body.clone());

    let reply = if body["action"] == "ping" {
        Reply::status(200)
    } else {
        handler(body).await
    };
    write_reply(&mut stream, reply).await;
}
