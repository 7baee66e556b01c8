//! Splits SQL and PL/pgSQL into words, strings and punctuation. Function bodies count as code, not as strings.

use std::ops::Range;

/// A word, a string or a punctuation character.
pub struct Token<'a> {
    /// Its text, with the quotes of a string.
    pub text: &'a str,
    /// Byte range in the file.
    pub bytes: Range<usize>,
}

impl Token<'_> {
    /// Returns true if the token equals one of these space-separated alternatives, ignoring case.
    pub fn is(&self, words: &str) -> bool {
        words.split(' ').any(|word| word.eq_ignore_ascii_case(self.text))
    }

    /// Returns true for `$$` and `$name$`, which begin or end a body of code.
    pub fn is_dollar_quote(&self) -> bool {
        self.text.ends_with('$')
    }
}

/// Returns the tokens of a part of a file, without its comments. `quote` is `''` if the part is inside a string.
pub fn tokens<'a>(source: &'a str, part: Range<usize>, quote: &str) -> Vec<Token<'a>> {
    let mut tokens = Vec::new();
    let mut offset = part.start;

    while let Some(first) = source[offset..part.end].chars().next() {
        let rest = &source[offset..part.end];
        let length = if rest.starts_with("--") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with(quote) {
            quoted_length(rest, quote)
        } else if first == '"' {
            quoted_length(rest, "\"")
        } else if first == '$' {
            let length = 1 + word_length(&rest[1..]);
            let is_parameter = rest[1..].starts_with(|next: char| next.is_ascii_digit());
            let is_dollar_quote = !is_parameter && rest[length..].starts_with('$');
            if is_dollar_quote { length + 1 } else { length }
        } else if word_length(rest) > 0 {
            word_length(rest)
        } else {
            first.len_utf8()
        };

        if !first.is_whitespace() && !rest.starts_with("--") {
            tokens.push(Token {
                text: &rest[..length],
                bytes: offset..offset + length,
            });
        }
        offset += length;
    }

    tokens
}

/// A name with dots is one word, so that a column named `end` or `order` is not taken for a keyword.
fn word_length(text: &str) -> usize {
    text.find(|next: char| !next.is_alphanumeric() && !matches!(next, '_' | '.'))
        .unwrap_or(text.len())
}

/// Returns the length of the quoted string at the start of `text`. A doubled quote is an escaped quote.
fn quoted_length(text: &str, quote: &str) -> usize {
    let mut length = 0;
    while text[length..].starts_with(quote) {
        let inside = length + quote.len();
        length = text[inside..]
            .find(quote)
            .map_or(text.len(), |end| inside + end + quote.len());
    }
    length
}
