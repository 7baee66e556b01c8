//! Fuzzes the decoder of timeout messages.
#![no_main]

mod wire_properties;

libfuzzer_sys::fuzz_target!(|body: &[u8]| wire_properties::check(body));
