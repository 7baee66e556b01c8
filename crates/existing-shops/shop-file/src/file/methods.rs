//! Reads which method the sections `[close]` and `[payment]` use: statements, a hook or a service.

use toml::Spanned;

use super::checks::check_expression;
use super::document::{CloseTable, PaymentTable, StepTable};
use super::draft_marks::BLANK;
use super::parts::{BadShopFile, Orders};
use super::settlement::Settlement;
use super::source::Source;
use crate::statement::Statement;

/// Way to close orders.
#[derive(Debug, Clone)]
pub enum CloseMethod {
    /// By statements.
    Statements(Box<Settlement>),
    /// By the shop's hook at this URL.
    Hook(String),
    /// Not at all, because the file was loaded only to read orders.
    Disabled,
}

/// Way to record payments that a gateway has received, and the shop has missed.
#[derive(Debug, Clone)]
pub enum PaymentRecord {
    /// By the shop, which receives an event about the payment.
    Event,
    /// By statements.
    Statements(Box<Settlement>),
    /// By a service of the shop at this URL.
    Service(String),
    /// By the shop's hook at this URL.
    Hook(String),
}

impl CloseMethod {
    /// Returns the statements that close orders, if there are any.
    pub fn statements(&self) -> Option<&Settlement> {
        match self {
            Self::Statements(close) => Some(close),
            Self::Hook(_) | Self::Disabled => None,
        }
    }

    /// Returns the URL of the hook that closes orders, if there is one.
    pub fn hook(&self) -> Option<&str> {
        match self {
            Self::Hook(url) => Some(url),
            Self::Statements(_) | Self::Disabled => None,
        }
    }

    pub(super) fn read(source: &Source<'_>, orders: &Orders, table: Spanned<CloseTable>) -> Result<Self, BadShopFile> {
        let start = table.span().start;
        let table = table.into_inner();

        if let Some(url) = table.url {
            let problem =
                "`close` has no `url`: write `hook` to let the shop's code close orders (docs/reference/hooks.md)";
            return Err(source.error_at(url.span().start, problem));
        }

        match (table.hook, table.set) {
            (Some(hook), set) => read_hook(source, orders, &hook, set.as_ref(), &table.step).map(Self::Hook),
            (None, Some(set)) => {
                let close = Settlement::of_close(source, orders, &set, table.step)?;
                Ok(Self::Statements(Box::new(close)))
            }
            (None, None) => Err(source.error_at(start, "`close` needs either `hook`, or `set` with its steps")),
        }
    }
}

impl PaymentRecord {
    /// Returns the statements that record payments, if there are any.
    pub fn statements(&self) -> Option<&Settlement> {
        match self {
            Self::Statements(payment) => Some(payment),
            Self::Event | Self::Service(_) | Self::Hook(_) => None,
        }
    }

    /// Returns the URL of the hook that records payments, if there is one.
    pub fn hook(&self) -> Option<&str> {
        match self {
            Self::Hook(url) => Some(url),
            Self::Event | Self::Service(_) | Self::Statements(_) => None,
        }
    }

    /// Returns the method, and the condition `only`.
    pub(super) fn read(
        source: &Source<'_>,
        orders: &Orders,
        table: Option<Spanned<PaymentTable>>,
    ) -> Result<(Self, Option<Statement>), BadShopFile> {
        let Some(table) = table else {
            return Ok((Self::Event, None));
        };
        let start = table.span().start;
        let table = table.into_inner();

        let method = match (table.hook, table.url, table.set) {
            (Some(_), Some(url), _) => {
                let problem = "`url` cannot be combined with `hook`: remove one of them";
                return Err(source.error_at(url.span().start, problem));
            }
            (Some(hook), None, set) => Self::Hook(read_hook(source, orders, &hook, set.as_ref(), &table.step)?),
            (None, Some(url), None) if table.step.is_empty() => Self::Service(url.into_inner()),
            (None, None, Some(set)) => {
                Self::Statements(Box::new(Settlement::of_payment(source, orders, &set, table.step)?))
            }
            _ => {
                let problem = "`payment` needs either `url`, or `set` with its steps, or `hook`";
                return Err(source.error_at(start, problem));
            }
        };

        if let (Some(only), Self::Service(_)) = (&table.only, &method) {
            let problem = "`only` cannot be combined with `url`: remove it, and let the service reject these orders";
            return Err(source.error_at(only.span().start, problem));
        }

        let only = table.only.map(|sql| source.statement("only", &sql, check_expression));
        Ok((method, only.transpose()?))
    }
}

/// Returns the value of `atomic` in a section, given that key and `hook`.
pub(super) fn is_atomic<T>(
    source: &Source<'_>,
    keys: Option<(&Option<Spanned<bool>>, &Option<T>)>,
) -> Result<bool, BadShopFile> {
    match keys {
        Some((Some(atomic), Some(_))) => Ok(*atomic.get_ref()),
        Some((Some(atomic), None)) => {
            let problem = "`atomic` describes a `hook`, which this section lacks: remove it";
            Err(source.error_at(atomic.span().start, problem))
        }
        _ => Ok(false),
    }
}

/// Returns the URL of a hook, whose section must have no SQL. The hook's client validates the URL.
fn read_hook(
    source: &Source<'_>,
    orders: &Orders,
    hook: &Spanned<String>,
    set: Option<&Spanned<String>>,
    steps: &[Spanned<StepTable>],
) -> Result<String, BadShopFile> {
    if let Some(set) = set {
        let problem = "`set` cannot be combined with `hook`, which makes all changes: remove one of them";
        return Err(source.error_at(set.span().start, problem));
    }
    if let Some(step) = steps.first() {
        let problem = "a step cannot be combined with `hook`, which makes all changes: remove the steps";
        return Err(source.error_at(step.span().start, problem));
    }

    let url = hook.get_ref().trim();
    if url.is_empty() || url == BLANK {
        let problem = "`hook` needs a URL, such as \"https://shop.example.com/overdue\"";
        return Err(source.error_at(hook.span().start, problem));
    }
    if orders.cancelled.is_none() {
        let problem = "`hook` needs `cancelled` under [orders], because only the order's row shows the result of a \
                       call (docs/reference/shop-statuses.md)";
        return Err(source.error_at(hook.span().start, problem));
    }

    Ok(url.to_owned())
}
