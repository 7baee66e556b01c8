//! Limits of a shop file's size, which `docs/reference/shop-file.md` states. Planning a close compares each pair of
//! statements.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use support::text;
use toml::Spanned;

use super::document::StepTable;
use super::parts::BadShopFile;
use crate::statement::Statement;
use crate::syntax::Syntax;

const FILE_KIB_MAX: usize = 1024;
const STATEMENT_KIB_MAX: usize = 64;
const NESTING_MAX: usize = 100;

/// Limits for the close, and again for the payment.
const STEPS_MAX: usize = 200;
const CHANGES_MAX: usize = 500;

/// Reads a file, and stops at the limit, because the path may name a dump or a device by mistake.
pub(super) fn read_text(path: &Path) -> Result<String, BadShopFile> {
    let name = path.display();
    let bytes_max = FILE_KIB_MAX * 1024;
    let bytes = read_start(path, bytes_max + 1).map_err(|error| BadShopFile(format!("cannot read {name}: {error}")))?;

    if bytes.len() > bytes_max {
        let line = bytes[..bytes_max].split(|byte| *byte == b'\n').count();
        return Err(BadShopFile(format!(
            "{name}, line {line}: the file exceeds the limit of {FILE_KIB_MAX} KiB here: \
             check that it is the shop file, and move long lists into a table"
        )));
    }

    String::from_utf8(bytes).map_err(|_| {
        BadShopFile(format!(
            "cannot read {name}: the file is neither UTF-8 nor UTF-16: save it as UTF-8"
        ))
    })
}

fn read_start(path: &Path, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    text::decoded(File::open(path)?)?
        .take(length as u64)
        .read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Returns the position of the first step or statement beyond the limits of a section, and the problem.
pub(super) fn excess_in(steps: &[Spanned<StepTable>]) -> Option<(usize, String)> {
    let advice = "let one statement serve many rows of `rows`, or use a hook";
    if let Some(step) = steps.get(STEPS_MAX) {
        return Some((
            step.span().start,
            format!("a section can have at most {STEPS_MAX} steps: {advice}"),
        ));
    }

    let change = steps
        .iter()
        .map(Spanned::get_ref)
        .flat_map(|step| step.must_change.0.iter().chain(&step.may_change.0))
        .nth(CHANGES_MAX)?;
    Some((
        change.span().start,
        format!("a section can have at most {CHANGES_MAX} changes: {advice}"),
    ))
}

/// Parses the SQL of one key, unless it is too long or too deeply nested.
pub(super) fn parse_statement(sql: &str, line: usize, syntax: Syntax) -> Result<Statement, String> {
    if sql.len() > STATEMENT_KIB_MAX * 1024 {
        return Err(format!(
            "it exceeds the limit of {STATEMENT_KIB_MAX} KiB: move long lists into a table"
        ));
    }

    let statement = Statement::parse(sql, line, syntax)?;
    if statement.nesting() > NESTING_MAX {
        return Err(format!(
            "it exceeds the limit of {NESTING_MAX} nested parentheses: simplify it"
        ));
    }

    Ok(statement)
}
