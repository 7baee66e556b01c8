//! File that describes a shop's orders in SQL, and how to close them.

mod cancelled_status;
mod characters;
mod checks;
mod document;
mod draft_marks;
mod fingerprint;
mod limits;
mod methods;
mod orders;
mod parts;
mod settlement;
mod source;
mod status_columns;

use std::collections::BTreeSet;
use std::path::Path;

use secrecy::SecretString;
use toml::Spanned;

use self::document::Sections;
pub use self::draft_marks::{BLANK, GUESS};
use self::limits::read_text;
use self::methods::is_atomic;
pub use self::methods::{CloseMethod, PaymentRecord};
pub use self::parts::{Amount, BadShopFile, Change, Due, Orders, Step};
pub use self::settlement::{PAYMENT_PARAMETERS, Settlement};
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
    /// `select … for update` that locks the orders in `:orders`. It is built from `table` and `id`. If the file
    /// [changes no rows](Self::changes_rows), it lacks `for update`, which needs more than the privilege `select`.
    pub lock: Statement,
    /// Section `[close]`.
    pub close: CloseMethod,
    /// Condition of rows with the status that a close sets, if `close.set` shows it, or for a hook `cancelled`. Paid
    /// rows can meet it too. With `None`, `cancelled` itself takes its place.
    pub closed: Option<String>,
    /// Condition of rows with the status that `cancelled` names, even if they are paid. Only a file with a hook has it.
    pub closed_by_hook: Option<String>,
    /// True if the shop returns the stock whenever it ends an order itself. A hook does not imply this, because the
    /// shop may also cancel orders by other code.
    pub shop_returns_stock: bool,
    /// True if the hook of `[close]` makes all its changes in one transaction.
    pub is_close_atomic: bool,
    /// True if the hook of `[payment]` does so.
    pub is_payment_atomic: bool,
    /// Way to record a payment that a gateway has received and the shop has missed.
    pub payment: PaymentRecord,
    payment_condition: Option<Statement>,
    /// Tables and columns, such as `orders.updated_at`, in which the file may differ from the shop's own close.
    pub ignored: Vec<String>,
    /// Keys that `overdue shop init` has guessed and the owner has not confirmed.
    pub guessed_keys: Vec<String>,
    /// Hash of the settings. Comments and layout do not affect it.
    pub fingerprint: String,
}

impl ShopFile {
    /// Reads a file. `syntax` is that of a URL which replaces the one in the file.
    pub fn read(path: &Path, syntax: Option<Syntax>) -> Result<Self, BadShopFile> {
        Self::parse_as(&path.display().to_string(), &read_text(path)?, syntax, Sections::All)
    }

    /// As [`Self::read`], for a caller that only reads orders. `[close]` and `[payment]` may be missing or unfinished,
    /// and the result can neither close nor pay.
    pub fn read_orders_only(path: &Path, syntax: Option<Syntax>) -> Result<Self, BadShopFile> {
        let name = path.display().to_string();
        let text = read_text(path)?;
        let mut file = Self::parse_as(&name, &text, syntax, Sections::Orders)?;

        // Rows of a complete file must get the same statuses as in a deployment.
        if let Ok(complete) = Self::parse_as(&name, &text, syntax, Sections::All) {
            file.closed = complete.closed;
            file.closed_by_hook = complete.closed_by_hook;
        }

        Ok(file)
    }

    /// Reads the text of a file. `name` is its path, for messages.
    pub fn parse(name: &str, text: &str) -> Result<Self, BadShopFile> {
        Self::parse_as(name, text, None, Sections::All)
    }

