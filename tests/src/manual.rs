//! Markdown helpers for the tests that compare the manual with the code, and run its examples.

use crate::read;

/// Returns the text under the first heading that starts with `heading`, up to the next heading of any level.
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

    // Comments in code blocks also start with `#`.
    let mut is_code = false;
    let lines = lines.take_while(|line| {
        if line.starts_with("```") {
            is_code = !is_code;
        }
        is_code || !is_heading(line)
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the fenced code blocks in this language, or all of them if `language` is empty.
#[must_use]
pub fn code_blocks(text: &str, language: &str) -> Vec<String> {
    // Every second part is inside a fence, and its first line names the language.
    text.split("```")
        .skip(1)
        .step_by(2)
        .filter_map(|block| block.split_once('\n'))
        .filter(|(tag, _)| language.is_empty() || *tag == language)
        .map(|(_, code)| code.to_owned())
        .collect()
}

/// Checks that the output has the lines of all `text` blocks, in their order. `…` stands for any text.
///
/// # Panics
/// If a line is missing, or the text documents no output.
pub fn assert_documented_output(text: &str, output: &str) {
    let documented = code_blocks(text, "text").concat();
    assert!(!documented.is_empty(), "no output is documented");

    let mut rest = output;
    for part in documented.split(['\n', '…']) {
        let found = rest.split_once(part);
        (_, rest) = found.unwrap_or_else(|| panic!("{part:?} is missing, or too early, in:\n{output}"));
    }
}

/// Splits a block of SQL into statements, without comments. Some statements, such as `create index concurrently`,
/// must be sent individually.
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

/// Returns the anchors that GitHub generates for the headings of a document.
#[must_use]
pub fn anchors(text: &str) -> Vec<String> {
    let mut is_code = false;
    let headings = text.lines().filter(|line| {
        if line.starts_with("```") {
            is_code = !is_code;
        }
        !is_code && line.starts_with('#')
    });

    headings.map(anchor).collect()
}

fn anchor(heading: &str) -> String {
    let mut title = heading.trim_start_matches('#').trim().to_lowercase();
    title.retain(|char| char.is_alphanumeric() || [' ', '-', '_'].contains(&char));
    title.replace(' ', "-")
}

#[cfg(test)]
mod unit_tests {
    use super::{anchors, code_blocks};

    #[test]
    fn anchors_follow_githubs_rules() {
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
