//! Builds and runs `examples/` as a reader would: a Java shop on MariaDB, and clients in six languages.

mod languages;
mod shop;
mod tools;
