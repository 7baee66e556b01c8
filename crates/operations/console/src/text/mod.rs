//! Texts of the pages in English and Chinese. `flow.rs` and `charts.rs` have those of the diagrams, `advice.rs` those
//! on parked messages and the audit's rules, `watch.rs` those of the dry run report, and `texts.rs` all others.

mod advice;
mod findings;
#[macro_use]
mod texts;
pub(crate) mod attention;
pub(crate) mod charts;
pub(crate) mod flow;
pub(crate) mod home;
pub(crate) mod names;
pub(crate) mod order;
pub(crate) mod pause;
pub(crate) mod problems;
pub(crate) mod search;
pub(crate) mod watch;

pub(crate) use helpdesk::Language;

pub(crate) use self::advice::check_rule;
pub(crate) use self::findings::chinese_finding;
pub(crate) use self::texts::Texts;
#[cfg(test)]
pub(crate) use self::texts::{EN, ZH};

impl Texts {
    /// Returns the name of an order's status, as the database writes it, in the user's language.
    pub(crate) fn order_status<'a>(&self, status: &'a str) -> &'a str {
        match status {
            "pending" => self.pending,
            "paid" => self.paid,
            "cancelled" => self.cancelled,
            "unclassified" => self.unclassified,
            "closed" => self.order_closed,
            other => other,
        }
    }
}

/// Replaces each `{}` of a string by the next value.
pub(crate) fn fill(text: &str, values: &[&dyn std::fmt::Display]) -> String {
    let mut parts = text.split("{}");
    let mut filled = parts.next().unwrap_or_default().to_owned();

    let mut values = values.iter();
    for part in parts {
        if let Some(value) = values.next() {
            filled += &value.to_string();
        }
        filled += part;
    }
    filled
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_replace_placeholders_in_order() {
        assert_eq!(fill("{} of {} done", &[&3, &"7"]), "3 of 7 done");
        assert_eq!(fill("nothing", &[&3]), "nothing");
    }

    #[test]
    fn translations_are_complete_and_have_the_same_placeholders() {
        assert_translated(EN.all(), ZH.all());
        assert_translated(attention::EN.all(), attention::ZH.all());
        assert_translated(charts::EN.all(), charts::ZH.all());
        assert_translated(flow::EN.all(), flow::ZH.all());
        assert_translated(search::EN.all(), search::ZH.all());
        assert_translated(home::EN.all(), home::ZH.all());
        assert_translated(problems::EN.all(), problems::ZH.all());
        assert_translated(order::EN.all(), order::ZH.all());
        assert_translated(pause::EN.all(), pause::ZH.all());
        assert_translated(watch::EN.all(), watch::ZH.all());
    }

    /// Compares the names and texts of both languages.
    fn assert_translated(english: Vec<(&str, &str)>, chinese: Vec<(&str, &str)>) {
        for ((name, english), (_, chinese)) in english.into_iter().zip(chinese) {
            assert!(!english.is_empty() && !chinese.is_empty(), "{name}");
            assert_eq!(english.matches("{}").count(), chinese.matches("{}").count(), "{name}");

            // Terms such as p50 and TTL are the same in both languages.
            let is_chinese = chinese.chars().any(|c| ('\u{4e00}'..='\u{9fff}').contains(&c));
            assert!(is_chinese || chinese == english, "{name} is not translated: {chinese}");
        }
    }
}
