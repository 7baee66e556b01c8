//! Faults that take effect before a call is handled, in the same way at several gateways.

use std::ops::ControlFlow;
use std::time::Duration;

use crate::message::Reply;
use crate::{InjectedFault, Ledger};

const ERROR_PAGE: &[u8] = b"<html><body>Bad Gateway</body></html>";

/// Applies a fault to a call about a trade. `Break` ends the call with a reply, or with `None` by closing the
/// connection. Faults that depend on the gateway's protocol are left to the caller.
pub(crate) async fn before_call(ledger: &Ledger, trade_no: &str, fault: &InjectedFault) -> ControlFlow<Option<Reply>> {
    match *fault {
        InjectedFault::PayBefore => {
            ledger.pay(trade_no);
            ControlFlow::Continue(())
        }
        InjectedFault::Slow(ms) => {
            tokio::time::sleep(Duration::from_millis(ms)).await;
            ControlFlow::Continue(())
        }
        InjectedFault::Held => {
            while ledger.trade(trade_no).is_some_and(|trade| !trade.plan.is_empty()) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            ControlFlow::Continue(())
        }
        InjectedFault::Hang(ms) => {
            tokio::time::sleep(Duration::from_millis(ms)).await;
            ControlFlow::Break(None)
        }
        InjectedFault::LoseRequest => ControlFlow::Break(None),
        InjectedFault::Html(status) => ControlFlow::Break(Some(Reply::new(status, ERROR_PAGE.to_vec()))),
        InjectedFault::Empty(status) => ControlFlow::Break(Some(Reply::new(status, Vec::new()))),
        _ => ControlFlow::Continue(()),
    }
}

/// Applies faults to a request for a statement, like [`before_call`]. `error` encodes a status and an error code.
pub(crate) async fn before_statement(
    ledger: &Ledger,
    faults: &[InjectedFault],
    error: impl Fn(u16, &str) -> Reply,
) -> ControlFlow<Option<Reply>> {
    for fault in faults {
        before_call(ledger, "", fault).await?;

        if let InjectedFault::Error(status, code) = fault {
            return ControlFlow::Break(Some(error(*status, code)));
        }
    }

    ControlFlow::Continue(())
}
