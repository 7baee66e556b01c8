//! Finds orders that wait for their payment. The tables of most shops have no index for that, so `new_orders` polls for
//! new rows by ID or time, and `waiting_orders` reads the whole table in parts. Both select and parse their rows with
//! `projection`. `all_orders` lists orders of any status, for reconciliations, and `by_key` finds them by a number.

mod all_orders;
mod by_key;
mod by_number;
mod carts;
mod clock;
mod id_gaps;
mod key_query;
mod new_orders;
mod projection;
mod table;
mod waiting_orders;

pub(crate) use self::carts::is_created_indexed;
pub(crate) use self::clock::{ZONE_DIFFERENCE_MAX, zone_for_lag};
pub(crate) use self::key_query::KeyQuery;
pub(crate) use self::new_orders::NewOrders;
