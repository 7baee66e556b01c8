//! Helpers for logs and traces that all parts of Overdue share. [`TraceParent`] carries the trace of an order through
//! the outbox and RabbitMQ; start there. [`causes()`] prints an error with its causes, and [`Throttle`] limits repeated
//! warnings.

mod causes;
mod context;
mod throttle;

pub use causes::causes;
pub use context::{BadTraceParent, HEADER, TARGET, TraceParent, follow, onward};
pub use throttle::Throttle;
