//! An order as an existing shop reports it, from its tables or through its service. Start with [`ShopOrder`]. The
//! connectors produce these types and `store` records them. They are not in `order`, where they would be public API.

mod gateway_name;
mod listing;
mod payments;
mod provider;
mod shop_order;
mod shop_status;
mod shop_view;

pub use self::gateway_name::{GatewayName, configured_gateways};
pub use self::listing::{CreationRange, Listing};
pub use self::payments::{MissedPayment, PayerId, PaymentAttempt, Recording, Trade};
pub use self::provider::Provider;
pub use self::shop_order::{OrderTimes, Revision, RowFacts, Safeguards, ShopOrder};
pub use self::shop_status::ShopStatus;
pub use self::shop_view::{ShopRecord, ShopView};
