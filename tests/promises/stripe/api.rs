//! Calls to the simulator's API, without a database.

use std::collections::HashMap;

use gateway_clients::Stripe;
use gateway_sim::{STRIPE_KEY, Simulator};
use reqwest::Method;
use serde_json::Value;
use tests::simulator;

async fn call(simulator: &Simulator, method: Method, path: &str) -> Value {
    let settings: HashMap<_, _> = simulator.stripe_settings().into_iter().collect();
    let base_url = settings["OVERDUE_STRIPE_BASE_URL"].trim_end_matches('/');

    let request = tests::http::client()
        .request(method, format!("{base_url}/v1/{path}"))
        .bearer_auth(STRIPE_KEY)
        .header("Stripe-Version", Stripe::API_VERSION);
    let body = request.send().await.unwrap().bytes().await.unwrap();

    serde_json::from_slice(&body).unwrap()
}

#[tokio::test]
async fn a_transfer_is_listed_only_in_its_group() {
    let simulator = simulator().await;
    let count = async |group: &str| {
        let page = call(&simulator, Method::GET, &format!("transfers?transfer_group={group}")).await;
        page["data"].as_array().unwrap().len()
    };

    let intent = call(
        &simulator,
        Method::POST,
        "payment_intents?amount=1999&currency=usd&transfer_group=a",
    )
    .await;
    assert_eq!(intent["transfer_group"], "a");
    assert_eq!(count("a").await, 0);

    assert!(simulator.ledger().transfer(intent["id"].as_str().unwrap()));
    assert_eq!((count("a").await, count("b").await), (1, 0));
}

#[tokio::test]
async fn payment_method_types_is_an_unknown_parameter() {
    let simulator = simulator().await;

    for path in ["payment_intents", "payment_intents/pi_1/confirm", "checkout/sessions"] {
        let response = call(&simulator, Method::POST, &format!("{path}?payment_method_types[]=card")).await;
        assert_eq!(response["error"]["param"], "payment_method_types", "{path}: {response}");
    }
}

#[tokio::test]
async fn the_sandbox_recipe_creates_an_intent_in_the_clients_api_version() {
    let page = include_str!("../../../docs/reference/stripe.md");
    assert!(page.contains(&format!("Stripe-Version: {}", Stripe::API_VERSION)));

    let function = page.lines().find(|line| line.starts_with("intent()")).unwrap();
    let parameters: Vec<&str> = function.split([' ', '\'']).filter(|word| word.contains('=')).collect();
    let path = format!("payment_intents?{}", parameters.join("&"));

    let intent = call(&simulator().await, Method::POST, &path).await;
    assert_eq!(intent["status"], "requires_payment_method", "{intent}");
}
