//! Payments of statements whose numbers belong to no order. They are in no balance, because an account may serve
//! other shops.

use database::{Arguments, Client, Transaction};
use order::Money;
use postgres_from_row::FromRow;
use serde::Serialize;
use time::{Date, OffsetDateTime};

use super::iso_date;
use crate::StoreError;
use crate::sql::array_of;

/// Condition that Overdue has no other record of the payment `u`. A late notification can add one at any time.
pub const IS_UNKNOWN: &str = "
    not exists (select from received_payments m
                where (m.trade_no, m.transaction_id) = (u.trade_no, u.transaction_id)
                  and overdue_provider(m.gateway) = overdue_provider(u.gateway) offset 0)
    and not exists (select from payments p
                    where p.transaction_id = u.transaction_id
                      and overdue_provider(p.gateway) = overdue_provider(u.gateway)
                      and overdue_trade_key(u.gateway, p.trade_no) = overdue_trade_key(u.gateway, u.trade_no)
                      -- Each kind has its own index.
                      and (p.combined or not p.combined) offset 0)
    and not exists (select from refunds r
                    where r.transaction_id = u.transaction_id
                      and overdue_provider(r.gateway) = overdue_provider(u.gateway)
                      and overdue_trade_key(u.gateway, r.trade_no) = overdue_trade_key(u.gateway, u.trade_no) offset 0)
    and not exists (select from statement_differences d
                    where (d.reference, d.kind) = (u.transaction_id, 'payment')
                      and overdue_provider(d.gateway) = overdue_provider(u.gateway)
                      and d.trade_key = overdue_trade_key(u.gateway, u.trade_no) offset 0)";

/// Unknown payments of a database.
#[derive(Clone)]
pub struct UnknownPayments {
    client: Client,
}

/// Payment without an order. Its JSON is the output of `overdue payments unknown --json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, FromRow)]
pub struct UnknownPayment {
    /// Day of the statement.
    #[serde(serialize_with = "iso_date::serialize")]
    pub day: Date,
    /// Name of the gateway.
    pub gateway: String,
    /// The same name, with the suffix of a replaced account.
    pub account: String,
    /// Number of the trade.
    pub trade_no: String,
    /// Gateway's own number of the payment.
    pub transaction_id: String,
    /// Time of the payment.
    #[serde(with = "time::serde::rfc3339")]
    pub paid_at: OffsetDateTime,
    /// Amount that is left after known refunds, in the smallest unit.
    pub amount_minor: i64,
    /// Currency code.
    pub currency: String,
    /// True if the gateway has refunded a part.
    pub is_partly_refunded: bool,
    /// IDs of orders to which it may belong, the most likely first.
    pub candidates: Vec<String>,
}

impl UnknownPayment {
    /// Returns the amount that is left after known refunds.
    #[must_use]
    pub fn amount(&self) -> Money {
        Money {
            minor: self.amount_minor,
            currency: self.currency.clone(),
        }
    }
}

/// Sum of the open unknown payments of one day, gateway and currency.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct UnknownTotal {
    /// Day of the statement.
    pub day: Date,
    /// Name of the gateway.
    pub gateway: String,
    /// Currency code.
    pub currency: String,
    /// Number of payments.
    pub count: i64,
    /// Sum in the smallest unit.
    pub amount_minor: i64,
}

impl UnknownPayments {
    /// Returns the unknown payments of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Stores those payments of which Overdue has no record.
    pub async fn add(&self, payments: &[UnknownPayment]) -> Result<(), StoreError> {
        let columns =
            "day, gateway, account, trade_no, transaction_id, paid_at, amount_minor, currency, is_partly_refunded";
        let insert = format!(
            "insert into unknown_payments ({columns}, candidates)
             select {columns}, array(select json_array_elements_text(candidates::json))
             from unnest($1::date[], $2::text[], $3::text[], $4::text[], $5::text[], $6::timestamptz[], $7::bigint[],
                         $8::text[], $9::boolean[], $10::text[]) as u ({columns}, candidates)
             where {IS_UNKNOWN}
             on conflict do nothing"
        );
        let values: Arguments<'_> = &[
            &array_of(payments, |payment| payment.day),
            &array_of(payments, |payment| &payment.gateway),
            &array_of(payments, |payment| &payment.account),
            &array_of(payments, |payment| &payment.trade_no),
            &array_of(payments, |payment| &payment.transaction_id),
            &array_of(payments, |payment| payment.paid_at),
            &array_of(payments, |payment| payment.amount_minor),
            &array_of(payments, |payment| &payment.currency),
            &array_of(payments, |payment| payment.is_partly_refunded),
            &array_of(payments, |payment| serde_json::json!(payment.candidates).to_string()),
        ];

        self.client.replanning().execute(&insert, values).await?;
        Ok(())
    }

    /// Returns open payments of one day or of all days. Those with candidates come first, then the oldest.
    pub async fn open(&self, day: Option<Date>, count_max: i64) -> Result<Vec<UnknownPayment>, StoreError> {
        let list = format!(
            "select * from unknown_payments u
             where dismissed_at is null and ($1::date is null or day = $1) and {IS_UNKNOWN}
             order by cardinality(candidates) = 0, paid_at, transaction_id, trade_no limit $2"
        );
        self.scan(&list, &[&day, &count_max]).await
    }

    /// Returns the payments with this transaction ID or trade number, including dismissed ones.
    pub async fn find(&self, number: &str) -> Result<Vec<UnknownPayment>, StoreError> {
        let find = format!("select * from unknown_payments u where $1 in (transaction_id, trade_no) and {IS_UNKNOWN}");
        self.scan(&find, &[&number]).await
    }

    /// Returns the sums of the open payments, by day.
    pub async fn totals(&self) -> Result<Vec<UnknownTotal>, StoreError> {
        let sum = format!(
            "select day, gateway, currency, count(*), sum(amount_minor)::bigint as amount_minor
             from unknown_payments u where dismissed_at is null and {IS_UNKNOWN}
             group by day, gateway, currency order by day, gateway, currency"
        );
        self.scan(&sum, &[]).await
    }

    /// Dismisses the open payments of a day, and returns their number.
    pub async fn dismiss(&self, day: Date, note: &str) -> Result<u64, StoreError> {
        let update = format!(
            "update unknown_payments u set dismissed_at = now(), dismissal = $2
             where day = $1 and dismissed_at is null and {IS_UNKNOWN}"
        );

        let dismiss = async |transaction: &Transaction<'_>| transaction.execute(&update, &[&day, &note]).await;
        Ok(self.client.long_transaction(dismiss).await?)
    }

    /// Runs a query without the usual time limit, because every row of a statement may be unknown.
    async fn scan<T: FromRow>(&self, query: &str, values: Arguments<'_>) -> Result<Vec<T>, StoreError> {
        let read = async |transaction: &Transaction<'_>| transaction.query(query, values).await;

        let rows = self.client.long_transaction(read).await?;
        Ok(rows.iter().map(T::try_from_row).collect::<Result<_, _>>()?)
    }
}
