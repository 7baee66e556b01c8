//! Reads the facts about an order, without changing or locking anything.

use std::slice::from_ref;
use std::time::Duration;

use connector::OrderError;
use database::Client;
use order::{Deadline, OrderId, ParkReason};
use shop_orders::OrderBackend as _;
use shop_types::ShopStatus;
use store::StoreError;
use store::money::group::Groups;
use store::monitoring::{CircuitTarget, OrderStep, Processes};
use store::orders::order_checks::OrderChecks;
use store::orders::remote::{CopiedOrder, HookCalls};
use store::orders::{ItemReply, PostgresStore};
use store::parked::ParkedTable;
use store::pause::Pauses;

use super::rows::{Context, Obstacles, OrderFacts, OrderTrade, ParkedMessage, ShopReading};
use crate::helpdesk::{Helpdesk, ShopAccess};

/// Time limit for the shop, after which Overdue's own records are used.
const SHOP_TIMEOUT: Duration = Duration::from_secs(3);

/// Number of the order's last steps and parked messages that are read.
const ROWS_MAX: i64 = 50;

impl OrderFacts {
    /// Reads the tables in the sequence in which a payment moves through them, so that none is missed. The shop comes
    /// last, because its status replaces that of the copy.
    pub(crate) async fn load(helpdesk: &Helpdesk, id: &OrderId) -> Result<Self, StoreError> {
        let client = &helpdesk.client;
        let key = id.as_str();

        let context = client.query_one(include_str!("context.sql"), &[&key]).await?;
        let mut facts = Self {
            context: <Context as postgres_from_row::FromRow>::try_from_row(&context)?,
            stored: client.query_as(include_str!("order.sql"), &[&key]).await?.pop(),
            log: client.query_as(include_str!("log.sql"), &[&key]).await?,
            trades: client.query_as(include_str!("trades.sql"), &[&key]).await?,
            payments: client.query_as(include_str!("payments.sql"), &[&key]).await?,
            entries: client.query_as(include_str!("entries.sql"), &[&key]).await?,
            group: Groups::new(client.clone()).load(key).await?,
            shop: ShopReading::Local,
            obstacles: Obstacles::default(),
        };

        // The location is not registered before the first worker has started.
        facts.context.is_remote |= !matches!(helpdesk.shop, ShopAccess::None);
        facts.context.has_shop_file |= matches!(helpdesk.shop, ShopAccess::Tables(_));
        if facts.context.is_remote {
            let reading = tokio::time::timeout(SHOP_TIMEOUT, read_shop(&helpdesk.shop, id)).await;
            facts.add_reading(reading.unwrap_or_else(|_| ShopReading::Failed(OrderError::NoResponse.to_string())));
        }
        if let ShopReading::Found(order) | ShopReading::ReusedId(order) = &mut facts.shop {
            // An order that ended during a pause got no time back, so only its copy shows its last deadline.
            if order.status == ShopStatus::Pending {
                Pauses::read(client).await?.apply(order);
            }
        }

        facts.obstacles = obstacles(client, id, &facts).await?;
        Ok(facts)
    }

    /// Stores the shop's response, and adds the trades that Overdue has not copied.
    fn add_reading(&mut self, reading: ShopReading) {
        let ShopReading::Found(order) = reading else {
            self.shop = reading;
            return;
        };
        if self.copy().is_some_and(|copy| !shop_orders::is_copy_of(&copy, &order)) {
            self.shop = ShopReading::ReusedId(order);
            return;
        }

        for attempt in order.attempts.iter().filter(|attempt| attempt.has_gateway()) {
            let shop_types::Trade { gateway, trade_no } = attempt.trade.clone();
            let is_same = |trade: &OrderTrade| trade.gateway == gateway && trade.trade_no == trade_no;

            if !self.trades.iter().any(is_same) {
                self.trades.push(OrderTrade {
                    gateway,
                    trade_no,
                    is_open: true,
                    is_confirmed: attempt.prepay == order::Prepay::Created,
                    attempted_at: attempt.begun_at,
                    ..OrderTrade::default()
                });
            }
        }
        self.shop = ShopReading::Found(order);
    }

