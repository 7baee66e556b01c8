//! Relations between findings, so that one outage is reported as one problem with its probable effects.

use super::{Code, Finding};

/// Part of a deployment that a finding concerns, where its code alone does not decide about cause and effect.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Component {
    /// Any other part.
    #[default]
    Other,
    /// Publishing from the outbox.
    Relay,
    /// Reading and settling orders.
    Worker,
    /// Deliveries to all endpoints.
    Webhooks,
    /// Deliveries to the endpoint with this name.
    Endpoint(String),
    /// Calls to the gateway with this name.
    Gateway(String),
    /// Payments that need attention.
    Payments,
}

/// Codes that can explain others, the most fundamental first.
#[rustfmt::skip]
const CAUSES: [Code; 19] = [
    Code::DatabaseUnreachable, Code::DatabaseReadOnly, Code::BrokerUnreachable, Code::MemoryAlarm, Code::DiskAlarm,
    Code::NodeDown, Code::NoProcess, Code::RoleMissing, Code::SweepMissing, Code::ShopUnreachable,
    Code::ShopMisconfigured, Code::HookPingFailed, Code::HookCallsFailing, Code::GatewayUnreachable,
    Code::CredentialFailed, Code::GatewayFailing, Code::EndpointStopped, Code::EndpointFailing,
    Code::RefundsNeedOperator,
];

impl Finding {
    /// Sorts findings so that each cause is followed by its effects.
    #[must_use]
    pub fn with_causes_first(mut findings: Vec<Self>) -> Vec<Self> {
        findings.sort_by_key(Self::rank);

        let mut sorted = Vec::new();
        for finding in findings {
            finding.add_to(&mut sorted);
        }
        sorted
    }

    /// Returns a number that is lower for a cause than for its effects.
    #[must_use]
    pub fn rank(&self) -> usize {
        CAUSES
            .iter()
            .position(|code| *code == self.code)
            .unwrap_or(CAUSES.len())
    }

    /// Inserts this finding below its cause, or else at the end. An effect loses its advice, which would mislead.
    pub fn add_to(mut self, findings: &mut Vec<Self>) {
        let mut end = 0;
        for group in Self::groups(findings) {
            end += group.len();

            if group.iter().any(|finding| finding.explains(&self)) {
                self.caused_by = Some(group[0].code);
                self.advice = format!("first fix the probable cause: {}", group[0].object);
                break;
            }
        }
        findings.insert(end, self);
    }

    /// Splits a sorted list into problems, each of which is a finding followed by its effects.
    pub fn groups(findings: &[Self]) -> impl Iterator<Item = &[Self]> {
        findings.chunk_by(|_, next| next.caused_by.is_some())
    }

    /// Returns true if the other finding is to be expected while this one lasts.
    #[must_use]
    pub fn explains(&self, other: &Self) -> bool {
        use Code as C;
        use Component::{Endpoint, Payments, Relay, Webhooks, Worker};

        let is_same = self.component == other.component;
        let are_orders_late = matches!(
            (other.code, &other.component),
            (C::OrdersOverdue | C::OrdersOverdueAtGateway, _) | (C::AuditRuleViolated, Worker)
        );
        let is_worker_idle = are_orders_late
            || matches!(other.code, C::RefundsWaiting | C::GatewayUnserved)
            || matches!(
                (other.code, &other.component),
                (C::ConsumerMissing | C::LoopStopped, Worker)
            );
        let is_relay_idle = matches!(
            (other.code, &other.component),
            (C::OutboxBacklog, _) | (C::LoopStopped | C::AuditRuleViolated, Relay)
        );

        match (self.code, other.code) {
            (C::DatabaseUnreachable, C::CheckFailed | C::VhostShared)
            | (C::DatabaseReadOnly, C::NoProcess | C::RoleMissing | C::LoopStopped)
            | (C::BrokerUnreachable, C::ManagementApiUnusable)
            | (C::NodeDown, C::QueueWithoutMajority | C::QueueUnresponsive | C::EventsRejected)
            | (C::NoProcess, C::SweepMissing | C::TimersOverdue)
            | (C::NoProcess | C::DatabaseUnreachable | C::DatabaseReadOnly, C::ConsumerMissing | C::OutboxBacklog)
            | (C::NoProcess | C::RoleMissing | C::SweepMissing | C::DatabaseReadOnly, C::HeartbeatMissing)
            | (C::SweepMissing, C::ReconciliationBehind)
            | (C::GatewayUnreachable | C::GatewayFailing, C::OrdersOverdueAtGateway | C::RefundsWaiting)
            | (C::ShopUnreachable, C::HookPingFailed)
            | (C::HookPingFailed | C::ShopUnreachable, C::HookCallsFailing) => true,

            (C::BrokerUnreachable | C::MemoryAlarm | C::DiskAlarm, _) => is_relay_idle,
            (C::NoProcess | C::ShopUnreachable | C::ShopMisconfigured, _) => is_worker_idle,
            (C::RoleMissing, _) => match self.component {
                Relay => is_relay_idle,
                Worker => is_worker_idle,
                Webhooks => matches!((other.code, &other.component), (C::ConsumerMissing, Endpoint(_))),
                _ => false,
            },
            (C::HookPingFailed | C::HookCallsFailing, _)
            | (C::GatewayUnreachable | C::GatewayFailing, C::AuditRuleViolated) => are_orders_late,

            (C::GatewayUnreachable | C::CredentialFailed | C::GatewayFailing, C::GatewayFailing)
            | (C::GatewayUnreachable, C::ReconciliationBehind)
            | (C::EndpointStopped | C::EndpointFailing, C::ConsumerMissing | C::EndpointFailing) => is_same,
            (C::RefundsNeedOperator, C::MessagesParked) => other.component == Payments,
            _ => false,
        }
    }
}
