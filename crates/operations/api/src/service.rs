//! State that the handlers share, and the checks that several handlers make. `overdue run` creates the state.

use std::sync::Arc;
use std::time::Duration;

use database::SqlxPool;
use http::HeaderMap;
use order::OrderId;
use order_actions::{Deadlines, Decisions};
use shop::{OrderError, PgConnection};
use shop_types::{GatewayName, configured_gateways};
use store::mode::Mode;
use store::sql::WATCHING;
use trace::Throttle;
use worker::{Gateways, Notifications, OrderChecker, PassiveClose, SharedTimers};

use crate::etag::requires_current_state;
use crate::health::Readiness;
use crate::metrics::Metrics;
use crate::replica::Replica;
use crate::token::Token;
use crate::{Problem, ProblemKind};

/// State of the monitoring endpoints, which every process serves.
#[derive(Clone)]
pub struct Monitoring {
    /// Readiness of the process, for `/readyz`.
    pub readiness: Arc<Readiness>,
    /// Metrics of the process, for `/metrics`.
    pub metrics: Arc<Metrics>,
}

/// State of the order service.
#[derive(Clone)]
pub struct OrderService {
    /// Connections for creating and changing orders.
    pub pool: SqlxPool,
    /// Read replica for requests that only read. `None` means that they use the primary.
    pub replica: Option<Arc<Replica>>,
    /// Settles an order that a request finds past its deadline, without waiting for its timeout message ("passive
    /// close").
    pub passive: PassiveClose,
    /// Queries the gateway about an order on request.
    pub checker: OrderChecker,
    /// Extends and closes orders.
    pub deadlines: Deadlines,
    /// Accepts and returns payments.
    pub decisions: Decisions,
    /// Fires timers immediately, and has the list of expected kinds.
    pub timers: SharedTimers,
    /// Handles notifications from gateways.
    pub notifications: Notifications,
    /// Gateways at which new orders may be paid.
    pub gateways: Gateways,
    /// Name, for error messages, of the shop's own service or database in which orders are created and changed. `None`
    /// means that orders are in Overdue's database.
    pub remote_shop: Option<String>,
    /// Mode of the deployment: it closes orders, or only watches them.
    pub mode: Mode,
    /// Bearer token for orders and timers. `None` means that only programs on this machine have access.
    pub token: Option<Token>,
    /// Limits repeated warnings.
    pub warnings: Throttle,
}

/// Maximum time for which a request waits until an order or timer is settled. Settling then continues in the
/// background.
pub(crate) const SETTLE_WAIT: Duration = Duration::from_secs(3);

impl OrderService {
    /// Returns an error while the deployment only watches. Clients and gateways then repeat their request.
    pub(crate) fn check_is_closing(&self) -> Result<(), Problem> {
        match self.mode {
            Mode::Closing => Ok(()),
            Mode::Watching => Err(Problem::new(ProblemKind::Watching, WATCHING)),
        }
    }

    /// Returns an error if this API must not create or change orders: because they are in the shop's own database or
    /// service, or because the deployment only watches.
    pub(crate) fn check_is_local(&self) -> Result<(), Problem> {
        let Some(shop_name) = &self.remote_shop else {
            return self.check_is_closing();
        };

        let detail = format!(
            "only the shop can make this change, because the orders are in {shop_name}: use its admin pages or \
             its API. To query an order's payment, or to close it if it is due, use POST /orders/{{id}}/check"
        );
        Err(Problem::new(ProblemKind::OrdersRemote, detail))
    }

    /// Reads from the replica, if there is one and the client accepts an older state. `None` means that the primary
    /// must be queried.
    pub(crate) async fn read_replica<T>(
        &self,
        headers: &HeaderMap,
        read: impl AsyncFnOnce(&mut PgConnection) -> Result<T, OrderError>,
    ) -> Option<T> {
        let replica = self.replica.as_ref()?;
        if requires_current_state(headers) {
            return None;
        }

        replica.query(read).await
    }

    /// Converts the error for an order that was not found. If the orders are in the shop's own database or service, the
    /// error reports that Overdue has not seen the order, which may still exist at the shop.
    pub(crate) fn not_found(&self, error: OrderError) -> Problem {
        if self.remote_shop.is_some() {
            error.for_remote_orders().into()
        } else {
            error.into()
        }
    }

    /// Returns an error if the order cannot be paid under this trade number. `none` means no gateway.
    pub(crate) fn check_gateway(&self, gateway: &str, id: &OrderId, trade_no: &str) -> Result<(), Problem> {
        let names = self.gateways.names();
        if gateway != GatewayName::NONE && !names.iter().any(|name| name == gateway) {
            let configured = configured_gateways(&names);
            let detail = format!("the payment gateway {gateway} is not configured ({configured})");
            return Err(Problem::new(ProblemKind::UnknownGateway, detail));
        }

        self.gateways.check_trade_no(gateway, trade_no).map_err(|reason| {
            Problem::new(
                ProblemKind::InvalidOrder,
                format!("order {id} cannot be paid at {gateway}: {reason}"),
            )
        })
    }
}
