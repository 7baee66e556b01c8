//! Calls by merchant account. The totals over all gateways are older metrics, which have no labels.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use shop_types::GatewayName;

type Labels = [(&'static str, String); 1];

/// Metrics with the label `gateway`.
#[derive(Debug, Clone, Default)]
pub(crate) struct AccountFamilies {
    calls: Family<Labels, Counter>,
    faults: Family<Labels, Counter>,
    circuits_open: Family<Labels, Gauge>,
}

/// The series of one gateway.
pub(crate) struct AccountCounts {
    pub(crate) calls: Counter,
    pub(crate) faults: Counter,
    pub(crate) circuits_open: Gauge,
}

impl AccountFamilies {
    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "Calls to payment gateways, by account";
        registry.register("account_calls", help, self.calls.clone());

        let help = "Calls to payment gateways that returned no usable response, by account";
        registry.register("account_faults", help, self.faults.clone());

        let help = "Open circuit breakers of payment gateways, by account";
        registry.register("account_circuits_open", help, self.circuits_open.clone());
    }

    /// Returns the series of a gateway, which start at zero. A replaced account counts for its gateway.
    pub(crate) fn of(&self, gateway: &str) -> AccountCounts {
        let labels = [("gateway", GatewayName(gateway).current().to_owned())];

        AccountCounts {
            calls: self.calls.get_or_create(&labels).clone(),
            faults: self.faults.get_or_create(&labels).clone(),
            circuits_open: self.circuits_open.get_or_create(&labels).clone(),
        }
    }
}
