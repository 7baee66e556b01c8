//! The languages of texts for operators.

/// Language of a reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Language {
    /// English.
    English,
    /// Simplified Chinese.
    Chinese,
}

impl Language {
    /// All languages.
    pub const ALL: [Self; 2] = [Self::English, Self::Chinese];

    /// Joins whole sentences into a paragraph.
    #[must_use]
    pub fn join_sentences(self, sentences: &[String]) -> String {
        match self {
            Self::English => sentences.join(" "),
            Self::Chinese => sentences.concat(),
        }
    }

    /// Returns the tag for the attribute `lang` of HTML.
    #[must_use]
    pub fn tag(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::Chinese => "zh-Hans",
        }
    }

    /// Returns the code that links and the cookie contain.
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::Chinese => "zh",
        }
    }

    /// Returns the name of the language in that language.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::English => "English",
            Self::Chinese => "中文",
        }
    }

    /// Returns the language with this [`Self::code`].
    #[must_use]
    pub fn parse(code: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|language| language.code() == code)
    }

    /// Returns the language of the locale, given a function that reads environment variables. A locale whose encoding
    /// is not UTF-8, such as `zh_CN.GBK`, gets English, because its terminal would garble Chinese output.
    #[must_use]
    pub fn of_locale(variable: impl Fn(&str) -> Option<String>) -> Self {
        let mut values = ["LC_ALL", "LC_MESSAGES", "LANG"].into_iter().filter_map(variable);
        let locale = values
            .find(|value| !value.is_empty())
            .unwrap_or_default()
            .to_lowercase();
        let (name, encoding) = locale.split_once('.').unwrap_or((&locale, "utf8"));

        if name.split(['_', '-']).next() == Some("zh") && encoding.starts_with("utf") {
            Self::Chinese
        } else {
            Self::English
        }
    }

    /// Returns the language that a browser prefers, according to its header `Accept-Language`
    /// (<https://www.rfc-editor.org/rfc/rfc9110#section-12.5.4>). English is the default.
    #[must_use]
    pub fn preferred(accept: &str) -> Self {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_locale_variable_with_a_value_decides() {
        for (all, lang, language) in [
            ("", "zh_CN.UTF-8", Language::Chinese),
            ("zh_TW.utf8", "en_US.UTF-8", Language::Chinese),
            ("", "zh_CN", Language::Chinese),
            ("C", "zh_CN.UTF-8", Language::English),
            ("", "zh_CN.GBK", Language::English),
            ("", "", Language::English),
        ] {
            let variable = |name: &str| Some(if name == "LANG" { lang } else { all }.to_owned());
            assert_eq!(Language::of_locale(variable), language, "{all}, {lang}");
        }
    }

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
}
