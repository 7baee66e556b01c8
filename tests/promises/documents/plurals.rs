//! No message can read "1 orders".

use regex::Regex;
use tests::repository;

use super::text_files;

#[test]
fn no_format_string_has_a_fixed_plural_after_a_count() {
    // Constants, whose names are in capitals, are never 1.
    let nouns = "orders|messages|rows|attempts|payments|refunds|events|timers|timeouts|problems|findings|tables";
    let fixed_plural = Regex::new(&format!(r"\{{[a-z0-9_]*\}} ({nouns})(?-u:\b)")).unwrap();

    let mut found = Vec::new();
    for (path, text) in text_files(&repository("crates")) {
        // The console's labels have separate entries for the singular.
        let is_label = path.starts_with(repository("crates/operations/console/src/text"));
        if is_label || path.extension().is_none_or(|extension| extension != "rs") {
            continue;
        }

        let matches = fixed_plural.find_iter(&text);
        found.extend(matches.map(|phrase| format!("{}: {}", path.display(), phrase.as_str())));
    }

    assert!(found.is_empty(), "use support::plural in {found:#?}");
}
