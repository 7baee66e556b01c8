//! Loads the rows for the technical details of an order.

use helpdesk::{ON_REQUEST, OrderState, Step};
use order::OrderId;
use outbox::{Timer, TimerFilter};
use shop::{OrderError, OrderView, TimelineEntry};
use store::money::{RefundRecord, Refunds};
use store::monitoring::{ActionRow, OperatorActions, OrderStepRow};
use store::parked::{ParkedEntry, ParkedTable};

use crate::console::Console;

/// All rows that the database has about an order.
#[derive(Default)]
pub(super) struct OrderRecords {
    pub(super) order: Option<OrderView>,
    /// True if Overdue will settle the order at its deadline. Its row may be pending without that, as in a dry run.
    pub(super) awaits_deadline: bool,
    pub(super) is_dry_run: bool,
    pub(super) timeline: Vec<TimelineEntry>,
    pub(super) timers: Vec<Timer>,
    /// The trail: steps that relay, worker and webhooks have recorded for the order, such as a query to its gateway.
    pub(super) steps: Vec<OrderStepRow>,
    pub(super) actions: Vec<ActionRow>,
    pub(super) parked: Vec<ParkedEntry>,
    pub(super) refunds: Vec<RefundRecord>,
    /// Number of the order's timeouts that wait in the outbox.
    pub(super) outbox_timeouts: i64,
    /// Number of the order's events that wait in the outbox.
    pub(super) outbox_events: i64,
}

/// Maximum number of trail steps that are loaded.
const STEPS_MAX: i64 = 500;

/// Maximum number of timers, parked messages and operators' actions that are loaded, each.
const ROWS_MAX: i64 = 50;

pub(super) async fn load(console: &Console, order: &OrderId, state: &OrderState) -> anyhow::Result<OrderRecords> {
    let id = order.as_str();
    let client = &console.context.client;
    let mut connection = console.context.pool.get().await?;

    let view = match shop::show(&mut connection, order).await {
        Ok(view) => Some(view),
        Err(OrderError::Unknown(_)) => None,
        Err(error) => return Err(error.into()),
    };

    // Payments, refunds and history are queried in the sequence in which a late payment moves through them. Otherwise
    // the history could show a refund in progress for which the page has no next step.
    let refunds = Refunds::new(client.clone()).of_order(id).await?;
    let mut timeline = match shop::timeline(&mut connection, order).await {
        Ok(entries) => entries,
        Err(OrderError::Unknown(_)) => Vec::new(),
        Err(error) => return Err(error.into()),
    };

    // Older rows attribute every new deadline of a copy to a database user.
    for entry in &mut timeline {
        if state.is_remote
            && entry.what == "deadline moved"
            && !["shop", ON_REQUEST, "resume"].contains(&entry.actor.as_str())
        {
            entry.detail.clear();
            entry.actor.clear();
        }
        if entry.actor == ON_REQUEST {
            entry.actor.clear();
        }
    }

    let filter = TimerFilter {
        subject: Some(id.to_owned()),
        ..TimerFilter::default()
    };
    let timers = outbox::timers(&mut connection, &filter, ROWS_MAX as usize).await?;
    drop(connection);

    let steps = store::monitoring::order_steps(client, id, STEPS_MAX).await?;
    let actions = OperatorActions::new(client.clone()).about(id, ROWS_MAX).await?;
    let parked = ParkedTable::new(client.clone()).of_order(id, ROWS_MAX).await?;
    let in_outbox = crate::queries::waiting_in_outbox(client, id).await?;

    Ok(OrderRecords {
        order: view,
        awaits_deadline: state.step == Step::AwaitDeadline,
        is_dry_run: state.is_dry_run,
        timeline,
        timers,
        steps,
        actions,
        parked,
        refunds,
        outbox_timeouts: in_outbox.timeouts,
        outbox_events: in_outbox.events,
    })
}
