//! Downloads of statements. `bills` has the steps that WeChat Pay and Alipay share, `location` restricts the hosts, and
//! `transfer` limits size and time.

pub(crate) mod bills;
pub(crate) mod location;
pub(crate) mod transfer;
