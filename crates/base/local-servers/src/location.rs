//! The path through which RabbitMQ accesses its folder.
//!
//! The path must be plain, because RabbitMQ passes it to a shell and matches it as a pattern: it hangs on a quote,
//! crashes on Chinese characters, and ignores its configuration behind brackets. Such a folder gets a link in `/tmp`.
//! The path must also stay the same, because the quorum queues of RabbitMQ 3 store it.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use crate::files;
use crate::state::random_hex;

/// File in the folder with the fields of [`Location`], one per line.
const RECORD: &str = "location";

struct Location {
    /// The path that RabbitMQ gets.
    alias: PathBuf,
    /// The real path when the data was created.
    folder: PathBuf,
}

/// Returns the path for RabbitMQ, and creates its link if it needs one.
pub(crate) fn prepare(folder: &Path) -> Result<PathBuf> {
    let alias = match read(folder) {
        Some(location) if location.folder == folder => location.alias,
        Some(location) => {
            set_data_aside(folder, &location.folder)?;
            choose(folder)?
        }
        None => choose(folder)?,
    };

    if alias != folder {
        // An existing link is not trusted, because another user may have created it.
        let _ = fs::remove_file(&alias);
        symlink(folder, &alias).with_context(|| format!("cannot create the link {}", alias.display()))?;
    }

    Ok(alias)
}

/// Deletes the link to the folder, if it has one.
pub(crate) fn remove_link(folder: &Path) {
    if let Some(Location { alias, .. }) = read(folder)
        && fs::read_link(&alias).is_ok_and(|target| target == folder)
    {
        let _ = fs::remove_file(alias);
    }
}

fn read(folder: &Path) -> Option<Location> {
    let text = fs::read_to_string(folder.join(RECORD)).ok()?;
    let (alias, folder) = text.split_once('\n')?;

    Some(Location {
        alias: alias.into(),
        folder: folder.into(),
    })
}

fn choose(folder: &Path) -> Result<PathBuf> {
    let path = folder
        .to_str()
        .with_context(|| format!("{} is not UTF-8: use another directory", folder.display()))?;
    let is_plain = path
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte));

    // Existing data has stored the real path. The link is not in TMPDIR, which may have special characters too.
    let keeps_path = is_plain || folder.join("data").exists();
    let alias = if keeps_path {
        path.to_owned()
    } else {
        format!("/tmp/overdue-{}", random_hex()?)
    };

    files::write_private(&folder.join(RECORD), format!("{alias}\n{path}"))?;
    Ok(alias.into())
}

/// Keeps the queues of a moved or copied folder from opening the files at the original path.
fn set_data_aside(folder: &Path, original: &Path) -> Result<()> {
    let data = folder.join("data");
    let aside = folder.join(format!("data-{}", random_hex()?));

    if data.exists() {
        fs::rename(&data, &aside).with_context(|| format!("cannot rename {}", data.display()))?;
        eprintln!(
            "note: RabbitMQ starts without its queues, because they were created in {}. The sweep closes orders whose \
             messages are missing. The old data is in {}",
            original.display(),
            aside.display()
        );
    }

    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_with_special_characters_gets_the_same_link_at_each_start() {
        let folder = tempfile::Builder::new().prefix("[shop]").tempdir().unwrap();

        let link = prepare(folder.path()).unwrap();
        assert_eq!(fs::read_link(&link).unwrap(), folder.path());

        remove_link(folder.path());
        assert!(!link.exists());

        assert_eq!(prepare(folder.path()).unwrap(), link);
        remove_link(folder.path());
    }

    #[test]
    fn the_data_of_a_moved_folder_is_kept_but_not_opened() {
        let parent = tempfile::tempdir().unwrap();
        let original = parent.path().join("original");
        let moved = parent.path().join("moved");
        fs::create_dir_all(original.join("data/queue")).unwrap();
        prepare(&original).unwrap();

        fs::rename(&original, &moved).unwrap();
        prepare(&moved).unwrap();
        remove_link(&moved);

        assert!(!moved.join("data").exists());
        assert!(
            fs::read_dir(moved)
                .unwrap()
                .any(|entry| entry.unwrap().path().join("queue").exists())
        );
    }
}
