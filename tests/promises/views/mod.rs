//! Views with `instead of` triggers over a shop's tables.

mod checks;
mod manual;
mod orders;
mod stock;

use order::{Money, OrderId, Receipt};
use sqlx::AssertSqlSafe;
use store::StoreError;
use store::orders::{Actor, ItemReply, Payment, PaymentOutcome};
use tests::{World, eventually};
use time::OffsetDateTime;

/// Assignments for a stock trigger that overwrites the row with the new values.
const ASSIGN_STOCK: &str = "available = new.available, reserved = new.reserved where sku_id = old.sku_id";

/// Assignments for an order trigger that overwrites the row with the new values.
const ASSIGN_ORDER: &str = "status = new.status, payment_deadline = new.payment_deadline where id = old.id";

/// Returns a world whose shop has the pending order `A` for 2 of its 100 teas, and stores no payment details.
pub(crate) async fn shop_with_views() -> World {
    let world = World::without_broker().await;
    let tables = "
        drop table order_items, orders, inventory cascade;
        create schema shop;
        create table shop.orders (id text primary key, status text, payment_deadline timestamptz(0));
        create table shop.inventory (sku_id text primary key, available bigint, reserved bigint);
        create table order_items (order_id text, sku_id text, quantity bigint);
        create view inventory as table shop.inventory;
        create view orders as
        select *, 1999 as amount_minor, 'CNY' as currency, now() - interval '1 day' as created_at,
            null::timestamptz as paid_at, null::timestamptz as closed_at, null as transaction_id from shop.orders;
        insert into shop.orders values ('A', 'pending', now() + interval '1 hour');
        insert into shop.inventory values ('tea', 98, 2);
        insert into order_items values ('A', 'tea', 2)";
    world.execute(tables).await;

    set_trigger(&world, "orders", ASSIGN_ORDER).await;
    set_trigger(&world, "inventory", ASSIGN_STOCK).await;
    world
}

/// Gives a view a trigger that updates the table of the same name in the schema `shop`.
async fn set_trigger(world: &World, view: &str, assignments: &str) {
    let trigger = format!(
        "create or replace function write_{view}() returns trigger language plpgsql as $$ begin
             update shop.{view} set {assignments};
             return case when found then new end;
         end $$;
         create or replace trigger write instead of update on {view} for each row execute function write_{view}()"
    );
    world.execute(&trigger).await;
}

fn order_id() -> OrderId {
    OrderId::new("A").unwrap()
}

/// Runs `update` in another transaction, starts `change`, and commits the update once `change` is blocked by it.
async fn race_with_update<T>(world: &World, update: &str, change: impl Future<Output = T>) -> T {
    let mut other = world.pool.begin().await.unwrap();
    sqlx::raw_sql(AssertSqlSafe(update)).execute(&mut *other).await.unwrap();

    let commit = async {
        let waiting =
            "select count(*) from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'";
        eventually("the change waits for the row", async || {
            world.query_i64(waiting).await > 0
        })
        .await;
        other.commit().await.unwrap();
    };

    let (result, ()) = tokio::join!(change, commit);
    result
}

/// Makes the order due and closes it.
async fn close(world: &World) -> Result<(), StoreError> {
    world
        .execute("update shop.orders set payment_deadline = now() - interval '1 minute'")
        .await;

    let store = world.patient_store().await;
    let direct = store.capabilities().direct_close.unwrap();
    let reply = direct
        .close_due(&[order_id()], &Actor::on_timeout("worker"), None)
        .await?;

    let is_locked = matches!(reply.items.get(&order_id()), Some(ItemReply::Locked(_)));
    assert!(!is_locked, "the close did not wait for the lock");
    Ok(())
}

/// Records a confirmed payment of the order.
async fn record_payment(world: &World, trade: &str) -> Result<PaymentOutcome, StoreError> {
    let amount = Money {
        minor: 1999,
        currency: "CNY".to_owned(),
    };
    let paid_at = Some(OffsetDateTime::now_utc());
    let payments = [Payment {
        id: order_id(),
        gateway: "wechat".to_owned(),
        trade_no: trade.to_owned(),
        receipt: Receipt {
            transaction_id: trade.to_owned(),
            paid_at,
            amount,
            combined: false,
        },
        refund_no: format!("overdue-{trade}"),
        payer: None,
        is_accepted: false,
    }];

    let store = world.patient_store().await;
    let mut reply = store.pay(&payments, &Actor::on_timeout("worker"), None).await?;
    match reply.items.remove(&order_id()) {
        Some(ItemReply::Done(outcome)) => Ok(outcome),
        other => panic!("unexpected reply: {other:?}"),
    }
}
