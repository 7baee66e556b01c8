//! Keys and certificates of merchants and gateways. [`KeyFile`] reads them in the forms in which shops store them.

mod certificate;
mod file;
mod rsa;

pub use self::certificate::Certificate;
pub use self::file::KeyFile;
pub use self::rsa::{PrivateKey, PublicKey};

/// Error for a key that cannot be used, with the reason.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BadKey(pub String);
