//! `overdue shop test-hook` with correct and faulty hooks, and a database user who may only read.

mod concurrent;
mod contract;
mod fixture;
mod orders;
mod payments;
