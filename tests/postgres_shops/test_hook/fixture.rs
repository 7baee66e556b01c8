//! A shop whose hook runs SQL. The orders 1 to 3 wait, 4 is paid, and 5 is cancelled.

use std::time::Duration;

use serde_json::Value;
use sqlx::{Connection as _, PgConnection};
use tests::{HOOK_KEY, Reply, ShopHook};

use crate::shop::{Shop, run};

/// The shop's own functions, which do not check the status.
const FUNCTIONS: &str = r#"
    create function close(n bigint) returns void language sql as $$
        update "Order" set "orderStatus" = 'EXPIRED' where id = n;
        update inventory i set stock = stock + quantity
            from "OrderLine" l where "orderId" = n and l."skuId" = i."skuId";
        insert into order_log ("orderId", note) values (n, 'cancelled') $$;
    create function pay(n bigint) returns void language sql as $$
        update "Order" set "orderStatus" = 'PAID' where id = n;
        insert into order_log ("orderId", note) values (n, 'paid') $$;
    insert into "Order" (id, "orderStatus") values (4, 'PAID'), (5, 'EXPIRED')"#;

/// Further keys of `[orders]`. A test can change a trade number in `details`.
const KEYS: &str = r#"
cancelled = '''"orderStatus" = 'EXPIRED' '''
trades = '''
    select id as order_id, 'wechat' as gateway, coalesce(details ->> 'trade', id::text) as trade_no
    from "Shop"."Order"
    where id in (:orders) or details ? 'trade' '''
"#;

pub(super) const SQL_CLOSE: &str = "[close]\nset = '''\"orderStatus\" = 'EXPIRED' '''";

pub(super) struct HookedShop {
    pub(super) shop: Shop,
    pub(super) hook: ShopHook,
}

/// Request to the hook, with an open transaction.
pub(super) struct Call {
    pub(super) action: String,
    pub(super) order: String,
    pub(super) receipt: Value,
    connection: PgConnection,
}

impl HookedShop {
    /// Opens a shop with both hooks.
    pub(super) async fn open<F>(handler: impl Fn(Call) -> F + Clone + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Reply> + Send + 'static,
    {
        let mut shop = Shop::open().await;
        shop.execute(FUNCTIONS).await;
        shop.use_new_user().await;

        let url = shop.world.database_url.clone();
        let hook = ShopHook::start(move |request| {
            let (url, handler) = (url.clone(), handler.clone());
            async move {
                let call = Call::begin(&url, &request).await;
                handler(call).await
            }
        })
        .await;

        let orders = include_str!("../shop.toml").split("[close]").next().unwrap();
        let url = hook.url();
        shop.write_file(&format!(
            "{orders}{KEYS}[close]\nhook = {url:?}\n[payment]\nhook = {url:?}\n"
        ));

        let hooked = Self { shop, hook };
        hooked.migrate("").await;
        hooked
    }

    /// Runs statements, and lets the user read all tables.
    pub(super) async fn migrate(&self, statements: &str) {
        let user = self.shop.user();
        let grants = format!(
            r#"grant usage on schema "Shop" to {user};
               grant select on all tables in schema "Shop" to {user}"#
        );

        self.shop.execute(&format!("{statements}; {grants}")).await;
    }

    /// Replaces a section of the file that has a hook.
    pub(super) fn replace_section(&self, name: &str, text: &str) {
        self.shop
            .edit_file(&format!("[{name}]\nhook = {:?}", self.hook.url()), text);
    }

    /// Runs the command, and checks its exit code and output. Returns the standard output.
    pub(super) async fn expect(&self, arguments: &str, code: i32, expected: &[&str]) -> String {
        let mut command = self
            .shop
            .command(&["shop", "test-hook", self.shop.file_path(), "--grace", "1ms"]);
        command.args(arguments.split_whitespace());
        command.envs([
            ("OVERDUE_SHOP_HOOK_KEY", HOOK_KEY),
            ("OVERDUE_SHOP_CALL_TIMEOUT", "20s"),
        ]);

        let output = command.output().await.unwrap();
        let stdout = String::from_utf8(output.stdout).unwrap();
        let text = format!("{}{stdout}", String::from_utf8_lossy(&output.stderr));
        println!("{text}");

        assert_eq!(output.status.code(), Some(code), "{arguments}");
        for part in expected {
            assert!(text.contains(part), "missing: {part}");
        }
        stdout
    }

    /// Returns the number of requests that named an order.
    pub(super) fn calls(&self) -> usize {
        self.hook.requests("close").len() + self.hook.requests("pay").len()
    }

    pub(super) async fn finish(self) {
        self.shop.finish().await;
    }
}

impl Call {
    async fn begin(url: &str, request: &Value) -> Self {
        let mut call = Self {
            action: request["action"].as_str().unwrap().to_owned(),
            order: request["order_id"].as_str().unwrap().to_owned(),
            receipt: request["receipt"].clone(),
            connection: PgConnection::connect(url).await.unwrap(),
        };

        call.execute(r#"set search_path = "Shop"; begin"#).await;
        call
    }

    /// Runs statements in which `:id` is the order.
    pub(super) async fn execute(&mut self, statements: &str) -> Vec<String> {
        run(&mut self.connection, &statements.replace(":id", &self.order)).await
    }

    /// Locks the order, and returns its status.
    pub(super) async fn lock(&mut self) -> String {
        let query = r#"select "orderStatus" from "Order" where id = :id for update"#;
        self.execute(query).await.remove(0)
    }

    /// Returns the session that holds the command's current snapshot. It ends once the next snapshot is taken.
    pub(super) async fn snapshot_session(&mut self) -> String {
        let query = "select pid::text from pg_stat_activity
            where datname = current_database() and usename <> current_user order by xact_start limit 1";
        self.execute(query).await.remove(0)
    }

    pub(super) async fn wait_for_end_of(&mut self, session: &str) {
        let query = format!("select pid::text from pg_locks where pid = {session}");
        while !self.execute(&query).await.is_empty() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Calls the shop's function if the condition holds, and commits.
    pub(super) async fn settle_if(mut self, condition: bool) -> Reply {
        if condition {
            self.execute(&format!("select 1 from {}(:id)", self.action)).await;
        }

        self.execute("commit").await;
        Reply::status(200)
    }
}

/// Handles a call as the manual requires.
pub(super) async fn correct(mut call: Call) -> Reply {
    let is_waiting = call.lock().await == "UNPAID";
    call.settle_if(is_waiting).await
}
