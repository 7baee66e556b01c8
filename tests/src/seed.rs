//! The seed of tests that draw their cases at random.

/// Returns `OVERDUE_TEST_SEED`, or a fixed seed, so that every run draws the same cases. Prints it.
///
/// # Panics
/// If the variable is no whole number.
#[must_use]
pub fn seed() -> u64 {
    let given = std::env::var("OVERDUE_TEST_SEED").ok();
    let seed = given.map_or(1, |text| text.parse().expect("OVERDUE_TEST_SEED is a whole number"));
    println!("OVERDUE_TEST_SEED={seed}");
    seed
}
