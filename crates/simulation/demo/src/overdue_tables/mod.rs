//! Shop whose orders are in Overdue's own tables.

mod customer;
mod overdue_shop;
mod summary;

pub use self::overdue_shop::OverdueShop;
