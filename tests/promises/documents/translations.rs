//! The Chinese pages agree with their English originals.

use std::collections::BTreeSet;

use regex::Regex;
use tests::manual::code_blocks;
use tests::read;

use super::captures;

#[test]
fn both_readmes_have_the_same_commands_links_and_figures() {
    let english = read("README.md");
    let chinese = read("README.zh-CN.md");

    assert_eq!(untranslated_code(&english), untranslated_code(&chinese));
    assert_eq!(link_targets(&english), link_targets(&chinese));

    let figure = r"(\d+(?:[.,]\d+)+)";
    assert_eq!(captures(figure, &english), captures(figure, &chinese));
}

#[test]
fn both_guides_for_existing_shops_have_the_same_commands() {
    let english = read("docs/existing-shop.md");
    let chinese = read("docs/existing-shop.zh-CN.md");

    assert_eq!(untranslated_code(&english), untranslated_code(&chinese));
}

/// Returns the page's code blocks without the parts that are translated: comments, and the labels of diagrams.
fn untranslated_code(page: &str) -> Vec<String> {
    let comment = Regex::new("(?m)(?:^| +)#.*").unwrap();
    let label = Regex::new(r"\[.*?\]|\(.*?\)|\{.*?\}|\|.*?\|").unwrap();
    let diagrams = code_blocks(page, "mermaid");

    code_blocks(page, "")
        .iter()
        .map(|block| {
            let translated = if diagrams.contains(block) { &label } else { &comment };
            translated.replace_all(block, "").into_owned()
        })
        .collect()
}

/// Returns the targets of links and images. `X.zh-CN.md` counts as `X.md`, and `X.zh-CN.png` as `X.png`. Links within
/// the page are skipped, because its headings are translated.
fn link_targets(page: &str) -> BTreeSet<String> {
    captures(r"\]\(([^#)][^)]*)\)", &page.replace(".zh-CN.", "."))
}
