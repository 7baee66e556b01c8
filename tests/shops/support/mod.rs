//! Helpers that the tests share, in addition to the fixtures `shop` and `small_shop`.

pub(crate) mod litemall;
pub(crate) mod mall;
pub(crate) mod orders;
pub(crate) mod process;
pub(crate) mod spring;
