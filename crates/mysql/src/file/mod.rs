//! File that describes a shop's orders, and how to close them, in SQL.

mod checks;
mod document;
mod parts;
mod settlement;
mod source;

use std::path::Path;

use order::is_currency;
use secrecy::SecretString;
use toml::Spanned;

use self::checks::check_expression;
use self::document::Document;
pub use self::parts::BadShopFile;
pub(crate) use self::parts::{Change, Orders, Step};
pub(crate) use self::settlement::{PAYMENT_PARAMETERS, PaymentRecord, Settlement};
use self::source::Source;
use crate::connection::{ShopError, ShopFault, ShopUrl};
use crate::statement::{ORDERS, Statement, is_word, quoted};
use crate::time_zone::TimeZone;

/// Description of a shop's orders, read from its file.
#[derive(Debug, Clone)]
pub struct ShopFile {
    /// Path of the file, for messages.
    pub(crate) name: String,
    /// URL of the database, if the file has one. `OVERDUE_SHOP_DATABASE_URL` takes precedence.
    pub(crate) url: Option<SecretString>,
    /// Time zone in which the shop writes its times. `None` means that of the URL, or else of the server.
    pub(crate) time_zone: Option<TimeZone>,
    /// Line with the time zone.
    pub(crate) time_zone_line: Option<usize>,
    /// Advice on how to turn off the shop's own timeout.
    pub(crate) own_timeout: Option<String>,
    pub(crate) orders: Orders,
    /// `select … for update` that locks the orders in `:orders`. It is built from `table` and `id`.
    pub(crate) lock: Statement,
    pub(crate) close: Settlement,
    /// Way to record a payment that a gateway has received and the shop has missed.
    pub(crate) payment: PaymentRecord,
}

impl ShopFile {
    /// Reads a file.
    pub fn read(path: &Path) -> Result<Self, BadShopFile> {
        let name = path.display().to_string();
        let text = text::read(path).map_err(|error| BadShopFile(format!("cannot read {name}: {error}")))?;
        Self::parse(&name, &text)
    }

    /// Reads the text of a file. `name` is its path, for messages.
    pub fn parse(name: &str, text: &str) -> Result<Self, BadShopFile> {
        let source = Source { name, text };
        if text.trim().is_empty() {
            let text = format!("{name} is empty: `overdue shop init` prints a file for your database");
            return Err(BadShopFile(text));
        }
        let document: Document = toml::from_str(text).map_err(|error| {
            let start = error.span().map_or(0, |span| span.start);
            source.mistake(start, &error.message().replace('\n', " "))
        })?;
        let expression = |key: &str, value: &Spanned<String>| source.statement(key, value, check_expression);
        let orders = document.orders;
        if orders.currency.get_ref() == "RMB" {
            return Err(source.mistake(orders.currency.span().start, "the code of the renminbi is CNY"));
        }
        // A code such as `CNY` becomes an SQL string. Any other text is SQL already, such as the name of a column.
        let currency = match is_currency(orders.currency.get_ref()) {
            true => Spanned::new(orders.currency.span(), format!("'{}'", orders.currency.get_ref())),
            false => orders.currency,
        };
        let minutes = Spanned::new(orders.minutes.span(), orders.minutes.get_ref().to_string());
        let time_zone = document.time_zone.as_ref().map(|zone| {
            let mistake = |rule| source.mistake(zone.span().start, &format!("`time_zone` {rule}"));
            TimeZone::parse(zone.get_ref()).map_err(mistake)
        });
        let orders = Orders {
            table: expression("table", &with_quoted_name(orders.table))?,
            id: expression("id", &orders.id)?,
            waiting: expression("waiting", &orders.waiting)?,
            paid: expression("paid", &orders.paid)?,
            created: expression("created", &orders.created)?,
            is_backdated: orders.backdated,
            minutes: expression("minutes", &minutes)?,
            amount_minor: expression("amount_minor", &orders.amount_minor)?,
            currency: expression("currency", &currency)?,
            paid_with: orders.paid_with.as_ref().map(|text| expression("paid_with", text)).transpose()?,
            trades: source.query("trades", orders.trades.as_ref())?,
            unqueried_gateways: orders.unqueried_gateways,
        };
        let (id, table, close) = (&orders.id, &orders.table.text, document.close);
        // The locking query leaves out `waiting`, which may read other tables. With REPEATABLE READ, such a read would
        // take the transaction's snapshot before the lock is granted, and later queries would see outdated rows.
        let lock = format!("select {0}\n from {table}\n where {0}\n in (:{ORDERS}) order by {0}\n for update", id.text);
        let lock = Statement::parse(&lock, id.line).map_err(|mistake| source.mistake(0, &mistake))?;
        Ok(Self {
            name: name.to_owned(),
            url: document.url.map(SecretString::from),
            time_zone_line: document.time_zone.as_ref().map(|zone| source.line(zone.span().start)),
            time_zone: time_zone.transpose()?,
            own_timeout: document.own_timeout,
            lock,
            close: Settlement::of_close(&source, &orders, &close.set, close.step)?,
            payment: PaymentRecord::read(&source, &orders, document.payment)?,
            orders,
        })
    }

    /// Returns the URL of the database: the given one, or that of the file.
    pub fn url_or(&self, given: Option<ShopUrl>) -> Result<ShopUrl, BadShopFile> {
        match (given, &self.url) {
            (Some(url), _) => Ok(url),
            (None, Some(url)) => {
                ShopUrl::parse(url).map_err(|mistake| BadShopFile(format!("{}: {mistake}", self.name)))
            }
            (None, None) => {
                Err(BadShopFile(format!("{} has no `url`: add it, or set OVERDUE_SHOP_DATABASE_URL", self.name)))
            }
        }
    }

    /// Returns a column by which the state of an order can be seen: one that the close sets and `waiting` reads.
    pub(crate) fn state_column(&self) -> Option<&str> {
        self.close
            .set
            .statement
            .assigned_columns()
            .find(|column| self.orders.waiting.names().any(|name| name == *column))
    }

    /// Returns the statements that change rows.
    pub(crate) fn changes(&self) -> impl Iterator<Item = &Change> {
        let payment = match &self.payment {
            PaymentRecord::Statements(payment) => Some(&**payment),
            PaymentRecord::Event | PaymentRecord::Service(_) => None,
        };
        let settlements = [Some(&self.close), payment].into_iter().flatten();
        settlements
            .flat_map(|settlement| settlement.steps.iter().flat_map(|step| &step.changes).chain([&settlement.set]))
    }

    /// Returns the place of a statement in the file, for messages.
    pub(crate) fn place(&self, line: usize) -> String {
        format!("{}, line {line}", self.name)
    }

    /// Returns an error about the statement on this line.
    pub(crate) fn error(&self, line: usize, fault: ShopFault, text: String) -> ShopError {
        ShopError::new(fault, text).within(&self.place(line))
    }

    /// Returns the server's error for the statement on this line.
    pub(crate) fn server_error(&self, line: usize, error: sqlx::Error) -> ShopError {
        ShopError::from(error).within(&self.place(line))
    }
}

/// Puts the name of a table into backticks, because it may be a keyword such as `order`.
fn with_quoted_name(table: Spanned<String>) -> Spanned<String> {
    let is_name = |part: &str| !part.is_empty() && part.chars().all(is_word);
    if !table.get_ref().split('.').all(is_name) {
        return table;
    }
    let parts: Vec<String> = table.get_ref().split('.').map(quoted).collect();
    Spanned::new(table.span(), parts.join("."))
}

#[cfg(test)]
mod tests;
