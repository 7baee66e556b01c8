//! The manual. Tests compare its lists with the code, and run its examples as they are printed.

use crate::read;

/// Returns the text under a heading that begins like this, up to the next heading of any level.
///
/// # Panics
/// If there is no such heading.
#[must_use]
pub fn section(path: &str, heading: &str) -> String {
    let text = read(path);
    let is_heading = |line: &&str| line.starts_with('#');
    let mut lines = text
        .lines()
        .skip_while(|line| !(is_heading(line) && line.trim_start_matches(['#', ' ']).starts_with(heading)));
    lines
        .next()
        .unwrap_or_else(|| panic!("{path} has no heading {heading:?}"));
    // Comments in code blocks begin like headings.
    let mut is_code = false;
    let lines = lines.take_while(|line| {
        is_code ^= line.starts_with("```");
        is_code || !is_heading(line)
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the code blocks of a text that are marked as this language, or all for an empty one.
#[must_use]
pub fn code_blocks(text: &str, language: &str) -> Vec<String> {
    let mut blocks = Vec::new();
    for (index, part) in text.split("```").enumerate() {
        let Some((marked_as, code)) = part.split_once('\n').filter(|_| index % 2 == 1) else {
            continue;
        };
        if language.is_empty() || marked_as == language {
            blocks.push(code.to_owned());
        }
    }
    blocks
}

/// Splits a code block in SQL into its statements, without comments. PostgreSQL runs some statements only alone, such as
/// `create index concurrently`.
#[must_use]
pub fn statements(block: &str) -> Vec<String> {
    let mut statements = vec![String::new()];
    for line in block.lines() {
        let code = line.split("--").next().unwrap_or_default().trim_end();
        if let Some(statement) = statements.last_mut() {
            *statement += &format!("{code}\n");
        }
        if code.ends_with(';') {
            statements.push(String::new());
        }
    }
    statements.retain(|statement| !statement.trim().is_empty());
    statements
}

/// Returns the names that GitHub gives to the headings of a text, for links with `#`.
#[must_use]
pub fn anchors(text: &str) -> Vec<String> {
    let mut is_code = false;
    let headings = text.lines().filter(|line| {
        is_code ^= line.starts_with("```");
        !is_code && line.starts_with('#')
    });
    let anchor = |heading: &str| {
        let title = heading.trim_start_matches('#').trim().to_lowercase();
        let kept = title
            .chars()
            .filter(|char| char.is_alphanumeric() || [' ', '-', '_'].contains(char));
        kept.map(|char| if char == ' ' { '-' } else { char }).collect()
    };
    headings.map(anchor).collect()
}

#[cfg(test)]
mod unit_tests {
    use super::{anchors, code_blocks};

    #[test]
    fn anchors_are_those_of_github() {
        let text = "# Your own payment service\n```sh\n# no heading\n```\n## `OVERDUE_ONLY`, and more\n";
        assert_eq!(anchors(text), ["your-own-payment-service", "overdue_only-and-more"]);
    }

    #[test]
    fn code_blocks_are_found_by_language() {
        let text = "a\n```sql\nselect 1;\n```\nb\n```sh\nls\n```\n";
        assert_eq!(code_blocks(text, "sql"), ["select 1;\n"]);
        assert_eq!(code_blocks(text, ""), ["select 1;\n", "ls\n"]);
    }
}
