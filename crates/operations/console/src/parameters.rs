//! Parameters of a URL's query or of a submitted form.

use url::form_urlencoded::{Serializer, parse};

/// Names and values of a query or a form, in their order. A name can occur several times.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Parameters(Vec<(String, String)>);

impl Parameters {
    /// Parses a query or the body of a form. NUL characters are removed, because PostgreSQL rejects them.
    pub(crate) fn parse(text: &[u8]) -> Self {
        let pairs = parse(text).map(|(name, value)| (name.into_owned(), value.replace('\0', "")));
        Self(pairs.collect())
    }

    /// Returns the first value of this name, trimmed, or an empty string.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.exact(name).unwrap_or_default().trim()
    }

    /// Returns the first value of this name, untrimmed.
    pub(crate) fn exact(&self, name: &str) -> Option<&str> {
        self.values(name).next()
    }

    /// Returns the first value of this name unless it is empty.
    pub(crate) fn optional(&self, name: &str) -> Option<&str> {
        Some(self.get(name)).filter(|value| !value.is_empty())
    }

    /// Returns all values of this name that are numbers.
    pub(crate) fn numbers(&self, name: &str) -> Vec<i64> {
        self.values(name)
            .filter_map(|value| value.trim().parse().ok())
            .collect()
    }

    /// Gives this name only the given value. An empty value removes the name.
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.0.retain(|(other, _)| other != name);
        self.0
            .extend((!value.is_empty()).then(|| (name.to_owned(), value.to_owned())));
    }

    /// Returns the query after [`Self::set`].
    pub(crate) fn with(&self, name: &str, value: &str) -> String {
        let mut changed = self.clone();
        changed.set(name, value);
        changed.encoded()
    }

    pub(crate) fn encoded(&self) -> String {
        Serializer::new(String::new()).extend_pairs(&self.0).finish()
    }

    fn values(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(move |(other, _)| other == name)
            .map(|(_, value)| value.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_parsed_and_written_again() {
        let parameters = Parameters::parse(b"id=1&id=2&id=x&note=+a%20%00b+&empty=");

        assert_eq!(parameters.numbers("id"), [1, 2]);
        assert_eq!(parameters.get("note"), "a b");
        assert_eq!(parameters.optional("empty"), None);
        assert_eq!(parameters.exact("note"), Some(" a b "));

        assert_eq!(parameters.with("note", "c/d"), "id=1&id=2&id=x&empty=&note=c%2Fd");
        assert_eq!(parameters.with("id", ""), "note=+a+b+&empty=");
    }
}
