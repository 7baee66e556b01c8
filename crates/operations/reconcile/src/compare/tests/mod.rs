//! Whole reconciliations in memory.

mod differences;
mod evidence;
mod world;
