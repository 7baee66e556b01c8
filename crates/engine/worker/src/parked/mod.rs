//! Handles parked messages, which need an operator. The `recorder` moves them from their queue into the database, and
//! `bulk` publishes or drops many of them if an operator requests it.

pub(crate) mod bulk;
pub(crate) mod recorder;
