//! The part of a shop's own code that changes orders: its statements, in its transactions.

use sqlx::mysql::{MySqlConnection, MySqlQueryResult};
use sqlx::{AssertSqlSafe, Row as _};

/// Number of the shop's SKUs. Each product has four.
pub(crate) const SKUS: u64 = 200;

/// Number of the shop's members.
pub(crate) const MEMBERS: u64 = 100;

/// Order as its customer places it.
#[derive(Debug, Clone)]
pub(crate) struct Order {
    /// Number that the shop chooses before it stores the order.
    pub(crate) number: String,
    /// ID by which the database knows the order. It is chosen there unless it is given.
    pub(crate) id: Option<u64>,
    pub(crate) member: u64,
    pub(crate) amount_minor: i64,
    /// Different SKUs, in the order in which the customer has put them into the cart.
    pub(crate) lines: Vec<Line>,
    /// Coupon of the member, which no other order uses.
    pub(crate) coupon: Option<u64>,
    pub(crate) points: u64,
}

impl Order {
    /// Returns the number of a second trade, which sorts before the first.
    pub(crate) fn second_trade_no(&self) -> String {
        format!("A{}", self.number)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) sku: u64,
    pub(crate) quantity: i64,
}

impl Line {
    pub(crate) fn product(self) -> u64 {
        (self.sku - 1) / 4 + 1
    }
}

/// End of an order that was not paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// By the payment deadline.
    Closed,
    /// By the customer.
    Cancelled,
}

/// Statements of a shop. Each function runs in a transaction of its own, and fails with `RowNotFound` if the shop
/// refuses.
pub(crate) trait ShopCode {
    /// Name of the shop's files.
    const NAME: &str;
    /// True if the shop has credentials for WeChat Pay v2 and Alipay certificates, instead of v3 and Alipay keys.
    const USES_V2_AND_CERTIFICATES: bool = false;
    /// Statements that fill the tables with SKUs, members and coupons.
    const OPENING: &str;
    /// Query of all orders: number, ID, `closed` or `cancelled` for those that have ended unpaid, even if paid since,
    /// and the seconds from their creation to their end.
    const ORDERS: &str;
    /// Query of the lines of an order, whose number follows: SKU and quantity.
    const LINES: &str;
    /// Query that finds the trade of an order whose number follows, if the shop stores its trades.
    const TRADE: Option<&str> = None;
    /// Columns whose values depend on the order of the transactions, as `table.column`.
    const UNORDERED: &[&str];
    /// Query of rows that should not exist.
    const MISTAKES: Option<&str> = None;
    /// True if the shop marks an order as paid that has ended before.
    const ACCEPTS_CLOSED: bool = false;
    /// Number of transactions that record a payment.
    const PAYMENT_STEPS: usize = 1;

    /// Stores an order, and takes or reserves its stock. Returns its ID.
    async fn create(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<u64>;

    /// Adds pieces to a line of an order that waits, as staff does.
    async fn edit(shop: &mut MySqlConnection, order: &Order, more: Line) -> sqlx::Result<()>;

    /// Returns the number of the order's trade at the gateway.
    fn trade_no(order: &Order) -> String {
        order.number.clone()
    }

    /// Begins the payment of an order that waits. The shop opens the trade after that.
    async fn begin_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()>;

    /// Begins a further payment with another number, if the shop can have several per order.
    async fn begin_second_payment(_: &mut MySqlConnection, _: &Order) -> sqlx::Result<()> {
        Err(sqlx::Error::RowNotFound)
    }

    /// Handles the gateway's message about a payment.
    async fn record_payment(shop: &mut MySqlConnection, order: &Order, step: usize) -> sqlx::Result<()>;

    /// Ends an order that waits, with these lines.
    async fn end(shop: &mut MySqlConnection, order: &Order, end: End, lines: &[Line]) -> sqlx::Result<()>;
}

/// Returns the present lines of an order.
pub(crate) async fn lines_of<S: ShopCode>(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<Vec<Line>> {
    let rows = rows(shop, &format!("{} '{}'", S::LINES, order.number)).await?;
    let number = |text: &Option<String>| text.as_ref().and_then(|text| text.parse().ok()).unwrap_or_default();
    Ok(rows
        .iter()
        .map(|row| Line {
            sku: number(&row[0]),
            quantity: number(&row[1]) as i64,
        })
        .collect())
}

/// Returns the products of these lines with their quantities.
pub(crate) fn products(lines: &[Line]) -> std::collections::BTreeMap<u64, i64> {
    let mut products = std::collections::BTreeMap::new();
    for line in lines {
        *products.entry(line.product()).or_default() += line.quantity;
    }
    products
}

/// Returns a value as SQL.
pub(crate) fn or_null(value: Option<u64>) -> String {
    value.map_or_else(|| "null".to_owned(), |value| value.to_string())
}

/// Runs a statement, whether or not it matches a row.
pub(crate) async fn run(shop: &mut MySqlConnection, statement: &str) -> sqlx::Result<MySqlQueryResult> {
    sqlx::raw_sql(AssertSqlSafe(statement)).execute(shop).await
}

/// Runs a statement that must match a row.
pub(crate) async fn must(shop: &mut MySqlConnection, statement: &str) -> sqlx::Result<()> {
    let matched = run(shop, statement).await?.rows_affected();
    if matched == 0 {
        Err(sqlx::Error::RowNotFound)
    } else {
        Ok(())
    }
}

/// Returns the first value of a query that must find a row.
pub(crate) async fn find(shop: &mut MySqlConnection, query: &str) -> sqlx::Result<String> {
    let value = rows(shop, query).await?.into_iter().flatten().next();
    value.ok_or(sqlx::Error::RowNotFound).map(Option::unwrap_or_default)
}

/// Returns the rows of a query as texts.
pub(crate) async fn rows(shop: &mut MySqlConnection, query: &str) -> sqlx::Result<Vec<Vec<Option<String>>>> {
    let rows = sqlx::raw_sql(AssertSqlSafe(query)).fetch_all(shop).await?;
    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    rows.iter()
        .map(|row| {
            (0..row.len())
                .map(|at| Ok(row.try_get_unchecked::<Option<_>, _>(at)?.map(text)))
                .collect()
        })
        .collect()
}
