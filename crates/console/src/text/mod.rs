//! Texts of the pages in English and Chinese. `flow.rs` and `charts.rs` have those of the diagrams, `advice.rs` those
//! on parked messages and the audit's rules, `watch.rs` those of the dry run report, and `texts.rs` all others.

mod advice;
#[macro_use]
mod texts;
pub(crate) mod charts;
pub(crate) mod flow;
pub(crate) mod watch;

pub(crate) use self::advice::{advice, check_rule, payment_advice};
pub(crate) use self::texts::{EN, Texts, ZH};

/// Language of the pages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Language {
    English,
    Chinese,
}

impl Language {
    pub(crate) const ALL: [Self; 2] = [Self::English, Self::Chinese];

    /// Returns the tag for the attribute `lang` of HTML.
    pub(crate) fn tag(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::Chinese => "zh-Hans",
        }
    }

    /// Returns the code that links and the cookie contain.
    pub(crate) fn code(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::Chinese => "zh",
        }
    }

    /// Returns the name of the language in that language.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::English => "English",
            Self::Chinese => "中文",
        }
    }

    pub(crate) fn texts(self) -> &'static Texts {
        match self {
            Self::English => &EN,
            Self::Chinese => &ZH,
        }
    }

    pub(crate) fn chart_texts(self) -> &'static charts::Texts {
        match self {
            Self::English => &charts::EN,
            Self::Chinese => &charts::ZH,
        }
    }

    pub(crate) fn flow_texts(self) -> &'static flow::Texts {
        match self {
            Self::English => &flow::EN,
            Self::Chinese => &flow::ZH,
        }
    }

    pub(crate) fn watch_texts(self) -> &'static watch::Texts {
        match self {
            Self::English => &watch::EN,
            Self::Chinese => &watch::ZH,
        }
    }

    pub(crate) fn parse(code: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|language| language.code() == code)
    }

    /// Returns the language that a browser prefers, according to its header `Accept-Language`
    /// (<https://www.rfc-editor.org/rfc/rfc9110#section-12.5.4>). English is the default.
    pub(crate) fn preferred(accept: &str) -> Self {
        let mut languages: Vec<(f64, Self)> = accept.split(',').filter_map(parse_language_range).collect();
        // The sort is stable, so the first of two equal weights wins.
        languages.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        languages.first().map_or(Self::English, |(_, language)| *language)
    }
}

/// Parses one entry of `Accept-Language`, such as `zh-CN;q=0.9`, into weight and language. Returns `None` if the
/// console lacks the language, or if the weight is invalid or 0, which means "not acceptable".
fn parse_language_range(range: &str) -> Option<(f64, Language)> {
    let (tag, parameters) = range.split_once(';').unwrap_or((range, ""));
    let weight = match parameters.trim().strip_prefix("q=") {
        Some(weight) => weight.trim().parse().ok()?,
        None => 1.0,
    };

    let primary = tag.trim().split('-').next()?.to_ascii_lowercase();
    let language = Language::parse(&primary)?;
    (weight > 0.0).then_some((weight, language))
}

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
    fn the_language_follows_the_browsers_preferences() {
        for (accept, language) in [
            ("", Language::English),
            ("zh-CN,zh;q=0.9,en;q=0.8", Language::Chinese),
            ("en-GB, zh;q=0.5", Language::English),
            ("fr, zh-Hant;q=0.3", Language::Chinese),
            ("zh;q=0, en", Language::English),
            ("de;q=1, en;q=0.1, zh;q=0.2", Language::Chinese),
        ] {
            assert_eq!(Language::preferred(accept), language, "{accept}");
        }
    }

    #[test]
    fn values_replace_placeholders_in_order() {
        assert_eq!(fill("{} of {} done", &[&3, &"7"]), "3 of 7 done");
        assert_eq!(fill("nothing", &[&3]), "nothing");
    }

    #[test]
    fn translations_are_complete_and_have_the_same_placeholders() {
        assert_translated(EN.all(), ZH.all());
        assert_translated(charts::EN.all(), charts::ZH.all());
        assert_translated(flow::EN.all(), flow::ZH.all());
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
