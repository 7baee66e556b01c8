//! A shop without transactions. Its hook fails at random before, between and after its writes, its webhook is slow and
//! takes no lock, and Overdue is killed again and again. Each order must end complete exactly once, or on the list.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::join_all;
use gateway_sim::{Simulator, State};
use parking_lot::Mutex;
use serde_json::Value;
use sqlx::{AssertSqlSafe, PgPool};
use tempfile::NamedTempFile;
use tests::{HOOK_KEY, Process, Reply, ShopHook, World, eventually, eventually_within, simulator};
use tokio::process::Command;
use tokio::time::sleep;

use crate::outages::assert_running;

const ORDERS: i64 = 150;

/// Time that customers have to pay.
const TIMEOUT_MS: u64 = 6000;

const TABLES: &str = "create schema shop;
    create table shop.orders (id bigint primary key, status text not null default 'new',
        created_at timestamptz not null default now(), returns integer not null default 0,
        deliveries integer not null default 0)";

const FILE: &str = r#"
    [orders]
    table = "shop.orders"
    id = "id"
    waiting = "status = 'new'"
    paid = "status = 'paid'"
    cancelled = "status = 'closed'"
    created = "created_at"
    minutes = 0.1
    amount_minor = "1999"
    currency = "CNY"
    trades = """select id as order_id, 'stripe' as gateway, 'pi_' || id as trade_no
                from shop.orders where id in (:orders)"""
    [close]
    hook = "HOOK"
    [payment]
    hook = "HOOK""#;

/// The shop's own code.
struct Code {
    pool: PgPool,
    rng: Mutex<Rng>,
    /// Named lock per order, which only the hook takes.
    locks: Mutex<HashMap<i64, Arc<tokio::sync::Mutex<()>>>>,
    /// Orders for which the hook has failed.
    faulted: Mutex<HashSet<i64>>,
}

impl Code {
    async fn hook(&self, request: &Value) -> Reply {
        let id: i64 = request["order_id"].as_str().unwrap().parse().unwrap();
        let lock = Arc::clone(self.locks.lock().entry(id).or_default());
        let _guard = lock.lock().await;

        let mut rng = self.rng.lock().fork();
        if !self.is_waiting(id).await {
            return Reply::status(200);
        }
        if rng.u8(..10) == 0 {
            return Reply::Body(
                409,
                vec![("retry-after".into(), "1".into())],
                br#"{"outcome":"later"}"#.into(),
            );
        }

        let mut writes = match request["action"].as_str() {
            Some("close") => ["status = 'closed'", "returns = returns + 1"],
            _ => ["status = 'paid'", "deliveries = deliveries + 1"],
        };
        rng.shuffle(&mut writes);

        // Three of ten calls fail, after no, one or both writes.
        let writes_before_failure = rng.usize(..10);
        for write in writes.iter().take(writes_before_failure) {
            self.write(id, write).await;
        }
        if writes_before_failure > writes.len() {
            return Reply::status(200);
        }

        self.faulted.lock().insert(id);
        rng.choice([Reply::status(500), Reply::status(502), Reply::Disconnect])
            .unwrap()
    }

    /// Checks the status, and writes only after a delay.
    async fn webhook(&self, id: i64, delay: Duration) {
        if self.is_waiting(id).await {
            sleep(delay).await;
            self.write(id, "status = 'paid', deliveries = deliveries + 1").await;
        }
    }

    async fn is_waiting(&self, id: i64) -> bool {
        let query = sqlx::query_scalar("select status = 'new' from shop.orders where id = $1");
        query.bind(id).fetch_one(&self.pool).await.unwrap()
    }

    async fn write(&self, id: i64, assignments: &str) {
        let update = AssertSqlSafe(format!("update shop.orders set {assignments} where id = {id}"));
        sqlx::raw_sql(update).execute(&self.pool).await.unwrap();
    }
}

/// Runs the sale, and returns the orders that are wrong without being listed.
pub(crate) async fn unlisted_damage(seed: u64) -> Vec<String> {
    let world = World::with_timeouts(&["6s"]).await;
    world.execute(TABLES).await;
    let gateway = simulator().await;
    let code = Arc::new(Code {
        pool: world.pool.clone(),
        rng: Mutex::new(Rng::with_seed(seed)),
        locks: Mutex::default(),
        faulted: Mutex::default(),
    });

    let shared = Arc::clone(&code);
    let hook = ShopHook::start(move |request| {
        let code = Arc::clone(&shared);
        async move { code.hook(&request).await }
    })
    .await;
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, FILE.replace("HOOK", &hook.url())).unwrap();

    let command = |arguments: &[&str]| {
        let mut command = world.command(arguments);
        command
            .envs(gateway.stripe_settings())
            .env("OVERDUE_STRIPE_CALLS_PER_SECOND_MAX", "0")
            .env("OVERDUE_SHOP_FILE", file.path())
            .env("OVERDUE_SHOP_DATABASE_URL", &world.database_url)
            .env("OVERDUE_SHOP_HOOK_KEY", HOOK_KEY);
        command
    };
    let start = || world.start_command(command(&["run", "--sweep-every", "1s", "--sweep-grace", "4s"]));

    let mut overdue = sell_during_crashes(&world, &code, &gateway, start).await;
    settle(&world).await;
    assert_running(&mut overdue);
    overdue.stop().await;

    let listed = listed_orders(command(&["attention", "--json", "--limit", "10000"])).await;
    let problems = judge(&code, &gateway, &listed).await;
    world.close().await;
    problems
}

