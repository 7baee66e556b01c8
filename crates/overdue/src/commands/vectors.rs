//! `overdue vectors`: prints the test vectors of `docs/vectors`, or writes them into a folder.

use std::path::{Path, PathBuf};

use settings::failure::Failure;
use terminal::output::print;

/// Name and content of each file. `tests/vectors` generates them.
const FILES: [(&str, &str); 7] = [
    ("ids", include_str!("../../../../docs/vectors/ids.json")),
    ("bodies", include_str!("../../../../docs/vectors/bodies.json")),
    ("lanes", include_str!("../../../../docs/vectors/lanes.json")),
    ("events", include_str!("../../../../docs/vectors/events.json")),
    ("signatures", include_str!("../../../../docs/vectors/signatures.json")),
    ("requests", include_str!("../../../../docs/vectors/requests.json")),
    ("decisions", include_str!("../../../../docs/vectors/decisions.json")),
];

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Folder in which the files are created; default: print all test vectors
    folder: Option<PathBuf>,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    for (name, content) in FILES {
        match &args.folder {
            None => print(content.trim_end()),
            Some(folder) => write(folder, name, content)?,
        }
    }
    Ok(())
}

fn write(folder: &Path, name: &str, content: &str) -> Result<(), Failure> {
    let file = folder.join(format!("{name}.json"));

    std::fs::create_dir_all(folder)
        .and_then(|()| std::fs::write(&file, content))
        .map_err(|error| Failure::settings(format!("cannot write {}: {error}", file.display())))
}
