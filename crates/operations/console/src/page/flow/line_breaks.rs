//! Word wrapping for SVG, which does not wrap text itself. The server has no fonts to measure, so it estimates
//! character widths, erring on the wide side.

const LINES_MAX: usize = 3;

/// Longest text that is considered; nothing longer fits into [`LINES_MAX`] lines.
const CHARACTERS_MAX: usize = 300;

/// Splits a text into lines of at most `width` pixels at a font size in pixels. A text that needs more than
/// [`LINES_MAX`] lines ends with an ellipsis.
pub(super) fn lines(text: &str, font_size: i32, width: i32) -> Vec<String> {
    // Widths below are in hundredths of the font size.
    let width_max = width * 100 / font_size;
    let text: String = text.chars().take(CHARACTERS_MAX).collect();

    let mut lines: Vec<String> = Vec::new();
    let mut line = String::new();
    for word in words(&text) {
        if !line.is_empty() && width_of(&line) + width_of(word.trim_end()) > width_max {
            lines.push(std::mem::take(&mut line));
        }

        for character in word.chars() {
            // A word that is longer than a line is cut. A space at the end of a line is not visible.
            if character != ' ' && width_of(&line) + width_of_character(character) > width_max {
                lines.push(std::mem::take(&mut line));
            }
            line.push(character);
        }
    }
    lines.push(line);

    if lines.len() > LINES_MAX {
        lines.truncate(LINES_MAX);
        if let Some(last) = lines.last_mut() {
            while !last.is_empty() && width_of(last) + width_of_character('…') > width_max {
                last.pop();
            }
            last.push('…');
        }
    }

    lines.iter().map(|line| line.trim_end().to_owned()).collect()
}

/// Splits text where a line may break: into words with their trailing space, and single Chinese characters with their
/// trailing punctuation.
fn words(text: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    let mut previous = ' ';
    for character in text.chars() {
        let may_break = previous == ' ' || is_wide(previous) || is_wide(character);
        let must_not_begin_line = character == ' ' || "，。：；）、…".contains(character);
        match words.last_mut() {
            Some(word) if !may_break || must_not_begin_line => word.push(character),
            _ => words.push(character.to_string()),
        }
        previous = character;
    }
    words
}

/// Returns the width in hundredths of the font size.
pub(super) fn width_of(text: &str) -> i32 {
    text.chars().map(width_of_character).sum()
}

fn width_of_character(character: char) -> i32 {
    match character {
        ' ' | '.' | ',' | ':' | ';' | '\'' | '|' | '!' | 'i' | 'j' | 'l' | 't' | 'f' | 'I' | '(' | ')' => 34,
        'm' | 'w' | 'M' | 'W' | '@' | '%' | '…' => 95,
        'A'..='Z' => 70,
        '0'..='9' => 64,
        character if is_wide(character) => 100,
        _ => 59,
    }
}

/// Returns true for Chinese, Japanese and Korean characters, full-width forms and symbols such as emoji.
fn is_wide(character: char) -> bool {
    matches!(character, '\u{1100}'..='\u{11ff}' | '\u{2e80}'..='\u{d7ff}' | '\u{f900}'..='\u{faff}')
        || matches!(character, '\u{ff00}'..='\u{ffef}' | '\u{1f000}'..)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_break_between_words() {
        assert_eq!(lines("no relay is running", 13, 160), ["no relay is running"]);
        assert_eq!(lines("no relay is running", 13, 80), ["no relay is", "running"]);
        assert_eq!(lines("超过一分钟，未发送", 13, 13 * 5), ["超过一分", "钟，未发送"]);
    }

    #[test]
    fn long_words_are_cut_to_fit() {
        let gateway = lines(&format!("{}: circuit open", "g".repeat(60)), 13, 150);
        assert_eq!(gateway.len(), LINES_MAX);
        assert!(gateway[2].ends_with('…') || gateway[2].len() < 60, "{gateway:?}");

        for text in ["x".repeat(5_000), "漢".repeat(5_000), String::new()] {
            let lines = lines(&text, 13, 150);
            assert!(
                lines.len() <= LINES_MAX && lines.iter().all(|line| width_of(line) * 13 / 100 <= 150),
                "{lines:?}"
            );
        }
    }
}
