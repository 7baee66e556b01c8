//! Read-only tests of the payment gateways, for `overdue gateway check`, `overdue doctor` and `overdue shop check`.

mod accounts;
mod paid_orders;
mod recorded_trades;
mod unpaid_orders;

pub use self::accounts::Accounts;
pub use self::paid_orders::verify_paid_orders;
pub use self::recorded_trades::verify_recorded_trades;
pub use self::unpaid_orders::find_unrecorded_payments;
