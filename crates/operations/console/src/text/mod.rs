//! Texts of the pages in English and Chinese, as [`helpdesk::texts!`]. `texts.rs` has the labels that pages share, and
//! each other file those of its page or topic.

pub(crate) mod attention;
pub(crate) mod audit;
pub(crate) mod books;
pub(crate) mod charts;
pub(crate) mod findings;
pub(crate) mod flow;
pub(crate) mod home;
pub(crate) mod names;
pub(crate) mod order;
pub(crate) mod pause;
pub(crate) mod problems;
pub(crate) mod search;
mod texts;
pub(crate) mod watch;

pub(crate) use helpdesk::Language;

pub(crate) use self::texts::Texts;

impl Texts {
    /// Returns the name of an order's status, as the database writes it, in the user's language.
    pub(crate) fn order_status(self, status: &str) -> &str {
        match status {
            "pending" => self.pending(),
            "paid" => self.paid(),
            "cancelled" => self.cancelled(),
            "unclassified" => self.unclassified(),
            "closed" => self.order_closed(),
            other => other,
        }
    }
}
