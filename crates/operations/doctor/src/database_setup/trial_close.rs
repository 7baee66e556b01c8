//! A trial close, by which `overdue doctor` finds views, triggers, rules and policies of the shop that reject, discard
//! or distort the change of an order or its stock.

use database::driver::{Error, SqlState};
use database::{Client, ClientWrapper, means_busy};
use order::RELEASE_STOCK;
use store::StoreError;
use store::mode::UNGUARDED;
use support::finding::{Code, Evidence, Finding};

/// Starts the trial. The limits are short, because checkouts wait for its locks. `overdue.writes_log` keeps Overdue's
/// trigger from logging the change as a manual one.
const BEGIN: &str = "begin; set local lock_timeout = '300ms'; set local statement_timeout = '2s';
                     set local overdue.writes_log = on";

/// Returns true if the current session can make the changes of the trial.
const MAY_WRITE: &str = "select current_setting('transaction_read_only') = 'off'
    and has_column_privilege('orders', 'status', 'update') and has_column_privilege('orders', 'closed_at', 'update')
    and has_column_privilege('inventory', 'available', 'update')
    and has_column_privilege('inventory', 'reserved', 'update')";

/// Returns true if `orders` or `inventory` is a view, or has a trigger of the shop.
const IS_CUSTOMIZED: &str = "select bool_or(c.relkind = 'v' or exists (
        select from pg_trigger t join pg_proc f on f.oid = t.tgfoid
        where t.tgrelid = c.oid and not t.tgisinternal and not starts_with(f.proname, 'overdue_')))
    from pg_class c where c.oid in ('orders'::regclass, 'inventory'::regclass)";

