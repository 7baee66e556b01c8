//! Adds byte offsets to the tokens of `sqlparser`, so that values can be placed into the user's own text.

use std::ops::Range;

use sqlparser::tokenizer::{Location, Span, Token as Kind, TokenWithSpan, Tokenizer, Word};

use crate::syntax::{MODIFIERS, Syntax};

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
        let Kind::Placeholder(name) = &self.kind else {
            return None;
        };

        name.strip_prefix(':')
    }

    /// Returns a parameter without a name, such as `?` or `$1`.
    pub(super) fn positional_parameter(&self) -> Option<&str> {
        let Kind::Placeholder(text) = &self.kind else {
            return None;
        };

        self.parameter().is_none().then_some(text)
    }
}

/// Splits a statement into tokens. A parameter such as `:sku` becomes one placeholder.
pub(super) fn tokenize(text: &str, syntax: Syntax) -> Result<Vec<Token>, String> {
    // Executable comments stay comments here, because they depend on the server's version.
    let masked = text.replace("/*!", "/* ");
    let spans = Tokenizer::new(syntax.grammar(), &masked)
        .with_unescape(false)
        .tokenize_with_location()
        .map_err(|error| format!("check its quotes and comments: {}", error.message))?;

    let offsets = character_offsets(text);
    let offset = |at: Location| offsets[at.line as usize - 1][at.column as usize - 1];
    let mut tokens: Vec<Token> = Vec::new();
    let mut depth = 0_usize;

    for TokenWithSpan { token: mut kind, span } in spans {
        let mut bytes = offset(span.start)..offset(span.end);
        match &mut kind {
            Kind::Whitespace(_) => continue,
            // The server would end the operator at the comment, and the tokenizer does not.
            Kind::CustomBinaryOperator(operator) if operator.contains("--") || operator.contains("/*") => {
                return Err(format!("put a space before the comment in `{operator}`"));
            }
            Kind::LParen => depth += 1,
            Kind::RParen => depth = depth.checked_sub(1).ok_or("a closing parenthesis has no opening one")?,
            Kind::Word(Word {
                value,
                quote_style: Some(quote),
                ..
            }) => {
                // A quoted name escapes its quote by doubling it.
                *value = value.replace(&format!("{quote}{quote}"), &quote.to_string());
            }
            Kind::Word(_) if starts_parameter(&tokens, bytes.start, syntax) => {
                // The colon and the name merge into one token.
                tokens.pop();
                bytes.start -= 1;
                kind = Kind::Placeholder(text[bytes.clone()].to_owned());
            }
            Kind::Word(word) if syntax == Syntax::Postgres => word.value.make_ascii_lowercase(),
            _ => {}
        }

        tokens.push(Token {
            kind,
            span,
            bytes,
            depth,
        });
    }

    if depth > 0 {
        return Err("a parenthesis is not closed".to_owned());
    }

    Ok(tokens)
}

/// Returns true if the tokens end with the colon of a parameter whose name starts at this byte. In PostgreSQL, a colon
/// directly after an operand separates the bounds of a slice, as in `tags[1:n]`.
fn starts_parameter(tokens: &[Token], name_start: usize, syntax: Syntax) -> bool {
    let Some((colon, before)) = tokens.split_last() else {
        return false;
    };

    let follows_operand = before.last().is_some_and(|last| {
        last.bytes.end == colon.bytes.start && matches!(last.kind, Kind::Word(_) | Kind::Number(..) | Kind::RParen)
    });

    colon.kind == Kind::Colon && colon.bytes.end == name_start && !(syntax == Syntax::Postgres && follows_operand)
}

/// Returns the byte offset of each character by line and column, and that of the end of each line.
fn character_offsets(text: &str) -> Vec<Vec<usize>> {
    let mut lines = Vec::new();
    let mut start = 0;

    for line in text.split('\n') {
        let mut offsets: Vec<_> = line.char_indices().map(|(offset, _)| start + offset).collect();
        offsets.push(start + line.len());
        lines.push(offsets);

        start += line.len() + 1;
    }

    lines
}

/// Returns the position of the first of these keywords outside of parentheses. The words in `t.order` and
/// `is distinct from` start no clause.
pub(super) fn find_keyword(tokens: &[Token], keywords: &[&str]) -> Option<usize> {
    let is_in_expression =
        |at: usize| at > 0 && (tokens[at - 1].kind == Kind::Period || tokens[at - 1].is_among(&["distinct"]));

    (0..tokens.len()).find(|&at| tokens[at].depth == 0 && tokens[at].is_among(keywords) && !is_in_expression(at))
}

/// Returns the positions of the modifiers that follow the verb, such as `ignore`.
pub(super) fn modifiers(tokens: &[Token]) -> Range<usize> {
    let count = tokens
        .iter()
        .skip(1)
        .take_while(|token| token.is_among(&MODIFIERS))
        .count();

    1..1 + count
}
