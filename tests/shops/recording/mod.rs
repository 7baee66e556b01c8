//! The section `[payment]` of the included files. `callbacks` has the shops' own code, which the other modules use.

mod callbacks;
mod checks;
mod comparison;
mod exclusions;
mod processes;
mod races;
