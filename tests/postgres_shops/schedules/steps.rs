//! The steps of customers and staff. Each changes the gateway's ledger, or returns the shop's SQL.

use gateway_sim::Ledger;
use tests::Random;

use super::group::{Group, PRICE, Payment};
use super::run::{Entry, ShopKind};

/// Takes a random step, and returns its statement for the shop's database, which may be empty.
pub(super) fn take(random: &mut Random, group: &mut Group, ledger: &Ledger, shop: ShopKind, open: &[Entry]) -> String {
    let order = random.pick(&group.orders);
    let id = order.id;
    let is_open = ["UNPAID", "HOLD"].contains(&order.status.as_str());
    let of_order = Vec::from_iter((0..group.payments.len()).filter(|at| group.payments[*at].orders.contains(&id)));

    let roll = if group.payments.is_empty() && random.percent_chance(70) {
        0
    } else {
        random.below(100)
    };
    let (step, assignments) = match roll {
        0..25 if group.payments.len() < 3 => return pay(random, group, ledger, id),
        25..40 if !of_order.is_empty() => {
            let payment = &mut group.payments[random.pick(&of_order)];
            group.history.push(refund(random, payment, ledger, open));
            return String::new();
        }
        40..62 if is_open && !of_order.is_empty() => {
            let trade_no = &group.payments[random.pick(&of_order)].trade_no;
            (format!("mark as paid by {trade_no}"), mark_paid(trade_no))
        }
        62..66 if is_open && shop.names_payments => ("pay in cash".to_owned(), mark_paid("cash")),
        66..78 if is_open || order.is_paid() => {
            for at in of_order {
                group.payments[at].is_left_to_shop |= order.is_paid();
            }
            ("cancel".to_owned(), set_status("CANCELLED"))
        }
        78..92 if order.status == "HOLD" => ("release".to_owned(), set_status("UNPAID")),
        78..92 if order.status == "UNPAID" => ("hold".to_owned(), set_status("HOLD")),
        92..100 if order.status == "UNPAID" => ("let the time pass".to_owned(), "minutes = 0.001".to_owned()),
        _ => return String::new(),
    };

    group.history.push(format!("{id}: {step}"));
    format!(r#"update "Order" set {assignments} where id = {id};"#)
}

/// Pays one order or all, perhaps too little. The shop's callback may miss the payment, and compares no amount.
fn pay(random: &mut Random, group: &mut Group, ledger: &Ledger, id: i64) -> String {
    let orders = if random.percent_chance(60) {
        group.ids()
    } else {
        vec![id]
    };
    let shortfall = if random.percent_chance(30) { 500 } else { 0 };
    let amount_minor = PRICE * orders.len() as i64 - shortfall;

    let trade_no = format!("pi_{}_{}", group.orders[0].id, group.payments.len());
    ledger.open(&trade_no, amount_minor, "CNY");
    assert!(ledger.pay(&trade_no));

    let mut statements = String::new();
    let has_callback = random.percent_chance(45);
    for id in &orders {
        statements += &format!("insert into attempts values ({id}, '{trade_no}');");
        if has_callback {
            let paid = mark_paid(&trade_no);
            statements += &format!(r#"update "Order" set {paid} where id = {id} and "orderStatus" = 'UNPAID';"#);
        }
    }

    let step = format!("{trade_no} pays {amount_minor} for {orders:?}, callback {has_callback}");
    group.history.push(step);
    group.payments.push(Payment {
        trade_no,
        orders,
        amount_minor,
        ..Payment::default()
    });
    statements
}

/// Refunds a payment in the gateway's dashboard, and describes that.
fn refund(random: &mut Random, payment: &mut Payment, ledger: &Ledger, open: &[Entry]) -> String {
    let trade_no = &payment.trade_no;
    let is_whole = random.percent_chance(70);
    let before = ledger.trade(trade_no).unwrap().manual_refunds.len();
    if is_whole {
        ledger.refund_manually(trade_no);
    } else {
        ledger.refund_part_manually(trade_no, 300);
    }

    let is_made = ledger.trade(trade_no).unwrap().manual_refunds.len() > before;
    payment.has_ordinary_refund |= is_made && open.iter().all(|entry| entry.trade_no != *trade_no);
    format!("staff refund {trade_no}, whole {is_whole}")
}

fn mark_paid(with: &str) -> String {
    format!("{}, paid_with = '{with}'", set_status("PAID"))
}

fn set_status(status: &str) -> String {
    format!(r#""orderStatus" = '{status}'"#)
}
