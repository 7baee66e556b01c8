//! File that describes a shop's orders, and how to close them, in SQL.

mod checks;
mod document;
mod draft_marks;
mod parts;
mod settlement;
mod source;

use std::collections::BTreeSet;
use std::path::Path;

use order::is_currency;
use secrecy::SecretString;
use support::text;
use toml::Spanned;

use self::checks::check_expression;
use self::document::Document;
pub use self::draft_marks::{BLANK, GUESS};
pub use self::parts::BadShopFile;
pub use self::parts::{Change, Orders, Step};
pub use self::settlement::{PAYMENT_PARAMETERS, PaymentRecord, Settlement};
use self::source::Source;
use crate::catalog::TableName;
use crate::statement::{ORDERS, Statement};
use crate::syntax::Syntax;
use crate::time_zone::TimeZone;

/// Description of a shop's orders, read from its file.
#[derive(Debug, Clone)]
pub struct ShopFile {
    /// Path of the file, for messages.
    pub name: String,
    /// URL of the database, if the file has one. `OVERDUE_SHOP_DATABASE_URL` takes precedence.
    pub url: Option<SecretString>,
    /// Variant of SQL of all statements.
    pub syntax: Syntax,
    /// Time zone in which the shop writes its times. `None` means that of the URL, or else of the server.
    pub time_zone: Option<TimeZone>,
    /// Line with the time zone.
    pub time_zone_line: Option<usize>,
    /// Advice on how to turn off the shop's own timeout.
    pub own_timeout: Option<String>,
    /// Section `[orders]`.
    pub orders: Orders,
    /// `select … for update` that locks the orders in `:orders`. It is built from `table` and `id`.
    pub lock: Statement,
    /// Section `[close]`.
    pub close: Settlement,
    /// Way to record a payment that a gateway has received and the shop has missed.
    pub payment: PaymentRecord,
    /// Tables and columns, such as `orders.updated_at`, in which the file may differ from the shop's own close.
    pub ignored: Vec<String>,
    /// Keys that `overdue shop init` has guessed and the owner has not confirmed.
    pub guessed_keys: Vec<String>,
}

impl ShopFile {
    /// Reads a file. `syntax` is that of a URL which replaces the one in the file.
    pub fn read(path: &Path, syntax: Option<Syntax>) -> Result<Self, BadShopFile> {
        let name = path.display().to_string();
        let text = text::read(path).map_err(|error| BadShopFile(format!("cannot read {name}: {error}")))?;
        Self::parse_as(&name, &text, syntax)
    }

    /// Reads the text of a file. `name` is its path, for messages.
    pub fn parse(name: &str, text: &str) -> Result<Self, BadShopFile> {
        Self::parse_as(name, text, None)
    }

