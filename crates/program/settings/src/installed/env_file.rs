//! Parser for systemd's `EnvironmentFile` format. Commands must see the same values as the units, so a dotenv library
//! does not fit: it would expand `$`, accept `export`, and end a value at `#`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::str::Chars;
use std::{fmt, io};

use support::text;

use super::watch_typos;
use crate::env;
use crate::named_accounts::is_account_variable;

const SIGNS_OF_WRONG_ENCODING: [char; 3] = ['\0', '\u{feff}', char::REPLACEMENT_CHARACTER];

/// Content of a settings file.
#[derive(Default)]
pub struct EnvFile {
    /// Variables whose last assignment is not empty.
    pub variables: BTreeMap<String, String>,
    /// Lines that are malformed.
    pub problems: Vec<IgnoredLine>,
    /// Line number and name of each well-formed assignment.
    assignments: Vec<(usize, String)>,
    path: PathBuf,
}

/// Line without effect. Its text is not kept, because it may contain a secret.
#[derive(Debug, Clone)]
pub struct IgnoredLine {
    /// Line number and file.
    pub(super) place: String,
    pub(super) advice: String,
    /// True if the line seems meant to start a dry run.
    pub(super) asks_for_watch: bool,
}

impl EnvFile {
    /// Reads and parses a file.
    pub fn read(path: &Path) -> io::Result<Self> {
        Ok(Self::parse(&std::fs::read(path)?, path))
    }

    /// Parses the content of a file. `path` is for messages.
    pub(super) fn parse(content: &[u8], path: &Path) -> Self {
        // Comments may have any encoding.
        let text = String::from_utf8_lossy(content);
        let mut file = Self {
            path: path.to_owned(),
            ..Self::default()
        };
        let mut rest = text.trim_ascii_start();

        while let Some(line) = rest.split_inclusive(['\n', '\r']).next() {
            let number = text::line_at(&text, text.len() - rest.len());
            let mut after = &rest[line.len()..];

            if line.starts_with(['#', ';']) {
                if line.ends_with("\\\n") {
                    let advice = "remove the backslash above it, which continues a comment before systemd 254";
                    file.report(number + 1, after.lines().next().unwrap_or_default(), advice);
                }
            } else if let Some((name, _)) = line.split_once('=') {
                // The value is read from `rest`, because it may span several lines.
                let mut characters = rest[name.len() + 1..].chars();
                let value = read_value(&mut characters);
                after = characters.as_str();

                if let Err(advice) = file.assign(number, name.trim_ascii_end(), value) {
                    file.report(number, line, advice);
                }
                file.report_settings_in_value(number, &rest[name.len() + 1..rest.len() - after.len()]);
            } else {
                file.report(number, line, syntax_advice(line));
            }

            rest = after.trim_ascii_start();
        }

        file
    }

    /// Returns the malformed lines, and those whose variable seems meant for Overdue but is not among the `known`.
    pub(super) fn ignored_lines(&self, known: &BTreeSet<String>) -> Vec<IgnoredLine> {
        let mut lines = self.problems.clone();

        let is_known = |name: &String| known.contains(name) || is_account_variable(name);
        for (number, name) in self.assignments.iter().filter(|(_, name)| !is_known(name)) {
            if name.starts_with(env::PREFIX) || known.iter().any(|other| watch_typos::is_similar(name, other)) {
                lines.push(IgnoredLine {
                    place: self.place(*number),
                    advice: format!("{name} is not a setting; check its spelling in docs/reference/configuration.md"),
                    asks_for_watch: false,
                });
            }
        }

        lines
    }

    fn assign(&mut self, number: usize, name: &str, value: String) -> Result<(), &'static str> {
        let is_valid_name = name.starts_with(|first: char| !first.is_ascii_digit())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if !is_valid_name {
            return Err(syntax_advice(name));
        }
        if value.contains(SIGNS_OF_WRONG_ENCODING) {
            return Err(syntax_advice(&value));
        }

