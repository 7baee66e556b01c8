//! Banner with the result or the progress of an action.

use helpdesk::{Action, ActionDescription, ActionResult, ActionState, Locale};
use store::money::Refunds;
use store::monitoring::{ActionRow, OperatorActions};

use crate::console::Console;
use crate::format::plain;
use crate::page_request::PageRequest;

/// `Notice` reports an action that has just ended, or is still running.
pub(crate) struct Notice {
    /// CSS class for the colour: `good`, `bad` or `plain`.
    pub(crate) tone: &'static str,
    /// State of the action as a word in the user's language.
    pub(crate) state: &'static str,
    pub(crate) text: String,
    pub(crate) warnings: Vec<String>,
    /// English text for engineers.
    pub(crate) detail: Option<String>,
    /// Number of handled items, and the total.
    pub(crate) progress: Option<(i64, i64)>,
    /// ID of the action, if it can be undone.
    pub(crate) undo: Option<i64>,
}

impl Notice {
    /// Returns the notice for the action whose ID is in the query parameter `done`. The redirect after an action sets
    /// that parameter (`actions/mod.rs`).
    pub(crate) async fn load(console: &Console, request: &PageRequest, locale: &Locale) -> Option<Self> {
        let id: i64 = request.query.optional("done")?.parse().ok()?;
        let mut row = OperatorActions::new(console.client()).get(id).await.ok()??;

        label_orders(console, std::slice::from_mut(&mut row)).await;
        Some(Self::of(&row, request, locale))
    }

    pub(crate) fn of(row: &ActionRow, request: &PageRequest, locale: &Locale) -> Self {
        let description = ActionDescription::of(row, locale);
        let can_be_undone = Action::of(row) == Some(Action::ParkedDrop) && !row.is_under_way() && row.handled > 0;
        // A green banner would suggest that the check has ended the entry.
        let is_still_open = [ActionResult::EntryUnchanged, ActionResult::EntryRevised]
            .iter()
            .any(|result| row.result == Some(result.to_json()));

        Self {
            tone: if is_still_open {
                "plain"
            } else {
                action_tone(description.state)
            },
            state: description.state.label(locale.language),
            text: plain(&description.summary()),
            warnings: description.warnings.iter().map(|warning| plain(warning)).collect(),
            detail: description.detail,
            progress: row.action.total.map(|total| (row.handled.min(total), total)),
            undo: (can_be_undone && request.may_act()).then_some(row.id),
        }
    }
}

/// Replaces the subjects of actions on orders with the numbers under which support knows these orders.
pub(crate) async fn label_orders(console: &Console, rows: &mut [ActionRow]) {
    let mut orders = Vec::new();
    for row in rows {
        orders.extend(order_id(console, row).await.map(|id| (id, row)));
    }

    let ids: Vec<&str> = orders.iter().map(|(id, _)| id.as_str()).collect();
    let numbers = console.context.helpdesk.numbers(&ids).await;
    for (id, row) in orders {
        row.action.subject = numbers.get(&id).cloned().unwrap_or(id);
    }
}

/// Returns the order of an action. The stored subject is an ID, or the number of an entry.
async fn order_id(console: &Console, row: &ActionRow) -> Option<String> {
    use Action::{
        OrderClose, OrderExtend, OrderLook, PaymentAccept, PaymentCheck, PaymentReturn, RefundResolve, RefundRetry,
    };

    let subject = &row.action.subject;
    match Action::of(row)? {
        OrderClose | OrderExtend | OrderLook => Some(subject.clone()),
        PaymentAccept | PaymentCheck | PaymentReturn | RefundResolve | RefundRetry => {
            Some(Refunds::new(console.client()).get(subject).await.ok()??.order_id)
        }
        _ => None,
    }
}

/// Returns the CSS class for the state of an action.
pub(crate) fn action_tone(state: ActionState) -> &'static str {
    match state {
        ActionState::Done => "good",
        ActionState::Running => "plain",
        ActionState::Failed | ActionState::Refused | ActionState::Unknown => "bad",
    }
}
