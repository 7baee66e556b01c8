//! Guards (conditions that can be disabled), their stable IDs, and random sampling of them.

use std::ops::Range;

/// ID of a guard: a hash of its file and text, so that it survives changes to other lines.
pub type GuardId = u32;

/// Files whose statements close, pay, refund and fire. Each of their guards must be noticed.
pub const CRITICAL: &[&str] = &[
    "postgres/settle/",
    "/release_stock.sql",
    "store/src/money/",
    "timers/fire.sql",
];

/// Leading characters of a condition that determine its ID. The rest is often a subquery with separate guards.
const ID_PREFIX_CHARS: usize = 60;

/// A condition in the product.
#[derive(Clone, Debug)]
pub struct Guard {
    /// Stable ID.
    pub id: GuardId,
    /// Path from the root of the repository.
    pub file: String,
    /// Line where it begins.
    pub line: usize,
    /// Its text, in one line.
    pub text: String,
}

impl Guard {
    /// Returns true if the guard is in an SQL statement or function.
    pub fn is_sql(&self) -> bool {
        self.file.ends_with(".sql")
    }

    /// Returns true if the guard is in a statement that closes, pays, refunds or fires.
    pub fn is_critical(&self) -> bool {
        self.is_sql() && CRITICAL.iter().any(|part| self.file.contains(part))
    }

    /// Returns the place and the text, as reports print them.
    pub fn describe(&self) -> String {
        format!(
            "{}:{}  {}",
            self.file,
            self.line,
            self.text.chars().take(110).collect::<String>()
        )
    }
}

/// Collects the guards of one file.
pub struct Collector<'a> {
    file: &'a str,
    /// Text of the file.
    pub source: &'a str,
    /// The guards so far.
    pub guards: Vec<Guard>,
}

impl<'a> Collector<'a> {
    /// Creates an empty collector for a file.
    pub fn new(file: &'a str, source: &'a str) -> Self {
        Self {
            file,
            source,
            guards: Vec::new(),
        }
    }

    /// Adds the condition in this byte range, and returns its ID.
    pub fn add(&mut self, bytes: Range<usize>) -> GuardId {
        self.add_as("", bytes)
    }

    /// Adds a guard whose text is prefixed with a label, and returns its ID.
    pub fn add_as(&mut self, label: &str, bytes: Range<usize>) -> GuardId {
        let prefix = |text: &str| text.chars().take(ID_PREFIX_CHARS).collect::<String>();
        let words: Vec<_> = self.source[bytes.clone()].split_whitespace().collect();
        let text = format!("{label}{}", words.join(" "));

        let occurrence = self
            .guards
            .iter()
            .filter(|guard| prefix(&guard.text) == prefix(&text))
            .count();
        // The shift makes the ID fit into a PostgreSQL `integer`.
        let id = crc32fast::hash(format!("{} {} {occurrence}", self.file, prefix(&text)).as_bytes()) >> 1;

        let line = self.source[..bytes.start].matches('\n').count() + 1;
        self.guards.push(Guard {
            id,
            file: self.file.to_owned(),
            line,
            text,
        });
        id
    }
}

/// Returns at most `count` guards, chosen at random. With one seed, a guard that is added or removed changes at most
/// one other choice.
pub fn sample(mut guards: Vec<Guard>, count: usize, seed: u32) -> Vec<Guard> {
    guards.sort_by_key(|guard| shuffled(guard.id, seed));
    guards.truncate(count);
    guards
}

/// Mixes the bits of a number and a seed, as the finaliser of MurmurHash3 does.
fn shuffled(id: GuardId, seed: u32) -> u32 {
    let mut bits = id ^ seed.wrapping_mul(0x9e37_79b9);
    bits = (bits ^ (bits >> 16)).wrapping_mul(0x85eb_ca6b);
    bits = (bits ^ (bits >> 13)).wrapping_mul(0xc2b2_ae35);
    bits ^ (bits >> 16)
}
