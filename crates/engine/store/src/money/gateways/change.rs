//! Changes of the registered gateways that operators make with `overdue gateway`, and the open trades that such a
//! change would affect.

use std::fmt;

use database::{Arguments, Client};
use shop_types::GatewayName;

use crate::StoreError;
use crate::mode::UNGUARDED;
use crate::sql::bigint;

/// Trades at a gateway that customers may still pay, or whose refund is under way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenTrades {
    /// Number of trades.
    pub count: i64,
    /// Orders of some of them.
    pub orders: Vec<String>,
}

impl fmt::Display for OpenTrades {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.orders.join(", "))?;

        let unlisted = self.count - bigint(self.orders.len());
        if unlisted > 0 {
            write!(f, " and {unlisted} more")?;
        }
        Ok(())
    }
}

/// Returns the open trades of a gateway. If it is the default gateway, each pending order without a recorded payment
/// has one.
pub async fn open_trades(client: &Client, name: &str) -> Result<OpenTrades, StoreError> {
    find_trades(client, "overdue_open_trades($1)", &[&name]).await
}

/// Returns the trades of pending orders that are paid at the default gateway and have no recorded payment.
pub async fn unrecorded_trades(client: &Client) -> Result<OpenTrades, StoreError> {
    find_trades(client, "(select id as order_id from overdue_unrecorded_trades())", &[]).await
}

async fn find_trades(client: &Client, trades: &str, arguments: Arguments<'_>) -> Result<OpenTrades, StoreError> {
    let find = format!(
        "select count(*) as count, coalesce((array_agg(order_id order by order_id))[:5], '{{}}') as orders
         from {trades} t"
    );

    let row = client.query_one(&find, arguments).await?;
    Ok(OpenTrades {
        count: row.try_get("count")?,
        orders: row.try_get("orders")?,
    })
}

/// Sets the default gateway for orders without a recorded payment. With `none`, they are paid at no gateway, and their
/// own status decides. Returns false if no gateway with this name is registered.
pub async fn set_default_gateway(client: &Client, name: &str) -> Result<bool, StoreError> {
    let set = client.with_connection(async |client| {
        let transaction = client.transaction().await?;

        let reset_others = "update gateways set is_default = false, default_since = null
                            where is_default and name <> $1";
        transaction.execute(reset_others, &[&name]).await?;

        let set_default =
            "update gateways set is_default = true, default_since = coalesce(default_since, clock_timestamp())
             where name = $1";
        let found = transaction.execute(set_default, &[&name]).await?;
        if found == 0 && name != GatewayName::NONE {
            transaction.rollback().await?;
            return Ok(false);
        }

        transaction.commit().await?;
        Ok(true)
    });

    Ok(set.await?)
}

/// Writes rows into `payments` for the pending orders that have none and so rely on the default gateway: one row per
/// order and gateway in `gateways`. These gateways are then queried for the orders even if the default changes. Returns
/// the number of rows.
pub async fn record_default_trades(client: &Client, gateways: &[&str]) -> Result<i64, StoreError> {
    let query = "select overdue_record_trades($1)";
    Ok(client.query_value(query, &[&gateways]).await?)
}

/// Deletes the registered account of a gateway, so that the next process that starts registers its own. If the gateway
/// is the default, it stays the default. Returns false if there is no gateway with this name, or if trades are open
/// there. Open trades do not count during a dry run that started before Overdue had settled any order.
pub async fn forget_gateway(client: &Client, name: &str) -> Result<bool, StoreError> {
    let query = "select overdue_forget_account($1)";
    Ok(client.query_value(query, &[&name]).await?)
}

/// Resets an account that has reported none of its open trades, and leaves them to the next account. Returns true if it
/// did. This is safe only at a gateway that issues the trade numbers, where a wrong account closes no order.
pub async fn forget_mistaken_account(client: &Client, name: &str) -> Result<bool, StoreError> {
    let reset = "
        update gateways set account = null, owner = null, may_change_until = null
        where name = $1 and replaced_at is null
          and not exists (select from payments where gateway = $1 and state = 'open' and seen_at is not null)
          -- Trades are not queried before their deadline, so an account that has worked must also have missed one.
          and (not exists (select from payments where gateway = $1 and (seen_at is not null or state = 'paid'))
               or exists (select from payments p join orders o on o.id = (select p.order_id collate \"default\")
                          where p.gateway = $1 and p.state = 'open' and o.status = 'pending'
                            and o.payment_deadline < statement_timestamp() - interval '1 minute'))
          and not exists (select from refunds where gateway = $1 and state in ('requested', 'processing'))";

    Ok(client.execute(reset, &[&name]).await? == 1)
}

/// Lets a process with another account replace the registered one within the next 24 hours. The open trades stay with
/// the registered account.
pub async fn allow_other_account(client: &Client, name: &str) -> Result<(), StoreError> {
    let allow = "update gateways set may_change_until = clock_timestamp() + interval '24 hours' where name = $1";
    client.execute(allow, &[&name]).await?;
    Ok(())
}

/// Marks the account of a gateway as one that cannot be queried, so that an operator decides about its trades: a
/// pending order is parked at its deadline, and refunds wait for a decision. Returns the name under which the account
/// keeps its trades.
pub async fn give_up_gateway(client: &Client, name: &str) -> Result<String, StoreError> {
    let query = "select overdue_give_up_account($1)";
    Ok(client.query_value(query, &[&name]).await?)
}

/// Marks the open trades of a gateway as closed. Call it in a copy of a database, because the original settles these
/// trades. The next process that starts registers its own account.
pub async fn disown_gateway(client: &Client, name: &str) -> Result<(), StoreError> {
    let disown = client.transaction(async |transaction| {
        // The trades must be closed even during a dry run, which normally forbids that, because the copy may be
        // switched to closing at any time.
        transaction.batch_execute(UNGUARDED).await?;
        transaction
            .execute("select overdue_disown_trades($1)", &[&name])
            .await
            .map(drop)
    });

    Ok(disown.await?)
}
