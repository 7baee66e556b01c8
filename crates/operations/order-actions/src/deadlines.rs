//! Connections with which deadlines are changed.

use database::SqlxPool;
use helpdesk::{Helpdesk, ShopAccess};
use store::mode::Mode;
use worker::OrderChecker;

/// `Deadlines` changes the deadlines of orders. For a shop file it writes Overdue's copy, never the shop's row.
#[derive(Clone)]
pub struct Deadlines {
    /// Connections for the table of orders.
    pub pool: SqlxPool,
    /// Read access to Overdue's records and to the shop.
    pub helpdesk: Helpdesk,
    /// Mode of the deployment.
    pub mode: Mode,
    /// Access to the order store and the gateways. With `None`, a worker syncs and closes the order.
    pub checker: Option<OrderChecker>,
}

impl Deadlines {
    pub(crate) fn has_shop_file(&self) -> bool {
        matches!(self.helpdesk.shop, ShopAccess::Tables(_))
    }
}