/// Returns the process that runs after the sale.
async fn sell_during_crashes(world: &World, code: &Code, gateway: &Simulator, start: impl Fn() -> Process) -> Process {
    let mut overdue = start();
    eventually("Overdue searches for orders", async || {
        world.query_i64("select count(searched_to) from order_book").await == 1
    })
    .await;

    let crashes = async {
        for _ in 0..3 {
            let pause_ms = code.rng.lock().u64(5000..9000);
            sleep(Duration::from_millis(pause_ms)).await;
            assert_running(&mut overdue);
            std::mem::replace(&mut overdue, start()).kill().await;
        }
    };
    tokio::join!(crashes, join_all((1..=ORDERS).map(|id| buy(code, gateway, id))));
    overdue
}

/// A third of the customers never pay. The others pay shortly before the deadline, and half of their notifications are
/// lost.
async fn buy(code: &Code, gateway: &Simulator, id: i64) {
    let mut rng = code.rng.lock().fork();
    sleep(Duration::from_millis(rng.u64(..15_000))).await;

    let trade_no = format!("pi_{id}");
    gateway.ledger().open(&trade_no, 1999, "CNY");
    let place = sqlx::query("insert into shop.orders (id) values ($1)");
    place.bind(id).execute(&code.pool).await.unwrap();

    sleep(Duration::from_millis(rng.u64(TIMEOUT_MS / 2..TIMEOUT_MS))).await;
    if id % 3 != 0 && gateway.ledger().pay(&trade_no) && id % 3 == 1 {
        code.webhook(id, Duration::from_millis(rng.u64(3000..12_000))).await;
    }
}

/// Skips the pauses after calls until all orders have ended, and then the wait for lost responses.
async fn settle(world: &World) {
    let skip_pauses = "update hook_calls set held_until = least(held_until, now()), retry_at = null
                       where begun_at < now() - interval '3 seconds';
                       update payments set ask_at = now(), early_at = now()
                       where order_id in (select order_id from payments join hook_calls h using (order_id)
                                          where h.action = 'pay' for update of payments skip locked)";

    eventually_within(Duration::from_mins(5), "all orders have ended", async || {
        world.execute(skip_pauses).await;
        sleep(Duration::from_secs(1)).await;
        world
            .query_i64("select count(*) from shop.orders where status = 'new'")
            .await
            == 0
            && world
                .query_i64("select count(*) from orders where status = 'pending'")
                .await
                == 0
    })
    .await;

    eventually("all doubts are reported", async || {
        let skip = "update unconfirmed_calls set report_at = now()
                    where report_at is not null and begun_at < now() - interval '3 seconds'";
        world.execute(skip).await;
        world.query_i64("select count(report_at) from unconfirmed_calls").await == 0
    })
    .await;
}

async fn listed_orders(mut attention: Command) -> HashSet<i64> {
    let list: Value = serde_json::from_slice(&attention.output().await.unwrap().stdout).unwrap();
    let items = list["items"].as_array().unwrap().iter();

    let about_hook = items.filter(|item| {
        item["reason"]
            .as_str()
            .is_some_and(|reason| reason.starts_with("hook_"))
    });
    about_hook
        .map(|item| item["order_id"].as_str().unwrap().parse().unwrap())
        .collect()
}

async fn judge(code: &Code, gateway: &Simulator, listed: &HashSet<i64>) -> Vec<String> {
    let rows = sqlx::query_as("select id, status, returns, deliveries from shop.orders order by id");
    let rows: Vec<(i64, String, i32, i32)> = rows.fetch_all(&code.pool).await.unwrap();
    let faulted = code.faulted.lock();

    let mut problems = Vec::new();
    let mut damaged = 0;
    for (id, status, returns, deliveries) in rows {
        let state = gateway.ledger().trade(&format!("pi_{id}")).unwrap().state;
        let (expected, effects) = match state {
            State::Paid => ("paid", (0, 1)),
            _ => ("closed", (1, 0)),
        };

        // Only a fault of the hook excuses damage. A race with the webhook does not, even if its order is listed.
        let is_complete = (returns, deliveries) == effects;
        damaged += usize::from(!is_complete);
        if status != expected || !(is_complete || (listed.contains(&id) && faulted.contains(&id))) {
            problems.push(format!(
                "hook: order {id} is {status} and {state:?}, with {returns} returns and {deliveries} deliveries"
            ));
        }
    }

    let unfaulted = listed.difference(&faulted).count();
    println!(
        "hook: {ORDERS} orders, {damaged} damaged, {} listed, {unfaulted} of these for a crash",
        listed.len()
    );
    assert!(
        damaged > 0 && listed.len() < ORDERS as usize / 2,
        "the sale proves nothing"
    );
    problems
}
