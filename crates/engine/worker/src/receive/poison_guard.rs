use broker::TimeoutMessage;

/// `PoisonGuard` protects healthy messages from being parked along with a poison message. A poison message breaks every
/// session (one run of a consumer on its channel) that receives it. A suspect is a message that was delivered several
/// times, and so may be poison.
///
/// A message that breaks the session, or kills the process, is redelivered until the broker parks it at its delivery
/// limit. Every message that was prefetched along with it counts as delivered, too. After a break the next session
/// therefore runs in single mode: it takes one message at a time, so that only the poison message uses up its limit.
/// A process that has just started cannot remember breaks, so it also enters single mode if it receives messages that
/// were delivered several times.
///
/// Single mode ends after some batches without suspects. From then until the next break, messages that were delivered
/// several times are taken like all others, because returning them would only raise their delivery count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct PoisonGuard {
    /// Number of consecutive batches without suspects in single mode. `None` means that single mode is off.
    clean_batches: Option<u32>,
    /// True if single mode has completed and no session has broken since.
    has_passed_single_mode: bool,
}

/// Whether a batch may be the reason why sessions end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BatchKind {
    /// No message is a suspect.
    Clean,
    /// At least one message was delivered suspiciously often.
    Suspect,
}

/// Batches without suspects after which single mode ends.
const CLEAN_BATCHES: u32 = 5;

/// Deliveries that make a message a suspect. The number is low, so that its neighbours are still far from their
/// delivery limit.
const SUSPECT_DELIVERIES: u32 = 3;

impl BatchKind {
    pub(crate) fn of(messages: &[TimeoutMessage]) -> Self {
        let has_suspect = messages
            .iter()
            .any(|message| message.earlier_deliveries() >= SUSPECT_DELIVERIES);

        if has_suspect { Self::Suspect } else { Self::Clean }
    }
}

impl PoisonGuard {
    /// Returns the prefetch for the next session. `prefetch_max` applies outside single mode.
    pub(crate) fn prefetch(self, prefetch_max: u16) -> u16 {
        if self.is_single() { 1 } else { prefetch_max }
    }

    /// Returns true in single mode, in which a session takes one message at a time.
    pub(crate) fn is_single(self) -> bool {
        self.clean_batches.is_some()
    }

    /// Returns true if the session must end when it receives a suspect, so that the next one takes it in single mode.
    pub(crate) fn rejects_suspects(self) -> bool {
        !self.is_single() && !self.has_passed_single_mode
    }

    /// Restarts the count of batches, because single mode ends only after enough clean batches within one session.
    pub(crate) fn start_session(&mut self) {
        if let Some(batches) = &mut self.clean_batches {
            *batches = 0;
        }
    }

    /// Counts an acknowledged batch. Returns true if single mode is over and the next session may take full batches.
    pub(crate) fn count_batch(&mut self, kind: BatchKind) -> bool {
        let Some(batches) = &mut self.clean_batches else {
            return false;
        };

        match kind {
            BatchKind::Clean => *batches += 1,
            BatchKind::Suspect => *batches = 0,
        }

        let is_over = *batches >= CLEAN_BATCHES;
        if is_over {
            *self = Self {
                clean_batches: None,
                has_passed_single_mode: true,
            };
        }

        is_over
    }

    /// Enters single mode after a session broke, or because its messages may break it.
    pub(crate) fn enter_single_mode(&mut self) {
        *self = Self {
            clean_batches: Some(0),
            has_passed_single_mode: false,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PREFETCH_MAX: u16 = 2048;

    /// Counts one clean batch less than single mode needs to end, and asserts that it continues.
    fn count_all_but_last_batch(guard: &mut PoisonGuard) {
        for _ in 1..CLEAN_BATCHES {
            assert!(!guard.count_batch(BatchKind::Clean), "single mode ended too early");
        }
    }

    fn guard_before_last_batch() -> PoisonGuard {
        let mut guard = PoisonGuard::default();
        guard.enter_single_mode();
        count_all_but_last_batch(&mut guard);
        guard
    }

    #[test]
    fn a_new_guard_allows_full_batches_but_rejects_suspects() {
        let mut guard = PoisonGuard::default();

        assert_eq!(guard.prefetch(PREFETCH_MAX), PREFETCH_MAX);
        assert!(!guard.count_batch(BatchKind::Clean), "single mode has not started");
        assert!(
            guard.rejects_suspects(),
            "a message may have killed the previous process"
        );
    }

    #[test]
    fn clean_batches_end_single_mode_after_every_break() {
        let mut guard = PoisonGuard::default();

        for _ in 0..2 {
            guard.enter_single_mode();
            assert_eq!(guard.prefetch(PREFETCH_MAX), 1);

            count_all_but_last_batch(&mut guard);
            assert!(guard.count_batch(BatchKind::Clean));

            assert_eq!(guard.prefetch(PREFETCH_MAX), PREFETCH_MAX);
            assert!(
                !guard.rejects_suspects(),
                "returning them would raise their delivery count until the broker parks them"
            );
        }
    }

    #[test]
    fn a_new_session_restarts_the_count() {
        let mut guard = guard_before_last_batch();

        guard.start_session();

        count_all_but_last_batch(&mut guard);
    }

    #[test]
    fn a_suspect_restarts_the_count() {
        let mut guard = guard_before_last_batch();

        assert!(!guard.count_batch(BatchKind::Suspect));

        count_all_but_last_batch(&mut guard);
        assert!(guard.count_batch(BatchKind::Clean));
    }
}