    fn parse_as(name: &str, text: &str, syntax: Option<Syntax>, sections: Sections) -> Result<Self, BadShopFile> {
        if text.trim().is_empty() {
            let text = format!("{name} is empty: `overdue shop init` prints a file for your database");
            return Err(BadShopFile(text));
        }

        // MySQL is the default, unless a URL names another database.
        let mut source = Source {
            name,
            text,
            syntax: Syntax::MySql,
        };
        let document = source.document(sections)?;

        let url_syntax = document.url.as_deref().and_then(Syntax::of_url);
        if let Some(syntax) = syntax.or(url_syntax) {
            source.syntax = syntax;
        }

        draft_marks::reject_blanks(&source, &document)?;

        let orders = orders::read(&source, document.orders, document.payment.as_ref().map(Spanned::span))?;
        let close_table = document.close.as_ref().map(Spanned::get_ref);
        let payment_table = document.payment.as_ref().map(Spanned::get_ref);
        let shop_returns_stock = close_table.is_some_and(|close| close.shop_returns_stock);
        let is_close_atomic = is_atomic(&source, close_table.map(|table| (&table.atomic, &table.hook)))?;
        let is_payment_atomic = is_atomic(&source, payment_table.map(|table| (&table.atomic, &table.hook)))?;

        let close = match document.close {
            Some(close) => CloseMethod::read(&source, &orders, close)?,
            None => CloseMethod::Disabled,
        };
        let (payment, payment_condition) = PaymentRecord::read(&source, &orders, document.payment)?;

        let changes_rows = close.statements().or(payment.statements()).is_some();
        let lock = lock_query(&source, &orders, changes_rows)?;
        let time_zone = document.time_zone.as_ref();

        let hook = close.hook().or(payment.hook());
        let closed_by_hook = hook.and_then(|_| cancelled_status::closed_by_hook(&orders));

        Ok(Self {
            name: name.to_owned(),
            url: document.url.map(SecretString::from),
            syntax: source.syntax,
            time_zone_line: time_zone.map(|zone| source.line(zone.span().start)),
            time_zone: time_zone.map(|zone| read_time_zone(&source, zone)).transpose()?,
            own_timeout: document.own_timeout,
            lock,
            closed: match &close {
                CloseMethod::Statements(close) => status_columns::closed_condition(&orders, close),
                CloseMethod::Hook(_) => closed_by_hook.clone(),
                CloseMethod::Disabled => None,
            },
            closed_by_hook,
            close,
            shop_returns_stock,
            is_close_atomic,
            is_payment_atomic,
            payment,
            payment_condition,
            orders,
            ignored: document.compare.ignore,
            guessed_keys: draft_marks::guessed_keys(text),
            fingerprint: fingerprint::of(source.toml()?, source.syntax),
        })
    }

    /// Returns the table of orders, if the parser understands `table` and `id`.
    pub fn orders_table(&self) -> Option<&TableName> {
        self.lock.tables().first().map(|table| &table.name)
    }

    /// Returns the statements of the close and of the payment, where these use SQL.
    pub fn settlements(&self) -> impl Iterator<Item = &Settlement> {
        self.close.statements().into_iter().chain(self.payment.statements())
    }

    /// Returns true if Overdue itself writes to the shop's tables. Otherwise its user needs only `select`.
    pub fn changes_rows(&self) -> bool {
        self.settlements().next().is_some()
    }

    /// Returns true if the close or the payment uses a hook.
    pub fn has_hook(&self) -> bool {
        self.close.hook().or(self.payment.hook()).is_some()
    }

    /// Returns `only` of `[payment]`: the condition of the orders whose payment the section can record.
    pub fn payment_condition(&self) -> Option<&Statement> {
        self.payment_condition.as_ref()
    }

    /// Returns the statements that change rows.
    pub fn changes(&self) -> impl Iterator<Item = &Change> {
        self.settlements().flat_map(Settlement::changes)
    }

    /// Returns the table of orders, and those that closes, payments and the query for trades use.
    pub fn tables(&self) -> BTreeSet<&TableName> {
        let steps = self.settlements().flat_map(|settlement| &settlement.steps);
        let queries = steps
            .flat_map(|step| &step.rows)
            .chain(&self.orders.trades)
            .chain(self.settlements().map(|settlement| &settlement.unsettled))
            .chain([&self.lock]);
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

/// Builds the query that locks orders. It leaves out `waiting`, which may read other tables: with REPEATABLE READ, such
/// a read would take the transaction's snapshot before the lock is granted, and later queries would see outdated rows.
fn lock_query(source: &Source<'_>, orders: &Orders, changes_rows: bool) -> Result<Statement, BadShopFile> {
    let id = &orders.id.text;
    let table = &orders.table.text;
    let locking = if changes_rows { "for update" } else { "" };
    let sql = format!("select {id}\n from {table}\n where {id}\n in (:{ORDERS}) order by {id}\n {locking}");

    Statement::parse(&sql, orders.id.line, source.syntax).map_err(|problem| source.error_at(0, &problem))
}

fn read_time_zone(source: &Source<'_>, zone: &Spanned<String>) -> Result<TimeZone, BadShopFile> {
    TimeZone::parse(zone.get_ref()).map_err(|rule| source.error_at(zone.span().start, &format!("`time_zone` {rule}")))
}

#[cfg(test)]
mod hook_tests;
#[cfg(test)]
mod tests;
