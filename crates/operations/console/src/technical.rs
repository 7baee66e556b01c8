//! HTML for text that is not translated: commands, and the messages of servers. Each function escapes its argument, so
//! templates may insert the result unescaped.

use std::fmt::Display;

use crate::format::plain;
use crate::layout::Layout;
use crate::text::Language;

impl Layout {
    /// Returns English text for engineers, folded away.
    pub(crate) fn technical(&self, text: impl Display) -> String {
        let label = self.texts.technical_detail();
        let text = escape(&text.to_string());

        format!("<details><summary>{label}</summary><pre class=\"technical\" lang=\"en\">{text}</pre></details>")
    }

    /// Returns English text that only an English page shows unfolded.
    pub(crate) fn untranslated(&self, text: &str) -> String {
        match self.language() {
            Language::English => format!("<span class=\"detail\">{}</span>", with_code(text)),
            Language::Chinese => self.technical(text),
        }
    }

    /// Returns a list of English statements. A Chinese page shows their number, and folds them away.
    pub(crate) fn statements(&self, statements: &[String]) -> String {
        match self.language() {
            Language::English => {
                let items: Vec<_> = statements
                    .iter()
                    .map(|text| format!("<li>{}</li>", with_code(text)))
                    .collect();
                format!("<ul>{}</ul>", items.concat())
            }
            Language::Chinese => format!(
                "<p>{}</p>{}",
                self.texts.statement_count(statements.len()),
                self.technical(statements.join("\n"))
            ),
        }
    }

    /// Returns the banner for data that a page could not load.
    pub(crate) fn cannot_load(&self, error: impl Display) -> String {
        let (text, detail) = (self.texts.load_failed(), self.technical(error));
        format!("<div class=\"banner bad\" role=\"alert\">{text}{detail}</div>")
    }

    /// Returns a sentence in which the parts between backticks are set as code.
    pub(crate) fn prose(&self, text: &str) -> String {
        with_code(text)
    }
}

fn with_code(text: &str) -> String {
    let mut html = String::new();
    let mut rest = text;

    while let Some((before, opened)) = rest.split_once('`')
        && let Some((code, after)) = opened.split_once('`')
    {
        html += &format!("{}<code>{}</code>", escape(before), escape(code));
        rest = after;
    }
    html + &escape(rest)
}

fn escape(text: &str) -> String {
    let Ok(escaped) = askama::filters::escape(plain(text), askama::filters::Html);
    escaped.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backticks_become_code_and_markup_stays_text() {
        assert_eq!(with_code("<b> `a<` `&"), "&#60;b&#62; <code>a&#60;</code> `&#38;");
    }
}
