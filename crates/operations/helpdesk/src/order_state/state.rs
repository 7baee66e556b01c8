//! The state of an order, from which the console and `overdue order show` take all that they report.

use std::collections::BTreeMap;

use order::{Money, OrderId};
use shop_types::GatewayName;
use support::boxed;
use time::OffsetDateTime;

use super::current_order::{CurrentOrder, Standing};
use super::facts::{OrderFacts, OrderTrade, ShopReading};
use super::payment::{Fate, OrderPayment};
use super::situation::{Delay, Phase, Situation};
use super::step::Step;
use super::story::{StoryLine, story};
use crate::attention::AttentionItem;
use crate::error::HelpdeskError;
use crate::helpdesk::Helpdesk;

/// Everything that support needs to know about an order.
pub struct OrderState {
    /// The order itself.
    pub order: CurrentOrder,
    /// Subject of the headline.
    pub situation: Situation,
    /// Received payments, the oldest first.
    pub payments: Vec<OrderPayment>,
    /// Trades for which no payment is known.
    pub other_trades: Vec<OrderTrade>,
    /// The one thing to do.
    pub step: Step,
    /// Problems whose advice replaces the text of the step.
    pub attention: Vec<AttentionItem>,
    /// ID of a parked message of the order that waits for an operator.
    pub parked_id: Option<i64>,
    /// Technical reason why the order has not been settled, in English.
    pub obstacle: Option<String>,
    /// Actions that can succeed.
    pub controls: Controls,
    /// Business events, the oldest first.
    pub story: Vec<StoryLine>,
    /// Set if the shop could not be read.
    pub stale: Option<StaleData>,
    /// True if the shop's tables or service have the order.
    pub is_remote: bool,
    /// True if the deployment only watches.
    pub is_dry_run: bool,
}

/// Actions on an order that can succeed now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Controls {
    /// The order can be closed at once.
    pub can_close: bool,
    /// The deadline can be extended.
    pub can_extend: bool,
    /// A check may find a payment, or close the order.
    pub can_check: bool,
}

/// Failure to read the shop, after which the state rests on Overdue's own records.
#[derive(Debug, Clone)]
pub struct StaleData {
    /// Error of the read, in English.
    pub error: String,
    /// Time of the last change that Overdue has recorded.
    pub as_of: Option<OffsetDateTime>,
}

impl Helpdesk {
    /// Returns the state of the order with this ID, also if there is none. Reads a remote order at the shop.
    #[boxed]
    pub async fn order_state(&self, id: &OrderId) -> Result<OrderState, HelpdeskError> {
        let facts = OrderFacts::load(self, id).await?;
        let mut state = OrderState::of(&facts);

        // A problem that the shop has just solved stays listed until a worker has read the order.
        let is_solved = matches!(state.situation.fate(), Some(Fate::Paid | Fate::Deciding));
        if !is_solved {
            state.attention = self.problems(id, &facts).await?;
        }
        if state.order.standing == Standing::Paid {
            state.attention.retain(|item| item.record().is_some());
        }
        if !state.attention.is_empty() {
            state.step = Step::Decide;
        }
        Ok(state)
    }

    /// Returns the problems of an order. The entry of a joint payment may be stored under another of its orders.
    async fn problems(&self, id: &OrderId, facts: &OrderFacts) -> Result<Vec<AttentionItem>, HelpdeskError> {
        let mut items = self.attention_of(id.as_str()).await?;

        for entry in &facts.entries {
            if entry.is_open && entry.order_id != id.as_str() {
                items.extend(self.open_entry(&entry.refund_no).await?);
            }
        }
        Ok(items)
    }
}

impl OrderState {
    pub(super) fn of(facts: &OrderFacts) -> Self {
        let order = CurrentOrder::of(facts);
        let payments: Vec<_> = facts
            .payments
            .iter()
            .map(|row| OrderPayment::of(row, &order, facts))
            .collect();
        let situation = Situation::of(facts, &order, &payments);

        let is_paid = |trade: &OrderTrade| {
            let gateway = GatewayName(&trade.gateway).current();
            payments
                .iter()
                .any(|paid| paid.trade_no == trade.trade_no && paid.gateway == gateway)
        };

        Self {
            other_trades: facts.trades.iter().filter(|trade| !is_paid(trade)).cloned().collect(),
            step: Step::of(facts, &order, &situation),
            attention: Vec::new(),
            parked_id: facts.obstacles.parked.as_ref().map(|message| message.id),
            obstacle: obstacle(facts, &order),
            controls: controls(facts, &order, &situation),
            story: story(facts, &order),
            stale: stale_data(facts),
            is_remote: facts.context.is_remote,
            is_dry_run: facts.context.is_dry_run,
            order,
            situation,
            payments,
        }
    }

