//! Values in a prediction that depend on facts of a payment that has not happened yet.

use std::collections::BTreeSet;

use shop_types::{GatewayName, Provider, Trade};
use time::Duration;

use super::values::Period;

/// Transaction ID of a predicted payment. It fits both numeric and text columns.
pub(super) const TRANSACTION_ID: &str = "907060504031";

/// Time by which a payment may precede the prediction, as when its notification is repeated. It is below the usual
/// distance between time zones, so that a wrong zone remains a difference.
const PAYMENT_AGE_MAX: Duration = Duration::minutes(20);

/// Reason why a value cannot be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Unknown {
    /// The value differs in each run, like a serial number.
    Generated,
    TransactionId,
    PaidAt,
    /// The order has several trades, of which any may be paid.
    Trade,
}

/// Value that the file writes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cell {
    /// Name with the table, such as `orders.pay_id`.
    pub(super) column: String,
    pub(super) value: Option<String>,
}

/// Dependencies of the values of one prediction. A close has none.
#[derive(Default)]
pub(super) struct Unknowns {
    /// Trade that the prediction assumes to be paid.
    pub(super) trade: Option<Trade>,
    cells: BTreeSet<(Cell, Unknown)>,
}

impl Unknowns {
    pub(super) fn add(&mut self, cells: Vec<Cell>, unknown: Unknown) {
        self.cells.extend(cells.into_iter().map(|cell| (cell, unknown)));
    }

    pub(super) fn contains(&self, cell: &Cell, unknown: Unknown) -> bool {
        self.cells.contains(&(cell.clone(), unknown))
    }

    pub(super) fn is_trade_no(&self, value: &str) -> bool {
        self.trade.as_ref().is_some_and(|trade| trade.trade_no == value)
    }

    /// Returns the unknown that can explain why the shop has written another value than the file. `is_old` recognizes
    /// values that existed before the payment.
    pub(super) fn explain(
        &self,
        cell: &Cell,
        by_shop: &str,
        period: Period,
        is_old: impl Fn(&str) -> bool,
    ) -> Option<Unknown> {
        let by_file = cell.value.as_deref()?;
        let has_time = self.contains(cell, Unknown::PaidAt);

        if by_file.contains(TRANSACTION_ID) {
            // Text around the ID must match, unless it also has the time.
            let fits =
                |id: &str| has_time || period.is_equivalent(Some(&by_file.replace(TRANSACTION_ID, id)), Some(by_shop));

            return possible_ids(by_file, by_shop)
                .any(|id| fits(id) && self.may_be_transaction_id(id, &is_old))
                .then_some(Unknown::TransactionId);
        }

        if self.contains(cell, Unknown::TransactionId) {
            // The file transforms the ID, or writes a random value.
            return (!by_shop.is_empty() && self.may_be_transaction_id(by_shop, &is_old)).then_some(Unknown::Generated);
        }

        (has_time && may_be_time_of_payment(by_file, by_shop, period)).then_some(Unknown::PaidAt)
    }

    /// Returns false for values that were known before the payment.
    fn may_be_transaction_id(&self, value: &str, is_old: impl Fn(&str) -> bool) -> bool {
        let Some(trade) = &self.trade else { return false };

        // Other gateways may use one number for both.
        if value == trade.trade_no {
            let provider = GatewayName(&trade.gateway).provider();
            return !matches!(provider, Some(Provider::Wechat | Provider::Alipay));
        }

        value != trade.gateway && !is_old(value)
    }

    /// Describes a column that was not compared for this reason.
    pub(super) fn describe(&self, unknown: Unknown) -> String {
        match (unknown, &self.trade) {
            (Unknown::TransactionId, _) => "the file writes the transaction ID, which only the gateway has".to_owned(),
            (Unknown::PaidAt, _) => "the file writes the time of the payment, which only the gateway has".to_owned(),
            (Unknown::Trade, Some(Trade { gateway, trade_no })) => {
                format!("agrees only if the paid trade was {trade_no} at {gateway}")
            }
            _ => "both write a generated value, such as a serial number".to_owned(),
        }
    }
}

/// Returns the parts of the shop's value that may stand for the transaction ID in the file's.
fn possible_ids<'a>(by_file: &str, by_shop: &'a str) -> impl Iterator<Item = &'a str> {
    let is_separator = |character: char| !character.is_ascii_alphanumeric() && !"-_".contains(character);
    let between = by_file
        .split_once(TRANSACTION_ID)
        .and_then(|(before, after)| by_shop.strip_prefix(before)?.strip_suffix(after));

    by_shop
        .split(is_separator)
        .chain(between)
        .filter(move |id| !id.is_empty() && !id.contains(is_separator))
}

fn may_be_time_of_payment(by_file: &str, by_shop: &str, period: Period) -> bool {
    let format = |value: &str| value.replace(|character: char| character.is_ascii_digit(), "0");
    if format(by_file) != format(by_shop) {
        return false;
    }

    match (period.time(by_file), period.time(by_shop)) {
        (Some(file), Some(shop)) => (Duration::ZERO..PAYMENT_AGE_MAX).contains(&(file - shop)),
        (None, None) => true,
        _ => false,
    }
}
