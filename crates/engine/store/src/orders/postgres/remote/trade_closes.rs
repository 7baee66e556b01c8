//! The table `trade_closes`, which reveals orders that the shop ended while Overdue was closing their trades.

use async_trait::async_trait;
use database::Client;
use order::OrderId;
use support::finding::{Code, Finding};

use crate::StoreError;
use crate::orders::{TradeClose, TradeCloseLog};
use crate::sql::{array_of, order_ids};

/// Maximum number of orders that the finding names.
const NAMED_MAX: usize = 50;

/// Attempts to close the trades of orders in the shop's tables.
pub struct TradeCloses {
    client: Client,
}

impl TradeCloses {
    /// Returns the table of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the orders that the shop has ended during an attempt, each once. Deletes the attempts that ended well.
    pub async fn find_overtaken(&self) -> Result<Vec<OrderId>, StoreError> {
        let rows = self
            .client
            .replanning()
            .query(include_str!("overtaken_closes.sql"), &[])
            .await?;
        order_ids(&rows, "order_id")
    }

    /// Deletes all attempts, because the shop file declares them harmless.
    pub async fn clear(&self) -> Result<(), StoreError> {
        self.client.execute("delete from trade_closes", &[]).await?;
        Ok(())
    }

    /// Returns a finding with the orders that [`Self::find_overtaken`] has found.
    pub async fn finding(&self) -> Result<Option<Finding>, StoreError> {
        let find = "select array(select order_id from trade_closes where ended_at is not null
                                 group by order_id order by min(ended_at), order_id)";
        let ids: Vec<String> = self.client.query_value(find, &[]).await?;
        let Some(newest) = ids.last() else {
            return Ok(None);
        };

        let mut list = ids[..ids.len().min(NAMED_MAX)].join(", ");
        if ids.len() > NAMED_MAX {
            list += &format!(" and {} more in the table trade_closes", ids.len() - NAMED_MAX);
        }

        let problem = format!(
            "were ended by the shop while Overdue was closing their trades, so Overdue returned no stock for them: \
             {list}"
        );
        let advice = "check their stock, and make the shop's webhook ignore closed trades; then run `delete from \
                      trade_closes where ended_at is not null`. If the shop returns the stock itself, set \
                      `shop_returns_stock = true` under [close] in the shop file";

        // Each further order needs a repair of its own, so it must cause another notification.
        let finding = Finding::new(Code::CloseOvertaken, "orders", problem, advice);
        Ok(Some(finding.with_part(newest)))
    }

    async fn execute(&self, statement: &str, attempts: &[TradeClose]) -> Result<(), StoreError> {
        if attempts.is_empty() {
            return Ok(());
        }

        let ids = array_of(attempts, |attempt| attempt.id.as_str());
        let times = array_of(attempts, |attempt| attempt.begun_at);
        let sent = array_of(attempts, |attempt| attempt.is_sent);

        self.client.execute(statement, &[&ids, &times, &sent]).await?;
        Ok(())
    }
}

#[async_trait]
impl TradeCloseLog for TradeCloses {
    async fn begin(&self, attempts: &[TradeClose]) -> Result<(), StoreError> {
        let begin = "insert into trade_closes (order_id, begun_at, is_sent)
                     select * from unnest($1::text[], $2::timestamptz[], $3::boolean[])
                     on conflict do nothing";
        self.execute(begin, attempts).await
    }

    async fn finish(&self, attempts: &[TradeClose]) -> Result<(), StoreError> {
        let finish = "
            with attempt as (
                select id, at, bool_or(is_sent) as is_sent
                from unnest($1::text[], $2::timestamptz[], $3::boolean[]) as trade (id, at, is_sent)
                group by id, at),
            sent as (
                update trade_closes c set is_sent = true
                from attempt a where (c.order_id, c.begun_at) = (a.id, a.at) and a.is_sent)
            delete from trade_closes c using attempt a where (c.order_id, c.begun_at) = (a.id, a.at) and not a.is_sent";
        self.execute(finish, attempts).await
    }
}
