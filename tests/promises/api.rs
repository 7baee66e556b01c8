//! The HTTP API as its users meet it. Every answer is checked against the document that the server gives of itself.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use reqwest::{Client, Method, StatusCode};
use serde_json::{Value, json};
use tests::{Process, Proxy, Stock, World, eventually, simulator};
use url::Url;

pub(crate) const TOKEN: &str = "a-token-for-the-tests";

/// A server of the API alone: no relay, no worker, no sweep.
pub(crate) struct Server {
    pub(crate) process: Process,
    pub(crate) base: String,
    pub(crate) client: Client,
    pub(crate) document: Value,
}

impl Server {
    pub(crate) async fn start(world: &World, environment: &[(&str, &str)]) -> Self {
        Self::start_with(world, &["--only", "api"], environment).await
    }

    pub(crate) async fn start_with(world: &World, arguments: &[&str], environment: &[(&str, &str)]) -> Self {
        let mut command = world.command(&["run", "--listen", "127.0.0.1:0"]);
        command
            .args(arguments)
            .env("OVERDUE_API_TOKEN", TOKEN)
            .envs(environment.iter().copied());
        let process = world.start_command(command);
        let base = process.http_base().await;
        let client = Client::builder().timeout(Duration::from_secs(60)).build().unwrap();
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

    /// Sends a request with the token; status and body.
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
        let kind = response
            .headers()
            .get("content-type")
            .map(|kind| kind.to_str().unwrap().to_owned());
        let text = response.text().await.unwrap();
        if status.as_u16() >= 400 {
            assert_eq!(kind.as_deref(), Some("application/problem+json"), "{path}: {text}");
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

    /// Fails unless the document has this path with this status and a schema that the body is of.
    pub(crate) fn assert_documented(&self, method: &Method, path: &str, status: StatusCode, body: &Value) {
        let path = path.split('?').next().unwrap();
        let wanted: Vec<&str> = path.trim_start_matches('/').split('/').collect();
        let template = self.document["paths"]
            .as_object()
            .unwrap()
            .iter()
            .find(|(template, _)| {
                let parts: Vec<&str> = template.trim_start_matches('/').split('/').collect();
                parts.len() == wanted.len()
                    && parts
                        .iter()
                        .zip(&wanted)
                        .all(|(part, got)| part.starts_with('{') || part == got)
            });
        let Some((_, operations)) = template else { return };
        let responses = &operations[method.as_str().to_lowercase()]["responses"];
        if responses.is_null() {
            return assert_eq!(status, 405, "{method} {path} is not documented");
        }
        let exact = &responses[status.as_str()];
        let response = if exact.is_object() {
            exact
        } else {
            &responses[format!("{}XX", status.as_u16() / 100)]
        };
        assert!(
            response.is_object(),
            "{method} {path} is not documented to answer {status}"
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

#[track_caller]
pub(crate) fn problem(answer: &(StatusCode, Value), status: u16, name: &str) {
    assert_eq!(
        (answer.0.as_u16(), answer.1["type"].as_str()),
        (status, Some(format!("urn:overdue:problem:{name}").as_str())),
        "{}",
        answer.1
    );
    assert_eq!(answer.1["status"], status);
    assert!(!answer.1["detail"].as_str().unwrap().is_empty());
}

pub(crate) fn order(id: &str, quantity: i64, timeout_s: u64) -> Value {
    order_of(id, "tea", quantity, timeout_s)
}

pub(crate) fn order_of(id: &str, sku: &str, quantity: i64, timeout_s: u64) -> Value {
    json!({ "id": id, "items": [{ "sku": sku, "quantity": quantity }], "amount_minor": 1999, "currency": "CNY", "payment_timeout_s": timeout_s })
}

/// All of an answer was true at one moment: whoever is shown the cancellation in the log is shown a cancelled order.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_and_its_log_are_read_in_one_statement() {
    const OF_THE_LOG: &str = "from pg_locks l join pg_database d on d.oid = l.database
        where d.datname = current_database() and l.relation = 'order_log'::regclass";
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let server = Server::start(&world, &[]).await;
    // A look waits a tenth of a second for a lock; a machine that is too slow for that is given another order.
    for number in 1.. {
        let id = format!("A-{number}");
        server.post("/orders", order(&id, 1, 1800)).await;
        // The connection that will be used has prepared its statement.
        let path = format!("/orders/{id}");
        assert_eq!(server.get(&path).await.1["status"], "pending");
        // Commits as soon as the look waits for the log.
        let cancel = format!(
            "begin;
             lock table order_log in access exclusive mode;
             update orders set status = 'cancelled' where id = '{id}';
             insert into order_log (order_id, from_status, to_status, reason, actor)
             values ('{id}', 'pending', 'cancelled', 'x', 'shop');
             do $$ begin
                 for i in 1..5000 loop
                     exit when exists (select {OF_THE_LOG} and not granted);
                     perform pg_sleep(0.001);
                 end loop;
             end $$;
             commit"
        );
        let look = async {
            let is_locked = format!("select count(*) {OF_THE_LOG} and mode = 'AccessExclusiveLock'");
            eventually("the log is locked", async || world.query_i64(&is_locked).await == 1).await;
            server.get(&path).await
        };
        let ((), (status, seen)) = tokio::join!(world.execute(&cancel), look);
        if status == StatusCode::SERVICE_UNAVAILABLE {
            assert!(number < 20, "{seen}");
            continue;
        }
        let last = seen["log"].as_array().unwrap().last().unwrap();
        assert_eq!(
            (&seen["status"], &last["to"]),
            (&json!("cancelled"), &json!("cancelled"))
        );
        break;
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_has_not_changed_is_not_sent_again() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;
    server.post("/orders", order("A-1", 1, 1800)).await;
    let look = async |tag: Option<&str>| {
        let request = server
            .client
            .get(format!("{}/orders/A-1", server.base))
            .bearer_auth(TOKEN);
        let request = if let Some(tag) = tag {
            request.header("If-None-Match", tag)
        } else {
            request
        };
        let answer = request.send().await.unwrap();
        let tag = answer.headers()["etag"].to_str().unwrap().to_owned();
        assert_eq!(answer.headers()["cache-control"], "private, no-cache");
        (answer.status().as_u16(), tag, answer.text().await.unwrap().len())
    };
    let (status, tag, length) = look(None).await;
    assert_eq!(status, 200);
    assert!(length > 100);
    assert_eq!(look(Some(&tag)).await, (304, tag.clone(), 0));
    server.post("/orders/A-1/pay", json!({})).await;
    let (status, other, _) = look(Some(&tag)).await;
    assert_eq!(status, 200);
    assert_ne!(other, tag);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_looks_at_an_overdue_order_finds_it_closed() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let (seen, paid) = (world.overdue_order("tea").await, world.overdue_order("tea").await);
    let server = Server::start(&world, &[]).await;
    // Twenty people at once.
    let path = format!("/orders/{}", seen.id);
    let answers = join_all((0..20).map(|_| server.get(&path))).await;
    assert!(answers.iter().all(|(status, _)| status.is_success()));
    assert_eq!(server.get(&path).await.1["status"], "closed");
    assert_eq!(
        world
            .query_i64("select count(*) from order_log where actor = 'passive' and to_status = 'closed'")
            .await,
        1
    );
    // Nobody may pay it any more, and it closes by itself.
    problem(
        &server.post(&format!("/orders/{}/pay", paid.id), json!({})).await,
        409,
        "order-overdue",
    );
    world.wait_for_status(&paid.id, "closed").await;
    problem(
        &server.post(&format!("/orders/{}/pay", paid.id), json!({})).await,
        409,
        "order-not-pending",
    );
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));
    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_closes_an_order_once_whatever_is_sent_again() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    let id = order.id.as_str();
    let server = Server::start(&world, &[]).await;
    let body = json!({ "operator_type": "merchant", "operator": "alice", "reason": "r" });
    problem(
        &server.post(&format!("/orders/{id}/close"), body).await,
        400,
        "idempotency-key-missing",
    );
    problem(&server.close("nothing", "k-0", "r").await, 404, "unknown-order");

    // The first is held up in the middle; the same again meanwhile is told so.
    let gate = world.block_at("insert on order_log").await;
    world.execute("alter function pass_gate() set lock_timeout = 0").await;
    let first = server.close(id, "k-1", "customer called");
    let second = async {
        eventually("the first is at work", async || world.lock_waiter_count().await == 1).await;
        let answer = server.close(id, "k-1", "customer called").await;
        gate.open().await;
        answer
    };
    let (first, second) = futures_util::future::join(first, second).await;
    problem(&second, 409, "request-in-flight");
    assert_eq!((first.0.as_u16(), &first.1["status"]), (200, &json!("closed")));
    // Done: the same answer, with and without quotes; anything else under that key is refused.
    assert_eq!(server.close(id, "k-1", "customer called").await, first);
    assert_eq!(server.close(id, "\"k-1\"", "customer called").await, first);
    problem(
        &server.close(id, "k-1", "another reason").await,
        422,
        "idempotency-key-reused",
    );
    problem(
        &server.close("o-99", "k-1", "customer called").await,
        422,
        "idempotency-key-reused",
    );
    // A refusal is an answer, too.
    assert_eq!(server.close("nothing", "k-0", "r").await.0.as_u16(), 404);

    let log: Vec<(String, String, Option<String>, Option<String>)> = sqlx::query_as(
        "select to_status, reason, operator_type, operator from order_log where order_id = $1 order by id",
    )
    .bind(id)
    .fetch_all(&world.pool)
    .await
    .unwrap();
    assert_eq!(log.len(), 3, "{log:?}");
    let (status, reason, kind, operator) = &log[2];
    assert_eq!((status.as_str(), reason.as_str()), ("closed", "customer called"));
    assert_eq!(
        (kind.as_deref(), operator.as_deref()),
        (Some("merchant"), Some("alice"))
    );
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));
    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_who_look_at_one_order_have_its_gateway_asked_once() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 5).await;
    let unpaid = world.order_at_gateway(&simulator, &[]).await;
    let environment = tests::wechat_environment(&simulator);
    let environment: Vec<(&str, &str)> = environment
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    let server = Server::start(&world, &environment).await;
    simulator.delay(Duration::from_millis(200));
    let path = format!("/orders/{}", unpaid.id);
    let answers = join_all((0..30).map(|_| server.get(&path))).await;
    assert!(
        answers.iter().all(|(_, order)| order["status"] == "closed"),
        "all wait for the same"
    );
    assert_eq!(simulator.statistics().calls, 3, "query, close, query");
    // One that cannot be settled is left alone for a while.
    simulator.delay(Duration::ZERO);
    simulator.outage(Some(gateway_sim::Mishap::Error(500, "SYSTEM_ERROR".to_owned())));
    let stuck = world.order_at_gateway(&simulator, &[]).await;
    let path = format!("/orders/{}", stuck.id);
    assert_eq!(server.get(&path).await.1["overdue"], true);
    let calls = simulator.statistics().calls;
    for _ in 0..10 {
        server.get(&path).await;
    }
    assert_eq!(simulator.statistics().calls, calls);
    server.process.kill().await;
    world.close().await;
}

