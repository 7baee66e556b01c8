use std::fmt;
use std::str::FromStr;

/// ID of an order, in the shop's own form: 1 to 128 bytes of UTF-8 on one line, without a space at either end.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OrderId(Box<str>);

/// Reason why a text is not an [`OrderId`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadOrderId {
    /// The text is empty.
    #[error("an order ID must not be empty")]
    Empty,
    /// The text has this many bytes, more than [`OrderId::LENGTH_MAX`].
    #[error("an order ID has at most {max} bytes, this one has {0}", max = OrderId::LENGTH_MAX)]
    TooLong(usize),
    /// The text contains a control character or a line break, or has a space at either end.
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
        let at_an_end = |position, c: char| position == 0 || position + c.len_utf8() == text.len();
        let illegal = |&(position, c): &(usize, char)| breaks_a_line(c) || (is_space(c) && at_an_end(position, c));
        if let Some((position, character)) = text.char_indices().find(illegal) {
            return Err(BadOrderId::IllegalCharacter { character, position });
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
        if !matches!(lengths.as_slice(), [32] | [8, 4, 4, 4, 12])
            || !digits.bytes().all(|byte| byte.is_ascii_hexdigit())
        {
            return Vec::new();
        }
        let groups = [
            &digits[..8],
            &digits[8..12],
            &digits[12..16],
            &digits[16..20],
            &digits[20..],
        ];
        let spelled = groups.join("-");
        let others = [spelled.to_ascii_uppercase(), spelled];
        others
            .into_iter()
            .rev()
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

    #[test]
    fn a_uuid_has_two_other_spellings() {
        let spelled = "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11";
        let id = |text: &str| OrderId::new(text).unwrap();
        for text in [
            "9F1C2B6E-9A53-4F0E-8D57-3F0A8F6F2C11",
            "{9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11}",
            "9F1c2b6e9a534f0e8d573f0a8f6f2c11",
        ] {
            assert_eq!(id(text).other_spellings()[0], id(spelled), "{text}");
        }
        assert_eq!(id(spelled).other_spellings(), [id(&spelled.to_ascii_uppercase())]);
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
    fn ids_are_accepted_as_shops_have_them() {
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
    fn each_rule_has_its_own_error() {
        assert_eq!(OrderId::new(""), Err(BadOrderId::Empty));
        assert_eq!(OrderId::new(&"9".repeat(129)), Err(BadOrderId::TooLong(129)));
        assert_eq!(OrderId::new(&"单".repeat(43)), Err(BadOrderId::TooLong(129)));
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
