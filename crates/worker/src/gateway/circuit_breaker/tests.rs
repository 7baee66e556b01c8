use super::*;

const NORMAL: CallPermit<'_> = CallPermit { probe_of: None };

fn transient() -> GatewayFault {
    GatewayFault::Transient("timeout".to_owned())
}

fn is_closed(breaker: &CircuitBreaker) -> bool {
    breaker.admit("9").is_ok_and(|permit| permit.probe_of.is_none())
}

fn end_delay(breaker: &CircuitBreaker) {
    if let State::Open { next_probe, .. } = &mut *breaker.state() {
        *next_probe = Instant::now();
    }
}

#[test]
fn a_cancelled_probe_makes_room_for_the_next() {
    let breaker = CircuitBreaker::new("wechat", "query", Gauge::default());
    breaker.record(
        &NORMAL,
        "1",
        Some(&GatewayFault::Unauthenticated("SIGN_ERROR".to_owned())),
    );
    end_delay(&breaker);
    let probe = breaker.admit("9").unwrap();
    assert!(breaker.admit("9").is_err());
    drop(probe);
    assert!(breaker.admit("9").is_ok_and(|permit| permit.probe_of.is_some()));
}

#[test]
fn an_operator_sees_since_when_it_is_open_and_can_request_a_probe() {
    let breaker = CircuitBreaker::new("wechat", "query", Gauge::default());
    assert_eq!(breaker.report(0).open_since, None);
    breaker.record(
        &NORMAL,
        "1",
        Some(&GatewayFault::Unauthenticated("SIGN_ERROR".to_owned())),
    );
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
fn refused_credentials_open_it_at_once_and_one_probe_at_a_time_is_admitted() {
    let breaker = CircuitBreaker::new("wechat", "query", Gauge::default());
    let fault = GatewayFault::Unauthenticated("SIGN_ERROR".to_owned());
    assert!(
        !breaker.record(&NORMAL, "1", Some(&fault)),
        "no order spends an attempt"
    );
    assert!(
        !breaker.record(&NORMAL, "2", Some(&fault)),
        "nor for a call that was in flight"
    );
    assert!(breaker.admit("9").unwrap_err().contains("SIGN_ERROR"));
    end_delay(&breaker);
    let probe = breaker.admit("9").unwrap();
    assert!(probe.probe_of.is_some());
    assert!(breaker.admit("9").is_err(), "one at a time");
    assert!(!breaker.record(&probe, "1", Some(&fault)));
    assert!(breaker.admit("9").is_err(), "the next probe must wait");
    assert!(breaker.open_for().is_some());
    assert!(breaker.record(&probe, "1", None));
    assert!(is_closed(&breaker));
    assert!(breaker.open_for().is_none());
}

#[test]
fn refusals_about_one_trade_do_not_open_it_and_about_two_they_do() {
    let breaker = CircuitBreaker::new("wechat", "query", Gauge::default());
    let fault = GatewayFault::Misconfigured("PARAM_ERROR".to_owned());
    for _ in 0..3 {
        assert!(breaker.record(&NORMAL, "1", Some(&fault)));
        assert!(is_closed(&breaker));
    }
    breaker.record(&NORMAL, "3", None);
    breaker.record(&NORMAL, "2", Some(&fault));
    assert!(is_closed(&breaker), "another call succeeded in between");
    breaker.record(&NORMAL, "1", Some(&fault));
    assert!(breaker.admit("9").is_err());
    end_delay(&breaker);
    assert!(
        breaker.admit("1").is_err() && breaker.admit("2").is_err(),
        "suspects wait longer for a probe"
    );
    assert!(breaker.admit("9").is_ok());
}

#[test]
fn many_failures_in_a_row_about_several_trades_open_it() {
    let breaker = CircuitBreaker::new("wechat", "query", Gauge::default());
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
    assert!(is_closed(&breaker), "the trade may be at fault");
    breaker.record(&NORMAL, "2", Some(&transient()));
    assert!(breaker.admit("9").is_err());
}

#[test]
fn an_operator_sees_every_call_without_an_answer_also_if_the_circuit_breaker_stays_closed() {
    let breaker = CircuitBreaker::new("wechat", "query", Gauge::default());
    let limited = GatewayFault::RateLimited("HTTP 429".to_owned());
    let unsigned = GatewayFault::Protocol("not signed".to_owned());
    for fault in [&limited, &limited, &unsigned] {
        breaker.record(&NORMAL, "1", Some(fault));
    }
    let report = breaker.report(0);
    assert_eq!((report.failures, report.open_since), (3, None));
    assert!(report.fault.unwrap().contains("not signed"));
    breaker.record(&NORMAL, "1", None);
    assert_eq!(breaker.report(0).failures, 0);
    let refused = GatewayFault::Rejected {
        code: "TRADE_ERROR".to_owned(),
        detail: String::new(),
    };
    breaker.record(&NORMAL, "1", Some(&refused));
    assert_eq!(
        breaker.report(0).failures,
        0,
        "the trade is refused, and not the gateway unavailable"
    );
    breaker.record(&NORMAL, "2", Some(&refused));
    assert_eq!(breaker.report(0).failures, 1, "it refuses several");
}
