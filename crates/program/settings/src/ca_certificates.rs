use std::path::PathBuf;

use clap::Args;
use network::ca::CaBundle;

use crate::env::{self, ArgExt as _};
use crate::failure::Failure;

/// Additional CA certificates.
#[derive(Debug, Args)]
pub struct CaSettings {
    #[arg(long, variable = env::OVERDUE_CA_FILE, global = true, value_name = "FILE")]
    ca_file: Option<PathBuf>,
}

impl CaSettings {
    /// Makes this process trust the CA certificates in `--ca-file`. Certificates in the file that cannot be
    /// used are skipped, and the reason for each is returned.
    pub fn install(&self) -> Result<Vec<String>, Failure> {
        let Some(file) = &self.ca_file else {
            return Ok(Vec::new());
        };

        let unusable = |reason| {
            Failure::settings(format!(
                "--ca-file (OVERDUE_CA_FILE): cannot use {}: {reason}",
                file.display()
            ))
        };

        let bundle = CaBundle::read(file).map_err(unusable)?;
        let ignored = bundle.unusable().to_vec();
        bundle.install();
        Ok(ignored)
    }
}
