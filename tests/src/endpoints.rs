use std::path::PathBuf;

use crate::World;

/// A temporary configuration file for `--webhooks`. It is deleted on drop.
pub struct EndpointFile(PathBuf);

/// The signing key of all test endpoints.
pub const ENDPOINT_KEY: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

impl EndpointFile {
    /// Writes a file with these entries, which [`endpoint`] builds.
    ///
    /// # Panics
    /// If it cannot be written.
    #[must_use]
    pub fn create(world: &World, endpoints: &[String]) -> Self {
        let path = std::env::temp_dir().join(format!("overdue-{}-endpoints.toml", world.vhost));
        std::fs::write(&path, endpoints.join("\n")).expect("the file can be written");
        Self(path)
    }

    /// Returns the path of the file.
    ///
    /// # Panics
    /// If the path is not UTF-8.
    #[must_use]
    pub fn path(&self) -> &str {
        self.0.to_str().expect("a path in UTF-8")
    }
}

impl Drop for EndpointFile {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Returns the TOML entry of an endpoint that subscribes to order and timer events.
#[must_use]
pub fn endpoint(name: &str, url: &str, extra_settings: &str) -> String {
    format!(
        r#"[[endpoint]]
name = "{name}"
url = "{url}"
types = ["order.*", "timer.#"]
keys = ["{ENDPOINT_KEY}"]
allow_private = true
{extra_settings}
"#
    )
}
