//! Adds byte offsets to the tokens of `sqlparser`, so that values can be placed into the user's own text.

use std::ops::Range;

use sqlparser::tokenizer::{Location, Span, Token as Kind, TokenWithSpan, Tokenizer};

use crate::syntax::{GRAMMAR, MODIFIERS};

/// Token of a statement. Comments and whitespace have none.
#[derive(Debug, Clone)]
pub(crate) struct Token {
    pub(super) kind: Kind,
    pub(super) span: Span,
    pub(super) bytes: Range<usize>,
    /// Number of open parentheses after the token.
    pub(super) depth: usize,
}

impl Token {
    /// Returns true if the token is one of these keywords.
    pub(super) fn is_among(&self, keywords: &[&str]) -> bool {
        let Kind::Word(word) = &self.kind else { return false };
        word.quote_style.is_none() && keywords.iter().any(|keyword| word.value.eq_ignore_ascii_case(keyword))
    }

    /// Returns an identifier or keyword, without quotes.
    pub(super) fn name(&self) -> Option<&str> {
        let Kind::Word(word) = &self.kind else { return None };
        Some(&word.value)
    }

    /// Returns the name of a parameter, without its colon.
    pub(super) fn parameter(&self) -> Option<&str> {
        let Kind::Placeholder(name) = &self.kind else { return None };
        name.strip_prefix(':')
    }
}

/// Splits a statement into tokens. A parameter such as `:sku` becomes one placeholder.
pub(super) fn tokenize(text: &str) -> Result<Vec<Token>, String> {
    // Executable comments stay comments here, because they depend on the server's version.
    let masked = text.replace("/*!", "/* ");
    let spans = Tokenizer::new(&GRAMMAR, &masked).with_unescape(false).tokenize_with_location();
    let spans = spans.map_err(|error| format!("check its quotes and comments: {}", error.message))?;

    let offsets = character_offsets(text);
    let offset = |at: Location| offsets[at.line as usize - 1][at.column as usize - 1];
    let mut tokens: Vec<Token> = Vec::new();
    let mut depth = 0_usize;

    for TokenWithSpan { token: mut kind, span } in spans {
        let mut bytes = offset(span.start)..offset(span.end);
        match &mut kind {
            Kind::Whitespace(_) => continue,
            Kind::LParen => depth += 1,
            Kind::RParen => depth = depth.checked_sub(1).ok_or("a closing parenthesis has no opening one")?,
            Kind::Word(word) if word.quote_style.is_some() => word.value = word.value.replace("``", "`"),
            Kind::Word(_) => {
                if let Some(colon) = tokens.pop_if(|last| last.kind == Kind::Colon && last.bytes.end == bytes.start) {
                    bytes.start = colon.bytes.start;
                    kind = Kind::Placeholder(text[bytes.clone()].to_owned());
                }
            }
            _ => {}
        }
        tokens.push(Token { kind, span, bytes, depth });
    }

    if depth > 0 {
        return Err("a parenthesis is not closed".to_owned());
    }
    Ok(tokens)
}

/// Returns the byte offset of each character by line and column, and that of the end of each line.
fn character_offsets(text: &str) -> Vec<Vec<usize>> {
    let mut lines = Vec::new();
    let mut start = 0;

    for line in text.split('\n') {
        lines.push(line.char_indices().map(|(offset, _)| start + offset).chain([start + line.len()]).collect());
        start += line.len() + 1;
    }
    lines
}

/// Returns the position of the first of these keywords outside of parentheses. In `t.order`, the word is a column.
pub(super) fn find_keyword(tokens: &[Token], keywords: &[&str]) -> Option<usize> {
    let is_qualified = |position: usize| position > 0 && tokens[position - 1].kind == Kind::Period;
    (0..tokens.len()).find(|&at| tokens[at].depth == 0 && tokens[at].is_among(keywords) && !is_qualified(at))
}

/// Returns the positions of the modifiers that follow the verb, such as `ignore`.
pub(super) fn modifiers(tokens: &[Token]) -> Range<usize> {
    1..1 + tokens.iter().skip(1).take_while(|token| token.is_among(&MODIFIERS)).count()
}
