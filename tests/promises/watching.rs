//! The tests of the alert rules, the dashboard and their metrics are in `extra/watching.rs`.