    /// Returns true if neither an order nor money is known under the ID.
    #[must_use]
    pub fn is_unknown(&self) -> bool {
        matches!(
            self.situation,
            Situation::Order(Phase::NotFound | Phase::ShopUnavailable)
        )
    }

    /// Returns true unless the headline already states the only problem.
    #[must_use]
    pub fn needs_summaries(&self) -> bool {
        self.attention.len() > 1 || !matches!(self.situation.fate(), Some(Fate::NotRecorded | Fate::WrongAmount))
    }

    /// Returns the money that is known to have gone back to the customer, per currency.
    #[must_use]
    pub fn refunded(&self) -> Vec<Money> {
        let mut sums = BTreeMap::<String, i64>::new();
        for amount in self.payments.iter().filter_map(|payment| payment.refunded.clone()) {
            let sum = sums.entry(amount.currency).or_default();
            *sum = sum.saturating_add(amount.minor);
        }

        sums.into_iter()
            .map(|(currency, minor)| Money { minor, currency })
            .collect()
    }
}

fn obstacle(facts: &OrderFacts, order: &CurrentOrder) -> Option<String> {
    let obstacles = &facts.obstacles;
    let parked = obstacles.parked.as_ref().map(|message| &message.detail);

    let passing = [
        &obstacles.gateway_fault,
        &obstacles.hook_problem,
        &obstacles.last_attempt,
    ];
    let passing = passing
        .into_iter()
        .flatten()
        .next()
        .filter(|_| is_closing(facts, order));

    parked.or(facts.context.dry_run_problem.as_ref()).or(passing).cloned()
}

fn controls(facts: &OrderFacts, order: &CurrentOrder, situation: &Situation) -> Controls {
    let context = &facts.context;
    let has_money = match situation {
        Situation::Payment(payment) => payment.fate.keeps_order_open(),
        Situation::Order(phase) => !matches!(phase, Phase::Waiting | Phase::PaymentBegun),
        Situation::Overdue(_) => false,
    };
    let is_shop_row = context.has_shop_file && matches!(facts.shop, ShopReading::Found(_) | ShopReading::ReusedId(_));
    let is_changeable = order.is_pending() && !has_money && (!context.is_remote || is_shop_row) && !context.is_dry_run;
    let can_move_deadline = is_changeable && context.is_deadline_writable && !order.is_overdue;

    let is_readable = !matches!(facts.shop, ShopReading::Failed(_)) && order.exists();
    // An order without a trade may be paid at the default gateway.
    let is_payable = facts.trades.iter().any(|trade| trade.is_open)
        || (facts.trades.is_empty() && context.has_gateways && order.is_pending());
    let may_close = is_closing(facts, order);
    let has_entry = facts.entries.iter().any(|entry| entry.is_open);

    Controls {
        can_close: can_move_deadline || (is_changeable && !context.is_remote && facts.obstacles.is_held),
        can_extend: can_move_deadline && order.deadline.is_some(),
        can_check: is_readable && !has_entry && order.standing != Standing::Paid && (is_payable || may_close),
    }
}

/// Returns true if workers are trying to close the order.
fn is_closing(facts: &OrderFacts, order: &CurrentOrder) -> bool {
    order.is_overdue && !matches!(Delay::of(facts), Delay::DryRun | Delay::Held | Delay::Paused)
}

fn stale_data(facts: &OrderFacts) -> Option<StaleData> {
    let ShopReading::Failed(error) = &facts.shop else {
        return None;
    };

    let logged_at = facts.log.last().map(|row| row.at);
    let times = facts
        .stored
        .iter()
        .flat_map(|row| [row.created_at, row.paid_at, row.read_at, logged_at]);
    Some(StaleData {
        error: error.clone(),
        as_of: times.flatten().max(),
    })
}
