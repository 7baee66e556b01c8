//! What stands in `examples/`: a shop in Java on MariaDB whose orders Overdue closes, and services in six languages. Each is built and
//! driven as its reader would.

mod languages;
mod shop;
mod tools;

/// A number from the environment, and what it is where nothing is said.
fn number(name: &str, usual: u64) -> u64 {
    std::env::var(name)
        .ok()
        .and_then(|text| text.parse().ok())
        .unwrap_or(usual)
}
