//! Tests that need a browser or a lot of data. They are the part `console` in `tests/tiers.txt`.

mod browser;
mod jobs;
mod sample_shop;
mod screenshots;
mod size;
mod tabs;
