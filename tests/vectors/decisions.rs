//! Test vectors of `docs/vectors/decisions.json`: the result of `order::decide` for each status of an order and each
//! response of its gateway (`Verdict`), before and at the deadline.

use order::{
    Deadline, Decision, GatewayReport, Money, OrderFacts, OrderStatus, ParkReason, PaymentFacts, PaymentState, Prepay,
    Receipt, Verdict, decide,
};
use serde_json::json;
use time::format_description::well_known::Rfc3339;
use time::macros::datetime;
use time::{Duration, OffsetDateTime};

use crate::group::{Group, Test};

const DEADLINE: OffsetDateTime = datetime!(2026-11-18 11:06:40 UTC);

const STATUSES: [OrderStatus; 4] = [
    OrderStatus::Pending,
    OrderStatus::Paid,
    OrderStatus::Cancelled,
    OrderStatus::Closed,
];

const TIMES: [(OffsetDateTime, &str); 2] = [
    (
        DEADLINE.saturating_sub(Duration::SECOND),
        "a second before its deadline",
    ),
    (DEADLINE, "at its deadline"),
];

/// State of an order at its gateway.
struct GatewayCase {
    /// Value of the vector's field `gateway`.
    name: &'static str,
    /// Part of the vector's comment.
    description: &'static str,
    verdict: Option<Verdict>,
}

pub(crate) fn groups() -> Vec<Group> {
    let mut tests = Vec::new();
    for status in STATUSES {
        for gateway in gateway_cases() {
            tests.extend(tests_around_deadline(status, &gateway));
        }
    }

    vec![Group {
        kind: "Decision",
        tests,
    }]
}

fn gateway_cases() -> [GatewayCase; 6] {
    let receipt = Receipt {
        transaction_id: "4200".to_owned(),
        paid_at: None,
        amount: payment().amount,
        combined: false,
    };
    let refunded = Verdict::needs_operator(ParkReason::RefundedAtGateway, "refunded".to_owned());
    let not_found = Verdict::NotFoundYet(DEADLINE + Duration::seconds(30));

    [
        GatewayCase {
            name: "none",
            description: "no gateway",
            verdict: None,
        },
        GatewayCase {
            name: "not_asked",
            description: "its gateway was not queried",
            verdict: None,
        },
        GatewayCase {
            name: "unpaid",
            description: "its gateway reports: unpaid and closed",
            verdict: Some(Verdict::Unpaid),
        },
        GatewayCase {
            name: "paid",
            description: "its gateway reports: paid",
            verdict: Some(Verdict::Paid(receipt)),
        },
        GatewayCase {
            name: "later",
            description: "its gateway reports: query again later",
            verdict: Some(not_found),
        },
        GatewayCase {
            name: "person",
            description: "the answer of its gateway needs an operator's decision",
            verdict: Some(refunded),
        },
    ]
}

fn payment() -> PaymentFacts {
    PaymentFacts {
        gateway: "wechat".to_owned(),
        trade_no: "842317".to_owned(),
        amount: Money {
            minor: 1999,
            currency: "CNY".to_owned(),
        },
        prepay: Prepay::Created,
        created_at: DEADLINE - Duration::minutes(30),
        not_found_at: None,
        payable_until: None,
        state: PaymentState::Open,
    }
}

fn tests_around_deadline(status: OrderStatus, gateway: &GatewayCase) -> [Test; 2] {
    let payment = payment();
    let payments = if gateway.name == "none" {
        Vec::new()
    } else {
        vec![payment.clone()]
    };
    let facts = OrderFacts {
        status,
        deadline: Deadline::at(DEADLINE),
        payments,
    };
    let report = gateway.verdict.as_ref().map(|verdict| GatewayReport {
        payment: &payment,
        verdict,
    });

    TIMES.map(|(now, when)| {
        let comment = format!("{}; {}; {when}", status.as_str(), gateway.description);
        let fields = json!({
            "status": status.as_str(),
            "payment_deadline": facts.deadline.to_string(),
            "gateway": gateway.name,
            "now": now.format(&Rfc3339).unwrap(),
            "decision": decision(&facts, report.as_slice(), now),
        });
        Test::valid(&comment, fields)
    })
}

/// Returns the name that the vectors have for the decision about an order.
fn decision(facts: &OrderFacts, reports: &[GatewayReport<'_>], now: OffsetDateTime) -> &'static str {
    match decide(Some(facts), reports, now) {
        Decision::Nothing(_) => "nothing",
        Decision::Wait(_) => "wait",
        Decision::Ask(_) => "ask",
        Decision::Close(_) => "close",
        Decision::Pay(..) if facts.status == OrderStatus::Pending => "pay",
        Decision::Pay(..) => "pay_or_refund",
        Decision::Hold(_) | Decision::Retry(_) => "ask_later",
        Decision::Park { .. } => "person",
        Decision::Unknown => "unknown",
    }
}
