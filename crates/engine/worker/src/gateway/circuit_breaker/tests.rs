use super::*;

const NORMAL: CallPermit<'_> = CallPermit { probe_of: None };

fn transient() -> GatewayError {
    GatewayError::Transient("timeout".to_owned())
}

fn unauthenticated() -> GatewayError {
    GatewayError::Unauthenticated("SIGN_ERROR".to_owned())
}

fn is_closed(breaker: &CircuitBreaker) -> bool {
    breaker.admit("9").is_ok_and(|permit| permit.probe_of.is_none())
}

fn end_delay(breaker: &CircuitBreaker) {
    if let State::Open(open) = &mut *breaker.state.lock() {
        open.next_probe = Instant::now();
    }
}

#[test]
fn a_cancelled_probe_makes_room_for_the_next() {
    let breaker = CircuitBreaker::new("wechat", "query", Default::default());
    breaker.record(&NORMAL, "1", Some(&unauthenticated()));
    end_delay(&breaker);

    let probe = breaker.admit("9").unwrap();
    assert!(breaker.admit("9").is_err());

    drop(probe);
    assert!(breaker.admit("9").is_ok_and(|permit| permit.probe_of.is_some()));
}

#[test]
fn an_open_breaker_reports_its_state_and_admits_a_requested_probe() {
    let breaker = CircuitBreaker::new("wechat", "query", Default::default());
    assert_eq!(breaker.report(0).open_since, None);

    breaker.record(&NORMAL, "1", Some(&unauthenticated()));
    let report = breaker.report(3);
    assert!(report.open_since.is_some() && report.next_probe.is_some() && report.in_flight == 3);
    assert!(report.fault.unwrap().contains("SIGN_ERROR"));
    assert!(breaker.admit("9").is_err());

    breaker.probe_now();
    assert!(
        breaker.admit("1").is_ok_and(|permit| permit.probe_of.is_some()),
        "even about a suspect"
    );
    breaker.record(&NORMAL, "1", None);
}

#[test]
fn rejected_credentials_open_the_breaker_until_a_probe_succeeds() {
    let breaker = CircuitBreaker::new("wechat", "query", Default::default());
    let error = unauthenticated();

    assert!(
        !breaker.record(&NORMAL, "1", Some(&error)),
        "no order spends an attempt"
    );
    assert!(
        !breaker.record(&NORMAL, "2", Some(&error)),
        "nor for a call that was in flight"
    );
    assert!(breaker.admit("9").unwrap_err().contains("SIGN_ERROR"));

    end_delay(&breaker);
    let probe = breaker.admit("9").unwrap();
    assert!(probe.probe_of.is_some());
    assert!(breaker.admit("9").is_err(), "one at a time");

    assert!(!breaker.record(&probe, "1", Some(&error)));
    assert!(breaker.admit("9").is_err(), "the next probe must wait");
    assert!(breaker.open_for().is_some());

    assert!(breaker.record(&probe, "1", None));
    assert!(is_closed(&breaker));
    assert!(breaker.open_for().is_none());
}

#[test]
fn settings_errors_open_the_breaker_only_for_two_different_trades() {
    let breaker = CircuitBreaker::new("wechat", "query", Default::default());
    let error = GatewayError::Misconfigured("PARAM_ERROR".to_owned());

    for _ in 0..3 {
        assert!(breaker.record(&NORMAL, "1", Some(&error)));
        assert!(is_closed(&breaker));
    }

    breaker.record(&NORMAL, "3", None);
    breaker.record(&NORMAL, "2", Some(&error));
    assert!(is_closed(&breaker), "another call succeeded in between");

    breaker.record(&NORMAL, "1", Some(&error));
    assert!(breaker.admit("9").is_err());

    end_delay(&breaker);
    assert!(
        breaker.admit("1").is_err() && breaker.admit("2").is_err(),
        "suspects wait longer for a probe"
    );
    assert!(breaker.admit("9").is_ok());
}

#[test]
fn consecutive_failures_open_the_breaker_only_for_several_trades() {
    let breaker = CircuitBreaker::new("wechat", "query", Default::default());
    for _ in 0..10 {
        for _ in 1..FAILURES_MAX {
            assert!(breaker.record(&NORMAL, "1", Some(&transient())));
        }
        breaker.record(&NORMAL, "1", None);
    }
    assert!(is_closed(&breaker));

    for _ in 0..FAILURES_MAX {
        breaker.record(&NORMAL, "1", Some(&transient()));
    }
    assert!(is_closed(&breaker), "the trade may be the cause");

    breaker.record(&NORMAL, "2", Some(&transient()));
    assert!(breaker.admit("9").is_err());
}

#[test]
fn a_closed_breaker_reports_failed_calls() {
    let breaker = CircuitBreaker::new("wechat", "query", Default::default());
    let limited = GatewayError::RateLimited("HTTP 429".to_owned());
    let unsigned = GatewayError::Protocol("not signed".to_owned());
    for error in [&limited, &limited, &unsigned] {
        breaker.record(&NORMAL, "1", Some(error));
    }

    let report = breaker.report(0);
    assert_eq!(report.failures, 3);
    assert_eq!(report.open_since, None);
    assert!(report.fault.unwrap().contains("not signed"));

    breaker.record(&NORMAL, "1", None);
    assert_eq!(breaker.report(0).failures, 0);

    let rejected = GatewayError::Rejected {
        code: "TRADE_ERROR".to_owned(),
        detail: String::new(),
    };
    breaker.record(&NORMAL, "1", Some(&rejected));
    assert_eq!(breaker.report(0).failures, 0, "one rejected trade is not an outage");

    breaker.record(&NORMAL, "2", Some(&rejected));
    assert_eq!(breaker.report(0).failures, 1, "two different trades were rejected");
}
