//! The form in which PostgreSQL stores a password (RFC 5803).

use data_encoding::BASE64;
use hmac_sha256::{HMAC, Hash};

/// Returns a SCRAM verifier with one round of hashing instead of 4096. The password is random, so more rounds would
/// protect nothing, and thousands of logins would cost more than the tests that make them. PostgreSQL 15 has no
/// setting for the number of rounds.
pub(crate) fn verifier(password: &str, salt: &[u8]) -> String {
    let salted = HMAC::mac([salt, &1_u32.to_be_bytes()].concat(), password);
    let stored_key = Hash::hash(&HMAC::mac("Client Key", salted));
    let server_key = HMAC::mac("Server Key", salted);

    format!(
        "SCRAM-SHA-256$1:{}${}:{}",
        BASE64.encode(salt),
        BASE64.encode(&stored_key),
        BASE64.encode(&server_key)
    )
}
