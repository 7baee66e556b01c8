//! Interface to the orders in an external shop's database. Workers, the search, the watch, `doctor` and the readiness
//! probe use only [`Connector`], so they depend on neither a driver nor the shop file. `connector-sql` implements it.

mod comparison;
mod connector;
mod error;
mod gateway_name;
mod orders;
mod outcome;
mod report;
mod row_change;
mod sample;
mod search;
mod shop_status;
mod shop_view;

pub use self::comparison::{Agreement, CloseComparison, CloseDiff, CompareRequest};
pub use self::connector::{CloseGuard, Connector, Profile};
pub use self::error::{ConnectorError, ErrorKind};
pub use self::gateway_name::GatewayName;
pub use self::orders::{MissedPayment, OrderLookup, OrderTimes, TableOrder, Trade};
pub use self::outcome::{NoVerdict, Outcome, Verdicts};
pub use self::report::{PlannedStatement, Report, Severity, Trial};
pub use self::row_change::{ColumnChange, RowChange, RowChangeKind};
pub use self::sample::{Sample, SampleDetail, SampledOrder, StatusColumn, is_unset};
pub use self::search::{FoundOrder, FoundOrders, OrderFeed, OrderTerms, TablePart};
pub use self::shop_status::ShopStatus;
pub use self::shop_view::{ShopRecord, ShopView};
