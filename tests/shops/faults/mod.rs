//! Closing orders despite concurrent changes, failing statements, unusual values and outages.

mod concurrent_changes;
mod processes;
mod records;
mod statement_errors;
mod unusual_values;
