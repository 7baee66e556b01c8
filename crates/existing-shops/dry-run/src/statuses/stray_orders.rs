//! Notices that new orders have stopped meeting `waiting`, as after an update of the shop that renames a status.
//! An order is *stray* if it neither waits, nor is paid, nor has ended in the ordinary way.

use std::collections::{HashMap, HashSet};

use connector::{Connector, Sample, SampleDetail, SampledOrder};
use database::Client;
use order::OrderId;
use shop_types::ShopStatus;
use store::StoreError;
use store::orders::remote::{KnownOrder, known_orders};
use support::finding::{Code, Finding};
use time::{Duration, OffsetDateTime};

use super::listing::statuses;

/// Length from which a run of stray orders can be a fault.
const RUN_MIN: usize = 10;

/// Number of earlier orders that give the usual share of stray ones. Older orders would understate it, because those
/// with cash on delivery become paid in the end.
const BASELINE_MAX: usize = 100;

/// Probability below which a run is no coincidence.
const CHANCE_MAX: f64 = 1e-6;

/// Time between creation and first wait from which an order is taken for a former draft.
const DRAFT_TIME_MIN: Duration = Duration::seconds(5);

type Known = HashMap<OrderId, KnownOrder>;

/// Run of new orders of which none waits or is paid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StrayOrders {
    /// Length of the run, up to the size of a sample.
    pub count: usize,
    /// Values of their status columns.
    pub statuses: String,
}

impl StrayOrders {
    /// Returns the run with which the shop's table ends, unless the earlier orders explain it.
    pub async fn find(client: &Client, shop: &dyn Connector) -> Result<Option<Self>, StoreError> {
        let sample = shop
            .sample(SampleDetail::Statuses)
            .await
            .map_err(shop_orders::store_error)?;
        let ids: Vec<&OrderId> = sample.orders.iter().map(|order| &order.id).collect();

        Ok(Self::of(&sample, &known_orders(client, &ids).await?))
    }

    pub(super) fn of(sample: &Sample, known: &Known) -> Option<Self> {
        let is_stray = |order: &&&SampledOrder| is_stray(order, known.get(&order.id));

        // A cart without a time is no order yet.
        let orders: Vec<&SampledOrder> = sample
            .orders
            .iter()
            .filter(|order| order.created_at.is_some())
            .collect();
        let (run, earlier) = orders.split_at(orders.iter().take_while(is_stray).count());

        // If orders begin as drafts, the newest ones never wait. Only those since the last checkout count.
        let last_checkout = earlier.iter().filter_map(|order| checkout_time(order, known)).max();
        let is_new = |order: &&SampledOrder| known.contains_key(&order.id) && order.created_at > last_checkout;
        let run: Vec<&SampledOrder> = run.iter().copied().filter(is_new).collect();
        if run.len() < RUN_MIN {
            return None;
        }

        let baseline = &earlier[..earlier.len().min(BASELINE_MAX)];
        let share = baseline.iter().filter(is_stray).count() as f64 / baseline.len().max(1) as f64;
        let is_improbable = share.powf(run.len() as f64) < CHANCE_MAX;

        let usual: HashSet<&Vec<String>> = earlier.iter().map(|order| &order.values).collect();
        let has_new_status = run.iter().filter(|order| !usual.contains(&order.values)).count() >= RUN_MIN;

        (is_improbable || has_new_status).then(|| Self {
            count: run.len(),
            statuses: statuses(sample, &run),
        })
    }

    /// Describes the run and its fix.
    #[must_use]
    pub fn finding(&self) -> Finding {
        let problem = format!("none of the last {} is waiting or paid ({})", self.count, self.statuses);
        let advice = "if the shop has a new status for unpaid orders, add it to `waiting` in the shop file, and \
                      restart Overdue; until then, these orders do not close";
        Finding::new(Code::NewOrdersStray, "new orders of the shop", problem, advice).with_part(&self.statuses)
    }
}

fn is_stray(order: &SampledOrder, known: Option<&KnownOrder>) -> bool {
    let has_waited = known.is_some_and(|known| known.waited_at.is_some());

    match order.status {
        ShopStatus::Pending | ShopStatus::Paid => false,
        // A `cancelled` that is too wide matches new orders from the start.
        ShopStatus::Cancelled | ShopStatus::Closed => !(has_waited || order.may_be_closed),
        ShopStatus::Unclassified => !(has_waited && order.may_be_closed),
    }
}

/// Returns the time at which a former draft began to wait.
fn checkout_time(order: &SampledOrder, known: &Known) -> Option<OffsetDateTime> {
    let waited_at = known.get(&order.id)?.waited_at?;
    (waited_at - order.created_at? >= DRAFT_TIME_MIN).then_some(waited_at)
}
