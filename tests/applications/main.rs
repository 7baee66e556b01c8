//! Overdue next to real shop applications on PostgreSQL, with the files and code of `examples/shops`.
//!
//! `scripts/applications` installs the applications, and the folders `oscar` and `vendure` each make a small shop of one.
//! The tests in `scenarios` run for both.

mod application;
mod command;
mod database;
mod oscar;
mod overdue;
mod scenarios;
mod shop;
mod snapshot;
mod vendure;
