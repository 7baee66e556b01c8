//! Faults and races that a test injects into one call to the simulator, or into all calls.

use serde::{Deserialize, Serialize};

/// Call about a trade: the nth of its kind, from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Query of the trade.
    Query(u32),
    /// Close of the trade.
    Close(u32),
    /// Refund of the trade.
    Refund(u32),
    /// Query of the refund.
    RefundQuery(u32),
}

/// Fault that can be planned for a call. A gateway ignores the planned faults that it does not simulate: WeChat Pay
/// simulates most of them, the others fewer.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InjectedFault {
    /// The customer pays just before the call is handled.
    PayBefore,
    /// The customer's card is authorized just before the call is handled. Only Stripe simulates this.
    AuthorizeBefore,
    /// The customer pays just after the call was handled, before the response arrives.
    PayAfter,
    /// The connection is lost before the call is handled.
    LoseRequest,
    /// The connection is lost after the call was handled, before the response is sent.
    #[serde(rename = "lose_answer")]
    LoseResponse,
    /// The call is not handled, and the connection is closed after this number of milliseconds.
    Hang(u64),
    /// The call is handled after this number of milliseconds.
    Slow(u64),
    /// The call is handled once the plan of its trade has been cleared.
    Held,
    /// The body of the response is sent one byte at a time, with this number of milliseconds in between.
    Drip(u64),
    /// The call is not handled; the response has this status and this error code in JSON. Alipay and WeChat Pay v2
    /// report errors with status 200. Stripe stores a planned 400, 402 or 500 under the idempotency key.
    Error(u16, String),
    /// The call is not handled; the response has this status and an HTML page.
    Html(u16),
    /// The call is not handled; the response has this status and no body.
    Empty(u16),
    /// A close reports success but closes nothing.
    PretendToClose,
    /// A query returns the state before the trade was paid or closed.
    StaleRead,
    /// The response claims that the trade does not exist.
    NotExist,
    /// The response claims that the customer is paying.
    UserPaying,
    /// The response claims that the trade is in the state with this name.
    State(String),
    /// The response has an amount that is too small by one.
    WrongAmount,
    /// The response has the ID of another application.
    WrongApplication,
    /// The response describes another trade, with a valid signature.
    OtherTrade,
    /// The response is not signed.
    Unsigned,
    /// The response has a wrong signature.
    BadSignature,
    /// The response has a signature that is marked as deliberately wrong, as WeChat Pay sends to test whether merchants
    /// verify signatures.
    Probe,
    /// The signature is ten minutes old. Only WeChat Pay v3 simulates this.
    Stale,
    /// The response is signed with an unknown key.
    UnknownKey,
    /// The response repeats the last one to this kind of call, including its signature.
    Replay,
    /// A refund is rejected because the merchant's balance is too low.
    NotEnough,
    /// A refund cannot be completed.
    Abnormal,
    /// A repeated refund is treated as a new one. At Stripe, its idempotency key has expired.
    ForgetRefund,
    /// A statement has not been produced yet.
    NotReady,
    /// A statement ends before its last row, although its hash and its archive are valid.
    Truncated,
    /// A statement lacks its last row, which its summary includes.
    WrongSummary,
    /// A statement does not have the announced hash. Only WeChat Pay v3 simulates this.
    WrongHash,
    /// The download URL of a statement begins with this scheme and host.
    DownloadOrigin(String),
}
