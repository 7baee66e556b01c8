//! Parameters of a call: a URL-encoded form with brackets, such as `metadata[a]=b&expand[]=c`.

use std::collections::BTreeMap;

use super::error::ApiError;
use crate::message::{SimRequest, form_pairs};

/// Names and values from the query string and the body, sorted by name.
#[derive(Debug)]
pub(super) struct Form(Vec<(String, String)>);

impl Form {
    pub(super) fn parse(request: &SimRequest) -> Self {
        let query = request.uri.query().unwrap_or_default();
        let body = String::from_utf8_lossy(&request.body);

        let mut pairs: Vec<_> = form_pairs(query).chain(form_pairs(&body)).collect();
        pairs.sort();
        Self(pairs)
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_str())
    }

    pub(super) fn required(&self, name: &str) -> Result<&str, ApiError> {
        self.get(name).ok_or_else(|| ApiError::missing_parameter(name))
    }

    /// Returns an optional parameter that must be a positive integer.
    pub(super) fn number(&self, name: &str) -> Result<Option<i64>, ApiError> {
        match self.get(name).map(str::parse) {
            None => Ok(None),
            Some(Ok(number @ 1..)) => Ok(Some(number)),
            _ => Err(ApiError::invalid("parameter_invalid_integer", "Invalid positive integer").with("param", name)),
        }
    }

    pub(super) fn required_number(&self, name: &str) -> Result<i64, ApiError> {
        self.number(name)?.ok_or_else(|| ApiError::missing_parameter(name))
    }

    /// Returns an optional parameter that must have one of these values.
    pub(super) fn choice(&self, name: &str, values: &[&str]) -> Result<Option<&str>, ApiError> {
        let value = self.get(name);
        if value.is_none_or(|value| values.contains(&value)) {
            return Ok(value);
        }

        Err(ApiError::new(400, format!("Invalid {name}: must be one of {}", values.join(", "))).with("param", name))
    }

    /// Rejects all parameters but these and `expand`.
    pub(super) fn allow_only(&self, allowed: &[&str]) -> Result<(), ApiError> {
        self.reject(|name| name != "expand" && !allowed.contains(&name))
    }

    /// Rejects the parameters for which `is_unknown` returns true. It receives each name without its brackets.
    pub(super) fn reject(&self, is_unknown: impl Fn(&str) -> bool) -> Result<(), ApiError> {
        let mut names = self.0.iter().filter_map(|(key, _)| key.split('[').next());
        let Some(name) = names.find(|name| is_unknown(name)) else {
            return Ok(());
        };

        Err(ApiError::invalid("parameter_unknown", format!("Received unknown parameter: {name}")).with("param", name))
    }

    pub(super) fn metadata(&self) -> BTreeMap<String, String> {
        self.members("metadata[")
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect()
    }

    /// Returns the values of `expand[]`, which the SDKs send as `expand[0]`.
    pub(super) fn expansions(&self) -> Vec<&str> {
        self.members("expand[").map(|(_, path)| path).collect()
    }

    /// Returns the parameters under a prefix: for `metadata[`, `metadata[a]=b` yields `("a", "b")`.
    fn members(&self, prefix: &'static str) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter_map(move |(name, value)| {
            let member = name.strip_prefix(prefix)?.strip_suffix(']')?;
            Some((member, value.as_str()))
        })
    }
}
