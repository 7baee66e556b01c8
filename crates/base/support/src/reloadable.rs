//! Passwords and keys that are read again when their files change.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Value from files that may change while the process runs, such as a password or a key. The files are read again only
/// after the value was rejected.
///
/// The methods take a function `read`, which gets the rejected value and reads the files. It returns `None` if they are
/// unchanged or invalid, so that a broken file keeps the old value.
#[derive(Debug)]
pub struct Reloadable<T> {
    state: Mutex<State<T>>,
    options: ReloadOptions,
}

#[derive(Debug)]
struct State<T> {
    value: Arc<T>,
    read_at: Option<Instant>,
}

/// Options of a [`Reloadable`].
#[derive(Debug, Clone, Copy, Default)]
pub struct ReloadOptions {
    /// Minimum time between two reads of the files, however many attempts are rejected.
    pub read_interval: Duration,
    /// Time at which the first value was read, if that read counts for the interval.
    pub first_read_at: Option<Instant>,
    /// True if a call returns the first rejection when the new value fails as well, instead of the last result.
    pub returns_first_rejection: bool,
    /// Function that is called when the value is replaced.
    pub on_change: Option<fn()>,
}

/// Meaning of an attempt's result for the value that it used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The value works.
    Accepted,
    /// Another value may work.
    Rejected,
    /// The attempt failed for another reason, before the value was tested.
    Untested,
}

impl Verdict {
    /// Returns the verdict on an attempt whose every failure may be due to the value.
    pub fn of_result<T, E>(result: &Result<T, E>) -> Self {
        if result.is_ok() { Self::Accepted } else { Self::Rejected }
    }
}

impl<T> Reloadable<T> {
    /// Creates a value with the default options.
    pub fn new(value: T) -> Self {
        Self::with_options(value, ReloadOptions::default())
    }

    /// Creates a value with these options.
    pub fn with_options(value: T, options: ReloadOptions) -> Self {
        Self {
            state: Mutex::new(State {
                value: Arc::new(value),
                read_at: options.first_read_at,
            }),
            options,
        }
    }

    /// Returns the value that is in use.
    pub fn current(&self) -> Arc<T> {
        Arc::clone(&self.state.lock().value)
    }

    /// Tries a value that this process presents to a server. If the value is rejected and the files have
    /// changed, it tries once more. The new value replaces the old one only if it is accepted, because a file may
    /// change before the server does.
    pub async fn call<F: Future>(
        &self,
        attempt: impl Fn(Arc<T>) -> F,
        verdict: impl Fn(&F::Output) -> Verdict,
        read: impl FnOnce(&T) -> Option<T>,
    ) -> F::Output {
        let used = self.current();
        let first = attempt(Arc::clone(&used)).await;
        if verdict(&first) != Verdict::Rejected {
            return first;
        }

        let Some(other) = self.other_than(&used, read) else {
            return first;
        };

        let second = attempt(Arc::clone(&other)).await;
        if verdict(&second) == Verdict::Accepted {
            self.replace(other);
        } else if self.options.returns_first_rejection {
            return first;
        }

        second
    }

    /// Reads the files again after this process has checked a client's credentials against `used` and rejected them.
    /// Returns the new value, or `None` if there is none. Unlike `call`, it replaces the value without testing it, so
    /// that a revoked password stops working immediately.
    pub fn reload(&self, used: &Arc<T>, read: impl FnOnce(&T) -> Option<T>) -> Option<Arc<T>> {
        let other = self.other_than(used, read)?;
        self.replace(Arc::clone(&other));

        Some(other)
    }

    /// Returns a value to try instead of `used`: the current one if another caller has replaced `used` meanwhile, and
    /// otherwise the one in the files. The files are read without the lock, so that callers with a valid value never
    /// wait for the read.
    fn other_than(&self, used: &Arc<T>, read: impl FnOnce(&T) -> Option<T>) -> Option<Arc<T>> {
        let mut state = self.state.lock();
        if !Arc::ptr_eq(&state.value, used) {
            return Some(Arc::clone(&state.value));
        }

        if state
            .read_at
            .is_some_and(|at| at.elapsed() < self.options.read_interval)
        {
            return None;
        }

        state.read_at = Some(Instant::now());
        drop(state);

        read(used).map(Arc::new)
    }

