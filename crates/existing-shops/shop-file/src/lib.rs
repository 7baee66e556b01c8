//! Shop files, such as `examples/shops/mall.toml`, which describe an external shop's orders in TOML and SQL. `file`
//! reads the format, `statement` parses the SQL, and `plan` decides which statements can be batched, given a `catalog`
//! of the tables. Nothing here connects to a database.

mod catalog;
mod file;
mod plan;
mod statement;
mod syntax;
mod time_zone;
mod value;

pub use catalog::{Catalog, Column, Index, KeyType, Table, TableName, Triggers};
pub use file::{
    Amount, BLANK, BadShopFile, Change, CloseMethod, Due, GUESS, Orders, PAYMENT_PARAMETERS, PaymentRecord, Settlement,
    ShopFile, Step,
};
pub use plan::{Operation, Plan, Reason, Stage};
pub use statement::{Action, KeyedUpdate, ORDER_ID, Parameters, Query, Statement, TableUse};
pub use syntax::Syntax;
pub use time_zone::TimeZone;
pub use value::{Row, Value};