        let upper_case = name.to_uppercase();
        if upper_case != name && upper_case.starts_with(env::PREFIX) {
            return Err("write the name in upper case");
        }
        if name != env::OVERDUE_WATCH.name && watch_typos::is_in_line(name) {
            return Err("the setting for a dry run is OVERDUE_WATCH");
        }

        self.assignments.push((number, name.to_owned()));
        if value.is_empty() {
            self.variables.remove(name);
        } else {
            self.variables.insert(name.to_owned(), value);
        }
        Ok(())
    }

    /// Reports settings that have become part of a value, whose source text begins in the line `number`.
    fn report_settings_in_value(&mut self, number: usize, source: &str) {
        for (offset, line) in source.lines().enumerate() {
            let Some(start) = line.find(env::PREFIX).filter(|start| line[*start..].contains('=')) else {
                continue;
            };

            if offset > 0 {
                let advice = format!("close the quote of line {number}, or remove the backslash at its end");
                self.report(number + offset, line, &advice);
            } else {
                self.report(number, &line[start..], "begin a new line for each setting");
            }
        }
    }

    /// Adds a problem, unless the line looks empty or like a comment.
    fn report(&mut self, number: usize, line: &str, advice: &str) {
        let visible =
            line.trim_start_matches(|character: char| character.is_whitespace() || text::is_unprintable(character));
        if visible.is_empty() || visible.starts_with(['#', ';']) {
            return;
        }

        self.problems.push(IgnoredLine {
            place: self.place(number),
            advice: advice.to_owned(),
            asks_for_watch: watch_typos::is_in_line(line),
        });
    }

    fn place(&self, number: usize) -> String {
        format!("line {number} of {}", self.path.display())
    }
}

impl fmt::Display for IgnoredLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} has no effect: {}", self.place, self.advice)
    }
}

/// Returns advice for the part of a line that systemd rejects.
fn syntax_advice(part: &str) -> &'static str {
    if part.contains(SIGNS_OF_WRONG_ENCODING) {
        "save the file as UTF-8 without a byte-order mark"
    } else if part.contains(|character: char| !character.is_ascii_graphic() && !character.is_ascii_whitespace()) {
        "retype it as NAME=value, because it has an invisible or non-ASCII character"
    } else if part.starts_with("export") {
        "write NAME=value, without `export`"
    } else {
        "write NAME=value, or begin a comment with #"
    }
}

/// Reads any quoted parts, and then the rest of the line, in which quotes are ordinary characters.
fn read_value(characters: &mut Chars) -> String {
    let mut value = String::new();
    loop {
        *characters = characters.as_str().trim_start_matches([' ', '\t']).chars();

        match characters.clone().next() {
            Some('\'') => value.extend(characters.skip(1).take_while(|character| *character != '\'')),
            Some('"') => value += &read_double_quoted(characters.skip(1)),
            _ => return value + &read_unquoted(characters),
        }
    }
}

fn read_double_quoted(mut characters: impl Iterator<Item = char>) -> String {
    let mut value = String::new();
    loop {
        match characters.next() {
            None | Some('"') => return value,
            Some('\\') => match characters.next() {
                None | Some('\n') => {}
                Some(escaped @ ('"' | '\\' | '`' | '$')) => value.push(escaped),
                Some(other) => value.extend(['\\', other]),
            },
            Some(character) => value.push(character),
        }
    }
}

/// Reads the rest of the line without trailing blanks. A backslash escapes a character or continues the line.
fn read_unquoted(characters: &mut Chars) -> String {
    let mut value = String::new();
    let mut trimmed_length = 0;

    while let Some(character) = characters.next() {
        match character {
            '\n' | '\r' => break,
            '\\' => value.extend(characters.next().filter(|escaped| !matches!(escaped, '\n' | '\r'))),
            _ => value.push(character),
        }
        if !matches!(character, ' ' | '\t') {
            trimmed_length = value.len();
        }
    }

    value.truncate(trimmed_length);
    value
}

#[cfg(test)]
mod tests;
