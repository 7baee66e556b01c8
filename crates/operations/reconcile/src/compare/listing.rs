//! Adds the orders and Overdue's refunds to the join.

use std::collections::BTreeMap;

use gateway_statements::Period;
use shop_types::GatewayName;
use support::both;
use time::Duration;

use super::coverage::{Coverage, Rows};
use super::join::Join;
use super::request::{Progress, Reconciliation};
use crate::error::ReconcileError;
use crate::inputs::{CreationRange, ListedOrder, ListedTrade};
use crate::report::{Gap, GapKind};

/// Time around the statements in which nearly all of their orders are created, even with a wrong time zone.
const NEARBY: Duration = Duration::days(2);

/// Number of unreadable orders that the report names.
const UNREADABLE_MAX: usize = 5;

/// Adds the orders around the span of the statements. Other orders are read only while a payment lacks its order.
pub(super) async fn add_orders(
    request: &Reconciliation<'_>,
    coverage: &Coverage,
    span: Period,
    join: &mut Join,
    gaps: &mut Vec<Gap>,
) -> Result<(), ReconcileError> {
    let oldest = request.order_age_max.map(|age| span.since.saturating_sub(age));
    let start = Some(span.since.saturating_sub(NEARBY));
    let end = Some(span.until.saturating_add(NEARBY));

    let mut seen = Seen::default();
    for (since, until, is_nearby) in [(start, end, true), (oldest, start, false), (end, None, false)] {
        let mut position = None;

        while is_nearby || join.has_payment_without_order() {
            let range = CreationRange { since, until };
            let page = request.orders.page(range, position.as_deref()).await?;

            check_assumed_accounts(&page.orders, coverage)?;
            seen.add(&page.orders, page.unreadable, coverage);
            (request.progress)(Progress::Orders(seen.orders));

            for order in page.orders {
                if is_nearby || join.has_row_of(&order) {
                    join.add_order(order)?;
                }
            }

            position = page.next;
            if position.is_none() {
                break;
            }
        }
    }

    let omissions = request.orders.omissions(span).await?;
    gaps.extend(
        omissions
            .into_iter()
            .map(|reason| Gap::new(GapKind::OutOfScope, reason)),
    );
    gaps.extend(seen.into_gaps(join.has_payment_without_order()));
    Ok(())
}

/// Fails if a file was assigned to the only known account of its provider, and an order names another.
fn check_assumed_accounts(orders: &[ListedOrder], coverage: &Coverage) -> Result<(), ReconcileError> {
    for (assumed, path) in &coverage.assumed {
        let mut trades = orders.iter().flat_map(|order| &order.trades);
        let is_at_other = |trade: &&ListedTrade| GatewayName(assumed).is_sibling(&trade.gateway);

        if let Some(ListedTrade { gateway, .. }) = trades.find(is_at_other) {
            return Err(ReconcileError::Account {
                path: path.clone(),
                problem: both!(
                    "the statement may belong to {assumed} or {gateway}; name its account with --account",
                    "账单可能属于 {assumed} 或 {gateway}；请用 --account 指定账户",
                ),
            });
        }
    }
    Ok(())
}

/// Adds the refunds that Overdue has requested in the span of the statements.
pub(super) async fn add_refunds(
    request: &Reconciliation<'_>,
    span: Period,
    join: &mut Join,
) -> Result<(), ReconcileError> {
    let Some(records) = request.records else {
        return Ok(());
    };

    let mut after = None;
    loop {
        let page = records.refunds(span, after.as_deref()).await?;
        let Some(last) = page.last() else {
            return Ok(());
        };

        after = Some(last.refund_no.clone());
        page.into_iter().try_for_each(|refund| join.add_refund(refund))?;
    }
}

/// Facts about the listed orders.
#[derive(Default)]
struct Seen {
    orders: u64,
    /// True if an order has a trade at a gateway whose payments were read.
    has_comparable_trade: bool,
    /// Reasons by order ID, for one more than the report names.
    unreadable: BTreeMap<String, String>,
}

impl Seen {
    fn add(&mut self, orders: &[ListedOrder], unreadable: Vec<(String, String)>, coverage: &Coverage) {
        self.orders += orders.len() as u64;

        let mut trades = orders.iter().flat_map(|order| &order.trades);
        self.has_comparable_trade |= trades.any(|trade| !coverage.of(&trade.gateway, Rows::Payments).is_empty());

        let room = UNREADABLE_MAX + 1 - self.unreadable.len();
        self.unreadable.extend(unreadable.into_iter().take(room));
    }

    fn into_gaps(self, has_unknown_payment: bool) -> impl Iterator<Item = Gap> {
        let named = self.unreadable.iter().take(UNREADABLE_MAX);
        let mut reasons: Vec<_> = named
            .map(|(id, reason)| both!("order {id} cannot be read: {reason}", "无法读取订单 {id}：{reason}"))
            .collect();

        if self.unreadable.len() > UNREADABLE_MAX {
            reasons.push(both!("further orders cannot be read", "还有其他订单无法读取"));
        }
        if has_unknown_payment && !self.has_comparable_trade {
            reasons.push(both!(
                "no order has a trade at the gateways of the statements, so nothing was compared",
                "没有任何订单在这些账单的支付网关有交易，因此未能核对"
            ));
        }

        reasons.into_iter().map(|reason| Gap::new(GapKind::Doubt, reason))
    }
}
