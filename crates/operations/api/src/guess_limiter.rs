//! Limits the number of different tokens that a client can try.
//!
//! Delaying the response to a wrong token is not enough, because a client can send guesses concurrently and wait only
//! for a fast response. Once a client is over the limit, its tokens are therefore not compared at all.
//!
//! Two rules keep the limit from locking out the shop, which could then not report payments. An address that has
//! recently presented the right token is exempt, and an outdated token counts once, however often it is repeated.

use std::collections::HashSet;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use http::HeaderMap;
use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

/// Number of different wrong tokens that a client can try per [`WINDOW`].
const GUESSES_MAX: usize = 10;
const WINDOW: Duration = Duration::from_mins(1);

/// Time for which a client stays exempt after it last presented the right token.
const EXEMPTION: Duration = Duration::from_hours(24);

/// Maximum number of clients in each cache, which bounds their memory.
const CLIENTS_MAX: u64 = 10_000;

type TokenHash = [u8; 32];

/// Result of presenting a token.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum TokenCheck {
    Valid,
    Invalid,
    /// The token was not compared.
    TooManyGuesses,
}

/// Recent attempts per client address.
#[derive(Clone)]
pub(crate) struct GuessLimiter {
    guesses: Cache<IpAddr, Arc<Mutex<HashSet<TokenHash>>>>,
    authenticated: Cache<IpAddr, ()>,
}

impl GuessLimiter {
    pub(crate) fn new() -> Self {
        Self {
            guesses: Cache::builder()
                .max_capacity(CLIENTS_MAX)
                .eviction_policy(EvictionPolicy::lru())
                .time_to_live(WINDOW)
                .build(),
            authenticated: Cache::builder()
                .max_capacity(CLIENTS_MAX)
                .time_to_live(EXEMPTION)
                .build(),
        }
    }

    /// Compares the token by calling `is_valid`, unless the client is over the limit.
    pub(crate) fn check(&self, client: IpAddr, token: &[u8], is_valid: impl FnOnce(&[u8]) -> bool) -> TokenCheck {
        if self.authenticated.contains_key(&client) {
            return self.record(client, is_valid(token));
        }

        // The lock spans the comparison, so that concurrent requests cannot exceed the limit.
        let guesses = self.guesses.get_with(client, Arc::default);
        let mut guesses = guesses.lock();
        if guesses.len() >= GUESSES_MAX {
            return TokenCheck::TooManyGuesses;
        }

        guesses.insert(Sha256::digest(token).into());
        self.record(client, is_valid(token))
    }

    fn record(&self, client: IpAddr, is_valid: bool) -> TokenCheck {
        if !is_valid {
            return TokenCheck::Invalid;
        }

        self.authenticated.insert(client, ());
        TokenCheck::Valid
    }
}

/// Returns the address under which a request is counted. A peer in a private network may be a proxy, which appends
/// the client's address to `X-Forwarded-For`; a machine in that network can forge it. An IPv6 client counts by its /64
/// network, which it usually owns.
pub(crate) fn client_address(peer: IpAddr, headers: &HeaderMap) -> IpAddr {
    let client = match last_forwarded_address(headers) {
        Some(forwarded) if is_private(peer) => forwarded,
        _ => peer,
    };

    match client.to_canonical() {
        IpAddr::V4(address) => address.into(),
        IpAddr::V6(address) => (address & Ipv6Addr::from_bits(u128::MAX << 64)).into(),
    }
}

fn last_forwarded_address(headers: &HeaderMap) -> Option<IpAddr> {
    let header = headers.get_all("x-forwarded-for").iter().next_back()?;
    let addresses = String::from_utf8_lossy(header.as_bytes());

    addresses.rsplit(',').next()?.trim().parse().ok()
}

fn is_private(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => address.is_loopback() || address.is_private(),
        IpAddr::V6(address) => address.is_loopback() || address.is_unique_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: &str = "192.0.2.1";

    fn present(limiter: &GuessLimiter, client: &str, token: &str) -> TokenCheck {
        limiter.check(client.parse().unwrap(), token.as_bytes(), |token| token == b"right")
    }

    fn use_up_guesses(limiter: &GuessLimiter) {
        for guess in 0..GUESSES_MAX {
            assert_eq!(present(limiter, CLIENT, &guess.to_string()), TokenCheck::Invalid);
        }
    }

    #[test]
    fn limit_applies_only_to_the_guessing_client() {
        let limiter = GuessLimiter::new();
        use_up_guesses(&limiter);

        assert_eq!(present(&limiter, CLIENT, "right"), TokenCheck::TooManyGuesses);
        assert_eq!(present(&limiter, "192.0.2.2", "right"), TokenCheck::Valid);
    }

    #[test]
    fn authenticated_client_is_not_locked_out() {
        let limiter = GuessLimiter::new();
        assert_eq!(present(&limiter, CLIENT, "right"), TokenCheck::Valid);

        use_up_guesses(&limiter);

        assert_eq!(present(&limiter, CLIENT, "right"), TokenCheck::Valid);
    }

    #[test]
    fn repeated_token_counts_as_one_guess() {
        let limiter = GuessLimiter::new();

        for _ in 0..2 * GUESSES_MAX {
            assert_eq!(present(&limiter, CLIENT, "outdated"), TokenCheck::Invalid);
        }
    }

    #[test]
    fn forwarded_address_is_used_only_for_private_peers() {
        let mut headers = HeaderMap::new();
        headers.insert("x-forwarded-for", "198.51.100.7, 192.0.2.1".parse().unwrap());
        let address = |peer: &str| client_address(peer.parse().unwrap(), &headers).to_string();

        for proxy in ["127.0.0.1", "10.0.0.1", "::1", "fd00::1", "::ffff:10.0.0.1"] {
            assert_eq!(address(proxy), "192.0.2.1", "{proxy}");
        }
        assert_eq!(address("203.0.113.9"), "203.0.113.9");
        assert_eq!(address("2001:db8:0:1:2:3:4:5"), "2001:db8:0:1::");
    }
}
