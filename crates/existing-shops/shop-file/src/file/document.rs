//! TOML of a shop file as it is written, with the position of each statement for error messages.
//! `docs/reference/shop-file.md` describes the keys; `ShopFile::parse` checks the values.

use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, Error, SeqAccess, Visitor};
use toml::Spanned;

/// Sections that a caller uses.
#[derive(Clone, Copy)]
pub(super) enum Sections {
    All,
    /// All but `[close]` and `[payment]`.
    Orders,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Document {
    pub(super) url: Option<String>,
    pub(super) time_zone: Option<Spanned<String>>,
    pub(super) own_timeout: Option<String>,
    pub(super) orders: OrdersTable,
    pub(super) close: Option<Spanned<CloseTable>>,
    pub(super) payment: Option<Spanned<PaymentTable>>,
    #[serde(default)]
    pub(super) compare: CompareTable,
}

impl Document {
    /// Returns the names and addresses with their keys. URLs lack the parts that may hold a password.
    pub(super) fn plain_values(&self) -> Vec<(&'static str, &str)> {
        let close = self.close.iter().flat_map(|close| &close.get_ref().hook);
        let payment = self.payment.iter().flat_map(|payment| &payment.get_ref().hook);
        let gateways = &self.orders.unqueried_gateways;

        let mut values = Vec::new();
        values.extend(self.url.iter().map(|url| ("url", address(url))));
        values.extend(close.chain(payment).map(|hook| ("hook", address(hook.get_ref()))));
        values.extend(self.time_zone.iter().map(|zone| ("time_zone", zone.get_ref().trim())));
        values.extend(gateways.iter().map(|name| ("unqueried_gateways", name.as_str())));
        values.extend(self.compare.ignore.iter().map(|name| ("ignore", name.as_str())));
        values
    }

    /// Returns the steps of the close, and those of the payment.
    pub(super) fn step_lists(&self) -> impl Iterator<Item = &[Spanned<StepTable>]> {
        let close = self.close.iter().map(|close| close.get_ref().step.as_slice());
        close.chain(self.payment.iter().map(|payment| payment.get_ref().step.as_slice()))
    }
}

/// Returns the part of a URL between its credentials and its parameters.
fn address(url: &str) -> &str {
    let rest = url.rsplit_once('@').map_or(url, |(_, rest)| rest);
    rest.split_once('?').map_or(rest, |(address, _)| address).trim()
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CompareTable {
    #[serde(default)]
    pub(super) ignore: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OrdersTable {
    pub(super) table: Spanned<String>,
    pub(super) id: Spanned<String>,
    pub(super) number: Option<Spanned<String>>,
    pub(super) published_as: Option<Spanned<PublishedAs>>,
    pub(super) waiting: Spanned<String>,
    pub(super) paid: Spanned<String>,
    pub(super) cancelled: Option<Spanned<String>>,
    pub(super) created: Spanned<String>,
    #[serde(default)]
    pub(super) backdated: bool,
    pub(super) minutes: Option<Spanned<NumberOrText>>,
    pub(super) deadline: Option<Spanned<String>>,
    pub(super) amount_minor: Option<Spanned<String>>,
    pub(super) currency: Option<Spanned<String>>,
    pub(super) paid_with: Option<Spanned<String>>,
    pub(super) trades: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) unqueried_gateways: Vec<String>,
}

impl OrdersTable {
    /// Returns `minutes` as SQL.
    pub(super) fn minutes(&self) -> Option<Spanned<String>> {
        let minutes = self.minutes.as_ref()?;
        Some(Spanned::new(minutes.span(), minutes.get_ref().to_string()))
    }
}

#[derive(Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(super) enum PublishedAs {
    Id,
    Number,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CloseTable {
    pub(super) hook: Option<Spanned<String>>,
    pub(super) atomic: Option<Spanned<bool>>,
    /// Always an error. It is read so that the message can suggest `hook`.
    pub(super) url: Option<Spanned<String>>,
    pub(super) set: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) shop_returns_stock: bool,
    #[serde(default)]
    pub(super) step: Vec<Spanned<StepTable>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PaymentTable {
    pub(super) hook: Option<Spanned<String>>,
    pub(super) atomic: Option<Spanned<bool>>,
    pub(super) url: Option<Spanned<String>>,
    pub(super) only: Option<Spanned<String>>,
    pub(super) set: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) step: Vec<Spanned<StepTable>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct StepTable {
    pub(super) rows: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) must_change: Statements,
    #[serde(default)]
    pub(super) may_change: Statements,
}

/// Expression that may be written as a number.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a number, or a string with SQL")]
pub(super) enum NumberOrText {
    Integer(i64),
    Float(f64),
    Text(String),
}

impl fmt::Display for NumberOrText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Integer(number) => number.fmt(f),
            Self::Float(number) => number.fmt(f),
            Self::Text(text) => text.fmt(f),
        }
    }
}

/// List of statements. It is deserialized by hand, so that a single string gets the advice to add brackets.
#[derive(Default)]
pub(super) struct Statements(pub(super) Vec<Spanned<String>>);

impl<'de> Deserialize<'de> for Statements {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct List;

        impl<'de> Visitor<'de> for List {
            type Value = Statements;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a list of statements, such as [\"update …\"]")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Statements, A::Error> {
                let mut statements = Vec::new();
                while let Some(statement) = items.next_element()? {
                    statements.push(statement);
                }

                Ok(Statements(statements))
            }

            fn visit_str<E: Error>(self, _: &str) -> Result<Statements, E> {
                Err(E::custom("put brackets around the statement: [\"update …\"]"))
            }
        }
        deserializer.deserialize_any(List)
    }
}
