//! Description of a recorded action in the language of its reader.

use serde::Deserialize;
use store::monitoring::ActionRow;

use super::action::Action;
use super::result::ActionResult;
use crate::Language;
use crate::locale::Locale;
use crate::park_reason::park_reason_name;
use crate::texts;

/// Recorded action, in the language and time zone of a reader. The strings may contain untrusted text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActionDescription {
    /// Name of the action, such as "Close order".
    pub name: &'static str,
    /// Order, refund or other object of the action. It is empty if the action has no single one.
    pub subject: String,
    /// Progress of the action.
    pub state: ActionState,
    /// Result, or the reason for the failure. It is empty if there is none in the reader's language.
    pub result: String,
    /// English text for engineers, if it has more than the result.
    pub detail: Option<String>,
    /// Warnings about the trades of an extended or closed order.
    pub warnings: Vec<String>,
    language: Language,
}

/// Progress of a recorded action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActionState {
    /// The action is running.
    Running,
    /// The action was completed.
    Done,
    /// The action failed, at least in part.
    Failed,
    /// The user was not allowed to start the action.
    Refused,
    /// No end was recorded, so the action may have taken effect or not.
    Unknown,
}

impl ActionDescription {
    /// Describes a row of `operator_actions`.
    #[must_use]
    pub fn of(row: &ActionRow, locale: &Locale) -> Self {
        let language = locale.language;
        let texts = Texts::of(language);
        let action = Action::of(row);
        let state = ActionState::of(row);

        let (result, detail) = match stored_result(row) {
            _ if state == ActionState::Running => (String::new(), None),
            Some(ActionResult::Failed(error)) => {
                let detail = row.after.as_deref().and_then(|after| error.detail(after));
                (error.text(language), detail)
            }
            Some(ActionResult::OrderChanged { status, .. })
                if action == Some(Action::OrderClose) && status == "pending" =>
            {
                let text = texts.close_requested();
                (text.to_owned(), None)
            }
            Some(result) => (result.text(locale), None),
            None if language == Language::English => (row.after.clone().unwrap_or_default(), None),
            None => (String::new(), row.after.clone()),
        };

        let warnings = match stored_result(row) {
            Some(ActionResult::OrderChanged { warnings, .. }) => warnings,
            _ => Vec::new(),
        };

        Self {
            name: action.map_or(texts.unknown_action(), |action| action.label(language)),
            subject: subject(action, &row.action.subject, language).to_owned(),
            state,
            result,
            detail,
            warnings: warnings.iter().map(|warning| warning.text(locale)).collect(),
            language,
        }
    }

    /// Returns name, subject and result in one line.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut summary = self.name.to_owned();

        for (separator, part) in [(" · ", &self.subject), (Texts::of(self.language).colon(), &self.result)] {
            if !part.is_empty() {
                summary += separator;
                summary += part;
            }
        }
        summary
    }
}

impl ActionState {
    /// Returns the state of a row of `operator_actions`.
    #[must_use]
    pub fn of(row: &ActionRow) -> Self {
        match row.state.as_str() {
            "done" => Self::Done,
            "refused" => Self::Refused,
            // An abandoned action is eventually stored as failed, but keeps the result with which it began.
            "failed" if stored_result(row) != Some(ActionResult::Unknown) => Self::Failed,
            _ if row.is_under_way() => Self::Running,
            _ => Self::Unknown,
        }
    }

    /// Returns the state as a word.
    #[must_use]
    pub fn label(self, language: Language) -> &'static str {
        Texts::of(language).state(self)
    }
}

/// Returns `None` if another version has written the row, without a result or with one that this version lacks.
fn stored_result(row: &ActionRow) -> Option<ActionResult> {
    ActionResult::deserialize(row.result.as_ref()?).ok()
}

fn subject(action: Option<Action>, stored: &str, language: Language) -> &str {
    match action {
        _ if stored == "-" => "",
        Some(Action::DoctorRun | Action::AuditRun) => "",
        // Message IDs and reasons have no spaces. Other selections are phrases, and the result has their size.
        Some(Action::ParkedRequeue | Action::ParkedDrop | Action::ParkedRestore) => match language {
            _ if !stored.contains(' ') => park_reason_name(stored, language),
            Language::English => stored,
            Language::Chinese => "",
        },
        _ => stored,
    }
}

texts! {
    close_requested: "requested; the order closes unless it is paid", "已申请关单，订单未支付则会关闭";
    unknown_action: "Unknown action", "未知操作";
    colon: ": ", "：";

    state(state: ActionState) -> &'static str {
        ActionState::Running => "running", "进行中";
        ActionState::Done => "done", "已完成";
        ActionState::Failed => "failed", "失败";
        ActionState::Refused => "refused", "已拒绝";
        ActionState::Unknown => "result unknown", "结果未知";
    }
}
