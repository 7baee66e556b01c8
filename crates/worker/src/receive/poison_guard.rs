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
    /// Batches without suspects that the session has acknowledged in single mode. `None` means full batches.
    single_batches: Option<u32>,
    /// True if single mode has ended well and no session has broken since.
    is_proven: bool,
}

/// Batches without suspects after which single mode ends.
const CLEAN_BATCHES: u32 = 5;

/// Deliveries that make a message a suspect. The number is low, so that its neighbours are still far from their
/// delivery limit.
const SUSPECT_DELIVERIES: u32 = 3;

/// Returns true if one of these messages was delivered so often that it may be the reason why sessions end.
pub(crate) fn has_suspect(messages: &[TimeoutMessage]) -> bool {
    messages
        .iter()
        .any(|message| message.earlier_deliveries() >= SUSPECT_DELIVERIES)
}

impl PoisonGuard {
    /// Returns the prefetch for the next session. `prefetch_max` applies outside single mode.
    pub(crate) fn prefetch(self, prefetch_max: u16) -> u16 {
        if self.is_single() { 1 } else { prefetch_max }
    }

    /// Returns true in single mode, in which a session takes one message at a time.
    pub(crate) fn is_single(self) -> bool {
        self.single_batches.is_some()
    }

    /// Returns true if the session must end when it receives a suspect, so that the next one takes it in single mode.
    pub(crate) fn refuses_suspects(self) -> bool {
        !self.is_single() && !self.is_proven
    }

    /// Restarts the count of batches, because single mode ends only after enough clean batches within one session.
    pub(crate) fn begin_session(&mut self) {
        if let Some(batches) = &mut self.single_batches {
            *batches = 0;
        }
    }

    /// Counts an acknowledged batch. Returns true if single mode is over and the next session may take full batches.
    pub(crate) fn count_batch(&mut self, has_suspect: bool) -> bool {
        let Some(batches) = &mut self.single_batches else {
            return false;
        };
        *batches = if has_suspect { 0 } else { *batches + 1 };
        let is_over = *batches >= CLEAN_BATCHES;
        if is_over {
            *self = Self {
                single_batches: None,
                is_proven: true,
            };
        }
        is_over
    }

    /// Enters single mode after a session broke, or because its messages may break it.
    pub(crate) fn enter_single_mode(&mut self) {
        *self = Self {
            single_batches: Some(0),
            is_proven: false,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_break_starts_single_mode_and_clean_batches_end_it() {
        let mut guard = PoisonGuard::default();
        assert_eq!(
            (guard.prefetch(2048), guard.count_batch(false)),
            (2048, false),
            "single mode has not begun"
        );
        assert!(
            guard.refuses_suspects(),
            "a message may have killed the process before this one"
        );
        guard.enter_single_mode();
        assert_eq!(guard.prefetch(2048), 1);
        assert!(
            (1..CLEAN_BATCHES).all(|_| !guard.count_batch(false)),
            "one batch is missing"
        );
        guard.begin_session();
        assert!(
            (1..CLEAN_BATCHES).all(|_| !guard.count_batch(false)),
            "batches of another session do not count"
        );
        assert!(!guard.count_batch(true), "a suspect restarts the count");
        assert!((1..CLEAN_BATCHES).all(|_| !guard.count_batch(false)));
        assert!(guard.count_batch(false));
        assert_eq!(guard.prefetch(2048), 2048);
        assert!(
            !guard.refuses_suspects(),
            "returning them would raise their delivery count until the broker parks them"
        );
        guard.enter_single_mode();
        assert!((0..CLEAN_BATCHES).any(|_| guard.count_batch(false)) && !guard.refuses_suspects());
    }
}
