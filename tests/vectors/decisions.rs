//! Test vectors of `docs/vectors/decisions.json`: the result of `order::decide` for each status of an order and each
//! answer of its gateway (`Verdict`), before and at the deadline.

use order::{
    Deadline, Decision, GatewayReport, Money, OrderFacts, OrderStatus, ParkReason, PaymentFacts, PaymentState, Prepay,
    Receipt, Verdict, decide,
};
use serde_json::json;
use time::format_description::well_known::Rfc3339;
use time::macros::datetime;
use time::{Duration, OffsetDateTime};

use crate::group::Group;

const DEADLINE: OffsetDateTime = datetime!(2026-11-18 11:06:40 UTC);

const STATUSES: [OrderStatus; 4] = [
    OrderStatus::Pending,
    OrderStatus::Paid,
    OrderStatus::Cancelled,
    OrderStatus::Closed,
];

pub(crate) fn groups() -> Vec<Group> {
    let amount = Money {
        minor: 1999,
        currency: "CNY".to_owned(),
    };
    let payment = PaymentFacts {
        gateway: "wechat".to_owned(),
        trade_no: "842317".to_owned(),
        amount: amount.clone(),
        prepay: Prepay::Created,
        created_at: DEADLINE - Duration::minutes(30),
        not_found_at: None,
        payable_until: None,
        state: PaymentState::Open,
    };
    let receipt = Receipt {
        transaction_id: "4200".to_owned(),
        paid_at: None,
        amount,
        combined: false,
    };
    let refunded = Verdict::needs_operator(ParkReason::RefundedAtGateway, "refunded".to_owned());
    let not_found = Verdict::NotFoundYet(DEADLINE + Duration::seconds(30));
    // Each entry has the value of the vector's field `gateway`, a part of its comment, and the gateway's verdict.
    let answers = [
        ("none", "no gateway", None),
        ("not_asked", "its gateway was not queried", None),
        (
            "unpaid",
            "its gateway reports: unpaid and closed",
            Some(Verdict::Unpaid),
        ),
        ("paid", "its gateway reports: paid", Some(Verdict::Paid(receipt))),
        ("later", "its gateway reports: query again later", Some(not_found)),
        (
            "person",
            "the answer of its gateway needs an operator's decision",
            Some(refunded),
        ),
    ];
    let times = [
        (DEADLINE - Duration::SECOND, "a second before its deadline"),
        (DEADLINE, "at its deadline"),
    ];
    let mut tests = Vec::new();
    for status in STATUSES {
        for (answer, description, verdict) in &answers {
            let payments = if *answer == "none" {
                Vec::new()
            } else {
                vec![payment.clone()]
            };
            let facts = OrderFacts {
                status,
                deadline: Deadline::at(DEADLINE),
                payments,
            };
            let report = verdict.as_ref().map(|verdict| GatewayReport {
                payment: &payment,
                verdict,
            });
            for (now, when) in times {
                let fields = json!({
                    "status": status.as_str(), "payment_deadline": facts.deadline.to_string(), "gateway": answer,
                    "now": now.format(&Rfc3339).ok(), "decision": decision(&facts, report.as_slice(), now),
                });
                tests.push((format!("{}; {description}; {when}", status.as_str()), true, fields));
            }
        }
    }
    vec![Group {
        kind: "Decision",
        tests,
    }]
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
