//! Test vectors of `docs/vectors/requests.json`: requests to the HTTP API, with the expected status and kind of error.

use api::ProblemKind::{
    self, IdempotencyKeyMissing, IdempotencyKeyReused, IllegalOrderId, InvalidOrder, MalformedBody, NoSuchResource,
    NotEnoughStock, OrderExists, OrderNotPending, UnknownOrder,
};
use serde_json::{Value, json};

use self::Response::{Problem, Replayed, Success};
use crate::group::{Group, Test};

/// Path of the order `订单/V 3`.
const ENCODED: &str = "/orders/%E8%AE%A2%E5%8D%95%2FV%203";

/// Returns requests in the order in which a test sends them to a server with ten pieces of `tea` and no orders.
pub(crate) fn groups() -> Vec<Group> {
    let first_order = create(Some("k-1"), order("V-1", 2));

    let tests = vec![
        test("an order", first_order.clone(), Success(201)),
        test(
            "the same request again: the same response, and no second order",
            first_order,
            Replayed(201),
        ),
        test(
            "another request under the same key",
            create(Some("k-1"), order("V-2", 2)),
            Problem(IdempotencyKeyReused),
        ),
        test(
            "the same order under another key",
            create(Some("k-2"), order("V-1", 2)),
            Problem(OrderExists),
        ),
        test(
            "an ID with Chinese characters, a slash and a space",
            create(Some("k-3"), order("订单/V 3", 1)),
            Success(201),
        ),
        test(
            "more than the available stock",
            create(None, order("V-4", 20)),
            Problem(NotEnoughStock),
        ),
        test(
            "a line feed in an ID",
            create(None, order("V\n4", 1)),
            Problem(IllegalOrderId),
        ),
        test(
            "a quantity of zero",
            create(None, order("V-4", 0)),
            Problem(InvalidOrder),
        ),
        test("no items", create(None, json!({ "id": "V-4" })), Problem(MalformedBody)),
        test(
            "an order with its ID percent-encoded in the path",
            get(ENCODED),
            Success(200),
        ),
        test(
            "an order that does not exist",
            get("/orders/V-9"),
            Problem(UnknownOrder),
        ),
        test("a payment", pay("k-4", "t-1"), Success(200)),
        test("a payment of a paid order", pay("k-5", "t-2"), Problem(OrderNotPending)),
        test("a close without a key", close(None), Problem(IdempotencyKeyMissing)),
        test("a close of a paid order", close(Some("k-6")), Problem(OrderNotPending)),
        test(
            "a cancel",
            post(&format!("{ENCODED}/cancel"), Some("k-7"), json!({})),
            Success(200),
        ),
        test("an unknown path", get("/order/V-1"), Problem(NoSuchResource)),
    ];

    vec![Group { kind: "Request", tests }]
}

/// Expected response.
enum Response {
    Success(u16),
    /// Same response as for the first request with this key, with the header `Idempotent-Replayed`.
    Replayed(u16),
    Problem(ProblemKind),
}

fn order(id: &str, quantity: i64) -> Value {
    let items = json!([{ "sku": "tea", "quantity": quantity }]);
    json!({ "id": id, "items": items, "amount_minor": 1999, "currency": "CNY", "payment_timeout_s": 1800 })
}

/// Returns a request that creates an order. Here and below, `key` is the idempotency key.
fn create(key: Option<&str>, body: Value) -> Value {
    post("/orders", key, body)
}

fn pay(key: &str, transaction_id: &str) -> Value {
    post(
        "/orders/V-1/pay",
        Some(key),
        json!({ "transaction_id": transaction_id }),
    )
}

fn close(key: Option<&str>) -> Value {
    let body = json!({ "operator_type": "merchant", "operator": "alice", "reason": "out of stock" });
    post("/orders/V-1/close", key, body)
}

fn get(path: &str) -> Value {
    json!({ "method": "GET", "path": path })
}

fn post(path: &str, key: Option<&str>, body: Value) -> Value {
    let mut fields = json!({ "method": "POST", "path": path, "body": body });
    if let Some(key) = key {
        fields["Idempotency-Key"] = json!(key);
    }
    fields
}

fn test(comment: &str, mut fields: Value, response: Response) -> Test {
    match response {
        Success(status) => {
            fields["status"] = json!(status);
            Test::valid(comment, fields)
        }
        Replayed(status) => {
            fields["status"] = json!(status);
            fields["Idempotent-Replayed"] = json!("true");
            Test::valid(comment, fields)
        }
        Problem(kind) => {
            let (status, name) = kind.status_and_name();
            fields["status"] = json!(status.as_u16());
            fields["type"] = json!(format!("urn:overdue:problem:{name}"));
            Test::invalid(comment, fields)
        }
    }
}
