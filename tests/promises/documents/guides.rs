//! The guides are short, and the index leads to every page.

use tests::read;

use super::pages_in;

/// The guides that exist in English and Chinese.
pub(super) const MAIN_GUIDES: [&str; 6] = [
    "publish",
    "reconcile",
    "connect-with-sql",
    "connect-with-a-hook",
    "gateway",
    "install",
];

/// Counts as `wc -w` does, including code.
fn words(page: &str) -> usize {
    read(page).split_whitespace().count()
}

#[test]
fn no_guide_has_more_than_1200_words() {
    for page in pages_in("docs/guides") {
        assert!(words(&page) <= 1200, "{page} has {} words", words(&page));
    }
}

#[test]
fn a_shop_reads_at_most_5000_words_until_it_is_live() {
    for connection in ["connect-with-sql", "connect-with-a-hook"] {
        let guides =
            ["reconcile", connection, "gateway", "install"].map(|name| words(&format!("docs/guides/{name}.md")));
        let total = words("README.md") + words("docs/README.md") + guides.iter().sum::<usize>();

        assert!(total <= 5000, "{total} words with {connection}");
    }
}

#[test]
fn every_page_is_in_a_folder_and_in_an_index() {
    let indexes = read("docs/README.md") + &read("docs/README.zh-CN.md");

    for page in pages_in("docs") {
        let path = page.strip_prefix("docs/").unwrap();
        assert!(indexes.contains(&format!("]({path})")), "no index links to {page}");

        let (place, _) = path.split_once(['/', '.']).unwrap();
        let places = ["README", "runbook", "guides", "operations", "reference", "design"];
        assert!(places.contains(&place), "{page}");
    }
}
