//! Whole reconciliations in memory.

mod differences;
mod evidence;
mod formats;
mod timing;
mod world;
