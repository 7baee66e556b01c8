//! Parked messages: by reason (`groups.rs`), as a list, and one by one. `confirm.rs` asks before messages are changed.

pub(crate) mod confirm;
pub(crate) mod groups;
pub(crate) mod list;
pub(crate) mod message;
pub(crate) mod selection;
