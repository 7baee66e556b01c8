//! The seed of randomized tests.

/// Prints and returns `OVERDUE_TEST_SEED`. The default is fixed, so that every run generates the same cases.
///
/// # Panics
/// If the variable is not an integer.
#[must_use]
pub fn seed() -> u64 {
    let seed = match std::env::var("OVERDUE_TEST_SEED") {
        Ok(value) => value.parse().expect("OVERDUE_TEST_SEED is an integer"),
        Err(_) => 1,
    };

    println!("OVERDUE_TEST_SEED={seed}");
    seed
}
