//! Builds and runs `examples/` as a reader would: a Java shop on MariaDB, and clients in six languages.

mod languages;
mod shop;
mod tools;

/// Reads a number from an environment variable, or returns the default.
fn env_number(name: &str, default: u64) -> u64 {
    std::env::var(name)
        .ok()
        .and_then(|text| text.parse().ok())
        .unwrap_or(default)
}
