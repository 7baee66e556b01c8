use order::{
    Deadline, Decision, GatewayReport, Money, OrderFacts, OrderStatus, ParkReason, PaymentFacts, PaymentState, Prepay,
    Receipt, Verdict, decide,
};
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::group::Group;

/// Answer of the gateway about the payment of an order.
#[derive(Clone, Copy, PartialEq)]
enum GatewayAnswer {
    NoPayment,
    NotAsked,
    Unpaid,
    Paid,
    Later,
    Person,
}

pub(super) fn groups() -> Vec<Group> {
    let due = 1_795_000_000;
    let mut tests = Vec::new();
    for (status, word) in [
        (OrderStatus::Pending, "pending"),
        (OrderStatus::Paid, "paid"),
        (OrderStatus::Cancelled, "cancelled"),
        (OrderStatus::Closed, "closed"),
    ] {
        for (answer, description) in [
            (GatewayAnswer::NoPayment, "no gateway"),
            (GatewayAnswer::NotAsked, "its gateway was not queried"),
            (GatewayAnswer::Unpaid, "its gateway reports: unpaid and closed"),
            (GatewayAnswer::Paid, "its gateway reports: paid"),
            (GatewayAnswer::Later, "its gateway reports: query again later"),
            (GatewayAnswer::Person, "the answer of its gateway needs an operator's decision"),
        ] {
            for (now, when) in [(due - 1, "a second before its deadline"), (due, "at its deadline")] {
                tests.extend(test(status, word, answer, description, due, now, when));
            }
        }
    }
    vec![Group { kind: "Decision", tests }]
}

fn test(
    status: OrderStatus,
    word: &str,
    answer: GatewayAnswer,
    description: &str,
    due: i64,
    now: i64,
    when: &str,
) -> Option<(String, bool, Value)> {
    let at = |seconds| OffsetDateTime::from_unix_timestamp(seconds).ok();
    let (now, deadline) = (at(now)?, Deadline::at(at(due)?));
    let amount = Money { minor: 1999, currency: "CNY".to_owned() };
    let payment = PaymentFacts {
        gateway: "wechat".to_owned(),
        trade_no: "842317".to_owned(),
        amount: amount.clone(),
        prepay: Prepay::Created,
        created_at: at(due - 1800)?,
        not_found_at: None,
        payable_until: None,
        state: PaymentState::Open,
    };
    let receipt = Receipt { transaction_id: "4200".to_owned(), paid_at: None, amount, combined: false };
    let verdict = match answer {
        GatewayAnswer::NoPayment | GatewayAnswer::NotAsked => None,
        GatewayAnswer::Unpaid => Some(Verdict::Unpaid),
        GatewayAnswer::Paid => Some(Verdict::Paid(receipt)),
        GatewayAnswer::Later => Some(Verdict::NotFoundYet(at(due + 30)?)),
        GatewayAnswer::Person => Some(Verdict::needs_operator(ParkReason::RefundedAtGateway, "refunded".to_owned())),
    };
    let payments = if answer == GatewayAnswer::NoPayment { Vec::new() } else { vec![payment.clone()] };
    let facts = OrderFacts { status, deadline, payments };
    let heard: Vec<GatewayReport<'_>> =
        verdict.iter().map(|verdict| GatewayReport { payment: &payment, verdict }).collect();
    let decision = match decide(Some(&facts), &heard, now) {
        Decision::Nothing(_) => "nothing",
        Decision::Wait(_) => "wait",
        Decision::Ask(_) => "ask",
        Decision::Close(_) => "close",
        Decision::Pay(..) if status == OrderStatus::Pending => "pay",
        Decision::Pay(..) => "pay_or_refund",
        Decision::Hold(_) | Decision::Retry(_) => "ask_later",
        Decision::Park { .. } => "person",
        Decision::Unknown => "unknown",
    };
    let answer_code = match answer {
        GatewayAnswer::NoPayment => "none",
        GatewayAnswer::NotAsked => "not_asked",
        GatewayAnswer::Unpaid => "unpaid",
        GatewayAnswer::Paid => "paid",
        GatewayAnswer::Later => "later",
        GatewayAnswer::Person => "person",
    };
    let fields = json!({
        "status": word, "payment_deadline": deadline.to_string(), "gateway": answer_code, "now": now.format(&Rfc3339).ok()?, "decision": decision,
    });
    Some((format!("{word}; {description}; {when}"), true, fields))
}
