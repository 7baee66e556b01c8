//! Certificates for TLS tests: a CA, a server named `localhost`, and a client.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::{files, process};

/// Creates `ca`, `server` and `client` in this directory, each as `.pem` and `.key`, unless they exist.
pub(crate) fn create(directory: &Path) -> Result<()> {
    if directory.join("client.pem").exists() {
        return Ok(());
    }

    let draft = directory.with_extension("new");
    files::remove_dir(&draft)?;
    std::fs::create_dir(&draft)?;

    openssl(
        &draft,
        "req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=overdue-tests -keyout ca.key -out ca.pem",
    )?;
    issue(&draft, "server", "localhost", "serverAuth")?;
    issue(&draft, "client", "overdue-client", "clientAuth")?;

    files::remove_dir(directory)?;
    Ok(std::fs::rename(draft, directory)?)
}

/// Copies the files that a server needs into its folder, and returns the copies.
pub(crate) fn copy_for_server(directory: &Path, folder: &Path) -> Result<Vec<PathBuf>> {
    let mut copies = Vec::new();
    for name in ["ca.pem", "server.pem", "server.key"] {
        let source = directory.join(name);
        let content = std::fs::read(&source).with_context(|| format!("cannot read {}", source.display()))?;

        let copy = folder.join(name);
        files::write_private(&copy, content)?;
        copies.push(copy);
    }

    Ok(copies)
}

fn issue(directory: &Path, file: &str, name: &str, usage: &str) -> Result<()> {
    openssl(
        directory,
        &format!("req -newkey rsa:2048 -nodes -subj /CN={name} -keyout {file}.key -out {file}.csr"),
    )?;

    let extensions = format!("subjectAltName=DNS:{name}\nbasicConstraints=CA:FALSE\nextendedKeyUsage={usage}\n");
    files::write_private(&directory.join(format!("{file}.ext")), extensions)?;

    let sign = "x509 -req -sha256 -days 3650 -CA ca.pem -CAkey ca.key -CAcreateserial";
    openssl(
        directory,
        &format!("{sign} -in {file}.csr -extfile {file}.ext -out {file}.pem"),
    )
}

fn openssl(directory: &Path, arguments: &str) -> Result<()> {
    let mut command = Command::new("openssl");
    command.args(arguments.split(' ')).current_dir(directory);

    process::output(&mut command).context("cannot create the certificates for tests")?;
    Ok(())
}
