//! Mutation testing: disables the product's conditions one at a time, and lists those that no test depends on.
//!
//! - A **guard** is a condition in Rust or SQL. It **decides** when its value differs from its value when disabled.
//! - A **switch** disables a guard at run time, so that one instrumented build serves all guards.
//! - A **probe** runs a test and records which guards are reached and which decide.
//! - A **trial** runs a test with one guard disabled. If the test fails, it has **noticed** the guard.
//!
//! `scripts/guards` starts this program in the root of the repository, with servers that have the switch for SQL.

mod find;
mod guard;
mod knowledge;
mod report;
mod search;
mod slot;
mod tree;

use std::io::Write as _;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use parking_lot::Mutex;

use crate::find::INSTRUMENTED_FOLDERS;
use crate::guard::{CRITICAL, Guard, sample};
use crate::knowledge::Knowledge;
use crate::report::Report;
use crate::search::Search;
use crate::tree::Tree;

/// Guards in Rust that the score counts.
const RUST_GUARDS: usize = 200;

/// Disables conditions one at a time, and lists those that no test depends on.
#[derive(Parser)]
#[command(bin_name = "scripts/guards")]
struct Arguments {
    /// Check all guards in files whose path contains one of these strings. Default: all in SQL, and 200 in Rust
    files: Vec<String>,
    /// Check only a random sample of this size
    #[arg(long)]
    sample: Option<NonZeroUsize>,
    /// Seed of the random choices: the sample, and the 200 in Rust
    #[arg(long, default_value_t = 1)]
    seed: u32,
    /// Skip the guards that were noticed before, even if the code has changed since
    #[arg(long)]
    unnoticed: bool,
    /// Only list the guards
    #[arg(long)]
    list: bool,
    /// Folder of the slots, as configured in the database
    #[arg(long, hide = true, required_unless_present = "list")]
    slots: Option<PathBuf>,
}

impl Arguments {
    fn choose(&self, guards: &[Guard], knowledge: &Knowledge) -> Result<Vec<Guard>> {
        let mut chosen = guards.to_vec();
        if self.files.is_empty() {
            let (sql, rust): (Vec<_>, Vec<_>) = chosen.into_iter().partition(Guard::is_sql);
            chosen = [sql, sample(rust, RUST_GUARDS, self.seed)].concat();
        } else {
            for part in &self.files {
                let has_guards = guards.iter().any(|guard| guard.file.contains(part));
                ensure!(
                    has_guards,
                    "no file with guards has `{part}` in its path; see tests/README.md"
                );
            }
            chosen.retain(|guard| self.files.iter().any(|part| guard.file.contains(part)));
        }

        chosen.retain(|guard| !self.unnoticed || !knowledge.was_noticed(guard));
        // With the same seed, a sample would prefer the guards in Rust, which were drawn with it already.
        Ok(sample(chosen, self.sample.map_or(usize::MAX, usize::from), !self.seed))
    }
}

fn main() -> ExitCode {
    run(&Arguments::parse()).unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::from(2)
    })
}

fn run(arguments: &Arguments) -> Result<ExitCode> {
    let folder = std::env::current_dir()?.join("target/guards");
    let tree = Tree::copy(folder.join("tree")).context("cannot copy the files that git lists; work in a clone")?;
    check_scope(&tree.guards)?;

    let file = folder.join("knowledge.json");
    let mut knowledge = Knowledge::load(&file, &tree.guards, tree.checksum);
    let mut guards = arguments.choose(&tree.guards, &knowledge)?;

    let Some(slots) = &arguments.slots else {
        guards.sort_by(|a, b| (&a.file, a.line).cmp(&(&b.file, b.line)));
        let list: String = guards.iter().map(|guard| guard.describe() + "\n").collect();
        // Ignore a closed pipe, as from `head`.
        let _ = std::io::stdout().write_all(list.as_bytes());
        return Ok(ExitCode::SUCCESS);
    };

    if guards.is_empty() {
        println!("All these guards were noticed before.");
        return Ok(ExitCode::SUCCESS);
    }

    let tests = tree
        .build(&folder.join("programs"))
        .context("cannot build the copy with switches")?;
    knowledge.forget_old_probes(&tests);

    let search = Search {
        guards: &tree.guards,
        tests: &tests,
        slots,
        file: &file,
        knowledge: Mutex::new(knowledge),
    };
    search.run(&guards)?;

    let knowledge = search.knowledge.lock();
    let report = Report::new(&guards, &knowledge);
    std::fs::write(folder.join("report.txt"), report.details())?;
    print!("{}", report.summary());
    println!("target/guards/report.txt names the test that noticed each guard.");

    // With --unnoticed the selection is biased, so its score is meaningless.
    Ok(if arguments.unnoticed || report.has_passed() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Fails if files of the scope have moved, because their guards would silently leave the score.
fn check_scope(guards: &[Guard]) -> Result<()> {
    for path in CRITICAL.iter().chain(INSTRUMENTED_FOLDERS) {
        let has_guards = guards.iter().any(|guard| guard.file.contains(path));
        ensure!(
            has_guards,
            "`{path}` has no guards; correct this path in tests/guards/src"
        );
    }

    Ok(())
}
