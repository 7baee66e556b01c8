use std::fmt;
use std::str::FromStr;

/// ID of an order, in the shop's own form: 1 to 128 bytes of UTF-8 on one line, without a space at either end.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OrderId(Box<str>);

/// Reason why a string is not an [`OrderId`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadOrderId {
    /// The string is empty.
    #[error("an order ID must not be empty")]
    Empty,
    /// The string has this many bytes, more than [`OrderId::LENGTH_MAX`].
    #[error("an order ID has at most {max} bytes, this one has {0}", max = OrderId::LENGTH_MAX)]
    TooLong(usize),
    /// The string contains a control character or a line break, or has a space at either end.
    #[error(
        "character {character:?} at position {position} is not allowed in an order ID: no control characters, \
         no line breaks, no space at either end"
    )]
    IllegalCharacter {
        /// The character.
        character: char,
        /// Byte offset of the character.
        position: usize,
    },
}

impl OrderId {
    /// Maximum length of an ID in bytes.
    pub const LENGTH_MAX: usize = 128;

    /// Returns the ID with this text.
    ///
    /// # Errors
    /// [`BadOrderId`] names the rule that `text` breaks.
    pub fn new(text: &str) -> Result<Self, BadOrderId> {
        if text.is_empty() {
            return Err(BadOrderId::Empty);
        }

        for (position, character) in text.char_indices() {
            let is_at_either_end = position == 0 || position + character.len_utf8() == text.len();
            if breaks_a_line(character) || (is_space(character) && is_at_either_end) {
                return Err(BadOrderId::IllegalCharacter { character, position });
            }
        }

        if text.len() > Self::LENGTH_MAX {
            return Err(BadOrderId::TooLong(text.len()));
        }

        Ok(Self(text.into()))
    }

    /// Returns the ID as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the other spellings that a database may use for a UUID: PostgreSQL's own (lower case with hyphens), and
    /// the same in capitals. Returns nothing for any other ID.
    #[must_use]
    pub fn other_spellings(&self) -> Vec<Self> {
        let text = self
            .0
            .strip_prefix('{')
            .and_then(|text| text.strip_suffix('}'))
            .unwrap_or(&self.0);

        let parts: Vec<&str> = text.split('-').collect();
        let lengths: Vec<usize> = parts.iter().map(|part| part.len()).collect();
        let digits = parts.concat().to_ascii_lowercase();
        let is_uuid = matches!(lengths.as_slice(), [32] | [8, 4, 4, 4, 12])
            && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        if !is_uuid {
            return Vec::new();
        }

        let groups = [
            &digits[..8],
            &digits[8..12],
            &digits[12..16],
            &digits[16..20],
            &digits[20..],
        ];
        let lowercase = groups.join("-");
        let uppercase = lowercase.to_ascii_uppercase();

        [lowercase, uppercase]
            .into_iter()
            .filter(|other| **other != *self.0)
            .map(|other| Self(other.into()))
            .collect()
    }
}

/// Returns true for control characters and Unicode line separators.
fn breaks_a_line(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}' | '\u{2029}')
}

/// Returns true for spaces of any width, including the byte-order mark, which has none.
fn is_space(c: char) -> bool {
    c.is_whitespace() || c == '\u{feff}'
}

impl FromStr for OrderId {
    type Err = BadOrderId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::new(text)
    }
}

impl fmt::Display for OrderId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for OrderId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(text: &str) -> OrderId {
        OrderId::new(text).unwrap()
    }

    #[test]
    fn a_uuid_has_two_other_spellings() {
        let canonical = "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11";

        for text in [
            "9F1C2B6E-9A53-4F0E-8D57-3F0A8F6F2C11",
            "{9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11}",
            "9F1c2b6e9a534f0e8d573f0a8f6f2c11",
        ] {
            assert_eq!(id(text).other_spellings()[0], id(canonical), "{text}");
        }

        assert_eq!(id(canonical).other_spellings(), [id(&canonical.to_ascii_uppercase())]);
    }

    #[test]
    fn other_ids_have_no_other_spellings() {
        for text in [
            "842317",
            "9F1C2B6E-9A53-4F0E-8D57-3F0A8F6F2C1G",
            "9F1C2B6E9A53-4F0E-8D57-3F0A8F6F2C11",
            "订单9a534f0e8d573f0a8f6f2c1111",
        ] {
            assert_eq!(id(text).other_spellings(), [], "{text}");
        }
    }

    #[test]
    fn common_and_unusual_id_formats_are_accepted() {
        for text in [
            "842317",
            "a",
            "ORD-2026.11_22:x",
            "#1001",
            "SO/2024/001",
            "订单-1",
            "SO 2024 001",
            "12345678901234567890",
            "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11",
            "9F1C2B6E-9A53-4F0E-8D57-3F0A8F6F2C11",
            "-9223372036854775808",
            "a\u{a0}b\u{200b}c",
            "{1}",
            "\"",
            "%2F",
            &"9".repeat(128),
        ] {
            assert_eq!(OrderId::new(text).unwrap().as_str(), text);
        }
    }

    #[test]
    fn empty_and_overlong_ids_are_rejected() {
        assert_eq!(OrderId::new(""), Err(BadOrderId::Empty));
        assert_eq!(OrderId::new(&"9".repeat(129)), Err(BadOrderId::TooLong(129)));
        assert_eq!(OrderId::new(&"单".repeat(43)), Err(BadOrderId::TooLong(129)));
    }

    #[test]
    fn an_illegal_character_is_reported_with_its_position() {
        for (text, character, position) in [
            ("ab\n", '\n', 2),
            ("a\tb", '\t', 1),
            ("a\u{85}", '\u{85}', 1),
            ("a\u{2028}b", '\u{2028}', 1),
            (" a", ' ', 0),
            ("单 ", ' ', 3),
            ("\u{feff}a", '\u{feff}', 0),
            ("a\u{3000}", '\u{3000}', 1),
            ("\0", '\0', 0),
        ] {
            assert_eq!(
                OrderId::new(text),
                Err(BadOrderId::IllegalCharacter { character, position }),
                "{text:?}"
            );
        }
    }
}
