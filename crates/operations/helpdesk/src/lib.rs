//! Answers the questions of a shop's support staff, for the console and the commands alike. A [`Helpdesk`] only reads,
//! and returns typed facts. A [`Locale`] turns them into sentences in the reader's language and time zone. Each
//! file ends with the [`texts!`] that it needs.
//!
//! Sentences derive from stored codes, never from stored text, so that each reader gets their own language.

mod attention;
mod error;
mod helpdesk;
mod locale;
mod numbers;
mod operator_action;
mod order_state;
mod park_reason;
mod parked_advice;
pub mod payment_csv;
mod search;
mod translation;

pub use self::attention::{
    AttentionAction, AttentionCount, AttentionCursor, AttentionItem, AttentionKind, AttentionPage, AttentionSubject,
    OpenProblems, cause_name, refund_cause, refund_error,
};
pub use self::error::HelpdeskError;
pub use self::helpdesk::{Helpdesk, ShopAccess};
pub use self::locale::Locale;
pub use self::operator_action::{Action, ActionDescription, ActionError, ActionResult, ActionState, TradeWarning};
pub use self::order_state::{
    Controls, CurrentOrder, Delay, Event, Fate, ON_REQUEST, OrderPayment, OrderState, OrderTrade, Phase, Remark,
    Situation, StaleData, Standing, Step, StoryLine,
};
pub use self::park_reason::park_reason_name;
pub use self::parked_advice::ParkedAdvice;
pub use self::search::{
    BadSearchText, MatchedField, OrphanPayment, OrphanState, SearchGap, SearchHit, SearchResult, SearchText,
    describe_orphan,
};
pub use self::translation::is_translated;
pub use support::language::Language;