/// The stand-in for a replica is another database, in which orders stand differently: so it shows who was asked.
#[tokio::test(flavor = "multi_thread")]
async fn who_only_looks_asks_the_replica_and_gets_the_truth_where_it_matters() {
    let (primary, replica) = (World::new().await, World::new().await);
    for world in [&primary, &replica] {
        world.add_stock("tea", 100).await;
    }
    let hour = Duration::from_secs(3600);
    let order = primary.create_order("tea", hour).await;
    let late = primary.overdue_order("tea").await;
    let new = primary.create_order("tea", hour).await;
    for (id, deadline) in [(&order.id, order.deadline), (&late.id, late.deadline)] {
        replica
            .execute(&format!("insert into orders (id, amount_minor, currency, payment_deadline) values ('{id}', 7, 'CNY', '{deadline}')"))
            .await;
    }
    let proxy = {
        let url: Url = replica.database_url.parse().unwrap();
        Proxy::to(&format!("127.0.0.1:{}", url.port().unwrap())).await
    };
    let mut url: Url = replica.database_url.parse().unwrap();
    url.set_port(Some(proxy.port())).unwrap();
    let url = url.to_string();
    let server = Server::start(&primary, &[("OVERDUE_READ_DATABASE_URL", &url)]).await;
    let amount = async |id: &order::OrderId, headers: &[(&str, &str)]| {
        let (status, view) = server.send(Method::GET, &format!("/orders/{id}"), headers, None).await;
        assert_eq!(status, StatusCode::OK, "{view}");
        (
            view["amount_minor"].as_i64().unwrap(),
            view["status"].as_str().unwrap().to_owned(),
        )
    };
    let pending = |amount: i64| (amount, "pending".to_owned());
    eventually("the replica answers", async || {
        amount(&order.id, &[]).await == pending(7)
    })
    .await;
    assert_eq!(
        amount(&order.id, &[("cache-control", "max-age=0, no-cache")]).await,
        pending(1999),
        "the primary was"
    );
    assert_eq!(
        amount(&new.id, &[]).await,
        pending(1999),
        "what has not arrived there is found"
    );
    eventually("a read closes the overdue order", async || {
        amount(&late.id, &[]).await == (1999, "closed".to_owned())
    })
    .await;
    assert_eq!(
        replica.status(&late.id).await,
        "pending",
        "nothing is written to the replica"
    );
    let (_, timeline) = server
        .send(Method::GET, &format!("/orders/{}/timeline", new.id), &[], None)
        .await;
    assert_eq!(timeline["entries"][0]["what"], "created", "{timeline}");

    proxy.cut();
    assert_eq!(amount(&order.id, &[]).await, pending(1999), "the primary stands in");
    server.process.wait_for_log("the read replica cannot be queried").await;
    primary.assert_audit_clean().await;
    primary.close().await;
    replica.close().await;
}

