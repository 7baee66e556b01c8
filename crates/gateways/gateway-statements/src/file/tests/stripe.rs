//! Stripe's export of payments.

use time::macros::datetime;

use super::{assert_rejected, brief, doubt, read};
use crate::RowKind;

const HEADER: &str = "id,\"a, b (metadata)\",Created (UTC),Amount,Amount Refunded,Currency,Captured,Status,\
    PaymentIntent ID\n";

fn export(values: &str) -> String {
    format!("{HEADER}ch_1,,2026-01-02 23:30,{values}\n")
}

#[test]
fn status_and_amounts_decide_what_the_merchant_has() {
    for (values, expected) in [
        ("\"1,000.00\",0.00,usd,true,Paid,pi_1", "pi_1 1000.00 USD Some(0)"),
        ("500,500,jpy,TRUE,Paid,pi_1", "pi_1 500 JPY Some(500)"),
        ("5.00,2.00,eur,true,Partially refunded,pi_1", "pi_1 5.00 EUR Some(200)"),
        ("5.00,,eur,true,Refunded,pi_1", "pi_1 5.00 EUR Some(500)"),
        ("5.00,0.00,eur,true,Paid,", "ch_1 5.00 EUR Some(0)"),
        ("5.00,0.00,eur,true,Disputed,pi_1", "Unclear"),
        ("5.00,0.00,eur,false,Paid,pi_1", ""),
        ("5.00,0.00,eur,,Failed,pi_1", ""),
        ("5.00,,eur,,requires_payment_method,pi_1", ""),
    ] {
        let (rows, summaries) = read(export(values)).unwrap();
        let rows = rows.iter().map(|row| match &row.kind {
            RowKind::Payment { refunded_minor, .. } => {
                format!("{} {} {refunded_minor:?}", row.trade_no, row.amount.readable())
            }
            other => format!("{other:?}"),
        });

        assert_eq!(String::from_iter(rows), expected, "{values}");
        assert_eq!(summaries[0].periods[0].until, datetime!(2026-01-03 0:00 UTC));
    }
}

#[test]
fn an_export_is_never_known_to_be_complete() {
    let file = export("5.00,0.00,eur,true,Paid,pi_1");
    let without_refunds = file.replace("Amount Refunded", "Fee");

    assert!(doubt(&file).contains("filtered"));
    assert!(doubt(&without_refunds).contains("Amount Refunded"));
    assert_eq!(brief(&without_refunds), brief(&file));
    assert!(matches!(
        read(without_refunds).unwrap().0[0].kind,
        RowKind::Payment {
            refunded_minor: None,
            ..
        }
    ));
}

#[test]
fn a_row_must_have_exactly_the_columns_of_the_header() {
    for (values, cause) in [
        ("1,000.00,0.00,usd,true,Paid,pi_1", "line 2 is truncated"),
        ("5.00,0.00,usd,true,Pa", "line 2 is truncated"),
        ("5.00,0.00,usd,true,Paid,\"pi_1", "line 2 is truncated"),
        ("5.00,0.00,,true,Paid,pi_1", "currency"),
    ] {
        assert_rejected(export(values), cause);
    }
    assert_rejected(HEADER.replace("Status", "Fee"), "lacks the column Status");
}
