//! Parser for systemd's `EnvironmentFile` format. Commands must see the same values as the units, so a dotenv library
//! does not fit: it would expand `$`, accept `export`, and end a value at `#`.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::str::Chars;

use support::text;

/// Content of a settings file.
#[derive(Default)]
pub(crate) struct EnvFile {
    /// Variables whose last assignment is not empty.
    pub(crate) variables: BTreeMap<String, String>,
    /// Messages about assignments that systemd cannot use.
    pub(crate) problems: Vec<String>,
}

impl EnvFile {
    pub(crate) fn read(path: &Path) -> io::Result<Self> {
        // Comments may have any encoding.
        Ok(Self::parse(&String::from_utf8_lossy(&std::fs::read(path)?), path))
    }

    fn parse(text: &str, path: &Path) -> Self {
        let mut file = Self::default();
        let mut rest = text.trim_ascii_start();

        while let Some(line) = rest.split_inclusive(['\n', '\r']).next() {
            let is_comment = line.starts_with(['#', ';']);
            let name = match line.split_once('=') {
                Some((name, _)) if !is_comment => name,
                _ => {
                    rest = rest[line.len()..].trim_ascii_start();
                    continue;
                }
            };

            // The value is read from `rest`, because it may span several lines.
            let mut characters = rest[name.len() + 1..].chars();
            if let Err(advice) = file.assign(name.trim_ascii_end(), read_value(&mut characters)) {
                let number = text::line_at(text, text.len() - rest.len());
                file.problems.push(format!(
                    "systemd cannot use line {number} of {}: {advice}",
                    path.display()
                ));
            }
            rest = characters.as_str().trim_ascii_start();
        }

        file
    }

    fn assign(&mut self, name: &str, value: String) -> Result<(), &'static str> {
        let signs_of_wrong_encoding = ['\0', '\u{feff}', char::REPLACEMENT_CHARACTER];
        if name.contains(signs_of_wrong_encoding) || value.contains(signs_of_wrong_encoding) {
            return Err("save the file as UTF-8 without a byte-order mark");
        }
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
            return Err("write NAME=value, without `export`");
        }

        if value.is_empty() {
            self.variables.remove(name);
        } else {
            self.variables.insert(name.to_owned(), value);
        }
        Ok(())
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
mod tests {
    use super::*;

    fn parse(text: &str) -> EnvFile {
        EnvFile::parse(text, Path::new("overdue.env"))
    }

    #[test]
    fn values_follow_the_rules_of_systemd() {
        for (text, expected) in [
            (" A = 1h 30m \r\n", Some("1h 30m")),
            ("A=pa$s # word", Some("pa$s # word")),
            ("A=it's\nB=2", Some("it's")),
            ("A='two\nlines\\'", Some("two\nlines\\")),
            (r#"A="a\"b\n" 'c'"#, Some(r#"a"b\nc"#)),
            ("A=15m,\\\n30m", Some("15m,30m")),
            ("A=1\nno assignment\nA=茶", Some("茶")),
            ("A=1\nA=\n#A=2\n;A=3", None),
        ] {
            let file = parse(text);
            assert_eq!(file.variables.get("A").map(String::as_str), expected, "{text:?}");
            assert!(file.problems.is_empty(), "{text:?}");
        }
    }

    #[test]
    fn unusable_lines_are_reported_without_their_values() {
        for (text, cause) in [
            ("\nexport A=secret", "line 2"),
            ("\u{feff}A=secret", "UTF-8"),
            ("A\0=\0s\0", "UTF-8"),
        ] {
            let file = parse(text);
            assert!(file.variables.is_empty());
            assert!(
                file.problems[0].contains(cause) && !file.problems[0].contains("secret"),
                "{:?}",
                file.problems
            );
        }
    }
}
