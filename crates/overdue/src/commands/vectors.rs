//! `overdue vectors`: prints the test vectors of the module `vectors`, or writes them into a folder.

use std::path::PathBuf;

use crate::failure::Failure;
use crate::output::print;
use crate::vectors;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Folder in which the files are created; default: print all test vectors
    folder: Option<PathBuf>,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    for (name, text) in vectors::all() {
        match &args.folder {
            None => print(text.trim_end()),
            Some(folder) => {
                let file = folder.join(format!("{name}.json"));
                let failed = |error| Failure::settings(format!("cannot write {}: {error}", file.display()));
                std::fs::create_dir_all(folder)
                    .and_then(|()| std::fs::write(&file, text))
                    .map_err(failed)?;
            }
        }
    }
    Ok(())
}
