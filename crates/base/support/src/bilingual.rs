//! Texts that are written before their reader's language is known.

use std::borrow::Cow;
use std::fmt::{self, Arguments};
use std::ops::Add;

use serde::{Deserialize, Serialize};

use crate::language::Language;

/// Returns a [`Bilingual`] from an English and a Chinese format string, which capture variables by name.
#[macro_export]
macro_rules! both {
    ($english:literal, $chinese:literal $(,)?) => {{
        let text = $crate::bilingual::Bilingual::format(format_args!($english), format_args!($chinese));
        text
    }};
}

/// Formats the string of a [`Language`], with the arguments of [`both!`].
#[macro_export]
macro_rules! localized {
    ($language:expr, $english:literal, $chinese:literal $(,)?) => {
        $crate::both!($english, $chinese).get($language).to_owned()
    };
}

/// Text in all languages. It is displayed in English, and `+` appends another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bilingual(Cow<'static, str>, Cow<'static, str>);

impl Bilingual {
    /// Returns a constant text.
    #[must_use]
    pub const fn new(english: &'static str, chinese: &'static str) -> Self {
        Self(Cow::Borrowed(english), Cow::Borrowed(chinese))
    }

    /// Returns a formatted text, for [`both!`].
    #[must_use]
    pub fn format(english: Arguments<'_>, chinese: Arguments<'_>) -> Self {
        let format = |text: Arguments<'_>| text.as_str().map_or_else(|| text.to_string().into(), Cow::Borrowed);

        Self(format(english), format(chinese))
    }

    /// Returns a text that has no translation, such as the error of a server.
    #[must_use]
    pub fn untranslated(text: impl fmt::Display) -> Self {
        both!("{text}", "{text}")
    }

    /// Joins clauses with semicolons, and returns `None` if there are none.
    #[must_use]
    pub fn clauses(clauses: impl IntoIterator<Item = Self>) -> Option<Self> {
        clauses.into_iter().reduce(|all, next| all + both!("; ", "；") + next)
    }

    /// Returns the text in a language.
    #[must_use]
    pub fn get(&self, language: Language) -> &str {
        match language {
            Language::English => &self.0,
            Language::Chinese => &self.1,
        }
    }

    /// Returns the English text, which logs, records and formats for programs have.
    #[must_use]
    pub fn english(&self) -> &str {
        &self.0
    }
}

impl Add for Bilingual {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self(self.0 + other.0, self.1 + other.1)
    }
}

impl fmt::Display for Bilingual {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.english())
    }
}