/// PostgreSQL may end a wait for a lock and have forgotten why, as if somebody had cancelled the statement: it is a lock still.
#[tokio::test(flavor = "multi_thread")]
async fn a_wait_for_a_lock_that_ends_without_its_reason_is_one_for_a_lock() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;
    assert_eq!(server.post("/orders", order("A-1", 1, 3600)).await.0, 201);
    let session = world.lock_order(&"A-1".parse().unwrap()).await;
    let mut ended = 0;
    let mut paying = std::pin::pin!(server.post("/orders/A-1/pay", json!({})));
    let answer = loop {
        let end = world.query_i64(
            "select count(*) from (select pg_cancel_backend(pid) as is_done from pg_stat_activity
             where datname = current_database() and wait_event_type = 'Lock') waiting where is_done",
        );
        tokio::select! {
            answer = &mut paying => break answer,
            more = end => ended += more,
        }
    };
    problem(&answer, 503, "order-locked");
    assert!(ended > 0, "no wait was ended");
    session.rollback().await.unwrap();
    assert_eq!(server.post("/orders/A-1/pay", json!({})).await.0, 200);
    server.process.terminate().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_met_a_lock_succeeds_when_it_is_sent_again_with_its_key() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;
    assert_eq!(server.post("/orders", order("A-1", 1, 3600)).await.0, 201);
    let pay = async || {
        server
            .send(
                Method::POST,
                "/orders/A-1/pay",
                &[("Idempotency-Key", "pay-1")],
                Some(json!({})),
            )
            .await
    };
    let session = world.lock_order(&"A-1".parse().unwrap()).await;
    problem(&pay().await, 503, "order-locked");
    session.rollback().await.unwrap();
    assert_eq!(pay().await.0, 200);
    server.process.terminate().await;
    world.close().await;
}
