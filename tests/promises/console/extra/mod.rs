//! Tests that need a browser or a lot of data: `make test-all` runs them, `make test` skips them.

mod browser;
mod jobs;
mod sample_shop;
mod screenshots;
mod size;
