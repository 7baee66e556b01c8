use strum::{EnumString, IntoStaticStr, VariantArray};

/// Action that an operator can start. Its form is posted to `/console/act/` followed by [`Action::slug`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    /// Close an order now.
    OrderClose,
    /// Extend the deadline of an order.
    OrderExtend,
    /// Publish a timeout for an order, so that a worker checks it now.
    OrderLook,
    /// Publish parked messages again.
    ParkedRequeue,
    /// Drop parked messages.
    ParkedDrop,
    /// Park dropped messages again.
    ParkedRestore,
    /// Mark a refund as resolved outside Overdue.
    RefundResolve,
    /// Request a refund from the gateway again.
    RefundRetry,
    /// Accept a payment that Overdue could not credit, as the payment of its order.
    PaymentAccept,
    /// Refund a payment that Overdue could not credit.
    PaymentReturn,
    /// Probe a gateway or an endpoint whose circuit breaker is open.
    CircuitProbe,
    /// Stop the deliveries to an endpoint.
    EndpointStop,
    /// Resume the deliveries to an endpoint.
    EndpointResume,
    /// Remove a process that stopped sending heartbeats.
    ProcessForget,
    /// Fire a timer now.
    TimerFire,
    /// Cancel a timer.
    TimerCancel,
    /// Run `overdue doctor`.
    DoctorRun,
    /// Run `overdue audit`.
    AuditRun,
}

impl Action {
    /// Every action.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Returns the last segment of the path to which the action's form is posted, such as `order-close`.
    #[must_use]
    pub fn slug(self) -> &'static str {
        self.into()
    }

    /// Returns the name under which the action is recorded, such as `order.close`.
    #[must_use]
    pub fn name(self) -> String {
        self.slug().replace('-', ".")
    }
}
