//! Loads groups, schedules their reviews, and stores the facts and entries that a review finds.

use std::time::Duration;

use database::{Arguments, Client};
use postgres_from_row::FromRow;
use tokio_postgres::Transaction;

use super::payment::Standing;
use super::stored::parse_group;
use super::{Difference, Funds, Group, GroupOrder, GroupPayment, Row};
use crate::StoreError;
use crate::money::{Entries, EntryChange, OperatorReason};
use crate::orders::{CurrentOrder, PaidWith};
use crate::sql::{accepted_clock_range, bigint};

const LOAD: &str = include_str!("load_groups.sql");

/// Number of groups that the audit loads at a time.
const AUDIT_PAGE: usize = 500;

/// Stored in place of a number if a shop's table names a trade that Overdue does not query.
const UNQUERIED: &str = "(unqueried gateway)";

/// Groups of orders and payments.
#[derive(Clone)]
pub struct Groups {
    client: Client,
}

/// Group that is due for a review.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct DueReview {
    /// ID of one of its orders.
    pub order_id: String,
    /// Its rows in `group_reviews`, which stay due until [`Groups::finish_review`].
    pub changes: Vec<i64>,
}

impl Groups {
    /// Returns the groups of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the group of an order according to Overdue's records.
    pub async fn load(&self, order_id: &str) -> Result<Group, StoreError> {
        let row = self.client.query_one(LOAD, &[&[order_id].as_slice()]).await?;
        parse_group(row.try_get("json")?)
    }

    /// Has a worker review the group of an order, if it has a refund or entry.
    pub async fn request_review(&self, order_id: &str) -> Result<(), StoreError> {
        self.execute("select overdue_review_group($1)", &[&order_id]).await
    }

    /// Returns the groups that have changed, and those with an open row at these gateways whose review is due.
    pub async fn claim_reviews(
        &self,
        gateways: &[String],
        open_max: i64,
        changes_max: usize,
    ) -> Result<Vec<DueReview>, StoreError> {
        let arguments: Arguments<'_> = &[&gateways, &open_max, &bigint(changes_max), &accepted_clock_range()];
        Ok(self
            .client
            .query_as(include_str!("claim_reviews.sql"), arguments)
            .await?)
    }

    /// Records that a review has seen the result of these changes.
    pub async fn finish_review(&self, review: &DueReview) -> Result<(), StoreError> {
        if review.changes.is_empty() {
            return Ok(());
        }

        let delete = "delete from group_reviews where id = any($1)";
        self.execute(delete, &[&review.changes]).await
    }

    /// Stores the payment that an order names in a shop's table, for readers that cannot query the shop.
    pub async fn note_name(&self, order: &GroupOrder) -> Result<(), StoreError> {
        let name = match &order.state {
            CurrentOrder::Paid(PaidWith::Number(number)) => Some(number.as_str()),
            CurrentOrder::Paid(PaidWith::Unqueried) => Some(UNQUERIED),
            CurrentOrder::Paid(PaidWith::Unnamed) => None,
            _ => return Ok(()),
        };

        let note = "update payments set shop_paid_with = $2 where order_id = $1 and shop_paid_with is distinct from $2";
        self.execute(note, &[&order.id, &name]).await
    }

    /// Corrects the outcome of an applied payment if the shop has refunded all of it.
    pub async fn note_funds(&self, payment: &GroupPayment) -> Result<(), StoreError> {
        if (payment.standing(), &payment.funds) != (Standing::Ordinary, &Funds::Returned) {
            return Ok(());
        }

        let note = "update received_payments set outcome = 'left_to_shop', reason = 'returned_by_shop'
                    where (gateway, trade_no, transaction_id, outcome) = (split_part($1, '@', 1), $2, $3, 'applied')";
        self.execute(note, &[&payment.gateway, &payment.trade_no, &payment.transaction_id])
            .await
    }

    /// Records that nothing is left of the payment of an entry that has ended. The group gets another review,
    /// because the payment then stops counting for its other orders too.
    pub async fn note_paid_back(&self, entry: &Row) -> Result<(), StoreError> {
        let note = "select overdue_reduce_entry($1, 0), overdue_review_group($2)";
        self.execute(note, &[&entry.number, &entry.order_id]).await
    }

