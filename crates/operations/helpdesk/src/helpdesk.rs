//! Connections from which orders and their records are read.

use std::sync::Arc;

use connector::Connector;
use database::Client;
use shop_orders::ShopService;

/// Read access to Overdue's records and to the shop's orders.
#[derive(Clone)]
pub struct Helpdesk {
    /// Overdue's database.
    pub client: Client,
    /// The shop, if it has the orders.
    pub shop: ShopAccess,
}

/// Connection to the shop that has the orders.
#[derive(Clone)]
pub enum ShopAccess {
    /// No connection: the orders are in Overdue's database, or the caller lacks the settings for the shop.
    None,
    /// The shop's order service.
    Service(Arc<ShopService>),
    /// The tables of a shop file.
    Tables(Arc<dyn Connector>),
}
