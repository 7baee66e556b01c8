//! Consumes the due queues. [`worker`] starts the pipelines, a [`pipeline`] opens sessions with the broker, a
//! [`session_loop`] receives and acknowledges messages, and the [`batch_processor`] settles their orders and
//! publishes the follow-up messages. Orders that arrive shortly before their deadline wait in the [`due_buffer`].
//!
//! Orders that are due within 10 ms are settled together. In a steady flow, a small batch waits up to 50 ms longer for
//! more orders.

pub(crate) mod batch_processor;
pub(crate) mod due_buffer;
pub(crate) mod follow_up_publisher;
pub(crate) mod follow_ups;
pub(crate) mod forward_batch;
pub(crate) mod number_lookup;
pub(crate) mod outbox_writer;
pub(crate) mod pipeline;
pub(crate) mod pipeline_settings;
pub(crate) mod poison_guard;
mod ready_check;
pub(crate) mod receipt_log;
mod retry_detail;
pub(crate) mod session_loop;
pub(crate) mod sorted_messages;
pub(crate) mod worker;
