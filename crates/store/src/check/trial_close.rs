//! A trial close, by which `overdue doctor` finds triggers, rules and policies of the shop that refuse or discard the
//! change of an order.

use database::Client;
use finding::Finding;
use tokio_postgres::error::SqlState;

use crate::StoreError;
use crate::mode::UNGUARDED;

/// Closes an order in a transaction that is rolled back, to find faults that prevent every close. Does nothing without
/// the right to update orders, on a read-only server, or without a pending order.
pub(super) async fn try_closing(client: &Client) -> Result<Option<Finding>, StoreError> {
    // `overdue.writes_log` keeps Overdue's trigger from logging the change as a manual one. `UNGUARDED` lets the update
    // pass during a watch.
    const BEGIN: &str = "begin; set local lock_timeout = '300ms'; select set_config('overdue.writes_log', 'on', true)";
    let is_allowed = "select has_table_privilege('orders', 'update') or has_any_column_privilege('orders', 'update')";
    let is_writable = "select not pg_is_in_recovery() and current_setting('transaction_read_only') = 'off'";
    if !client.query_value::<bool>(is_allowed, &[]).await? || !client.query_value::<bool>(is_writable, &[]).await? {
        return Ok(None);
    }
    let tried = client.within(async |client| {
        client.batch_execute(BEGIN).await?;
        client.batch_execute(UNGUARDED).await?;
        let outcome = async {
            let pending = "select id::text from orders where status = 'pending' order by payment_deadline limit 1 for update skip locked";
            let Some(order) = client.query_opt(pending, &[]).await? else { return Ok(None) };
            let id: String = order.try_get(0)?;
            let close = "update orders set status = 'closed', closed_at = clock_timestamp() where id = $1 and status = 'pending'";
            let changed = client.execute(close, &[&id]).await?;
            Ok(Some((id, changed)))
        };
        let outcome: Result<Option<(String, u64)>, tokio_postgres::Error> = outcome.await;
        client.batch_execute("rollback").await?;
        Ok(outcome)
    });
    let advice = "correct the trigger, rule or policy that causes this; `\\d orders` in psql lists them";
    Ok(match tried.await? {
        // The update has changed no row, although the order was pending and locked.
        Ok(Some((id, 0))) => {
            let by = suspects(client).await?;
            let problem = format!(
                "the database accepts the close of the order {id} but does not change the order: something discards the change{by}"
            );
            Some(Finding::new("orders", problem, advice))
        }
        Ok(_) => None,
        Err(error) if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE) => None,
        Err(error) => {
            let problem = format!("the database refuses to close the first order: {}", trace::causes(&error));
            Some(Finding::new("orders", problem, advice))
        }
    })
}

/// Returns the triggers, rules and policies on `orders` that do not belong to Overdue, in parentheses for the end of a
/// message. Returns an empty text if there are none.
async fn suspects(client: &Client) -> Result<String, StoreError> {
    let query = "select coalesce(string_agg(what, ', '), '') from (
             select 'trigger ' || tgname as what from pg_trigger t join pg_proc f on f.oid = t.tgfoid
             where tgrelid = 'orders'::regclass and not tgisinternal and not starts_with(f.proname, 'overdue_') and tgenabled <> 'D'
             union all select 'rule ' || rulename from pg_rewrite where ev_class = 'orders'::regclass and rulename <> '_RETURN'
             union all select 'policy ' || polname from pg_policy where polrelid = 'orders'::regclass) s";
    let named: String = client.query_value(query, &[]).await?;
    Ok(if named.is_empty() { named } else { format!(" ({named})") })
}
