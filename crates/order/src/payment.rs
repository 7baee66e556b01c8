//! Money and trades in terms that all gateways share. `PaymentFacts` is a trade as the shop has recorded it, and
//! `Trade` as its gateway reports it; the close protocol in `closing` compares the two.

use std::fmt;

use time::OffsetDateTime;

/// An amount of money.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Money {
    /// Amount in the smallest unit of the currency, such as cents or fen.
    pub minor: i64,
    /// ISO 4217 code of the currency: three capital letters.
    pub currency: String,
}

impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} (smallest units)", self.minor, self.currency)
    }
}

/// ISO 4217 code for "no currency".
const NO_CURRENCY: &str = "XXX";

impl Money {
    /// Returns the placeholder for the amount of an order that has none: 0 `XXX`.
    #[must_use]
    pub fn unknown() -> Self {
        Self {
            minor: 0,
            currency: NO_CURRENCY.to_owned(),
        }
    }

    /// Returns false for [`Money::unknown`].
    #[must_use]
    pub fn is_known(&self) -> bool {
        self.minor != 0 || self.currency != NO_CURRENCY
    }

    /// Returns the amount for people to read, such as `19.99 CNY`.
    #[must_use]
    pub fn readable(&self) -> String {
        self.in_main_unit(|whole| whole.to_string())
    }

    /// Returns the amount in the main unit of the currency, such as `88.50 CNY`. `format` formats its whole part.
    pub fn in_main_unit(&self, format: impl Fn(i64) -> String) -> String {
        format!("{} {}", self.number(format), self.currency)
    }

    /// Returns the amount in the main unit without the currency, such as `19.99`.
    #[must_use]
    pub fn decimal(&self) -> String {
        self.number(|whole| whole.to_string())
    }

    fn number(&self, format: impl Fn(i64) -> String) -> String {
        let digits = minor_digits(&self.currency);
        let unit = 10_i64.pow(digits);
        let whole = self.minor / unit;
        let fraction = (self.minor % unit).abs();

        // A whole part of zero has no sign, as in -0.50.
        let sign = if self.minor < 0 && whole == 0 { "-" } else { "" };
        let whole = format(whole);

        match digits {
            0 => whole,
            digits => format!("{sign}{whole}.{fraction:0width$}", width = digits as usize),
        }
    }
}

/// Returns the number of digits after the point of a currency. Most have two (ISO 4217,
/// <https://www.six-group.com/en/products-services/financial-information/data-standards.html>).
#[must_use]
pub fn minor_digits(currency: &str) -> u32 {
    match currency {
        "BIF" | "CLP" | "DJF" | "GNF" | "ISK" | "JPY" | "KMF" | "KRW" | "PYG" | "RWF" | "UGX" | "UYI" | "VND"
        | "VUV" | "XAF" | "XOF" | "XPF" => 0,
        "BHD" | "IQD" | "JOD" | "KWD" | "LYD" | "OMR" | "TND" => 3,
        "CLF" | "UYW" => 4,
        _ => 2,
    }
}

/// Returns true if a string has the form of an ISO 4217 currency code: three capital letters.
#[must_use]
pub fn is_currency(text: &str) -> bool {
    text.len() == 3 && text.bytes().all(|byte| byte.is_ascii_uppercase())
}

/// Maximum length in bytes of a gateway's own number of a payment. Gateways use far shorter ones; the limit keeps the
/// number within the size of a database index entry.
pub const TRANSACTION_ID_BYTES_MAX: usize = 255;

/// Returns true if a string can be a gateway's own number of a payment.
#[must_use]
pub fn is_transaction_id(text: &str) -> bool {
    (1..=TRANSACTION_ID_BYTES_MAX).contains(&text.len()) && !text.chars().any(char::is_control)
}

/// Attempt to pay an order at a payment gateway, as the shop has recorded it. An order may have several. An order
/// without any is settled by its status alone.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PaymentFacts {
    /// Configured name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Amount to be paid; for a trade of several orders, their sum. An empty currency means that the order was deleted.
    pub amount: Money,
    /// Progress of the shop in creating the trade at the gateway.
    pub prepay: Prepay,
    /// Time at which the shop created the trade, or began to.
    pub created_at: OffsetDateTime,
    /// Time at which the gateway first reported that it has no such trade.
    pub not_found_at: Option<OffsetDateTime>,
    /// Time until which the trade may still appear at the gateway and be paid. `None` means the gateway's usual time.
    pub payable_until: Option<OffsetDateTime>,
    /// Final state as the gateway reported it.
    pub state: PaymentState,
}

impl PaymentFacts {
    /// Returns true if both payments are the same trade at the same gateway.
    #[must_use]
    pub fn is_of_trade(&self, other: &Self) -> bool {
        self.gateway == other.gateway && self.trade_no == other.trade_no
    }
}

/// Final state of a trade, as its gateway has reported it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PaymentState {
    /// No final state yet: the trade may still be paid.
    Open,
    /// The trade was paid.
    Paid,
    /// The trade can never be paid.
    Closed,
}

/// Progress of the shop in creating a trade at the gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Prepay {
    /// The shop has not called the gateway.
    None,
    /// The shop has called the gateway, or is about to, and has no response yet.
    Attempted,
    /// The gateway has confirmed that the trade exists.
    Created,
}

