//! Finds characters that are invisible or resemble ASCII. Web pages, word processors and input methods insert them, and
//! the errors of parsers and servers then quote text that looks correct.

use sqlparser::tokenizer::{Token, Tokenizer, Whitespace};
use support::text::is_unprintable;

use crate::syntax::Syntax;

/// Distance from a full-width form to its ASCII character.
const FULL_WIDTH_OFFSET: u32 = 0xfee0;

/// Misleading character in a text.
pub(super) struct Suspect {
    /// Byte offset in the text.
    pub(super) position: usize,
    pub(super) character: char,
    /// Name of the character, and the fix.
    pub(super) description: String,
}

/// Returns the first misleading character of a name or address. Chinese names may contain full-width brackets.
pub(super) fn in_name(name: &str) -> Option<Suspect> {
    suspects(name).find(|suspect| !"（）【】「」、".contains(suspect.character))
}

/// Returns the misleading character that is nearest to an error of TOML, in the same line and before any comment.
pub(super) fn near(text: &str, position: usize) -> Option<Suspect> {
    let start = text[..position].rfind('\n').map_or(0, |end| end + 1);
    let line = text[start..].split(['\n', '#']).next()?;

    suspects(line).min_by_key(|suspect| position.abs_diff(start + suspect.position))
}

/// Returns the first misleading character outside of strings, quoted names and comments.
pub(super) fn in_sql(sql: &str, syntax: Syntax) -> Option<Suspect> {
    // After an error, such as a string that ends with a curly quote, all remaining text is searched.
    let mut tokens = Vec::new();
    let _ = Tokenizer::new(syntax.grammar(), &sql.replace("/*!", "/* ")).tokenize_with_location_into_buf(&mut tokens);

    // Whitespace around a statement is removed before it runs.
    let content = sql.len() - sql.trim_start().len()..sql.trim_end().len();
    let (mut line, mut column) = (1, 1);

    for (position, character) in sql.char_indices() {
        if content.contains(&position)
            && let Some(suspect) = suspect(position, character)
        {
            let index = tokens.partition_point(|token| (token.span.end.line, token.span.end.column) <= (line, column));
            if tokens.get(index).is_none_or(|token| is_code(&token.token, syntax)) {
                return Some(suspect);
            }
        }

        (line, column) = if character == '\n' {
            (line + 1, 1)
        } else {
            (line, column + 1)
        };
    }

    None
}

/// Returns true for the unquoted tokens in which a character beyond ASCII can end up.
fn is_code(token: &Token, syntax: Syntax) -> bool {
    match token {
        Token::Word(word) => word.quote_style.is_none(),
        Token::Char(_) | Token::Placeholder(_) | Token::Whitespace(Whitespace::Space) => true,
        // For MySQL, `--` starts a comment only before an ASCII space.
        Token::Whitespace(Whitespace::SingleLineComment { prefix, comment }) => {
            syntax == Syntax::MySql && prefix == "--" && comment.starts_with(|first: char| !first.is_ascii())
        }
        _ => false,
    }
}

fn suspects(text: &str) -> impl Iterator<Item = Suspect> {
    text.char_indices()
        .filter_map(|(position, character)| suspect(position, character))
}

fn suspect(position: usize, character: char) -> Option<Suspect> {
    let code = u32::from(character);
    let (name, replacement) = match character {
        ' '..='~' | '\t'..='\r' => return None,
        '\u{a0}' | '\u{2007}' | '\u{202f}' => ("a no-break space", Some(' ')),
        '\u{3000}' => ("a full-width space", Some(' ')),
        _ if character.is_whitespace() => ("a special space", Some(' ')),
        '\u{200b}' | '\u{feff}' => ("a zero-width space", None),
        '\u{ad}' => ("a soft hyphen", None),
        '\u{34f}' | '\u{61c}' | '\u{180e}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' => ("an invisible character", None),
        _ if is_unprintable(character) => ("an invisible character", None),
        '\u{2018}'..='\u{201b}' | '\u{2032}' | '\u{b4}' => ("a typographic quote", Some('\'')),
        '\u{201c}'..='\u{201f}' | '\u{2033}' | '«' | '»' | '「' | '」' => ("a typographic quote", Some('"')),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => ("a typographic dash", Some('-')),
        '×' => ("a multiplication sign", Some('*')),
        '、' => ("a full-width character", Some(',')),
        '。' => ("a full-width character", Some('.')),
        '【' => ("a full-width character", Some('[')),
        '】' => ("a full-width character", Some(']')),
        '\u{ff01}'..='\u{ff5e}' => ("a full-width character", char::from_u32(code - FULL_WIDTH_OFFSET)),
        _ => return None,
    };

    let fix = match replacement {
        None => "delete it".to_owned(),
        Some(' ') => "replace it with an ordinary space".to_owned(),
        Some(ascii) => format!("replace it with `{ascii}`"),
    };
    Some(Suspect {
        position,
        character,
        description: format!("{name} (U+{code:04X}): {fix}"),
    })
}
