//! Users of the console, and the check of their passwords.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use argon2::{Argon2, PasswordHash, PasswordHasher, PasswordVerifier, password_hash};
use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use support::text;
use tokio::sync::{OnceCell, Semaphore};

use crate::users_file::{self, InvalidUsers, NAME_BYTES_MAX, Password, Role, User};

/// `Users` has the users from `OVERDUE_CONSOLE_USERS_FILE` (parsed by `users_file.rs`), and checks their passwords.
pub struct Users {
    by_name: BTreeMap<String, User>,
    /// Logins by fingerprint of the credentials. They are cached because browsers send the password with every request,
    /// and Argon2 is slow on purpose. Failures are cached too, so that an open page that keeps sending an old password
    /// does not use up `attempts`.
    logins: Mutex<HashMap<[u8; 32], Login>>,
    /// Secret of this process that makes the fingerprints useless outside it.
    pepper: [u8; 32],
    /// Limits how many passwords are hashed concurrently, so that logins leave CPU time for closing orders.
    hashing: Arc<Semaphore>,
    /// Limits guesses by address and name. Behind a proxy all users have the same address, so a limit by address alone
    /// would let one attacker lock out everybody.
    attempts: DefaultKeyedRateLimiter<(Option<IpAddr>, String)>,
    /// Path of the file.
    source: Option<PathBuf>,
}

/// Check of a name and a password, which simultaneous requests share. Its result is true if they are right.
type Login = Arc<OnceCell<bool>>;

/// Error of a login after too many different passwords for the same name from the same address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TooManyAttempts;

/// Maximum number of stored login results.
const LOGINS_MAX: usize = 1_000;

/// Maximum number of passwords that are hashed at the same time.
const HASHING_MAX: usize = 1;

/// Rate and burst of new passwords that an address may try for a name.
const ATTEMPTS_PER_SECOND: NonZeroU32 = NonZeroU32::new(1).unwrap();
const ATTEMPTS_BURST: NonZeroU32 = NonZeroU32::new(20).unwrap();

impl Users {
    /// Returns an empty list of users.
    #[must_use]
    pub fn none() -> Self {
        Self {
            by_name: BTreeMap::new(),
            logins: Mutex::default(),
            pepper: Sha256::digest(password_hash::generate_salt()).into(),
            hashing: Arc::new(Semaphore::new(HASHING_MAX)),
            attempts: RateLimiter::keyed(Quota::per_second(ATTEMPTS_PER_SECOND).allow_burst(ATTEMPTS_BURST)),
            source: None,
        }
    }

    /// Reads a TOML file that has a table with role and password for each user.
    pub fn read(file: &Path) -> Result<Self, InvalidUsers> {
        let invalid = |reason: String| InvalidUsers(format!("{}: {reason}", file.display()));
        let text = text::read(file).map_err(|error| invalid(error.to_string()))?;
        let users = Self::parse(&text).map_err(|InvalidUsers(reason)| invalid(reason))?;

        Ok(Self {
            source: Some(file.to_owned()),
            ..users
        })
    }

    /// Reads the file again, and returns its users if they or their passwords have changed.
    pub(crate) fn reload_if_changed(&self) -> Option<Self> {
        let file = self.source.as_ref().filter(|file| file.is_file())?;
        Self::read(file).ok().filter(|read| read.by_name != self.by_name)
    }

