//! Runs the assertions of `make fuzz` on its seeds, without the separate build that the fuzzer needs.

#[path = "../../fuzz/fuzz_targets/wire_properties.rs"]
mod wire_properties;

#[test]
fn the_seeds_pass_the_assertions_of_the_fuzzer() {
    let seeds: Vec<_> = std::fs::read_dir(tests::repository("fuzz/seeds/wire"))
        .unwrap()
        .collect();
    assert!(!seeds.is_empty());

    for seed in seeds {
        wire_properties::check(&std::fs::read(seed.unwrap().path()).unwrap());
    }
}
