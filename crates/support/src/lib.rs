//! Small utilities that all layers share, without a runtime or a driver. Checks report a [`finding`], retries take
//! their delays from [`retry`], configuration files are decoded by [`text`], and [`reloadable`] follows rotated secrets.

pub mod finding;
pub mod reloadable;
pub mod retry;
pub mod text;
