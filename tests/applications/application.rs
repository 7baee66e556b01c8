//! Per-application settings for the shared test scenarios.

use tokio::process::Command;
use tokio::sync::OnceCell;

use crate::database::Database;

/// Description of an application and its test shop.
pub(crate) struct Application {
    /// Name of its shop file.
    pub(crate) name: &'static str,
    /// Returns the command that runs the test shop.
    pub(crate) program: fn() -> Command,
    /// Database of the installed shop, which each test copies.
    pub(crate) template: OnceCell<Database>,
    /// Kinds of orders that the shop file closes. They include `plain` and `last-piece`.
    pub(crate) closed_kinds: &'static [&'static str],
    /// Kinds of orders that the shop file leaves open.
    pub(crate) excluded_kinds: &'static [&'static str],
    /// Entries of `excluded_kinds` that the file with hooks closes.
    pub(crate) hook_only_kinds: &'static [&'static str],
    /// Table of orders, quoted if necessary.
    pub(crate) orders_table: &'static str,
    /// Column of that table with the time of the checkout.
    pub(crate) placed_at: &'static str,
    /// Expression for the amount of an order, in cents.
    pub(crate) amount_minor: &'static str,
    /// Currency of all orders.
    pub(crate) currency: &'static str,
    /// Columns that may differ between the shop's cancel and Overdue's close, as `table.column`.
    pub(crate) allowed_differences: &'static [&'static str],
    /// Query for the IDs of cancelled orders.
    pub(crate) cancelled_orders: &'static str,
    /// Query for stock whose allocation differs from the sum of the orders that are not cancelled.
    pub(crate) wrong_stock: &'static str,
    /// Query that returns a row while the shop presents the product of `last-piece` as sold out.
    pub(crate) sold_out: &'static str,
}
