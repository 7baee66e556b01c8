//! The oracle for payments. It starts from the gateway's trades, so it also finds those of which Overdue has no record.

use std::collections::{HashMap, HashSet};

use gateway_sim::State;
use tests::shop_file_text;

use crate::customers::{Action, Payment, Sale};
use crate::ledger::{OrderState, orders};
use crate::shop_code::ShopCode;
use crate::stage::{SHOP, Stage};

/// Overdue's records about a trade.
#[derive(Debug, Clone, Copy, Default)]
struct Records {
    is_decided: bool,
    is_applied: bool,
    has_had_entry: bool,
    needs_operator: bool,
}

/// Returns the ID of each order that still has to close, or whose trade lacks the right outcome, with the problem.
pub(crate) async fn unsettled<S: ShopCode>(stage: &Stage, sales: &[Sale]) -> Vec<(u64, String)> {
    let orders = orders::<S>(&mut stage.connect(SHOP).await.unwrap()).await;
    let (trades, records) = (stage.gateway.ledger().trades(), records(stage).await);
    let (mut problems, mut sales_by_trade) = (Vec::new(), HashMap::new());

    for sale in sales {
        sales_by_trade.insert(S::trade_no(&sale.order), (sale, true));
        sales_by_trade.insert(sale.order.second_trade_no(), (sale, false));

        let Some(order) = orders.get(&sale.order.number) else {
            continue;
        };
        let is_paid = matches!(sale.action, Action::Paid | Action::PaidUnrecorded);
        let text = match order.end {
            None if !is_paid => "waits",
            Some(_) if is_paid && sale.payment == Payment::Early && !sale.has_cancelled_first => {
                "was paid, but has ended"
            }
            _ => continue,
        };
        problems.push((order.id, format!("order {} {text}: {order:?}, {sale:?}", order.id)));
    }

    let has_paid_with = shop_file_text(S::NAME).contains("\npaid_with = ");
    let paid = trades.iter().filter(|(_, trade)| trade.state == State::Paid);
    let paid: HashSet<String> = paid.map(|(trade_no, _)| trade_no.clone()).collect();

    for (trade_no, trade) in trades {
        let (sale, is_first) = sales_by_trade[&trade_no];
        let (order, records) = (
            orders[&sale.order.number],
            records.get(&trade_no).copied().unwrap_or_default(),
        );

        // Without `paid_with`, only an operator can tell which of two payments the shop has recorded.
        let is_paid_twice = paid.contains(&S::trade_no(&sale.order)) && paid.contains(&sale.order.second_trade_no());
        if !has_paid_with && is_paid_twice && order.end.is_none() && records.needs_operator {
            continue;
        }
        if let Some(text) = trade_problem::<S>(sale, order, is_first, trade.state, records) {
            problems.push((
                order.id,
                format!("trade {trade_no} {text}: {records:?}, {order:?}, {sale:?}"),
            ));
        }
    }
    problems
}

fn trade_problem<S: ShopCode>(
    sale: &Sale,
    order: OrderState,
    is_first: bool,
    state: State,
    records: Records,
) -> Option<&'static str> {
    let is_on_time = order.end.is_none() && sale.action == Action::Paid;
    let is_kept_late = order.end.is_some() && sale.action == Action::Paid && S::ACCEPTS_CLOSED;
    // Only a joint payment, or one that the shop has taken, may wait for an operator after a close.
    let is_plainly_late = order.end.is_some() && !sale.has_cancelled_first && !S::ACCEPTS_CLOSED;

    match state {
        State::NotPaid => Some("is open"),
        State::Paid | State::Refunded if !records.is_decided => Some("has no recorded outcome"),
        State::Paid if is_on_time && is_first => records.has_had_entry.then_some("was on time, but raised an alarm"),
        State::Paid if is_on_time || is_plainly_late => Some("is surplus, but was not refunded"),
        // Between two readings, Overdue cannot see that the order was cancelled before the shop marked it as paid.
        State::Paid if is_kept_late && sale.has_cancelled_first && records.is_applied => None,
        State::Paid => (!records.needs_operator).then_some("pays no order, and is on no list"),
        State::Refunded if order.end.is_none() && (is_first || !is_on_time) => Some("was refunded, but is not surplus"),
        State::Refunded if is_kept_late => {
            (!records.needs_operator).then_some("was refunded, and its order is shipped")
        }
        _ => None,
    }
}

async fn records(stage: &Stage) -> HashMap<String, Records> {
    let query = "select trade_no, bool_and(m.outcome is not null), bool_and((m.outcome = 'applied') is true),
                        count(r.state) > 0, count(*) filter (where r.state = 'needs_person') > 0
                 from received_payments m left join refunds r using (trade_no) group by trade_no";
    let rows: Vec<(String, bool, bool, bool, bool)> = sqlx::query_as(query).fetch_all(&stage.world.pool).await.unwrap();

    let entry = |(trade_no, is_decided, is_applied, has_had_entry, needs_operator)| {
        (
            trade_no,
            Records {
                is_decided,
                is_applied,
                has_had_entry,
                needs_operator,
            },
        )
    };
    rows.into_iter().map(entry).collect()
}

/// Returns the difference between the audit's balance and the money at the gateway, if there is one.
pub(crate) async fn imbalance(stage: &Stage) -> Option<String> {
    let trades = stage.gateway.ledger().trades().into_values();
    let paid = trades.filter(|trade| matches!(trade.state, State::Paid | State::Refunded));
    let at_gateway: i64 = paid.map(|trade| trade.amount_minor).sum();

    let balances = stage.world.look_at_the_books().await.balances;
    let received: i64 = balances.iter().map(|balance| balance.received_minor).sum();
    let is_explained = balances
        .iter()
        .all(|balance| balance.unexplained == 0 && balance.deciding_minor == 0);

    (received != at_gateway || !is_explained).then(|| format!("the gateway has {at_gateway}, the audit {balances:?}"))
}
