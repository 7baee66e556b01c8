use order::Money;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

/// Number of recovered payments, and their sum per currency.
#[derive(Debug, Clone, Default)]
pub(crate) struct RecoveryCounts {
    /// The number has no label, so that it is exported from the start and `increase` includes the first payment.
    payments: Counter,
    amounts_minor: Family<[(&'static str, String); 1], Counter>,
}

impl RecoveryCounts {
    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "Payments that a query has found, and with which Overdue has paid a pending order";
        registry.register("recovered_payments", help, self.payments.clone());

        let help = "Sum of the recovered payments by currency, in its smallest unit";
        registry.register("recovered_amount_minor", help, self.amounts_minor.clone());
    }

    /// Counts one payment per amount.
    pub(crate) fn count(&self, amounts: &[Money]) {
        for Money { minor, currency } in amounts {
            let sum = self.amounts_minor.get_or_create(&[("currency", currency.clone())]);
            sum.inc_by(u64::try_from(*minor).unwrap_or_default());
            self.payments.inc();
        }
    }
}