    /// Parses the content of a file.
    pub fn parse(text: &str) -> Result<Self, InvalidUsers> {
        Ok(Self {
            by_name: users_file::parse(text)?,
            ..Self::none()
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Returns the role of an authenticated user. Users who are not in the file have the role `look`.
    pub(crate) fn role_of(&self, name: &str) -> Role {
        self.by_name.get(name).map_or(Role::Look, |user| user.role)
    }

    /// Returns the user's role, or `None` if the name or the password is wrong.
    pub(crate) async fn log_in(
        &self,
        name: &str,
        password: &str,
        from: Option<IpAddr>,
    ) -> Result<Option<Role>, TooManyAttempts> {
        let login = self.login_for(name, password, from)?;
        let is_valid = login.get_or_init(|| self.is_password_of(name, password)).await;

        Ok(is_valid.then(|| self.role_of(name)))
    }

    /// Returns the check of these credentials, which may still be running. Only a new one counts as an attempt.
    fn login_for(&self, name: &str, password: &str, from: Option<IpAddr>) -> Result<Login, TooManyAttempts> {
        let credentials = self.fingerprint(name, password);
        let mut logins = self.logins.lock();
        if let Some(login) = logins.get(&credentials) {
            return Ok(Arc::clone(login));
        }

        self.attempts.retain_recent();
        let limited_name = name.chars().take(NAME_BYTES_MAX).collect();
        self.attempts
            .check_key(&(from, limited_name))
            .map_err(|_| TooManyAttempts)?;

        if logins.len() >= LOGINS_MAX {
            logins.clear();
        }
        Ok(Arc::clone(logins.entry(credentials).or_default()))
    }

    async fn is_password_of(&self, name: &str, password: &str) -> bool {
        match self.by_name.get(name).and_then(|user| user.password.as_ref()) {
            Some(Password::Argon2(hash)) => self.verify(hash, password).await,
            other => {
                // The user is unknown, has no password, or has a `password_file`, so no slow hash is needed. One is
                // computed anyway, so that the response time does not reveal which names exist.
                self.verify(DECOY_HASH, password).await;
                other == Some(&Password::digest_of(password))
            }
        }
    }

    async fn verify(&self, hash: &str, password: &str) -> bool {
        let hash = hash.to_owned();
        let password = password.to_owned();
        let permit = Arc::clone(&self.hashing).acquire_owned().await;

        let matches_hash = move || {
            // The thread holds the permit, because it goes on hashing when the client disconnects.
            let _permit = permit;
            PasswordHash::new(&hash)
                .is_ok_and(|hash| Argon2::default().verify_password(password.as_bytes(), &hash).is_ok())
        };
        tokio::task::spawn_blocking(matches_hash).await.unwrap_or(false)
    }

    fn fingerprint(&self, name: &str, password: &str) -> [u8; 32] {
        let mut hash = Sha256::new();
        for part in [
            &self.pepper[..],
            &name.len().to_be_bytes(),
            name.as_bytes(),
            password.as_bytes(),
        ] {
            hash.update(part);
        }
        hash.finalize().into()
    }
}

/// Hashes a password for the file of users: Argon2id with the parameters that OWASP recommends
/// (<https://cheatsheetseries.owasp.org/cheatsheets/Password_Storage_Cheat_Sheet.html>).
pub fn hash_password(password: &str) -> Result<String, String> {
    let hash = Argon2::default().hash_password(password.as_bytes());
    hash.map(|hash| hash.to_string()).map_err(|error| error.to_string())
}

/// Hash of an unknown password, against which the passwords of unknown users are checked.
const DECOY_HASH: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$b3ZlcmR1ZS1kZWNveQ$QbwzRkG7dFyJ3m7RVzPvNQlWcD7nJfM5vN8oYq6m0aE";

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_the_right_password_is_accepted() {
        let hash = hash_password("correct horse").unwrap();
        let users = Users::parse(&format!(
            "[alice]\nrole = \"act\"\npassword = \"{hash}\"\n[bob]\nrole = \"look\"\n"
        ))
        .unwrap();

        assert_eq!(users.log_in("alice", "correct horse", None).await, Ok(Some(Role::Act)));
        assert_eq!(
            users.log_in("alice", "correct horse", None).await,
            Ok(Some(Role::Act)),
            "from the stored result"
        );

        for (name, password) in [
            ("alice", "Correct horse"),
            ("alice", ""),
            ("bob", ""),
            ("carol", "correct horse"),
        ] {
            assert_eq!(users.log_in(name, password, None).await, Ok(None), "{name}");
        }

        assert_eq!(users.role_of("alice"), Role::Act);
        assert_eq!(users.role_of("bob"), Role::Look);
        assert_eq!(users.role_of("carol"), Role::Look);
    }

    #[tokio::test]
    async fn guesses_are_limited_without_locking_out_others() {
        let hash = hash_password("correct horse").unwrap();
        let mut users = Users::parse(&format!(
            "[alice]\nrole = \"act\"\n[bob]\nrole = \"look\"\npassword = \"{hash}\""
        ))
        .unwrap();
        // On a busy machine, the real quota refills faster than passwords are hashed.
        users.attempts = RateLimiter::keyed(Quota::per_hour(NonZeroU32::MIN).allow_burst(ATTEMPTS_BURST));
        let from = |address: &str| Some(address.parse().unwrap());

        let mut rejected = 0;
        for guess in 0..25 {
            if users.log_in("alice", &guess.to_string(), from("10.0.0.1")).await == Err(TooManyAttempts) {
                rejected += 1;
            }
        }
        assert_eq!(rejected, 25 - ATTEMPTS_BURST.get());

        assert_eq!(
            users.log_in("alice", "x", from("10.0.0.2")).await,
            Ok(None),
            "another address has its own limit"
        );

        // Behind a proxy, other users have the same address.
        let bob = async |password| users.log_in("bob", password, from("10.0.0.1")).await;
        for _ in 0..50 {
            assert_eq!(
                bob("his old password").await,
                Ok(None),
                "an open page that repeats an old password is not limited"
            );
        }
        assert_eq!(bob("correct horse").await, Ok(Some(Role::Look)));
    }

    #[tokio::test]
    async fn password_file_is_read_and_reloaded() {
        let folder = std::env::temp_dir().join(format!("overdue-password-file-{}", std::process::id()));
        let list = folder.join("users.toml");
        let secret = folder.join("secret");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(
            &list,
            format!("[alice]\nrole = \"act\"\npassword_file = '{}'", secret.display()),
        )
        .unwrap();
        std::fs::write(&secret, "\u{feff}correct horse\r\n").unwrap();

        let users = Users::read(&list).unwrap();
        assert_eq!(users.log_in("alice", "correct horse", None).await, Ok(Some(Role::Act)));
        assert_eq!(users.log_in("alice", "battery staple", None).await, Ok(None));
        assert_eq!(users.log_in("bob", "correct horse", None).await, Ok(None));
        assert!(users.reload_if_changed().is_none());

        std::fs::write(&secret, "battery staple").unwrap();
        let users = users.reload_if_changed().unwrap();
        assert_eq!(users.log_in("alice", "battery staple", None).await, Ok(Some(Role::Act)));
        assert_eq!(users.log_in("alice", "correct horse", None).await, Ok(None));

        std::fs::remove_dir_all(&folder).unwrap();
    }

    #[test]
    fn the_decoy_is_a_valid_hash() {
        assert!(PasswordHash::new(DECOY_HASH).is_ok());
    }

    #[test]
    fn hashing_keeps_its_permit_after_the_client_disconnects() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .max_blocking_threads(1)
            .build()
            .unwrap();
        let users = Users::parse("[alice]\nrole = \"act\"").unwrap();

        // The only thread for hashes is kept busy, so that the hash cannot end.
        let (release, released) = std::sync::mpsc::channel::<()>();
        runtime.spawn_blocking(move || released.recv());

        let result = runtime
            .block_on(async { tokio::time::timeout(std::time::Duration::ZERO, users.verify(DECOY_HASH, "x")).await });

        assert!(result.is_err());
        assert_eq!(users.hashing.available_permits(), HASHING_MAX - 1);
        drop(release);
    }
}
