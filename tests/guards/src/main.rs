//! Removes the conditions of the product one at a time, and lists those that no test of `make test` misses.
//! `scripts/guards` starts this program in the root of the repository, with servers that have the switch for SQL.

mod find;
mod guard;
mod knowledge;
mod report;
mod search;
mod slot;
mod tree;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Mutex;

use anyhow::{Context as _, Result, ensure};
use clap::Parser;

use crate::guard::{Guard, draw};
use crate::knowledge::Knowledge;
use crate::report::Report;
use crate::search::Search;
use crate::tree::Tree;

/// Guards in Rust that the score counts.
const RUST_GUARDS: usize = 200;

/// Removes conditions one at a time, and lists those that no test misses.
#[derive(Parser)]
#[command(name = "scripts/guards")]
struct Arguments {
    /// Take all guards of the files whose path contains one of these texts. Without them: all in SQL, and 200 in Rust
    files: Vec<String>,
    /// Take only so many of the guards, at random
    #[arg(long)]
    sample: Option<usize>,
    /// Seed of the random choices
    #[arg(long, default_value_t = 1)]
    seed: u32,
    /// Skip the guards that were noticed before, even if the code has changed since
    #[arg(long)]
    unnoticed: bool,
    /// Folder of the slots, as the database knows it
    #[arg(long, hide = true)]
    slots: PathBuf,
}

impl Arguments {
    fn choose(&self, guards: &[Guard]) -> Result<Vec<Guard>> {
        let mut chosen = guards.to_vec();
        if self.files.is_empty() {
            let (sql, rust): (Vec<_>, Vec<_>) = chosen.into_iter().partition(Guard::is_sql);
            chosen = [sql, draw(rust, RUST_GUARDS, self.seed)].concat();
        } else {
            for part in &self.files {
                let has_guards = guards.iter().any(|guard| guard.file.contains(part));
                ensure!(
                    has_guards,
                    "no file with guards has `{part}` in its path; tests/README.md says which have some"
                );
            }
            chosen.retain(|guard| self.files.iter().any(|part| guard.file.contains(part)));
        }
        // With the same seed, a sample would prefer the guards in Rust, which were drawn with it already.
        Ok(draw(chosen, self.sample.unwrap_or(usize::MAX), !self.seed))
    }
}

fn main() -> Result<ExitCode> {
    let arguments = Arguments::parse();
    let folder = std::env::current_dir()?.join("target/guards");
    let tree = Tree::copy(folder.join("tree")).context("cannot copy the repository")?;
    let mut guards = arguments.choose(&tree.guards)?;
    let tests = tree.build(&folder.join("programs")).context("cannot build the copy with switches")?;
    let file = folder.join("knowledge.json");
    let known = Knowledge::load(&file, &tree.guards, &tests);
    if arguments.unnoticed {
        guards.retain(|guard| known.trials[&guard.id].noticed_by.is_none());
    }
    let (slots, known) = (&arguments.slots, Mutex::new(known));
    let search = Search { guards: &tree.guards, checksum: tree.checksum, tests: &tests, slots, file: &file, known };
    search.run(&guards)?;
    let known = search.known();
    let report = Report::new(&guards, &known, tree.checksum);
    std::fs::write(folder.join("report.txt"), report.details())?;
    print!("{}", report.summary());
    println!("target/guards/report.txt names the test that noticed each guard.");
    Ok(if report.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
