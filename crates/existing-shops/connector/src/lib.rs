//! The vocabulary for an external shop's orders, and the interface to its database. Start with [`ShopOrder`] and the
//! results [`Lookup`], [`CloseResult`] and [`PayResult`], which order services share. Callers reach the database only
//! through [`Connector`], which `connector-sql` implements, so they depend on neither a driver nor the shop file.

mod comparison;
mod connector;
mod error;
mod gateway_name;
mod hook;
mod hook_test;
mod key_search;
mod listing;
mod payments;
mod report;
mod results;
mod row_change;
mod sample;
mod search;
mod shop_order;
mod shop_status;
mod shop_view;

pub use self::comparison::{Agreement, CompareRequest, CompareSubject, ComparedRows, Comparison};
pub use self::connector::{CloseGuard, Connector, Profile};
pub use self::error::{ConnectorError, ErrorKind};
pub use self::gateway_name::GatewayName;
pub use self::hook::{Hook, HookAction, HookResponse, Hooks};
pub use self::hook_test::{HookTest, HookTestChanges, HookTestReport, HookTestRequest, HookTestResult};
pub use self::key_search::{KeyMatches, OrderKey, SkipReason};
pub use self::listing::{CreationRange, Listing};
pub use self::payments::{MissedPayment, PaymentAttempt, Recording, Trade};
pub use self::report::{PlannedStatement, Report, Severity, Trial};
pub use self::results::{CloseResult, Closed, Lookup, OrderError, PayResult};
pub use self::row_change::{ColumnChange, RowChange, RowChangeKind};
pub use self::sample::{Sample, SampleDetail, SampledOrder, StatusColumn, is_unset};
pub use self::search::{FoundOrder, FoundOrders, OrderFeed, OrderTerms, TablePart};
pub use self::shop_order::{OrderTimes, Revision, RowFacts, Safeguards, ShopOrder};
pub use self::shop_status::ShopStatus;
pub use self::shop_view::{ShopRecord, ShopView};
