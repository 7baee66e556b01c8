//! Faults that take effect before a call is handled, in the same way at Stripe and WeChat Pay.

use std::ops::ControlFlow;
use std::time::Duration;

use crate::message::Reply;
use crate::{Ledger, Mishap};

const ERROR_PAGE: &[u8] = b"<html><body>Bad Gateway</body></html>";

/// Applies a fault to a call about a trade. `Break` ends the call with a reply, or with `None` by closing the
/// connection. Faults that depend on the gateway's protocol are left to the caller.
pub(crate) async fn before_call(ledger: &Ledger, trade_no: &str, fault: &Mishap) -> ControlFlow<Option<Reply>> {
    match *fault {
        Mishap::PayBefore => {
            ledger.pay(trade_no);
            ControlFlow::Continue(())
        }
        Mishap::Slow(ms) => {
            tokio::time::sleep(Duration::from_millis(ms)).await;
            ControlFlow::Continue(())
        }
        Mishap::Hang(ms) => {
            tokio::time::sleep(Duration::from_millis(ms)).await;
            ControlFlow::Break(None)
        }
        Mishap::LoseRequest => ControlFlow::Break(None),
        Mishap::Html(status) => ControlFlow::Break(Some(Reply::new(status, ERROR_PAGE.to_vec()))),
        Mishap::Empty(status) => ControlFlow::Break(Some(Reply::new(status, Vec::new()))),
        _ => ControlFlow::Continue(()),
    }
}