    fn copy(&self) -> Option<CopiedOrder> {
        let stored = self.stored.as_ref()?;

        Some(CopiedOrder {
            status: stored.status.parse().ok()?,
            created_at: stored.created_at?,
            deadline: Deadline::at(stored.deadline),
            trade_nos: self.trades.iter().map(|trade| trade.trade_no.clone()).collect(),
        })
    }
}

async fn read_shop(shop: &ShopAccess, id: &OrderId) -> ShopReading {
    let loaded = match shop {
        ShopAccess::None => Err("neither OVERDUE_SHOP_FILE nor OVERDUE_SHOP_URL is set".to_owned()),
        ShopAccess::Service(service) => service.observe(from_ref(id)).await.map_err(|error| error.to_string()),
        ShopAccess::Tables(tables) => tables.load(from_ref(id)).await.map_err(|error| error.to_string()),
    };

    match loaded.map(|(_, mut orders)| orders.remove(id)) {
        Ok(Some(Ok(order))) => ShopReading::Found(Box::new(order)),
        Ok(None | Some(Err(OrderError::NotFound))) => ShopReading::Missing,
        Ok(Some(Err(error))) => ShopReading::Failed(error.to_string()),
        Err(error) => ShopReading::Failed(error),
    }
}

async fn obstacles(client: &Client, id: &OrderId, facts: &OrderFacts) -> Result<Obstacles, StoreError> {
    let processes = Processes::new(client.clone()).all().await?;
    let gateway_fault = processes
        .iter()
        .filter(|process| !process.is_silent())
        .flat_map(|process| &process.heartbeat.circuits)
        .filter(|circuit| circuit.target == CircuitTarget::Gateway && circuit.open_since.is_some())
        .find(|circuit| {
            facts
                .trades
                .iter()
                .any(|trade| trade.is_open && trade.gateway == circuit.name)
        })
        .map(|circuit| format!("{}: {}", circuit.name, circuit.fault.as_deref().unwrap_or_default()));

    // `held` is the stored state of a parked message that waits for an operator.
    let parked = ParkedTable::new(client.clone()).of_order(id.as_str(), ROWS_MAX).await?;
    let parked = parked.into_iter().find(|message| message.state == "held");

    let call = HookCalls::new(client.clone()).last(&[id]).await?.remove(id);
    let is_postponed = call.as_ref().is_some_and(|call| !call.postponed_for.is_zero());
    let running = || OrderError::Unfinished.to_string();

    let steps = store::monitoring::order_steps(client, id.as_str(), ROWS_MAX).await?;
    let attempts = [OrderStep::Blocked, OrderStep::GatewayQueried].map(OrderStep::as_str);
    let last_attempt = steps.iter().rfind(|step| attempts.contains(&step.step.as_str()));

    Ok(Obstacles {
        is_held: is_held(client, id, facts).await?,
        parked: parked.map(|message| ParkedMessage {
            id: message.id,
            is_about_payment: matches!(
                message.reason.parse(),
                Ok(ParkReason::PaymentMismatch | ParkReason::RefundedAtGateway)
            ),
            detail: format!("parked as {}: {}", message.reason, message.detail.unwrap_or_default()),
        }),
        lacks_worker: !processes.iter().any(|process| process.serves("worker")),
        gateway_fault,
        hook_problem: call.and_then(|call| call.error.or_else(|| call.is_held.then(running))),
        is_postponed,
        last_attempt: last_attempt.map(|step| format!("{} ({}, {})", step.detail, step.actor, Deadline::at(step.at))),
    })
}

/// Returns true if the order is from before the start, so that Overdue does not settle it.
async fn is_held(client: &Client, id: &OrderId, facts: &OrderFacts) -> Result<bool, StoreError> {
    match (&facts.stored, &facts.shop) {
        _ if facts.context.is_dry_run => Ok(false),
        (None, ShopReading::Found(order)) => {
            let limits = OrderChecks::new(client.clone()).old_limits(id).await?;
            Ok(limits.is_some_and(|limits| limits.is_old(order.status, order.stated_deadline)))
        }
        (Some(stored), _) if stored.deadline <= facts.context.now => {
            // The load fails while the clocks differ, which must not hide the order.
            let loaded = PostgresStore::new(client.clone()).load(from_ref(id), None).await;
            let order = loaded.ok().and_then(|mut loaded| loaded.items.remove(id));
            Ok(matches!(order, Some(ItemReply::Done(order)) if order.hold.is_some()))
        }
        _ => Ok(false),
    }
}