    fn parse_as(name: &str, text: &str, syntax: Option<Syntax>) -> Result<Self, BadShopFile> {
        let source = Source {
            name,
            text,
            syntax: Syntax::MySql,
        };
        if text.trim().is_empty() {
            let text = format!("{name} is empty: `overdue shop init` prints a file for your database");
            return Err(BadShopFile(text));
        }
        let document: Document = toml::from_str(text).map_err(|error| {
            let start = error.span().map_or(0, |span| span.start);
            source.mistake(start, &error.message().replace('\n', " "))
        })?;

        let syntax = syntax
            .or_else(|| Syntax::of_url(document.url.as_ref()?))
            .unwrap_or(source.syntax);
        let source = Source { syntax, ..source };
        draft_marks::reject_blanks(&source, &document)?;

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
            table: expression("table", &with_quoted_name(orders.table, syntax))?,
            id: expression("id", &orders.id)?,
            waiting: expression("waiting", &orders.waiting)?,
            paid: expression("paid", &orders.paid)?,
            created: expression("created", &orders.created)?,
            is_backdated: orders.backdated,
            minutes: expression("minutes", &minutes)?,
            amount_minor: expression("amount_minor", &orders.amount_minor)?,
            currency: expression("currency", &currency)?,
            paid_with: orders
                .paid_with
                .as_ref()
                .map(|text| expression("paid_with", text))
                .transpose()?,
            trades: source.query("trades", orders.trades.as_ref())?,
            unqueried_gateways: orders.unqueried_gateways,
        };
        let (id, table, close) = (&orders.id, &orders.table.text, document.close);
        // The locking query leaves out `waiting`, which may read other tables. With REPEATABLE READ, such a read would
        // take the transaction's snapshot before the lock is granted, and later queries would see outdated rows.
        let lock = format!(
            "select {0}\n from {table}\n where {0}\n in (:{ORDERS}) order by {0}\n for update",
            id.text
        );
        let lock = Statement::parse(&lock, id.line, syntax).map_err(|mistake| source.mistake(0, &mistake))?;
        Ok(Self {
            name: name.to_owned(),
            url: document.url.map(SecretString::from),
            syntax,
            time_zone_line: document.time_zone.as_ref().map(|zone| source.line(zone.span().start)),
            time_zone: time_zone.transpose()?,
            own_timeout: document.own_timeout,
            lock,
            close: Settlement::of_close(&source, &orders, &close.set, close.step)?,
            payment: PaymentRecord::read(&source, &orders, document.payment)?,
            orders,
            ignored: document.compare.ignore,
            guessed_keys: draft_marks::guessed_keys(text),
        })
    }

    /// Returns the table of orders, if the parser understands `table` and `id`.
    pub fn orders_table(&self) -> Option<&TableName> {
        self.lock.tables().first().map(|table| &table.name)
    }

    /// Returns a column that shows the state of an order: one that the close sets and `waiting` reads.
    pub fn state_column(&self) -> Option<&str> {
        let assigned = self.close.set.statement.outline.as_ref()?.assigned.iter();
        assigned
            .map(|column| column.name.as_str())
            .find(|column| self.orders.waiting.mentions(column))
    }

    /// Returns the close, and the payment if statements record it.
    pub fn settlements(&self) -> impl Iterator<Item = &Settlement> {
        let payment = match &self.payment {
            PaymentRecord::Statements(payment) => Some(&**payment),
            PaymentRecord::Event | PaymentRecord::Service(_) => None,
        };
        std::iter::once(&self.close).chain(payment)
    }

    /// Returns the statements that change rows.
    pub fn changes(&self) -> impl Iterator<Item = &Change> {
        self.settlements().flat_map(|settlement| {
            settlement
                .steps
                .iter()
                .flat_map(|step| &step.changes)
                .chain([&settlement.set])
        })
    }

    /// Returns the tables that closes, payments and the query for trades use.
    pub fn tables(&self) -> BTreeSet<&TableName> {
        let steps = self.settlements().flat_map(|settlement| &settlement.steps);
        let queries = steps
            .flat_map(|step| &step.rows)
            .chain(&self.orders.trades)
            .chain([&self.close.unsettled]);
        let statements = self.changes().map(|change| &change.statement).chain(queries);

        statements
            .flat_map(Statement::tables)
            .map(|table| &table.name)
            .collect()
    }

    /// Returns the place of a statement in the file, for messages.
    pub fn place(&self, line: usize) -> String {
        format!("{}, line {line}", self.name)
    }
}

/// Quotes the name of a table, because it may be a keyword such as `order`.
fn with_quoted_name(table: Spanned<String>, syntax: Syntax) -> Spanned<String> {
    let is_word = |character: char| character.is_alphanumeric() || matches!(character, '_' | '$');
    let is_name = |part: &str| !part.is_empty() && part.chars().all(is_word);
    if !table.get_ref().split('.').all(is_name) {
        return table;
    }
    let parts: Vec<String> = table.get_ref().split('.').map(|part| syntax.quoted(part)).collect();
    Spanned::new(table.span(), parts.join("."))
}

#[cfg(test)]
mod tests;
