//! A proxy that records Overdue's calls to a hook. A call lasts until the shop responds, even if Overdue disconnects.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use reqwest::RequestBuilder;
use tests::{eventually, read_request};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};

use crate::hook_client::HOOK;
use crate::shop::Shop;

/// Proxy that runs until the end of its test.
pub(crate) struct HookProxy {
    pub(crate) url: String,
    calls: CallsByOrder,
}

type CallsByOrder = Arc<Mutex<HashMap<String, Calls>>>;

/// Calls for one order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calls {
    /// The `webhook-id` of each call.
    pub(crate) ids: Vec<String>,
    pub(crate) in_flight: usize,
    pub(crate) in_flight_max: usize,
}

impl HookProxy {
    pub(crate) async fn start(shop: &Shop) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = Self {
            url: format!("http://{}/{HOOK}", listener.local_addr().unwrap()),
            calls: CallsByOrder::default(),
        };

        let to_shop = shop.post(HOOK);
        let calls = Arc::clone(&proxy.calls);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(forward(stream, to_shop.try_clone().unwrap(), Arc::clone(&calls)));
            }
        });

        proxy
    }

    pub(crate) fn calls(&self, order_id: &str) -> Calls {
        self.calls.lock().get(order_id).cloned().unwrap_or_default()
    }

    /// Waits until the calls for an order meet a condition.
    pub(crate) async fn wait_until(&self, order_id: &str, description: &str, condition: fn(Calls) -> bool) {
        let description = format!("the call for order {order_id} {description}");
        eventually(&description, async || condition(self.calls(order_id))).await;
    }
}

async fn forward(mut stream: TcpStream, mut to_shop: RequestBuilder, calls: CallsByOrder) {
    let Some(request) = read_request(&mut stream, &mut Vec::new()).await else {
        return;
    };
    for name in ["content-type", "webhook-id", "webhook-timestamp", "webhook-signature"] {
        to_shop = to_shop.header(name, request.header(name));
    }

    let order_id = request.event()["order_id"].as_str().unwrap_or_default().to_owned();
    let record = |change: &dyn Fn(&mut Calls)| change(calls.lock().entry(order_id.clone()).or_default());
    record(&|calls| {
        calls.ids.push(request.header("webhook-id").to_owned());
        calls.in_flight += 1;
        calls.in_flight_max = calls.in_flight_max.max(calls.in_flight);
    });

    let status = to_shop.body(request.body).send().await.unwrap().status();
    record(&|calls| calls.in_flight -= 1);

    // The write fails if Overdue has been killed.
    let response = format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
    let _ = stream.write_all(response.as_bytes()).await;
}
