use std::path::PathBuf;

use clap::Args;
use network::ca::CaBundle;

use super::env::{self, ArgExt as _};
use crate::failure::Failure;

/// Private certificate authorities.
#[derive(Debug, Args)]
pub(crate) struct AuthoritySettings {
    #[arg(long, variable = env::OVERDUE_CA_FILE, global = true, value_name = "FILE")]
    ca_file: Option<PathBuf>,
}

impl AuthoritySettings {
    /// Makes this process trust the certificate authorities in `--ca-file`. Certificates in the file that cannot be
    /// used are skipped, and the reason for each is returned.
    pub(crate) fn install(&self) -> Result<Vec<String>, Failure> {
        let Some(file) = &self.ca_file else {
            return Ok(Vec::new());
        };
        let unusable = |reason| {
            Failure::settings(format!(
                "--ca-file (OVERDUE_CA_FILE): cannot use {}: {reason}",
                file.display()
            ))
        };
        let authorities = CaBundle::read(file).map_err(unusable)?;
        let ignored = authorities.unusable().to_vec();
        authorities.install();
        Ok(ignored)
    }
}
