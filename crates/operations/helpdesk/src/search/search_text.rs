//! Text of a search, which is often pasted from a chat, a receipt or a spreadsheet.

use order::OrderId;
use support::text::is_unprintable;

/// Length of the longest transaction ID that has an index entry.
const BYTES_MAX: usize = 255;

/// Distance in Unicode from an ASCII character to its full-width form.
const FULL_WIDTH_OFFSET: u32 = 0xfee0;

/// Valid text of a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchText {
    /// The text as it was entered, then its other spellings.
    spellings: Vec<String>,
}

/// Reason why a text cannot be searched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BadSearchText {
    /// The text has no visible character.
    Empty,
    /// The text is longer than any number.
    TooLong,
    /// The text contains a line break or another control character.
    ControlCharacter,
}

impl SearchText {
    /// Checks a text, and derives its spellings. The original remains one of them, because an ID may contain any
    /// visible character.
    pub fn parse(text: &str) -> Result<Self, BadSearchText> {
        let text = text.trim();
        if text.chars().any(char::is_control) {
            return Err(BadSearchText::ControlCharacter);
        }
        if text.len() > BYTES_MAX {
            return Err(BadSearchText::TooLong);
        }

        let visible: String = text
            .chars()
            .filter(|character| !is_unprintable(*character))
            .map(plain)
            .collect();
        let visible = visible.trim();
        if visible.is_empty() {
            return Err(BadSearchText::Empty);
        }

        // Statements and spreadsheets mark long numbers as text, and receipts group digits.
        let bare = visible.trim_start_matches(['`', '\'', '#']).replace(' ', "");
        let uuids = OrderId::new(&bare).map(|id| id.other_spellings()).unwrap_or_default();

        let mut spellings = vec![text.to_owned()];
        for spelling in [visible, &bare].into_iter().chain(uuids.iter().map(OrderId::as_str)) {
            if !spelling.is_empty() && !spellings.iter().any(|known| known == spelling) {
                spellings.push(spelling.to_owned());
            }
        }

        Ok(Self { spellings })
    }

    /// Returns the text as it was entered, without surrounding spaces.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.spellings[0]
    }

    /// Returns true if one of these numbers contains the text, in any case.
    pub fn is_part_of<'a>(&self, mut numbers: impl Iterator<Item = &'a str>) -> bool {
        numbers.any(|number| {
            self.spellings
                .iter()
                .any(|text| number.to_lowercase().contains(&text.to_lowercase()))
        })
    }

    pub(super) fn spellings(&self) -> &[String] {
        &self.spellings
    }
}

/// Converts full-width characters and all kinds of spaces to ASCII.
fn plain(character: char) -> char {
    match character {
        '！'..='～' => char::from_u32(u32::from(character) - FULL_WIDTH_OFFSET).unwrap_or(character),
        _ if character.is_whitespace() => ' ',
        _ => character,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pasted_text_has_the_stored_spelling() {
        for (pasted, stored) in [
            ("\u{a0} SN42\t\r\n", "SN42"),
            ("\u{feff}SN\u{200b}42\u{202c}", "SN42"),
            ("＃ＳＮ４２", "SN42"),
            ("`4200 0012", "42000012"),
            ("#1001", "#1001"),
            ("#1001\u{200b}", "#1001"),
            ("订单（一）", "订单（一）"),
            (
                "{A0EEBC999C0B4EF8BB6D6BB9BD380A11}",
                "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
            ),
        ] {
            let text = SearchText::parse(pasted).unwrap();
            assert!(text.spellings.contains(&stored.to_owned()), "{text:?}");
        }
    }

    #[test]
    fn spellings_are_neither_repeated_nor_empty() {
        for text in ["42", "#"] {
            assert_eq!(SearchText::parse(text).unwrap().spellings, [text]);
        }
    }

    #[test]
    fn text_that_no_number_can_have_is_rejected() {
        assert_eq!(SearchText::parse(" \u{200b} "), Err(BadSearchText::Empty));
        assert_eq!(SearchText::parse("a\0"), Err(BadSearchText::ControlCharacter));
        assert_eq!(SearchText::parse(&"1".repeat(256)), Err(BadSearchText::TooLong));
    }
}
