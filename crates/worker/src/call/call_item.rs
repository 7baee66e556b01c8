use std::fmt::{Debug, Display};
use std::hash::Hash;

use order::{OrderId, TimerId};
use store::{CloseRequest, FireRequest, Payment, TimerCommand};

/// `CallItem` is an argument of a call about many orders or timers. It belongs to one of them.
pub(crate) trait CallItem {
    type Id: Clone + Eq + Hash + Debug + Display + Send + Sync + 'static;

    fn id(&self) -> &Self::Id;

    /// Explains to an operator why the item was refused. `detail` comes from the order store.
    fn refusal(&self, detail: &str) -> String {
        detail.to_owned()
    }
}

impl CallItem for OrderId {
    type Id = Self;

    fn id(&self) -> &Self {
        self
    }
}

impl CallItem for CloseRequest {
    type Id = OrderId;

    fn id(&self) -> &OrderId {
        &self.id
    }
}

impl CallItem for Payment {
    type Id = OrderId;

    fn id(&self) -> &OrderId {
        &self.id
    }

    /// Names the transaction, because the operator must find the money.
    fn refusal(&self, detail: &str) -> String {
        format!("paid at the gateway as {}, but: {detail}", self.receipt.transaction_id)
    }
}

impl CallItem for TimerId {
    type Id = Self;

    fn id(&self) -> &Self {
        self
    }
}

impl CallItem for FireRequest {
    type Id = TimerId;

    fn id(&self) -> &TimerId {
        &self.id
    }
}

impl CallItem for TimerCommand {
    type Id = TimerId;

    fn id(&self) -> &TimerId {
        &self.id
    }
}
