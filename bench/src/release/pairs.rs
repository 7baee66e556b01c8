//! Runs of two programs in pairs, and their ratios. The machine's speed drifts, so only the runs of a pair are divided.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use comfy_table::{Table, presets};

use crate::results::spread;

/// Direction in which a figure improves.
#[derive(Clone, Copy)]
pub(super) enum Better {
    Higher,
    Lower,
}

/// A figure in each pair of runs: that of the release, and that of this build.
pub(super) struct Row {
    name: String,
    better: Better,
    pairs: Vec<[f64; 2]>,
}

/// Runs both programs `count` times. They take turns to go first, because a run may profit from the one before it.
pub(super) async fn in_turns<T>(
    name: &str,
    programs: &[PathBuf; 2],
    count: usize,
    run: impl AsyncFn(&Path) -> Result<T>,
) -> Result<Vec<[T; 2]>> {
    let run = async |index: usize| {
        let program = &programs[index];
        run(program)
            .await
            .with_context(|| format!("{name}, with {}", program.display()))
    };

    let mut pairs = Vec::new();
    for number in 0..count {
        eprintln!("{name}: pair {} of {count}", number + 1);

        let first = number % 2;
        let mut pair = [run(first).await?, run(1 - first).await?];
        pair.rotate_left(first);
        pairs.push(pair);
    }
    Ok(pairs)
}

impl Row {
    pub(super) fn new<T>(name: String, better: Better, pairs: &[[T; 2]], figure: impl Fn(&T) -> f64) -> Self {
        let pairs = pairs.iter().map(|pair| pair.each_ref().map(&figure)).collect();
        Self { name, better, pairs }
    }

    fn cells(&self) -> [String; 5] {
        let column = |value: fn(&[f64; 2]) -> f64| spread(self.pairs.iter().map(value).collect());
        let is_worse = |[release, build]: &&[f64; 2]| match self.better {
            Better::Higher => build < release,
            Better::Lower => build > release,
        };

        [
            self.name.clone(),
            column(|[release, _]| *release),
            column(|[_, build]| *build),
            column(|[release, build]| build / release),
            format!("{} of {}", self.pairs.iter().filter(is_worse).count(), self.pairs.len()),
        ]
    }
}

pub(super) fn table(rows: &[Row]) -> String {
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header(["Measurement", "Release", "This build", "Ratio", "Worse in pairs"]);
    table.add_rows(rows.iter().map(Row::cells));

    table.to_string()
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    #[tokio::test]
    async fn the_programs_alternate_and_keep_their_places_in_a_pair() {
        let started = RefCell::new(String::new());
        let run = async |program: &Path| {
            let name = program.display().to_string();
            started.borrow_mut().push_str(&name);
            Ok(name)
        };

        let pairs = in_turns("test", &["r".into(), "b".into()], 3, run).await.unwrap();

        assert_eq!(started.take(), "rbbrrb");
        assert_eq!(pairs, [["r", "b"]; 3]);
    }

    #[test]
    fn ratios_are_taken_within_pairs() {
        let pairs = [[100.0, 90.0], [200.0, 220.0], [400.0, 200.0]];
        let cells = |better| Row::new("rate".to_owned(), better, &pairs, |value| *value).cells();

        assert_eq!(
            cells(Better::Higher)[1..],
            ["200 (100 to 400)", "200 (90 to 220)", "0.90 (0.50 to 1.10)", "2 of 3"]
        );
        assert_eq!(cells(Better::Lower)[4], "1 of 3");
    }
}
