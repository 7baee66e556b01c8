//! Parts of a SQL statement, without its comments.

/// Part of a statement that has a meaning for Overdue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) kind: TokenKind,
    /// Bytes of the statement that the token takes.
    pub(crate) start: usize,
    pub(crate) end: usize,
    /// Number of parentheses around the token.
    pub(crate) depth: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TokenKind {
    /// Keyword, name or number, in its original spelling.
    Word(String),
    /// Name in backticks, without them. It is never a keyword.
    Name(String),
    /// Parameter such as `:sku`, without its colon.
    Parameter(String),
    /// Text in quotes.
    Text,
    /// Any other character that is not a space.
    Symbol(char),
}

impl Token {
    /// Returns true if the token is this keyword, which is given in lower case.
    pub(crate) fn is_word(&self, keyword: &str) -> bool {
        matches!(&self.kind, TokenKind::Word(word) if word.eq_ignore_ascii_case(keyword))
    }

    /// Returns true if the token is one of these keywords.
    pub(crate) fn is_among(&self, keywords: &[&str]) -> bool {
        keywords.iter().any(|keyword| self.is_word(keyword))
    }

    /// Returns the name or keyword.
    pub(crate) fn name(&self) -> Option<&str> {
        match &self.kind {
            TokenKind::Word(name) | TokenKind::Name(name) => Some(name),
            _ => None,
        }
    }

    pub(crate) fn is_symbol(&self, symbol: char) -> bool {
        self.kind == TokenKind::Symbol(symbol)
    }
}

/// Splits a statement into tokens.
pub(crate) fn tokens(text: &str) -> Result<Vec<Token>, String> {
    let (mut tokens, mut depth, mut position) = (Vec::new(), 0_usize, 0);
    while let Some(character) = text[position..].chars().next() {
        let rest = &text[position..];
        let start = position;
        position += character.len_utf8();
        let kind = match character {
            '\'' | '"' => {
                position = start + quoted_length(rest, character)?;
                TokenKind::Text
            }
            '`' => {
                position = start + quoted_length(rest, character)?;
                TokenKind::Name(text[start + 1..position - 1].replace("``", "`"))
            }
            '#' => {
                position = start + line_length(rest);
                continue;
            }
            '-' if rest.starts_with("--") && rest[2..].chars().next().is_none_or(char::is_whitespace) => {
                position = start + line_length(rest);
                continue;
            }
            '/' if rest.starts_with("/*") => {
                position = start + rest.find("*/").ok_or("a comment /* is not closed")? + 2;
                continue;
            }
            ':' if rest[1..].starts_with(is_word_start) => {
                position += word_length(&rest[1..]);
                TokenKind::Parameter(text[start + 1..position].to_owned())
            }
            _ if is_word(character) => {
                position = start + word_length(rest);
                TokenKind::Word(text[start..position].to_owned())
            }
            _ if character.is_whitespace() => continue,
            ')' => {
                depth = depth.checked_sub(1).ok_or("a closing parenthesis has no opening one")?;
                TokenKind::Symbol(character)
            }
            _ => TokenKind::Symbol(character),
        };
        tokens.push(Token { kind, start, end: position, depth });
        if character == '(' {
            depth += 1;
        }
    }
    if depth > 0 {
        return Err("a parenthesis is not closed".to_owned());
    }
    Ok(tokens)
}

/// Returns the length of a quoted text with its quotes. A doubled quote is part of the text, and so is one after a
/// backslash, except in names.
fn quoted_length(text: &str, quote: char) -> Result<usize, String> {
    let mut characters = text.char_indices().skip(1).peekable();
    while let Some((position, character)) = characters.next() {
        if character == '\\' && quote != '`' {
            characters.next();
        } else if character == quote && characters.next_if(|(_, next)| *next == quote).is_none() {
            return Ok(position + 1);
        }
    }
    Err(format!("a string that begins with {quote} is not closed"))
}

fn line_length(text: &str) -> usize {
    text.find('\n').unwrap_or(text.len())
}

fn word_length(text: &str) -> usize {
    text.find(|character| !is_word(character)).unwrap_or(text.len())
}

fn is_word_start(character: char) -> bool {
    is_word(character) && !character.is_ascii_digit()
}

/// Returns true for characters of names that need no quotes.
pub(crate) fn is_word(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '$')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parameters(text: &str) -> Vec<String> {
        let parameter = |token: Token| match token.kind {
            TokenKind::Parameter(name) => Some(name),
            _ => None,
        };
        tokens(text).unwrap().into_iter().filter_map(parameter).collect()
    }

    #[test]
    fn parameters_are_found_outside_of_texts_and_comments() {
        assert_eq!(parameters("set a = a - :quantity where id = :sku"), ["quantity", "sku"]);
        assert_eq!(parameters("select ':a', \":b\", `:c`, '\\':d', 'it''s :e' -- :f\n, :g # :h\n /* :i */"), ["g"]);
        assert_eq!(parameters("select 5--:a, @x:=1, '12:30' , :数量"), ["a", "数量"]);
    }

    #[test]
    fn open_texts_and_parentheses_are_reported() {
        for text in ["select 'a", "select (1", "select 1)", "select /* a", "select `a"] {
            assert!(tokens(text).is_err(), "{text}");
        }
    }
}