/// A trade as its gateway reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trade {
    /// Current state of the trade.
    pub state: TradeState,
    /// Gateway's own number of the payment, which exists once the trade was paid.
    pub transaction_id: Option<String>,
    /// Time of the payment.
    pub paid_at: Option<OffsetDateTime>,
    /// Amount that was paid, or is to be paid.
    pub amount: Option<Money>,
    /// True if the gateway reports that one transaction pays several trades.
    pub combined: bool,
    /// Refunded part of the payment in the currency's smallest unit, as far as the gateway reports it.
    pub refunded_minor: i64,
    /// Description of how the response contradicts the query, for example by naming another merchant.
    pub discrepancy: Option<String>,
    /// Signed response of the gateway, byte for byte; empty if it is not needed as evidence.
    pub said: Vec<u8>,
}

impl Trade {
    /// Returns a trade of which only the state is known.
    #[must_use]
    pub fn in_state(state: TradeState) -> Self {
        Self {
            state,
            transaction_id: None,
            paid_at: None,
            amount: None,
            combined: false,
            refunded_minor: 0,
            discrepancy: None,
            said: Vec::new(),
        }
    }

    /// Returns the details of the payment, as far as the gateway has reported them. The amount is what is left of it
    /// after the refunds that the gateway has reported.
    #[must_use]
    pub fn money(&self) -> ReportedPayment {
        let after_refunds = |paid: &Money| Money {
            minor: paid.minor - self.refunded_minor,
            currency: paid.currency.clone(),
        };

        ReportedPayment {
            transaction_id: self.transaction_id.clone(),
            paid_at: self.paid_at,
            amount: self.amount.as_ref().map(after_refunds),
            said: self.said.clone(),
        }
    }
}

/// Money that a gateway has received and that cannot be credited to its order.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ReportedPayment {
    /// Gateway's own number of the payment, if reported.
    pub transaction_id: Option<String>,
    /// Time of the payment, if reported.
    pub paid_at: Option<OffsetDateTime>,
    /// Amount that is left of the payment, if reported.
    pub amount: Option<Money>,
    /// Signed response of the gateway, byte for byte.
    pub said: Vec<u8>,
}

impl ReportedPayment {
    /// Returns true if the gateway has refunded all of it.
    #[must_use]
    pub fn is_returned(&self) -> bool {
        self.amount.as_ref().is_some_and(|left| left.minor == 0)
    }
}

/// State of a trade at its gateway. A failed call (no response, or one that cannot be trusted) is not a state.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum TradeState {
    /// The gateway waits for the customer's payment.
    NotPaid,
    /// The customer is paying at this moment.
    UserPaying,
    /// The customer has authorised the payment, and the shop has yet to capture the money.
    Authorized,
    /// The trade was paid.
    Paid,
    /// The trade was closed unpaid and can never be paid.
    Closed,
    /// The trade was paid, and some or all of the money was refunded.
    Refunded,
    /// A payment failed; the customer may try again.
    Failed,
    /// The trade was revoked and can never be paid.
    Revoked,
    /// The gateway has no such trade.
    NotFound,
    /// State that this version does not support, under the gateway's own name.
    Unrecognized(String),
}

/// Gateway's response to a request to close a trade.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CloseOutcome {
    /// The request was accepted, which does not prove that the trade will be closed.
    Accepted,
    /// The trade had been closed already.
    AlreadyClosed,
    /// The trade had been paid already.
    AlreadyPaid,
    /// The customer is paying at this moment.
    InProgress,
    /// The gateway has no such trade.
    NotFound,
    /// The trade is too young to be closed.
    TooEarly,
    /// The gateway cannot close trades; they expire by themselves.
    Unsupported,
}

/// Payment that a gateway has confirmed.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Receipt {
    /// Gateway's own number of the payment.
    pub transaction_id: String,
    /// Time of the payment. `None` means that the gateway does not report it.
    pub paid_at: Option<OffsetDateTime>,
    /// Amount that was paid.
    pub amount: Money,
    /// True if the gateway reports that one transaction pays several trades.
    pub combined: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cny(minor: i64) -> Money {
        Money {
            minor,
            currency: "CNY".to_owned(),
        }
    }

    #[test]
    fn only_negative_amounts_have_a_minus_sign() {
        for (minor, text) in [
            (8850, "88.50 CNY"),
            (50, "0.50 CNY"),
            (-50, "-0.50 CNY"),
            (-8850, "-88.50 CNY"),
        ] {
            assert_eq!(cny(minor).in_main_unit(|whole| whole.to_string()), text);
        }
    }

    #[test]
    fn a_currency_has_three_capital_letters() {
        assert!(is_currency("CNY"));
        for wrong in ["", "CN", "YUAN", "cny", "156"] {
            assert!(!is_currency(wrong), "{wrong:?}");
        }
    }

    #[test]
    fn a_payment_is_returned_only_if_nothing_is_left_of_it() {
        let with_remaining = |amount| ReportedPayment {
            transaction_id: None,
            paid_at: None,
            amount,
            said: Vec::new(),
        };

        assert!(with_remaining(Some(cny(0))).is_returned());
        assert!(!with_remaining(Some(cny(1))).is_returned());
        assert!(!with_remaining(None).is_returned());
    }
}
