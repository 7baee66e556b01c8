//! Reads text files and standard input in UTF-8 or UTF-16, with or without a byte-order mark, because editors and
//! shells on Windows write all of these. Start with [`read`]; [`bare`] removes the spaces and quotes around a
//! setting, and [`escape`] makes an untrusted string safe to print.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::Path;

use encoding_rs::{UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;

/// Converts a stream to UTF-8 without a byte-order mark. Bytes in any other encoding stay unchanged.
pub fn decoded(mut text: impl Read) -> io::Result<impl Read> {
    let mut start = Vec::new();
    text.by_ref().take(2).read_to_end(&mut start)?;

    // UTF-16 without a byte-order mark is recognised by its first character, which is mostly ASCII.
    let without_mark = match *start.as_slice() {
        [first, 0] if first != 0 => Some(UTF_16LE),
        [0, second] if second != 0 => Some(UTF_16BE),
        _ => None,
    };

    let whole = Cursor::new(start).chain(text);
    Ok(DecodeReaderBytesBuilder::new()
        .encoding(without_mark)
        .utf8_passthru(true)
        .strip_bom(true)
        .build(whole))
}

/// Reads a text file.
pub fn read(path: &Path) -> io::Result<String> {
    String::from_utf8(read_bytes(path)?).map_err(|_| {
        io::Error::new(
            io::ErrorKind::InvalidData,
            "the file is neither UTF-8 nor UTF-16: save it as UTF-8",
        )
    })
}

/// Reads a file that may be binary. Text in UTF-16 is converted to UTF-8.
pub fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    decoded(File::open(path)?)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads the file of a setting again. Returns `None` if it cannot be read, or is a pipe such as that of a shell's
/// `<(…)`, which can be read only once.
#[must_use]
pub fn read_again(path: &Path) -> Option<String> {
    if !path.is_file() {
        return None;
    }

    read(path).ok()
}

/// Removes spaces, line ends and quotes around a setting.
#[must_use]
pub fn bare(text: &str) -> &str {
    let text = text.trim();
    let quoted = |quote| text.strip_prefix(quote)?.strip_suffix(quote);
    quoted('"').or_else(|| quoted('\'')).map_or(text, str::trim)
}

/// Removes the line end that editors and `echo` add to a string.
#[must_use]
pub fn without_line_end(text: &str) -> &str {
    let text = text.strip_suffix('\n').unwrap_or(text);
    text.strip_suffix('\r').unwrap_or(text)
}

/// Returns the number of the line, from 1, that contains the byte at `position`.
#[must_use]
pub fn line_at(text: &str, position: usize) -> usize {
    text[..position].matches('\n').count() + 1
}

/// Returns true for control characters, invisible characters, and those that change the reading direction. They must be
/// escaped before a string from outside is shown.
#[must_use]
pub fn is_unprintable(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

/// Escapes control characters and invisible characters, so that untrusted input cannot control the terminal or be
/// shown out of order. Escaping the result again does not change it.
#[must_use]
pub fn escape(input: &str) -> String {
    let mut output = String::with_capacity(input.len());

    for character in input.chars() {
        if is_unprintable(character) {
            output.extend(character.escape_unicode());
        } else {
            output.push(character);
        }
    }
    output
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_encoding_gives_the_same_text() {
        let text = "order_id\r\n订单-1\n";
        let units = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
        let little = units(u16::to_le_bytes);
        let big = units(u16::to_be_bytes);

        for saved in [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            [&b"\xff\xfe"[..], &little].concat(),
            [&b"\xfe\xff"[..], &big].concat(),
            little,
            big,
        ] {
            assert_eq!(
                io::read_to_string(decoded(saved.as_slice()).unwrap()).unwrap(),
                text,
                "{saved:x?}"
            );
        }

        for short in ["", "1", "é"] {
            assert_eq!(io::read_to_string(decoded(short.as_bytes()).unwrap()).unwrap(), short);
        }
    }
}