    /// Has the trade of an order queried now, and its payment passed to the decision table. Early queries do that only
    /// for a pending order, and the sweep for any other.
    pub async fn request_decision(&self, order: &GroupOrder, payment: &GroupPayment) -> Result<(), StoreError> {
        let hurry = "update payments
                     set (ask_at, early_at) = (select * from overdue_query_by_workers(
                         case when $4 then statement_timestamp() end, or_sweep_at => statement_timestamp()))
                     where (order_id, gateway, trade_no) = ($1, $2, $3)
                       and (state = 'open' and ask_at > statement_timestamp()) is true";

        let is_pending = order.state == CurrentOrder::Pending;
        self.execute(hurry, &[&order.id, &payment.gateway, &payment.trade_no, &is_pending])
            .await
    }

    /// Opens the entry of a difference. Returns false if another process was first, or an operator has settled it.
    pub async fn list(&self, difference: Difference<'_>) -> Result<bool, StoreError> {
        let (order, payment) = difference.parts();
        let row = payment.rows().next();

        // Earlier releases give the notice about a refund's own order the same number.
        let key = match row {
            Some(row) if row.order_id == order.id => row.number.clone(),
            Some(row) => format!("{} {}", row.number, order.id),
            None => {
                let transaction_id = payment.transaction_id.as_deref().unwrap_or_default();
                format!("{} {} {transaction_id}", payment.gateway, payment.trade_no)
            }
        };

        let (prefix, kind, reason, summary) = match (difference, row) {
            (Difference::Waiting(..), Some(row)) if payment.standing() == Standing::Accepted => {
                let resume = EntryChange::Resume(order.id.clone());
                return Entries::new(self.client.clone())
                    .apply(&row.number, &row.revision, &resume)
                    .await;
            }
            (Difference::Waiting(..), _) => (
                "waiting-",
                "notice",
                OperatorReason::ResolvedButWaiting,
                "the entry of the payment was resolved, but its order still waits",
            ),
            (Difference::Unfunded(..), _) => (
                "refunded-",
                "notice",
                OperatorReason::PaidAfterRefund,
                "the order is marked as paid, but its payment is refunded",
            ),
            (Difference::Surplus(..), _) => (
                "disputed-",
                "disputed",
                OperatorReason::UnclearSurplus,
                "an operator has accepted another payment of the order",
            ),
        };

        let amount_minor = match difference {
            Difference::Waiting(..) => payment.funds.rest().flatten().or(payment.amount_minor),
            _ => payment.amount_minor,
        };
        let arguments: Arguments<'_> = &[
            &prefix,
            &key,
            &kind,
            &reason.code(),
            &order.id,
            &payment.gateway,
            &payment.trade_no,
            &payment.transaction_id,
            &amount_minor,
            &payment.currency,
            &summary,
        ];

        let open = "select overdue_open_entry($1 || md5($2), $3, $4, $5, $6, $7, $8, $9, $10, $11)";
        Ok(self.client.query_value(open, arguments).await?)
    }

    async fn execute(&self, statement: &str, arguments: Arguments<'_>) -> Result<(), StoreError> {
        self.client.execute(statement, arguments).await?;
        Ok(())
    }
}

/// Returns the IDs of the orders that have a difference according to Overdue's records, in their sequence. `grace` is
/// the accepted delay of a review.
pub(crate) async fn unbalanced_orders(snapshot: &Transaction<'_>, grace: Duration) -> Result<Vec<String>, StoreError> {
    let find = include_str!("doubtful_orders.sql");
    let rows = snapshot.query(find, &[&grace.as_secs_f64()]).await?;
    let ids: Vec<&str> = rows.iter().map(|row| row.try_get("id")).collect::<Result<_, _>>()?;

    let mut unbalanced = Vec::new();
    for page in ids.chunks(AUDIT_PAGE) {
        for row in snapshot.query(LOAD, &[&page]).await? {
            let id: String = row.try_get("id")?;
            let group = parse_group(row.try_get("json")?)?;

            if group
                .differences()
                .iter()
                .any(|difference| difference.parts().0.id == id)
            {
                unbalanced.push(id);
            }
        }
    }
    Ok(unbalanced)
}
