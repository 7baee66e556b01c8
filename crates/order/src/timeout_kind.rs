use std::fmt;
use std::str::FromStr;

/// Kind of timeout that a message carries. It is the second word of the routing key (`30m.payment`).
///
/// Bindings, due queues, permissions and pipelines exist per kind, so their code loops over [`TimeoutKind::ALL`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TimeoutKind {
    /// The payment deadline of an order.
    Payment,
    /// The next query to an order's payment gateway.
    Gateway,
    /// The due time of any timer. The kind in a timer's name, such as `receipt`, is unrelated to this enum.
    Timer,
}

/// Error for a kind of timeout that this version does not support.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown kind of timeout {0:?}")]
pub struct UnknownKind(pub String);

impl TimeoutKind {
    /// All kinds that this version supports.
    pub const ALL: [Self; 3] = [Self::Payment, Self::Gateway, Self::Timer];

    /// Returns true if the worker buffers a message of this kind in memory until its due time, so that the message may
    /// leave its lane early. Messages of other kinds are handled on arrival.
    #[must_use]
    pub fn is_held(self) -> bool {
        match self {
            Self::Payment | Self::Timer => true,
            Self::Gateway => false,
        }
    }

    /// Returns the name of the kind in routing keys and queue names.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Payment => "payment",
            Self::Gateway => "gateway",
            Self::Timer => "timer",
        }
    }
}

impl FromStr for TimeoutKind {
    type Err = UnknownKind;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::ALL
            .into_iter()
            .find(|kind| kind.as_str() == text)
            .ok_or_else(|| UnknownKind(text.to_owned()))
    }
}

impl fmt::Display for TimeoutKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_are_parsed_from_their_exact_names() {
        for kind in TimeoutKind::ALL {
            assert_eq!(kind.as_str().parse(), Ok(kind));
        }

        for word in ["", "PAYMENT", "payments", "receipt"] {
            assert_eq!(word.parse::<TimeoutKind>(), Err(UnknownKind(word.to_owned())));
        }
    }
}
