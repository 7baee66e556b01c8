use std::fmt;
use std::str::FromStr;

use crate::{BadOrderId, OrderId};

/// Maximum number of characters of an invalid kind that an error quotes.
const QUOTED_CHARACTERS_MAX: usize = 40;

/// Name of a timer, written `<kind>:<subject>`: a kind, such as `receipt`, and a subject, such as an order ID. The
/// first colon separates them, because a kind contains none.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimerId {
    name: Box<str>,
    kind_length: u8,
}

/// Reason why a string is not a [`TimerId`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadTimerId {
    /// The string has no colon.
    #[error("a timer's name has the form KIND:SUBJECT, such as receipt:842317; this one has no colon")]
    NoColon,
    /// The kind is empty, too long or contains a character that is not allowed.
    #[error("{0:?} is not a kind of timer: 1 to 16 characters of a-z 0-9 _, a letter first")]
    BadKind(String),
    /// The kind is reserved for Overdue itself.
    #[error("{0:?} is not a kind of timer: the name is reserved for Overdue; choose another")]
    ReservedKind(String),
    /// The subject is not valid.
    #[error("invalid subject of a timer, which must be 1 to 128 bytes of text on one line: {0}")]
    BadSubject(BadSubject),
}

/// Rule that the subject of a timer breaks.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadSubject {
    /// The subject is empty.
    #[error("it is empty")]
    Empty,
    /// The subject has this many bytes, more than [`OrderId::LENGTH_MAX`].
    #[error("it has {0} bytes")]
    TooLong(usize),
    /// The subject contains a control character or a line break, or has a space at either end.
    #[error("character {character:?} at position {position} is not allowed")]
    IllegalCharacter {
        /// The character.
        character: char,
        /// Byte offset of the character.
        position: usize,
    },
}

impl From<BadOrderId> for BadSubject {
    fn from(error: BadOrderId) -> Self {
        match error {
            BadOrderId::Empty => Self::Empty,
            BadOrderId::TooLong(length) => Self::TooLong(length),
            BadOrderId::IllegalCharacter { character, position } => Self::IllegalCharacter { character, position },
        }
    }
}

impl TimerId {
    /// Maximum number of characters in a kind.
    pub const KIND_LENGTH_MAX: usize = 16;

    /// Kinds that are not available for timers, because Overdue's own events and messages use them.
    pub const RESERVED_KINDS: [&str; 4] = ["payment", "gateway", "timer", "webhook"];

    /// Returns the name made of these parts. A subject follows the rules of an [`OrderId`].
    ///
    /// # Errors
    /// [`BadTimerId`] names the rule that is broken.
    pub fn new(kind: &str, subject: &str) -> Result<Self, BadTimerId> {
        check_kind(kind)?;
        check_subject(subject)?;

        // The conversion is safe, because a kind has at most 16 characters.
        Ok(Self {
            name: format!("{kind}:{subject}").into(),
            kind_length: kind.len() as u8,
        })
    }

    /// Returns the kind: the part before the first colon.
    #[must_use]
    pub fn kind(&self) -> &str {
        &self.name[..self.kind_length.into()]
    }

    /// Returns the subject: the part after the first colon.
    #[must_use]
    pub fn subject(&self) -> &str {
        &self.name[usize::from(self.kind_length) + 1..]
    }

    /// Returns the whole name, `<kind>:<subject>`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.name
    }
}

/// Checks that a string can be the subject of a timer.
///
/// # Errors
/// [`BadTimerId::BadSubject`] names the rule that is broken.
pub fn check_subject(subject: &str) -> Result<(), BadTimerId> {
    OrderId::new(subject)
        .map(drop)
        .map_err(|error| BadTimerId::BadSubject(error.into()))
}

/// Checks that a word can be the kind of a timer.
///
/// # Errors
/// [`BadTimerId::BadKind`] or [`BadTimerId::ReservedKind`].
pub fn check_kind(kind: &str) -> Result<(), BadTimerId> {
    let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    let is_valid = (1..=TimerId::KIND_LENGTH_MAX).contains(&kind.len())
        && kind.bytes().all(allowed)
        && kind.as_bytes()[0].is_ascii_lowercase();
    if !is_valid {
        return Err(BadTimerId::BadKind(kind.chars().take(QUOTED_CHARACTERS_MAX).collect()));
    }

    if TimerId::RESERVED_KINDS.contains(&kind) {
        return Err(BadTimerId::ReservedKind(kind.to_owned()));
    }

    Ok(())
}

impl FromStr for TimerId {
    type Err = BadTimerId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (kind, subject) = text.split_once(':').ok_or(BadTimerId::NoColon)?;
        Self::new(kind, subject)
    }
}

impl fmt::Display for TimerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl fmt::Debug for TimerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_colon_divides_kind_and_subject() {
        for (text, kind, subject) in [
            ("receipt:842317", "receipt", "842317"),
            ("seat_1:row:7", "seat_1", "row:7"),
            ("abcdefghijklmnop::", "abcdefghijklmnop", ":"),
            ("receipt:订单 1", "receipt", "订单 1"),
        ] {
            let id: TimerId = text.parse().unwrap();

            assert_eq!(id.kind(), kind);
            assert_eq!(id.subject(), subject);
            assert_eq!(id.as_str(), text);
        }
    }

    #[test]
    fn each_rule_has_its_own_error() {
        let parse_error = |text: &str| text.parse::<TimerId>().unwrap_err();

        assert_eq!(parse_error("receipt"), BadTimerId::NoColon);
        for kind in ["", "Receipt", "1st", "_a", "re-ceipt", "abcdefghijklmnopq", "é"] {
            assert_eq!(parse_error(&format!("{kind}:1")), BadTimerId::BadKind(kind.to_owned()));
        }
        for kind in TimerId::RESERVED_KINDS {
            assert_eq!(
                parse_error(&format!("{kind}:1")),
                BadTimerId::ReservedKind(kind.to_owned())
            );
        }

        assert_eq!(parse_error("receipt:"), BadTimerId::BadSubject(BadSubject::Empty));
        assert_eq!(
            parse_error(&format!("receipt:{}", "9".repeat(129))),
            BadTimerId::BadSubject(BadSubject::TooLong(129))
        );

        let blank = BadSubject::IllegalCharacter {
            character: ' ',
            position: 1,
        };
        assert_eq!(parse_error("receipt:a "), BadTimerId::BadSubject(blank));
    }
}
