//! Closes unpaid orders and fires timers when their deadline has passed. Timeout messages from the broker name the
//! orders; the order store and the payment gateways decide what happens to each. Everything can arrive twice or fail
//! half-way, so a message is acknowledged only after its effect is committed.
//!
//! Start with [`Worker`] in `receive/worker.rs` and follow a message through the folders below.
//!
//! Reactions to faults:
//!
//! - PostgreSQL or a gateway is down: messages are deferred and retried, without using attempts. After 15 minutes, they
//!   return to the queue.
//! - RabbitMQ is down: new timeouts wait in the outbox, and the sweep settles due orders.
//! - The clocks of a process and of the database differ by more than five minutes: the process settles nothing, because
//!   one of them is wrong. Another process takes over the sweep.
//! - The database rejects one order of a batch: `call` splits the batch until the order stands alone (for a shop file,
//!   `connector-sql/src/settle/close.rs` does). It is parked only if other orders succeed at the same time.
//! - Rows are locked: other orders continue. The locked ones are retried with growing delays, and parked after 32
//!   attempts.
//! - A gateway rejects credentials or stops responding: a circuit breaker opens, and single probes are sent. One faulty
//!   order does not open it.
//! - A worker dies: RabbitMQ delivers its messages again. A message that keeps stopping workers is parked.

// Consumes the due queues, buffers orders until they are due, publishes follow-up messages and acknowledges.
mod receive;

// Decides what happens to due orders and timers, and writes it to the order store.
mod resolve;

// Retries failed calls to the order store, and isolates orders that make a batch fail.
mod call;

// Queries payment gateways before an order with an open payment is closed.
mod gateway;

// Records payments that gateways report, and refunds late ones.
mod money;

// Queries open trades before the deadline, to find payments whose notification was lost.
mod early;

// Publishes reminders before the deadline.
pub mod reminders;

// Stores timers, which are deadlines without an order.
pub mod timers;

// Queries and settles one order on request.
mod check;

// Closes overdue orders, and fires overdue timers, whose message was lost.
mod sweep;

// Stores parked messages in the database, and publishes them again if an operator requests it.
mod parked;

// Consumes commands that arm and cancel timers.
mod command_handler;

// Parts that several folders use.
#[cfg(test)]
mod fakes;
mod metrics;
mod outcome;

pub use check::checker::OrderChecker;
pub use check::report::{CheckError, CheckReport};
pub use command_handler::CommandHandler;
pub use early::query_early;
pub use gateway::account_reader::AccountReader;
pub use gateway::gateway_settings::GatewaySettings;
pub use gateway::gateways::Gateways;
pub use metrics::WorkerMetrics;
pub use money::gate::MoneyGate;
pub use money::notification_outcome::{NotificationError, NotificationOutcome};
pub use money::notifications::Notifications;
pub use money::refunder::Refunder;
pub use outcome::OutcomeKind;
pub use parked::bulk::{BulkError, BulkProgress, ParkedSelection, RequeueResult, move_parked, requeue};
pub use parked::recorder::ParkedRecorder;
pub use receive::pipeline_settings::PipelineSettings;
pub use receive::worker::Worker;
pub use resolve::passive_close::PassiveClose;
pub use resolve::shared_store::SharedStore;
pub use resolve::shared_timers::SharedTimers;
pub use resolve::unknown_orders::UnknownOrders;
pub use sweep::Sweep;
pub use sweep::sweep_settings::SweepSettings;
