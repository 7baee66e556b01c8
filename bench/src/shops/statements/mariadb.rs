//! The shop mall, with MariaDB's status variables as the counter.

use anyhow::Result;
use sqlx::{AssertSqlSafe, MySqlConnection, Row as _};

use super::counted_shop::CountedShop;
use crate::shops::bench_shop::{BenchShop, Variant};
use crate::shops::shop_sql::MALL;

pub(super) struct MariaDbShop {
    shop: BenchShop,
    /// The bench's only session, whose own counts are subtracted.
    connection: MySqlConnection,
}

impl MariaDbShop {
    pub(super) async fn open() -> Result<Self> {
        let shop = BenchShop::open(&MALL, Variant::Indexed).await?;
        let connection = shop.connect().await;

        Ok(Self { shop, connection })
    }
}

impl CountedShop for MariaDbShop {
    fn environment(&self) -> [(&'static str, String); 2] {
        self.shop.environment()
    }

    async fn statements(&mut self) -> Result<i64> {
        // `Questions` leaves out pings, and the preparing and closing of statements.
        let select = "
            select cast(sum(g.variable_value - s.variable_value) as signed)
            from information_schema.global_status g join information_schema.session_status s using (variable_name)
            where variable_name in ('QUESTIONS', 'COM_ADMIN_COMMANDS', 'COM_STMT_PREPARE', 'COM_STMT_CLOSE')";

        Ok(sqlx::query_scalar(select).fetch_one(&mut self.connection).await?)
    }

    async fn check_out(&mut self) -> Result<i64> {
        let created = self.shop.created("utc_timestamp() + interval 5 second");
        let statements = format!(
            "begin;
             insert into oms_order (member_id, create_time, pay_amount, status) values (1, {created}, 88.50, 0);
             set @id = last_insert_id();
             update oms_order set order_sn = concat('trade_', id) where id = @id;
             update pms_sku_stock set lock_stock = lock_stock + 1 where id in (@id % 500 + 1, @id % 500 + 501);
             insert into oms_order_item (order_id, product_sku_id, product_quantity)
                 values (@id, @id % 500 + 1, 1), (@id, @id % 500 + 501, 1);
             commit;
             select cast(@id as signed)"
        );

        let rows = sqlx::raw_sql(AssertSqlSafe(statements))
            .fetch_all(&mut self.connection)
            .await?;
        Ok(rows[0].try_get(0)?)
    }

    async fn check_closed(&self) -> Result<()> {
        self.shop.check_closed().await
    }
}
