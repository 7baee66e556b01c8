//! Fills a stage's database with orders.

use std::time::Duration;

use anyhow::{Context, Result};
use sqlx::AssertSqlSafe;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::Stage;

/// A set of orders to seed. Each has two items, reserved stock and a row in the order log.
#[derive(Clone, Copy)]
pub(crate) struct Orders<'a> {
    /// Prefix of the IDs, which are numbered from 1.
    pub(crate) prefix: &'a str,
    pub(crate) count: u32,
    /// Number of SKUs that the items are spread over.
    pub(crate) skus: u32,
    /// Whether the first item of every order has the same SKU.
    pub(crate) hot: bool,
    /// Percentage of orders that are already paid.
    pub(crate) paid_percent: u32,
    pub(crate) deadline: OffsetDateTime,
    /// Time between consecutive deadlines.
    pub(crate) spacing: Duration,
    /// Whether the pending orders get a timeout in the outbox.
    pub(crate) armed: bool,
}

impl<'a> Orders<'a> {
    /// Returns `count` pending, armed orders with the same deadline.
    pub(crate) fn due_at(deadline: OffsetDateTime, count: u32) -> Orders<'a> {
        Orders {
            prefix: "o",
            count,
            skus: 1000,
            hot: false,
            paid_percent: 0,
            deadline,
            spacing: Duration::ZERO,
            armed: true,
        }
    }

    /// Leaves the timeouts out of the outbox.
    pub(crate) fn unarmed(self) -> Self {
        Self { armed: false, ..self }
    }

    pub(crate) fn id(&self, number: u32) -> String {
        format!("{}{number:07}", self.prefix)
    }
}

impl Stage {
    /// Inserts orders in bulk. Triggers and foreign keys are disabled, because they would take most of the time.
    pub(crate) async fn seed(&self, orders: Orders<'_>) -> Result<()> {
        let Orders {
            prefix,
            count,
            skus,
            hot,
            paid_percent,
            deadline,
            spacing,
            armed,
        } = orders;

        let deadline = deadline.format(&Rfc3339)?;
        let spacing = spacing.as_secs_f64();

        // Multiplying by a prime scatters the orders over the SKUs.
        let first_sku = if hot {
            "'hot'".to_owned()
        } else {
            format!("'sku-' || (g::bigint * 7919 % {skus})")
        };
        let outbox = if armed {
            format!(
                "insert into outbox (order_id, due_at)
                     select '{prefix}' || lpad(g::text, 7, '0'),
                            timestamptz '{deadline}' + g * {spacing} * interval '1 second'
                     from generate_series(1, {count}) g where g % 100 >= {paid_percent};"
            )
        } else {
            String::new()
        };

        let statements = format!(
            "set session_replication_role = replica;
             insert into inventory select 'sku-' || s, 1000000000, 0 from generate_series(0, {skus} - 1) s
                 union all select 'hot', 1000000000, 0 on conflict do nothing;

             create temporary table seeded on commit drop as
                 select g, '{prefix}' || lpad(g::text, 7, '0') as id, g % 100 < {paid_percent} as is_paid,
                        timestamptz '{deadline}' + g * {spacing} * interval '1 second' as due
                 from generate_series(1, {count}) g;
             insert into orders (id, status, amount_minor, currency, payment_deadline, paid_at)
                 select id, case when is_paid then 'paid' else 'pending' end, 1999, 'CNY', due,
                        case when is_paid then least(due, clock_timestamp()) end
                 from seeded;
             insert into order_items select id, {first_sku}, 1 + g % 3 from seeded;
             insert into order_items select id, 'sku-' || ((g::bigint * 104729 + 1) % {skus}), 2 from seeded
                 on conflict do nothing;
             insert into order_log (order_id, to_status, reason, actor)
                 select id, 'pending', 'created', 'bench' from seeded;
             {outbox}

             update inventory i set reserved = reserved + taken.quantity, available = available - taken.quantity
                 from (select sku_id, sum(quantity) as quantity from order_items join seeded on seeded.id = order_id
                       where not is_paid group by sku_id) taken
                 where taken.sku_id = i.sku_id;
             set session_replication_role = origin;"
        );

        let mut transaction = self.world.pool.begin().await?;
        sqlx::raw_sql(AssertSqlSafe(statements))
            .execute(&mut *transaction)
            .await
            .context("seeding")?;
        transaction.commit().await?;
        Ok(())
    }

    /// Creates the SKUs and their stock, without any order.
    pub(crate) async fn seed_stock(&self) -> Result<()> {
        self.seed(Orders::due_at(OffsetDateTime::now_utc(), 0).unarmed()).await
    }

    /// Adds orders that were paid 100 days ago.
    pub(crate) async fn seed_old(&self, count: u32) -> Result<()> {
        let deadline = self.seconds_from_now(-100.0 * 86_400.0).await?;
        self.seed(Orders {
            prefix: "a",
            paid_percent: 100,
            armed: false,
            ..Orders::due_at(deadline, count)
        })
        .await
    }

    /// Returns how many of the orders from [`Self::seed_old`] have been deleted.
    pub(crate) async fn deleted_old_orders(&self, seeded: u32) -> f64 {
        let query = "select count(*) from orders where id like 'a%'";
        let remaining = self.world.query_i64(query).await;

        f64::from(seeded) - remaining as f64
    }
}