    fn replace(&self, value: Arc<T>) {
        let old = std::mem::replace(&mut self.state.lock().value, Arc::clone(&value));

        if !Arc::ptr_eq(&old, &value)
            && let Some(on_change) = self.options.on_change
        {
            on_change();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::task::{Context, Poll, Waker};

    use super::*;

    type Password = Reloadable<&'static str>;

    /// Logs in to a server that accepts the password `valid`, and does not respond to the password "lost". `file` is
    /// the content of the password file. An error contains the password that failed.
    fn log_in(password: &Password, valid: &str, file: Option<&'static str>) -> Result<(), &'static str> {
        let attempt = |used: Arc<&'static str>| async move { if *used == valid { Ok(()) } else { Err(*used) } };
        let verdict = |result: &Result<(), &str>| match result {
            Err("lost") => Verdict::Untested,
            result => Verdict::of_result(result),
        };

        match pin!(password.call(attempt, verdict, |_| file)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => result,
            Poll::Pending => unreachable!("the attempt does not wait"),
        }
    }

    #[test]
    fn the_files_are_read_only_after_a_rejection() {
        let password = Password::new("old");

        assert_eq!(log_in(&password, "old", Some("new")), Ok(()));
        assert_eq!(*password.current(), "old");

        assert_eq!(log_in(&password, "new", Some("new")), Ok(()));
        assert_eq!(*password.current(), "new");
    }

    #[test]
    fn an_attempt_that_fails_for_another_reason_is_not_retried() {
        assert_eq!(log_in(&Password::new("lost"), "new", Some("new")), Err("lost"));
    }

    #[test]
    fn a_broken_file_and_a_value_that_is_not_accepted_keep_the_old_value() {
        let password = Password::new("old");
        for (file, error) in [(None, "old"), (Some("wrong"), "wrong"), (Some("lost"), "lost")] {
            assert_eq!(log_in(&password, "new", file), Err(error));
            assert_eq!(*password.current(), "old");
        }
    }

    #[test]
    fn the_first_rejection_is_returned_on_request() {
        let options = ReloadOptions {
            returns_first_rejection: true,
            ..ReloadOptions::default()
        };
        let password = Password::with_options("old", options);

        assert_eq!(log_in(&password, "new", Some("wrong")), Err("old"));
        assert_eq!(log_in(&password, "new", Some("new")), Ok(()));
    }

    #[test]
    fn the_files_are_read_once_per_interval() {
        let options = ReloadOptions {
            read_interval: Duration::from_hours(1),
            ..ReloadOptions::default()
        };
        let password = Password::with_options("old", options);
        assert_eq!(log_in(&password, "new", Some("wrong")), Err("wrong"));
        assert_eq!(log_in(&password, "new", Some("new")), Err("old"));

        let just_read = Password::with_options(
            "old",
            ReloadOptions {
                first_read_at: Some(Instant::now()),
                ..options
            },
        );
        assert_eq!(log_in(&just_read, "new", Some("new")), Err("old"));
    }

    #[test]
    fn callers_that_used_the_same_value_share_one_read_and_one_change() {
        static CHANGES: AtomicU32 = AtomicU32::new(0);
        let on_change = || _ = CHANGES.fetch_add(1, Ordering::Relaxed);
        let password = Password::with_options(
            "old",
            ReloadOptions {
                on_change: Some(on_change),
                ..Default::default()
            },
        );
        let used = password.current();

        assert_eq!(password.reload(&used, |_| None), None);
        assert_eq!(password.reload(&used, |_| Some("new")).as_deref(), Some(&"new"));
        assert_eq!(password.reload(&used, |_| unreachable!()).as_deref(), Some(&"new"));

        assert_eq!(*password.current(), "new");
        assert_eq!(CHANGES.load(Ordering::Relaxed), 1);
    }
}
