//! The Chinese pages agree with their English originals.

use std::collections::BTreeSet;

use regex::Regex;
use tests::manual::code_blocks;
use tests::read;

use super::captures;
use super::guides::MAIN_GUIDES;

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
fn the_chinese_guides_have_the_same_commands_files_output_and_links() {
    for name in MAIN_GUIDES {
        let english = read(&format!("docs/guides/{name}.md"));
        let chinese = read(&format!("docs/guides/{name}.zh-CN.md"));

        assert_eq!(untranslated_code(&english), untranslated_code(&chinese), "{name}");
        assert_eq!(link_targets(&english), link_targets(&chinese), "{name}");
    }
}

/// Returns the page's code blocks without their comments, which are translated.
fn untranslated_code(page: &str) -> Vec<String> {
    let comment = Regex::new("  +(#|//) .*").unwrap();

    code_blocks(page, "")
        .iter()
        .map(|block| comment.replace_all(block, "").into_owned())
        .collect()
}

/// Returns the targets of links and images. `X.zh-CN.md` counts as `X.md`, and `X.zh-CN.png` as `X.png`. Links within
/// the page are skipped, because its headings are translated.
fn link_targets(page: &str) -> BTreeSet<String> {
    let page = page.replace(".zh-CN.", ".").replace("#快速开始", "#quick-start");
    captures(r"\]\(([^#)][^)]*)\)", &page)
}
