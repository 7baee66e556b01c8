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

/// Returns the first misleading character of a name or address.
pub(super) fn in_name(name: &str) -> Option<Suspect> {
    suspects(name).find(|suspect| !may_be_part_of(name, suspect.character))
}

/// Returns true for visible punctuation in a name that is not Latin, such as `金额（元）`. Servers accept it unquoted.
fn may_be_part_of(name: &str, character: char) -> bool {
    let is_other_script = |letter: char| letter.is_alphabetic() && letter >= '\u{370}';
    let is_quote = ('\u{2018}'..='\u{201f}').contains(&character);
    !is_quote && !character.is_whitespace() && !is_unprintable(character) && name.contains(is_other_script)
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
            && !may_be_part_of(word_around(sql, position), character)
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

/// Returns the text around a position that a server would read as one name, which has at most 64 characters.
fn word_around(sql: &str, position: usize) -> &str {
    let is_inside = |character: &char| !character.is_ascii() || character.is_alphanumeric() || *character == '_';
    let before = sql[..position].chars().rev().take(64).take_while(is_inside);
    let after = sql[position..].chars().take(64).take_while(is_inside);

    &sql[position - before.map(char::len_utf8).sum::<usize>()..position + after.map(char::len_utf8).sum::<usize>()]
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