/// Result of a trial that the database did not reject.
enum Trial {
    /// The order has ended, and the stock of this many SKUs has returned.
    Closed { id: String, skus: usize },
    /// The order is still pending.
    Discarded { id: String },
    /// The stock of a SKU has not changed by the ordered quantity.
    WrongStock { id: String, sku: String },
    /// The trial was impossible, for this reason.
    Skipped(&'static str),
}

/// Stock that must result from the close, as one array per column. Numbers are strings, because they may have
/// fractions.
#[derive(Default)]
struct ExpectedStock {
    skus: Vec<String>,
    available: Vec<Option<String>>,
    reserved: Vec<Option<String>>,
}

/// Closes an order in a transaction that is rolled back, also during a dry run. In Overdue's own tables without
/// triggers of the shop, it does not touch the stock and reports only failures.
pub async fn try_closing(client: &Client) -> Result<Evidence, StoreError> {
    let is_customized: bool = client.query_value(IS_CUSTOMIZED, &[]).await?;

    let attempt = client.with_connection(async |client| {
        client.batch_execute(&format!("{BEGIN}; {UNGUARDED}")).await?;
        let trial = close_one(client, is_customized).await;
        client.batch_execute("rollback").await?;
        Ok(trial)
    });

    let evidence = match attempt.await? {
        Ok(trial) => evidence_of(client, trial).await?,
        Err(error) if is_temporary(&error) => not_verified("the database is busy, or the rows are locked"),
        Err(error) => rejection(&error),
    };

    if is_customized {
        return Ok(evidence);
    }

    Ok(Evidence {
        failed: evidence.failed,
        ..Evidence::default()
    })
}

/// Closes one pending order in the open transaction, and checks the result. `with_stock` also releases its stock.
async fn close_one(client: &ClientWrapper, with_stock: bool) -> Result<Trial, Error> {
    let may_write: bool = client.query_one(MAY_WRITE, &[]).await?.try_get(0)?;
    if !may_write {
        return Ok(Trial::Skipped("this database user cannot update orders and stock"));
    }

    let Some(order) = client.query_opt(include_str!("trial_order.sql"), &[]).await? else {
        return Ok(Trial::Skipped("no order is pending and unlocked"));
    };
    let id: String = order.try_get("id")?;
    let with_stock = with_stock && order.try_get("has_stock")?;
    let expected = if with_stock {
        lock_stock(client, &id).await?
    } else {
        ExpectedStock::default()
    };

    let close =
        "update orders set status = 'closed', closed_at = clock_timestamp() where id = $1 and status = 'pending'";
    let changed = client.execute(close, &[&id]).await?;
    let pending = "select from orders where id = $1 and status = 'pending'";
    if changed == 0 || client.execute(pending, &[&id]).await? > 0 {
        return Ok(Trial::Discarded { id });
    }

    if with_stock {
        let release = format!(
            "with settled as (select $1::text as id, 'closed' as status),
             {RELEASE_STOCK}
             released as (select from unwritten) select from released"
        );
        client.execute(&release, &[&id]).await?;
    }

    // Deferred constraints and triggers would otherwise wait for a commit.
    client.batch_execute("set constraints all immediate").await?;

    Ok(match differing_sku(client, &expected).await? {
        Some(sku) => Trial::WrongStock { id, sku },
        None => Trial::Closed {
            id,
            skus: expected.skus.len(),
        },
    })
}

/// Locks the stock of an order's items, and returns the quantities that its close must result in.
async fn lock_stock(client: &ClientWrapper, id: &str) -> Result<ExpectedStock, Error> {
    let lock = "
        select s.sku_id::text as sku, (s.available + i.quantity)::text as available,
               (s.reserved - i.quantity)::text as reserved
        from (select sku_id, sum(quantity) as quantity from order_items where order_id = $1 and quantity > 0
              group by sku_id) i
        join inventory s on s.sku_id = i.sku_id
        order by s.sku_id for no key update of s";

    let mut expected = ExpectedStock::default();
    for row in client.query(lock, &[&id]).await? {
        expected.skus.push(row.try_get("sku")?);
        expected.available.push(row.try_get("available")?);
        expected.reserved.push(row.try_get("reserved")?);
    }

    Ok(expected)
}

/// Returns a SKU whose stock is not as expected, if any.
async fn differing_sku(client: &ClientWrapper, expected: &ExpectedStock) -> Result<Option<String>, Error> {
    let compare =
        "select min(e.sku_id) from unnest($1::text[], $2::text[], $3::text[]) as e (sku_id, available, reserved)
        left join inventory s on s.sku_id = e.sku_id
        where (s.available, s.reserved) is distinct from (e.available::numeric, e.reserved::numeric)";

    client
        .query_one(compare, &[&expected.skus, &expected.available, &expected.reserved])
        .await?
        .try_get(0)
}

async fn evidence_of(client: &Client, trial: Trial) -> Result<Evidence, StoreError> {
    Ok(match trial {
        Trial::Closed { id, skus: 0 } => {
            let has_stock = client.query_value("select exists (select from inventory)", &[]).await?;
            let rest = if has_stock {
                not_verified("no recent pending order has stock to return")
            } else {
                Evidence::default()
            };
            Evidence {
                verified: vec![format!("a trial close, rolled back, ended the order {id}")],
                ..rest
            }
        }
        Trial::Closed { id, .. } => {
            let statement = format!(
                "a trial close, rolled back, ended the order {id} and moved its items from `reserved` to `available`"
            );
            Evidence {
                verified: vec![statement],
                ..Evidence::default()
            }
        }
        Trial::Discarded { id } => {
            let suspects = suspects(client).await?;
            let problem = format!(
                "the database accepts the close of the order {id} but does not change the order: something discards \
                 the change{suspects}"
            );
            let advice = "correct the trigger, rule or policy that causes this; `\\d orders` in psql lists them";
            failed(Finding::new(Code::CloseDiscarded, "orders", problem, advice))
        }
        Trial::WrongStock { id, sku } => {
            let problem = format!(
                "a trial close of the order {id} did not move its quantity of {sku:?} from `reserved` to `available`"
            );
            let advice = "check that the view stores both columns, and that no trigger of the shop returns the stock \
                          as well (docs/reference/own-tables.md#stock-triggers)";
            failed(Finding::new(Code::StockNotReleased, "inventory", problem, advice))
        }
        Trial::Skipped(reason) => not_verified(reason),
    })
}

fn is_temporary(error: &Error) -> bool {
    error
        .code()
        .is_some_and(|code| *code == SqlState::LOCK_NOT_AVAILABLE || means_busy(code.code()))
}

fn rejection(error: &Error) -> Evidence {
    let server_error = error.as_db_error();
    let cause = server_error.map_or_else(
        || trace::causes(error),
        |server_error| server_error.message().to_owned(),
    );
    // The first line of the context names the function or statement that has failed.
    let context = server_error.and_then(|server_error| server_error.where_()?.lines().next());
    let place = context.map(|context| format!(" ({context})")).unwrap_or_default();

    let unknown_names = [
        SqlState::UNDEFINED_TABLE,
        SqlState::UNDEFINED_FUNCTION,
        SqlState::UNDEFINED_OBJECT,
    ];
    let advice = if error.code().is_some_and(|code| unknown_names.contains(code)) {
        "if a trigger of the shop omits the schema, set the search_path of its function \
         (docs/reference/own-tables.md#your-own-triggers)"
    } else {
        "correct the view, trigger, constraint, rule or policy of orders or stock that causes this"
    };

    failed(Finding::new(
        Code::TrialFailed,
        "orders",
        format!("the database rejects a trial close: {cause}{place}"),
        advice,
    ))
}

fn failed(finding: Finding) -> Evidence {
    Evidence {
        failed: vec![finding],
        ..Evidence::default()
    }
}

fn not_verified(reason: &str) -> Evidence {
    let problem = format!("were not tested with a complete close, because {reason}");
    let advice = "repeat this while an order with items is pending, as a user with the roles overdue_operator and \
                  overdue_worker";
    Evidence {
        not_verified: vec![Finding::new(
            Code::TrialSkipped,
            "the shop's views and triggers",
            problem,
            advice,
        )],
        ..Evidence::default()
    }
}

/// Returns the triggers, rules and policies on `orders` that do not belong to Overdue, in parentheses for the end of a
/// message. Returns an empty string if there are none.
async fn suspects(client: &Client) -> Result<String, StoreError> {
    let query = "select coalesce(string_agg(what, ', '), '') from (
             select 'trigger ' || tgname as what from pg_trigger t join pg_proc f on f.oid = t.tgfoid
             where tgrelid = 'orders'::regclass and not tgisinternal and not starts_with(f.proname, 'overdue_')
               and tgenabled <> 'D'
             union all select 'rule ' || rulename from pg_rewrite
             where ev_class = 'orders'::regclass and rulename <> '_RETURN'
             union all select 'policy ' || polname from pg_policy where polrelid = 'orders'::regclass) s";

    let names: String = client.query_value(query, &[]).await?;
    Ok(if names.is_empty() { names } else { format!(" ({names})") })
}
