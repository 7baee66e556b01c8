//! Statements that settle orders: `close.rs` closes them, and `pay.rs` records their payments. Each is one statement
//! that also writes stock, log, refunds and events, so it is put together from parts.

pub(super) mod close;
pub(super) mod pay;

use std::sync::LazyLock;

/// First part of both statements: the times that `pipelined_transaction.rs` sets. They are no argument, so that the
/// statements can be tried by hand.
const AGREEING: &str =
    "with agreeing as (select nullif(current_setting('overdue.agreeing_times', true), '')::timestamptz[] as times),\n";

/// Part of a statement that adds to the rows of its part `payment` how their transactions are used already.
const TRANSACTION_USE: &str = include_str!("transaction_use.sql");

/// Selects payments whose transaction is refunded or pays another trade. $1: order IDs. $2: gateways. $3: trade
/// numbers. $4: transaction IDs. $5: true if the transaction pays several trades.
pub(super) static REFUNDED_OR_SHARED: LazyLock<String> = LazyLock::new(|| {
    [
        "with payment as (
             select * from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::boolean[])
                 as payment (id, gateway, trade_no, transaction_id, combined)
         ),\n",
        TRANSACTION_USE,
        include_str!("refunded_or_shared.sql"),
    ]
    .concat()
});
