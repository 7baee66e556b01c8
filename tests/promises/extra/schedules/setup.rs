//! Creates the state before Overdue starts: overdue orders in the database, and their trades at the gateways.

use gateway_sim::MINI_PROGRAM_APPID;
use tests::World;

use super::manual_refunds::Occasion;
use super::schedule::{Attempt, PRICE, Schedule, ShopAction};
use super::simulators::Simulators;

/// Stock of tea, of which every order has one piece.
pub(super) const INITIAL_STOCK: i64 = 1_000_000;

/// Writes the orders as a shop would, opens their trades, and applies the shop's actions.
pub(super) async fn create_orders_and_trades(world: &World, simulators: &Simulators, schedules: &[Schedule]) {
    world.execute(&orders_sql(schedules.len())).await;

    for attempt in schedules.iter().flat_map(|schedule| &schedule.attempts) {
        open_trade(simulators, attempt);
    }
    for schedule in schedules {
        if let Some(refund) = schedule.manual_refund
            && refund.occasion == Occasion::BeforeSecondIsFound
        {
            let first = &schedule.attempts[0];
            refund.make(simulators.of(first.gateway).ledger(), &first.trade_no);
        }
    }

    let mut statements: Vec<String> = schedules.iter().flat_map(payments_sql).collect();
    for schedule in schedules {
        if schedule.shop_action == ShopAction::PaidOnline {
            statements.push(paid_online_sql(simulators, schedule));
        }
    }
    statements.push(shop_actions_sql(schedules));
    statements.push(cups_sql(schedules));
    let transaction = format!("begin; {}; commit", statements.join("; "));
    world.execute(&transaction).await;
}

fn orders_sql(count: usize) -> String {
    format!(
        "insert into orders (id, amount_minor, currency, payment_deadline)
         select 'schedule-' || g, {PRICE}, 'CNY', clock_timestamp() from generate_series(0, {count} - 1) g;
         insert into order_items select 'schedule-' || g, 'tea', 1 from generate_series(0, {count} - 1) g;
         update inventory set available = available - {count}, reserved = {count}"
    )
}

fn open_trade(simulators: &Simulators, attempt: &Attempt) {
    let ledger = simulators.of(attempt.gateway).ledger();
    let trade_no = &attempt.trade_no;

    if attempt.is_scanned {
        ledger.open(trade_no, PRICE, "CNY");
    }
    if simulators.is_v2(attempt) {
        ledger.set_v2_only(trade_no);
    }
    if attempt.in_mini_program {
        ledger.set_application(trade_no, MINI_PROGRAM_APPID);
    }

    if let Some(checkout) = &attempt.checkout {
        checkout.start(ledger);
    }
    if attempt.is_paid_first {
        assert!(ledger.pay(trade_no));
    }
    if attempt.returned_minor > 0 {
        assert!(ledger.refund_part_manually(trade_no, attempt.returned_minor));
    }

    for (call, fault) in &attempt.plan {
        ledger.plan(trade_no, *call, fault.clone());
    }
}

/// Returns the statements with which the shop records the order's trades.
fn payments_sql(schedule: &Schedule) -> Vec<String> {
    let id = &schedule.id;
    let mut statements = Vec::new();

    for (index, attempt) in schedule.attempts.iter().enumerate() {
        let Attempt {
            gateway,
            trade_no,
            prepay,
            ..
        } = attempt;
        let statement = if index == 1 && schedule.is_trade_replaced {
            format!("update payments set trade_no = '{trade_no}', prepay = '{prepay}' where order_id = '{id}'")
        } else {
            format!(
                "insert into payments (order_id, gateway, trade_no, prepay)
                 values ('{id}', '{gateway}', '{trade_no}', '{prepay}')"
            )
        };
        statements.push(statement);
    }

    for attempt in &schedule.attempts {
        if let Some(checkout) = &attempt.checkout
            && let Some(intent) = &checkout.second_id
        {
            statements.push(format!(
                "insert into payments (order_id, gateway, trade_no) values ('{id}', 'stripe', '{intent}')"
            ));
        }
    }

    statements
}

fn paid_online_sql(simulators: &Simulators, schedule: &Schedule) -> String {
    let trade = simulators.trade(&schedule.attempts[0]).unwrap();
    format!(
        "update orders set status = 'paid', paid_at = clock_timestamp(), transaction_id = '{}' where id = '{}'",
        trade.transaction_id.unwrap(),
        schedule.id
    )
}

/// Returns the statements that apply each order's [`ShopAction`] and adjust the stock.
fn shop_actions_sql(schedules: &[Schedule]) -> String {
    let count = schedules.len();
    let ids_with = |action| quoted_ids(schedules.iter().filter(|schedule| schedule.shop_action == action));
    let cancelled = ids_with(ShopAction::Cancelled);
    let in_cash = ids_with(ShopAction::PaidInCash);
    let marked = ids_with(ShopAction::MarkedAsPaid);
    let cheaper = ids_with(ShopAction::Cheaper);
    let free = ids_with(ShopAction::Free);
    let deleted = ids_with(ShopAction::Deleted);

    // Payments of deleted orders are backdated, because Overdue would otherwise wait for their orders to be committed.
    format!(
        "update orders set status = 'cancelled' where id in ({cancelled});
         update orders set status = 'paid', paid_at = clock_timestamp(), transaction_id = 'cash-' || id
         where id in ({in_cash});
         update orders set status = 'paid', paid_at = clock_timestamp() where id in ({marked});
         update orders set amount_minor = amount_minor - 500 where id in ({cheaper});
         update orders set amount_minor = 0 where id in ({free});

         delete from order_items where order_id in ({deleted});
         delete from orders where id in ({deleted});
         update payments set created_at = created_at - interval '1 minute' where order_id in ({deleted});

         update inventory set available = available + {count} - paid - pending, reserved = pending
         from (select count(*) filter (where status = 'paid') as paid,
                      count(*) filter (where status = 'pending') as pending
               from orders) counted"
    )
}

/// Returns the statements that add a cup to some orders. Cups are the scarce item: all of them are reserved.
fn cups_sql(schedules: &[Schedule]) -> String {
    let with_cup = schedules.iter().filter(|schedule| schedule.has_cup());
    let count = with_cup.clone().count();
    let ids = quoted_ids(with_cup);

    format!(
        "insert into inventory values ('cup', 0, {count});
         insert into order_items select id, 'cup', 1 from orders where id in ({ids})"
    )
}

/// Returns the order IDs as an SQL list: `'a','b'`.
fn quoted_ids<'a>(schedules: impl Iterator<Item = &'a Schedule>) -> String {
    let ids: Vec<&str> = schedules.map(|schedule| schedule.id.as_str()).collect();
    format!("'{}'", ids.join("','"))
}

/// Keeps the pause between queries for ended orders at its minimum. It grows with a payment's age, so on a slow machine
/// a few faults in a row would delay a trade for minutes.
pub(super) async fn shorten_query_pauses(world: &World) {
    let shorten = "create or replace function overdue_next_query(begun_at timestamptz) returns timestamptz
                   language sql as $$ select clock_timestamp() + interval '5 seconds' $$";
    world.execute(shorten).await;
}
