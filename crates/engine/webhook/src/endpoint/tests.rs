//! Validation of the settings of an endpoint.

use super::*;

const URL: &str = "https://shop.example/hooks";
const SHARED: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
const SEED: &str = "whsk_nWGxne/9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A=";

fn key(text: &str) -> Key {
    Key::parse(&text.into()).unwrap()
}

fn check_endpoint(name: &str, url: &str, types: &[&str]) -> Result<(), BadEndpoint> {
    with_defaults(name, url, types).check()
}

fn valid() -> Endpoint {
    with_defaults("shop", URL, &["#"])
}

fn with_defaults(name: &str, url: &str, types: &[&str]) -> Endpoint {
    Endpoint {
        name: name.to_owned(),
        url: url.parse().unwrap(),
        types: types.iter().map(|text| (*text).to_owned()).collect(),
        keys: vec![key(SHARED)],
        timeout: Endpoint::TIMEOUT,
        concurrency: Endpoint::CONCURRENCY,
        per_second: 0,
        allows_private: false,
        ids_by_source: false,
        content_type: None,
    }
}

#[test]
fn valid_settings_are_accepted() {
    assert_eq!(check_endpoint("shop", URL, &["order.closed", "timer.*", "#"]), Ok(()));
    assert_eq!(check_endpoint("shop-2_eu", URL, &["timer.sms_2"]), Ok(()));
}

#[test]
fn invalid_names_are_rejected() {
    for name in ["", "Shop", "1", "a.b", &"a".repeat(33)] {
        assert!(
            matches!(check_endpoint(name, URL, &["#"]), Err(BadEndpoint::BadName(_))),
            "{name}"
        );
    }
}

#[test]
fn invalid_urls_are_rejected_without_revealing_the_password() {
    for (url, fragment) in [
        ("http://shop.example/", "http only for this machine"),
        ("ftp://shop.example/", "neither https"),
        ("https://user:secret@shop.example/", "a user name or password"),
        ("https://user@shop.example/", "a user name or password"),
        ("https://:secret@shop.example/", "a user name or password"),
        ("https://shop.example/#x", "fragment"),
        ("https://10.0.0.1/", "not a public address"),
        ("https://169.254.169.254/latest/meta-data", "link-local"),
        ("http://localhost:8080/", "not a public address"),
        ("https://[::1]/", "not a public address"),
        ("http://127.0.0.1:8080/", "not a public address"),
    ] {
        let Err(BadEndpoint::BadUrl(text)) = check_endpoint("shop", url, &["#"]) else {
            panic!("{url}")
        };
        assert!(text.contains(fragment) && !text.contains("secret"), "{url}: {text}");
    }
}

#[test]
fn missing_or_malformed_types_are_rejected() {
    assert_eq!(check_endpoint("shop", URL, &[]), Err(BadEndpoint::NoTypes));

    for text in [
        "",
        "order..closed",
        "Order",
        "order closed",
        &format!("timer.{}", "a".repeat(95)),
    ] {
        assert!(
            matches!(check_endpoint("shop", URL, &[text]), Err(BadEndpoint::BadType(_))),
            "{text}"
        );
    }
}

#[test]
fn patterns_that_match_an_event_are_accepted() {
    for text in [
        "#",
        "*.*",
        "order.#",
        "*.closed",
        "timer.sms",
        "timer.#",
        "#.refunded",
        "endpoint.stopped",
    ] {
        assert_eq!(check_endpoint("shop", URL, &[text]), Ok(()), "{text}");
    }
}

#[test]
fn patterns_that_match_no_event_are_rejected() {
    for text in [
        "order.closd",
        "orders.*",
        "order",
        "timer",
        "timer.a.b",
        "*",
        "order.closed.now",
    ] {
        assert!(
            matches!(check_endpoint("shop", URL, &[text]), Err(BadEndpoint::UnknownType(..))),
            "{text}"
        );
    }
}

#[test]
fn allow_private_permits_http_to_this_machine_only() {
    for (url, is_valid) in [
        ("http://127.0.0.1/", true),
        ("http://localhost/", true),
        ("http://10.0.0.1/", false),
    ] {
        assert_eq!(check_url(&url.parse().unwrap(), true).is_ok(), is_valid, "{url}");
    }
}

#[test]
fn an_endpoint_has_up_to_two_keys_of_each_kind() {
    let check = |keys: &[&str]| {
        Endpoint {
            keys: keys.iter().copied().map(key).collect(),
            ..valid()
        }
        .check()
    };

    assert_eq!(check(&[SHARED, SHARED, SEED, SEED]), Ok(()));
    assert_eq!(check(&[SHARED; 3]), Err(BadEndpoint::KeyCount(3)));
    assert_eq!(check(&[SEED; 3]), Err(BadEndpoint::KeyCount(3)));
}

#[test]
fn limits_are_accepted_within_their_ranges_only() {
    for (seconds, is_valid) in [(0, false), (1, true), (30, true), (31, false)] {
        let endpoint = Endpoint {
            timeout: Duration::from_secs(seconds),
            ..valid()
        };
        assert_eq!(endpoint.check().is_ok(), is_valid, "{seconds} s");
    }

    for (concurrency, is_valid) in [(0, false), (1, true), (256, true), (257, false)] {
        assert_eq!(
            Endpoint { concurrency, ..valid() }.check().is_ok(),
            is_valid,
            "{concurrency}"
        );
    }
}

#[test]
fn a_content_type_has_two_parts_and_fits_into_a_header() {
    let check = |kind: &str| {
        Endpoint {
            content_type: Some(kind.to_owned()),
            ..valid()
        }
        .check()
    };

    assert_eq!(check("application/json; charset=utf-8"), Ok(()));
    for kind in ["json", "/json", "application/ ", "application/json\n"] {
        assert!(matches!(check(kind), Err(BadEndpoint::BadLimit(_))), "{kind:?}");
    }
}
