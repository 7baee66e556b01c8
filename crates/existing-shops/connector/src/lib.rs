//! The interface to an existing shop's database and to its hook. Start with [`Connector`], which `connector-sql`
//! implements, so that callers depend on neither a driver nor the shop file. Order services share the results
//! [`Lookup`], [`CloseResult`] and [`PayResult`]. The types of the order itself are in `shop-types`.

mod comparison;
mod connector;
mod error;
mod hook;
mod hook_test;
mod key_search;
mod report;
mod results;
mod row_change;
mod sample;
mod search;

pub use self::comparison::{Agreement, CompareRequest, CompareSubject, ComparedRows, Comparison};
pub use self::connector::{CloseGuard, Connector, Profile};
pub use self::error::{ConnectorError, ErrorKind};
pub use self::hook::{Hook, HookAction, HookFailure, HookResponse, Hooks, KnownTrade, Reach};
pub use self::hook_test::{HookTest, HookTestChanges, HookTestReport, HookTestRequest, HookTestResult};
pub use self::key_search::{KeyMatches, NumberMatches, OrderKey, SkipReason};
pub use self::report::{PlannedStatement, Report, Severity, Trial};
pub use self::results::{CloseResult, Closed, Lookup, OrderError, PayResult};
pub use self::row_change::{ColumnChange, RowChange, RowChangeKind};
pub use self::sample::{OrderTraits, Sample, SampleDetail, SampledOrder, StatusColumn, is_unset};
pub use self::search::{FoundOrder, FoundOrders, OrderFeed, OrderTerms, TablePart};
