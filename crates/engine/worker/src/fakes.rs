//! Order store and payment gateway in memory, and sample data, for unit tests.

mod gateway;
mod order_store;

use std::collections::BTreeMap;
use std::time::Duration;

use broker::{DeliveryTag, TimeoutMessage, wire};
use order::{
    Attempts, Deadline, Money, OrderFacts, OrderId, OrderStatus, PaymentFacts, PaymentState, Prepay, Receipt, TimeoutId,
};
use prometheus_client::metrics::counter::Counter;
use store::orders::Actor;
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

pub(crate) use self::gateway::{FakeGateway, gateways};
pub(crate) use self::order_store::FakeStore;
use crate::call::retry_until::RetryUntil;
use crate::gateway::gateway_queries::GATEWAY_TIME_MAX;
use crate::resolve::handler::Context;

/// Returns the time of the fake order store.
pub(crate) fn now() -> OffsetDateTime {
    "2026-11-22T08:30:00Z".parse::<Deadline>().unwrap().instant()
}

pub(crate) fn id(name: &str) -> OrderId {
    OrderId::new(name).unwrap()
}

/// Returns due orders without previous attempts.
pub(crate) fn due(names: &[&str]) -> BTreeMap<OrderId, Attempts> {
    names.iter().map(|name| (id(name), Attempts::default())).collect()
}

/// Returns a pending order, one second past its deadline.
pub(crate) fn overdue() -> OrderFacts {
    OrderFacts {
        status: OrderStatus::Pending,
        deadline: deadline(),
        payments: Vec::new(),
    }
}

/// Returns a message as the relay publishes it. Its deadlines are trusted, unlike those of foreign publishers.
pub(crate) fn relay_message(tag: u64, orders: &[(OrderId, Deadline)]) -> TimeoutMessage {
    let ids: Vec<(TimeoutId, Deadline)> = orders.iter().map(|(id, due)| (id.clone().into(), *due)).collect();
    TimeoutMessage::for_test("now.payment", &wire::encode(&ids))
        .from_overdue(DeliveryTag::of(tag))
        .leaving_lane_at(OffsetDateTime::UNIX_EPOCH)
}

pub(crate) fn deadline() -> Deadline {
    Deadline::at(now() - Duration::from_secs(1))
}

/// Returns a pending order, one second past its deadline, with an open payment at `wechat`.
pub(crate) fn overdue_at_gateway() -> OrderFacts {
    OrderFacts {
        payments: vec![payment_facts()],
        ..overdue()
    }
}

pub(crate) fn payment_facts() -> PaymentFacts {
    PaymentFacts {
        gateway: "wechat".to_owned(),
        trade_no: "842317".to_owned(),
        amount: cny(1999),
        prepay: Prepay::Attempted,
        created_at: now() - Duration::from_mins(30),
        not_found_at: None,
        payable_until: None,
        state: PaymentState::Open,
    }
}

pub(crate) fn receipt() -> Receipt {
    Receipt {
        transaction_id: "4200".to_owned(),
        paid_at: None,
        amount: cny(1999),
        combined: false,
    }
}

pub(crate) fn cny(minor: i64) -> Money {
    Money {
        minor,
        currency: "CNY".to_owned(),
    }
}

/// Returns a context of the worker that retries without a time limit.
pub(crate) fn context() -> Context {
    let retry_until = RetryUntil::until_shutdown(CancellationToken::new(), Counter::default());
    Context {
        by: Actor::on_timeout("worker"),
        trace: None,
        retry_until,
        gateway_time_max: GATEWAY_TIME_MAX,
    }
}
