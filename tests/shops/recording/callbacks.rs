//! For each known shop, the payment of a sample order, and the transaction with which its own callback records it.

use connector::{ConnectorError, ErrorKind};
use shop_types::{MissedPayment, Recording, Trade};
use sqlx::{AssertSqlSafe, MySqlConnection};

use crate::shop::Shop;
use crate::support::orders::id;

/// SQLSTATE of a transaction that the server has rolled back to end a deadlock.
const DEADLOCK: &str = "40001";

/// A shop's callback for a payment with the transaction ID 4200.
pub(super) struct Callback {
    pub(super) shop: &'static str,
    pub(super) order: &'static str,
    gateway: &'static str,
    trade_no: &'static str,
    amount_minor: i64,
    /// Read without a lock. The callback ends unless it finds a row.
    lookup: &'static str,
    /// Changes in the shop's sequence. The callback rolls back if one matches no row.
    pub(super) writes: &'static [&'static str],
}

/// `OmsPortalOrderServiceImpl.paySuccessByOrderSn`, which changes the stock once per order line.
pub(super) const MALL: Callback = Callback {
    shop: "mall",
    order: "101",
    gateway: "alipay",
    trade_no: "202601050101000101",
    amount_minor: 8850,
    lookup: "select id from oms_order where order_sn = '202601050101000101' and status = 0 and delete_status = 0",
    writes: &[
        "update oms_order set status = 1, payment_time = now(), pay_type = 1
         where id = 101 and status = 0 and delete_status = 0",
        "update pms_sku_stock set stock = stock - 1, lock_stock = lock_stock - 1
         where id = 201 and stock >= 1 and lock_stock >= 1",
        "update pms_sku_stock set stock = stock - 1, lock_stock = lock_stock - 1
         where id = 201 and stock >= 1 and lock_stock >= 1",
        "update pms_sku_stock set stock = stock - 1, lock_stock = lock_stock - 1
         where id = 202 and stock >= 1 and lock_stock >= 1",
    ],
};

/// `WxOrderService.payNotify`, whose update checks only `update_time`.
pub(super) const LITEMALL: Callback = Callback {
    shop: "litemall",
    order: "401",
    gateway: "wechat",
    trade_no: "20260105100001",
    amount_minor: 1990,
    lookup: "select @version := update_time from litemall_order
             where order_sn = '20260105100001' and deleted = 0 and order_status in (101, 102, 103)",
    writes: &[
        "update litemall_order set order_status = 201, pay_id = '4200', pay_time = now(), update_time = now()
         where id = 401 and update_time = @version",
    ],
};

/// `PayServiceImpl.paySuccess` for two orders. It checks only the settlements, and locks them before the orders.
pub(super) const MALL4J: Callback = Callback {
    shop: "mall4j",
    order: "801",
    gateway: "wechat",
    trade_no: "P900",
    amount_minor: 10000,
    lookup: "select @version := version from (select * from tz_order_settlement where pay_no = 'P900' limit 1) s
             where pay_status <> 1",
    writes: &[
        "update tz_order_settlement set pay_status = 1, version = version + 1
         where pay_no = 'P900' and version = @version",
        "update tz_order set status = 2, is_payed = 1, pay_type = 1, pay_time = now(), update_time = now()
         where order_number in ('1870000000000000801', '1870000000000000802')",
    ],
};

/// The same payment at a merchant account that has been replaced since.
pub(super) const MALL4J_AT_OLD_ACCOUNT: Callback = Callback {
    gateway: "wechat@1900000001",
    ..MALL4J
};

/// `PayOrderServiceImpl.notifyOrder`, which leaves `trade_order` to the task. The fee of 49.5 is rounded up.
pub(super) const YUDAO: Callback = Callback {
    shop: "yudao",
    order: "1001",
    gateway: "wechat",
    trade_no: "P501A",
    amount_minor: 9900,
    lookup: "select id from pay_order_extension where no = 'P501A' and status = 0",
    writes: &[
        "update pay_order_extension set status = 10, update_time = now() where id = 1 and status = 0",
        "update pay_order
         set status = 10, channel_id = 21, channel_code = 'wx_lite', success_time = now(), extension_id = 1,
             no = 'P501A', channel_order_no = '4200', channel_user_id = 'buyer-7', channel_fee_rate = 0.5,
             channel_fee_price = 50, update_time = now()
         where id = 501 and status = 0",
        "insert into pay_notify_task
         set app_id = 3, type = 1, data_id = 501, merchant_order_id = '1001', status = 0, next_notify_time = now(),
             notify_times = 0, max_notify_times = 9, notify_url = 'https://shop.example.com/update-paid',
             tenant_id = 1",
    ],
};

impl Callback {
    /// Runs the whole callback, and returns true if it has recorded the payment.
    pub(super) async fn deliver(&self, shop: &Shop) -> bool {
        match self.begin(shop).await {
            Some(transaction) => finish(transaction, self.writes).await,
            None => false,
        }
    }

    /// Begins the transaction. Returns `None` if the lookup shows that the order is paid.
    pub(super) async fn begin(&self, shop: &Shop) -> Option<MySqlConnection> {
        let mut connection = shop.connect(shop.name).await;
        let begin = format!("set time_zone = '+08:00'; begin; {}", self.lookup);
        let rows = sqlx::raw_sql(AssertSqlSafe(begin)).fetch_all(&mut connection).await;

        (!rows.unwrap().is_empty()).then_some(connection)
    }

    /// Lets Overdue record the same payment. Timeouts are retried, because a test under load holds its locks for long.
    pub(super) async fn record_by_file(&self, shop: &Shop) -> Result<Recording, ConnectorError> {
        let payment = MissedPayment {
            id: id(self.order),
            trade: Trade {
                gateway: self.gateway.to_owned(),
                trade_no: self.trade_no.to_owned(),
            },
            transaction_id: "4200".to_owned(),
            paid_at: None,
            amount_minor: self.amount_minor,
        };

        loop {
            match shop.connector().record_payment(&payment).await {
                Err(error) if error.kind == ErrorKind::Slow => {}
                result => return result,
            }
        }
    }
}

/// Runs the remaining statements of a transaction, and returns true if it has committed.
pub(super) async fn finish(mut transaction: MySqlConnection, writes: &[&'static str]) -> bool {
    let has_written = write(&mut transaction, writes).await;

    let end = if has_written { "commit" } else { "rollback" };
    sqlx::raw_sql(end).execute(&mut transaction).await.unwrap();
    has_written
}

/// Runs statements. Returns false as soon as one matches no row or loses a deadlock.
pub(super) async fn write(transaction: &mut MySqlConnection, writes: &[&'static str]) -> bool {
    for &statement in writes {
        match sqlx::raw_sql(statement).execute(&mut *transaction).await {
            Ok(result) if result.rows_affected() > 0 => {}
            Ok(_) => return false,
            Err(sqlx::Error::Database(error)) if error.code().as_deref() == Some(DEADLOCK) => return false,
            Err(error) => panic!("{statement}: {error}"),
        }
    }
    true
}
