//! Loads everything that the page of one order shows.

use order::OrderId;
use outbox::{Timer, TimerFilter};
use shop::{OrderError, OrderView, TimelineEntry};
use store::{ActionRow, OperatorActions, OrderStepRow, ParkedEntry, ParkedTable, RefundRecord, Refunds};

use crate::console::Console;

/// All rows that the database has about an order.
#[derive(Default)]
pub(super) struct OrderRecords {
    pub(super) order: Option<OrderView>,
    pub(super) timeline: Vec<TimelineEntry>,
    pub(super) timers: Vec<Timer>,
    /// The trail: steps that relay, worker and webhooks have recorded for the order, such as a query to its gateway.
    pub(super) steps: Vec<OrderStepRow>,
    pub(super) actions: Vec<ActionRow>,
    pub(super) parked: Vec<ParkedEntry>,
    pub(super) refunds: Vec<RefundRecord>,
    /// Numbers of the order's timeouts and of its events in the outbox.
    pub(super) in_outbox: (i64, i64),
}

/// Maximum number of trail steps that are loaded.
const STEPS_MAX: i64 = 500;

/// Maximum number of timers, parked messages and operators' actions that are loaded, each.
const ROWS_MAX: i64 = 50;

pub(super) async fn load(console: &Console, id: &str) -> anyhow::Result<OrderRecords> {
    let order = OrderId::new(id)?;
    let client = &console.context.client;
    let mut connection = console.context.pool.get().await?;
    let view = match shop::show(&mut connection, &order).await {
        Ok(view) => Some(view),
        Err(OrderError::Unknown(_)) => None,
        Err(error) => return Err(error.into()),
    };
    // The queries follow the money: an open payment becomes a refund, and a finished refund becomes history. In another
    // order, a page could lack the next step of money that its history shows as under way.
    let refunds = Refunds::new(client.clone()).of_order(id).await?;
    let timeline = match shop::timeline(&mut connection, &order).await {
        Ok(entries) => entries,
        Err(OrderError::Unknown(_)) => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    let filter = TimerFilter {
        subject: Some(id.to_owned()),
        ..TimerFilter::default()
    };
    let timers = outbox::timers(&mut connection, &filter, ROWS_MAX as usize).await?;
    drop(connection);
    Ok(OrderRecords {
        order: view,
        timeline,
        timers,
        steps: store::order_steps(client, id, STEPS_MAX).await?,
        actions: OperatorActions::new(client.clone()).about(id, ROWS_MAX).await?,
        parked: ParkedTable::new(client.clone()).of_order(id, ROWS_MAX).await?,
        refunds,
        in_outbox: store::waiting_in_outbox(client, id).await?,
    })
}
