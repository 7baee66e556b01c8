//! Copies the repository with a switch at each guard, and builds the copy. The product itself has no switches.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::find;
use crate::guard::Guard;

/// The copy of the repository.
pub struct Tree {
    folder: PathBuf,
    /// All guards, by file and line.
    pub guards: Vec<Guard>,
    /// Checksum of all Rust and SQL.
    pub checksum: u32,
    /// Checksum of the files that define a function of this name.
    functions: BTreeMap<String, u32>,
}

/// A test of the programs that `make test` builds, outside their module `extra`.
#[derive(Clone)]
pub struct Test {
    /// Name of the test binary and of the test, as in `promises/closing::some_test`.
    pub name: String,
    /// Path of the test binary.
    pub program: PathBuf,
    /// Folder in which Cargo would run it.
    pub folder: PathBuf,
    /// Checksum of its file.
    pub checksum: u32,
}

impl Test {
    /// Returns true for the tests of the promises, which take seconds.
    pub fn needs_broker(&self) -> bool {
        self.name.starts_with("promises/")
    }

    /// Returns false for unit tests, most of which take milliseconds.
    pub fn needs_database(&self) -> bool {
        self.needs_broker() || self.name.starts_with("statements/")
    }

    /// Returns true if the first word of the test's file occurs in this path, as `timer` of `timer_service.rs` does in
    /// `api/src/timers.rs`.
    pub fn is_named_like(&self, path: &str) -> bool {
        self.name
            .split(['/', ':', '_'])
            .nth(1)
            .is_some_and(|word| path.contains(word.trim_end_matches('s')))
    }
}

impl Tree {
    /// Brings the copy in `folder` up to date. Files that are equal keep their times, so that Cargo skips them.
    pub fn copy(folder: PathBuf) -> Result<Self> {
        let mut tree = Self {
            folder,
            guards: Vec::new(),
            checksum: 0,
            functions: BTreeMap::new(),
        };

        let files = output(Command::new("git").args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]))?;
        let files: BTreeSet<&str> = files.split('\0').filter(|file| Path::new(file).is_file()).collect();

        for file in &files {
            let mut content = fs::read(file)?;
            if file.ends_with(".rs") || file.ends_with(".sql") {
                content = tree.add_source(file, &String::from_utf8_lossy(&content))?.into_bytes();
            }

            let copy = tree.folder.join(file);
            if fs::read(&copy).ok().as_ref() != Some(&content) {
                fs::create_dir_all(copy.parent().context("a folder")?)?;
                fs::write(&copy, content)?;
                fs::set_permissions(&copy, fs::metadata(file)?.permissions())?;
            }
        }

        // Remove the copies of files that were deleted since the last run.
        let list = tree.folder.with_extension("files");
        let previous_files = fs::read_to_string(&list).unwrap_or_default();
        for old in previous_files.lines().filter(|old| !files.contains(old)) {
            let _ = fs::remove_file(tree.folder.join(old));
        }
        fs::write(list, Vec::from_iter(files).join("\n"))?;

        tree.guards.sort_by(|a, b| (&a.file, a.line).cmp(&(&b.file, b.line)));
        Ok(tree)
    }

    /// Records the guards and functions of a file, and returns the text of its copy.
    fn add_source(&mut self, file: &str, source: &str) -> Result<String> {
        let checksum = crc32fast::hash(source.as_bytes());
        self.checksum = self.checksum.wrapping_add(checksum);

        for name in source.split("fn ").skip(1).filter_map(|rest| rest.split('(').next()) {
            let sum = self.functions.entry(name.to_owned()).or_default();
            *sum = sum.wrapping_add(checksum);
        }

        let Some((guards, text)) = find::with_switches(file, source)? else {
            return Ok(source.to_owned());
        };

        self.guards.extend(guards);
        Ok(text)
    }

    /// Builds the program and the tests into the folder `programs`, and returns the tests.
    pub fn build(&self, programs: &Path) -> Result<Vec<Test>> {
        let metadata = output(Command::new("cargo").args(["metadata", "--format-version=1", "--no-deps"]))?;
        let metadata: Value = serde_json::from_str(&metadata)?;

        let mut cargo = Command::new("cargo");
        cargo.args(["build", "--bins", "--tests", "--message-format=json-render-diagnostics"]);
        // The copy shares the built dependencies with the repository. Its own crates get other file names, because
        // their profile differs.
        cargo.env(
            "CARGO_BUILD_BUILD_DIR",
            metadata["build_directory"].as_str().context("a build directory")?,
        );
        cargo
            .env("CARGO_PROFILE_DEV_CODEGEN_UNITS", "8")
            .env("CARGO_TARGET_DIR", programs)
            .current_dir(&self.folder);

        let mut tests = Vec::new();
        for message in output(&mut cargo)?.lines() {
            let message: Value = serde_json::from_str(message)?;
            let Some(built) = message["executable"].as_str() else {
                continue;
            };
            if message["profile"]["test"] != true {
                continue;
            }

            let target = message["target"]["name"].as_str().context("a name")?;
            // Tests expect `overdue` in the folder of their own binary.
            let program = programs.join(format!("debug/{target}-tests"));
            let _ = fs::remove_file(&program);
            fs::hard_link(built, &program).or_else(|_| fs::copy(built, &program).map(drop))?;

            let folder = Path::new(message["manifest_path"].as_str().context("a manifest")?).with_file_name("");
            let list = output(Command::new(&program).args(["--list", "--skip", "extra::", "--skip", "schedules::"]))?;
            for name in list.lines().filter_map(|line| line.strip_suffix(": test")) {
                let checksum = name
                    .rsplit("::")
                    .next()
                    .and_then(|function| self.functions.get(function));
                tests.push(Test {
                    name: format!("{target}/{name}"),
                    program: program.clone(),
                    folder: folder.clone(),
                    checksum: *checksum.unwrap_or(&self.checksum),
                });
            }
        }

        tests.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(tests)
    }
}

fn output(command: &mut Command) -> Result<String> {
    let output = command
        .stderr(Stdio::inherit())
        .output()
        .with_context(|| format!("cannot start {command:?}"))?;

    ensure!(output.status.success(), "{} failed", command.get_program().display());
    Ok(String::from_utf8(output.stdout)?)
}
