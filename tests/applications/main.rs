//! Overdue next to real shop applications on PostgreSQL, with the files and code of `examples/shops`.
//!
//! `scripts/applications` installs the applications. The folders `oscar` and `vendure` each build a small shop on one
//! of them, and the tests in `scenarios` run for both.

mod application;
mod command;
mod database;
mod oscar;
mod overdue;
mod scenarios;
mod shop;
mod snapshot;
mod vendure;
