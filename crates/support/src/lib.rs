//! Small utilities that all layers share, without a runtime or a driver. Checks report a [`finding`], retries take
//! their delays from [`retry`], [`text`] decodes configuration files, and [`reloadable`] follows rotated secrets.

pub mod finding;
pub mod reloadable;
pub mod retry;
pub mod text;
