//! `POST /orders/{id}/check` and `overdue order check`, with only the role `api` and its restricted database user.
//! `postgres_shops/statuses/order_checks.rs` covers shop files.

use futures_util::future::join_all;
use gateway_sim::{Call, InjectedFault, Simulator, State};
use reqwest::Method;
use serde_json::{Value, json};
use tests::{DatabaseRoles, SHOP_KEY, ShopService, World, eventually, simulator, wechat_environment};
use time::{Duration, OffsetDateTime};

use crate::api::{Server, assert_problem};
use crate::gateway_messages::transaction_id;
use crate::helpers::{EXIT_REJECTED, EXIT_USAGE, count_rows, run_failing, run_ok, wait_for_rows};
use crate::remote_payments::add_order_with_trade;
use crate::views::shop_with_views;

const EXIT_UNFINISHED: i32 = 5;

/// An API process with WeChat Pay, and without early queries.
struct Fixture<'a> {
    world: &'a World,
    roles: DatabaseRoles<'a>,
    simulator: Simulator,
    server: Server,
    settings: Vec<(&'static str, String)>,
}

impl<'a> Fixture<'a> {
    async fn start(world: &'a World, more: &[(&'static str, &str)]) -> Self {
        let roles = DatabaseRoles::create(world).await;
        if more.iter().any(|(name, _)| *name == "OVERDUE_SHOP_URL") {
            let login = DatabaseRoles::login(world, "api");
            world.execute(&format!("grant {}_mirror to {login}", world.vhost)).await;
        }

        let simulator = simulator().await;
        let mut settings = wechat_environment(&simulator);
        settings.push(("OVERDUE_DATABASE_URL", roles.url("api")));
        settings.push(("OVERDUE_EARLY_QUERIES", "off".to_owned()));
        settings.extend(more.iter().map(|(name, value)| (*name, (*value).to_owned())));

        let environment: Vec<_> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let server = Server::start(world, &environment).await;
        Self {
            world,
            roles,
            simulator,
            server,
            settings,
        }
    }

    async fn finish(self) {
        self.server.process.stop().await;
        self.roles.drop().await;
    }

    /// Creates an order whose open trade has the order's ID.
    async fn order_due_in(&self, seconds: f64) -> String {
        self.world.add_stock("tea", 1).await;
        let order = self.world.order_at_gateway(&self.simulator, &[]).await;
        self.world.set_deadline(&order.id, seconds).await;
        order.id.to_string()
    }

    /// Pays a trade, and dates the payment relative to the current time.
    fn pay(&self, trade_no: &str, from_now: Duration) {
        let ledger = self.simulator.ledger();
        ledger.pay(trade_no);
        ledger.set_paid_at(trade_no, Some(OffsetDateTime::now_utc() + from_now));
    }

    /// Returns the HTTP status, `status` and `payment` of a check, such as `200 pending unpaid`.
    async fn check(&self, id: &str) -> String {
        let (code, body) = self
            .server
            .send(Method::POST, &format!("/orders/{id}/check"), &[], None)
            .await;
        println!("{body}");
        format!("{} {} {}", code.as_u16(), body["status"], body["payment"]).replace('"', "")
    }

    /// Repeats a check without the pause between queries, because a slow machine may leave it unfinished.
    async fn check_until(&self, id: &str, expected: &str) {
        eventually(expected, async || {
            self.allow_query().await;
            self.check(id).await == expected
        })
        .await;
    }

    async fn allow_query(&self) {
        let age = "update order_checks set queried_at = queried_at - interval '1 minute'";
        self.world.execute(age).await;
    }

    /// Runs the command, and returns its exit code and output.
    async fn run_command(&self, id: &str) -> (i32, Value) {
        let mut command = self.world.command(&["order", "check", id, "--json"]);
        let output = command.envs(self.settings.clone()).output().await.unwrap();
        println!("{output:?}");
        (
            output.status.code().unwrap(),
            serde_json::from_slice(&output.stdout).unwrap_or_default(),
        )
    }

    fn query_count(&self, trade_no: &str) -> u32 {
        self.simulator.ledger().trade(trade_no).unwrap().calls[0]
    }

    fn is_closed(&self, trade_no: &str) -> bool {
        self.simulator.ledger().trade(trade_no).unwrap().state == State::Closed
    }

    /// Postdates every query, so that the pause after it outlasts the requests of a slow machine.
    async fn prolong_throttle(&self) {
        let trigger = "
            create function stay_recent() returns trigger language plpgsql as $$ begin
                new.queried_at := new.queried_at + interval '50 s';
                return new;
            end $$;
            create trigger stay_recent before insert on order_checks for each row execute function stay_recent()";
        self.world.execute(trigger).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_with_an_assigned_payment_is_not_reported_as_unpaid() {
    let world = World::without_broker().await;
    let fixture = Fixture::start(&world, &[]).await;
    let id = fixture.order_due_in(600.0).await;
    let other = fixture.order_due_in(600.0).await;

    let assign = async |trade_no: &str, id: &str| {
        fixture.simulator.ledger().open(trade_no, 1999, "CNY");
        fixture.pay(trade_no, Duration::ZERO);
        let transaction = transaction_id(&fixture.simulator, trade_no);
        let unknown = format!(
            "insert into unknown_payments
             values ('{transaction}', 'wechat', 'wechat', '{trade_no}', current_date, now(), 1999, 'CNY', false, '{{}}')"
        );
        world.execute(&unknown).await;
        run_ok(&world, &["payments", "assign", &transaction, id, "--reason", "x"]).await;
    };

    assign("lost-1", &id).await;
    fixture.check_until(&id, "200 pending not_credited").await;
    fixture.check_until(&other, "200 pending unpaid").await;

    // The gateway still has the payment after its entry is resolved, so the order does not close.
    let find = sqlx::query_scalar("select refund_no from refunds");
    let entry: String = find.fetch_one(&world.pool).await.unwrap();
    run_ok(&world, &["refunds", "resolve", &entry, "--note", "x"]).await;
    world.set_deadline(&id.parse().unwrap(), -1.0).await;
    fixture.check_until(&id, "200 pending not_credited").await;

    assign("lost-2", &other).await;
    world.set_deadline(&other.parse().unwrap(), -1.0).await;
    fixture.check_until(&other, "200 closed not_credited").await;

    // The entry of an earlier order with this ID does not count.
    world.execute("update refunds set created_at = '2020-01-01'").await;
    fixture.check_until(&other, "200 closed unpaid").await;

    fixture.finish().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_reports_only_what_the_gateway_confirms() {
    let world = World::without_broker().await;
    let fixture = Fixture::start(&world, &[]).await;
    let ledger = fixture.simulator.ledger();

    for (fault, expected_code, expected) in [
        (InjectedFault::BadSignature, EXIT_UNFINISHED, "unknown"),
        (InjectedFault::NotExist, EXIT_UNFINISHED, "unknown"),
        (InjectedFault::UserPaying, 0, "in_progress"),
        (InjectedFault::WrongAmount, 0, "not_credited"),
    ] {
        let id = fixture.order_due_in(-1.0).await;
        fixture.pay(&id, Duration::ZERO);
        ledger.plan(&id, Call::Query(1), fault.clone());

        let (code, report) = fixture.run_command(&id).await;
        assert_eq!(
            (code, &report["payment"]),
            (expected_code, &json!(expected)),
            "{fault:?}"
        );
        assert_eq!(report["status"], "pending");
    }

    let late = fixture.order_due_in(-1.0).await;
    fixture.pay(&late, Duration::ZERO);
    world.cancel(&late.parse().unwrap()).await.unwrap();
    fixture.check_until(&late, "200 cancelled not_credited").await;

    assert_problem(
        &fixture.server.post("/orders/missing/check", json!({})).await,
        404,
        "unknown-order",
    );
    assert_eq!(fixture.run_command("missing").await.0, EXIT_REJECTED);
    assert_eq!(count_rows(&world, "order_checks where order_id = 'missing'").await, 0);

    let without_token = fixture
        .server
        .client
        .post(format!("{}/orders/{late}/check", fixture.server.base));
    assert_eq!(without_token.send().await.unwrap().status(), 401);

    fixture.finish().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_checks_share_a_found_payment_but_no_unpaid_response() {
    let world = World::without_broker().await;
    let fixture = Fixture::start(&world, &[]).await;
    fixture.prolong_throttle().await;
    let id = fixture.order_due_in(3600.0).await;

    assert_eq!(fixture.run_command(&id).await.1["payment"], "unpaid");
    fixture.pay(&id, Duration::ZERO);
    assert_eq!(fixture.check(&id).await, "202 pending unknown");
    assert_eq!(fixture.query_count(&id), 1);

    fixture.allow_query().await;
    join_all((0..8).map(|_| fixture.check(&id))).await;
    wait_for_rows(&world, "order_checks where payment = 'paid'", 1).await;
    assert_eq!(fixture.check(&id).await, "200 pending paid");
    assert_eq!(fixture.query_count(&id), 2);

    let checks =
        store::orders::order_checks::OrderChecks::new(fixture.roles.client("worker", database::Purpose::Settle));
    for (age, remaining) in [("23 hours", 1), ("25 hours", 0)] {
        world
            .execute(&format!(
                "update order_checks set changed_at = now() - interval '{age}'"
            ))
            .await;
        checks.delete_old().await.unwrap();
        assert_eq!(count_rows(&world, "order_checks").await, remaining);
    }

    fixture.finish().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_closes_a_due_order_and_records_a_payment_after_the_callbacks_time() {
    let world = World::new().await;
    let fixture = Fixture::start(&world, &[("OVERDUE_GATEWAY", "wechat")]).await;

    let due = fixture.order_due_in(-1.0).await;
    fixture.check_until(&due, "200 closed unpaid").await;
    assert!(fixture.is_closed(&due));

    let missed = fixture.order_due_in(3600.0).await;
    fixture.pay(&missed, Duration::seconds(-31));
    assert_eq!(fixture.run_command(&missed).await.1["status"], "paid");

    // This order has only the assumed trade at the default gateway.
    let fresh = fixture.order_due_in(3600.0).await;
    world
        .execute(&format!("delete from payments where order_id = '{fresh}'"))
        .await;
    fixture.pay(&fresh, Duration::ZERO);
    fixture.check_until(&fresh, "200 pending paid").await;
    wait_for_rows(&world, "order_checks where payment = 'paid'", 2).await;

    // A worker records the payment without another check.
    fixture.pay(&fresh, Duration::seconds(-31));
    let skip = "update received_payments set paid_at = paid_at - interval '31 s';
                update payments set ask_at = ask_at - interval '31 s', early_at = early_at - interval '31 s'";
    world.execute(skip).await;
    let mut command = world.command(&["run", "--only", "worker"]);
    command.envs(fixture.settings.clone());
    let worker = world.start_command(command);
    world.wait_for_status(&fresh.parse().unwrap(), "paid").await;

    worker.stop().await;
    fixture.finish().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_closes_an_old_order_behind_a_view_only_after_close_old() {
    let world = shop_with_views().await;
    let id = "0b9e2f6a-51c4-4d0e-9a57-3c1f8e7d2b64";
    let make_old = format!(
        "update shop.orders set id = '{id}', payment_deadline = now() - interval '1 hour';
         update order_items set order_id = '{id}'"
    );
    world.execute(&make_old).await;

    let error = run_failing(&world, &["order", "check", id], EXIT_USAGE).await;
    assert!(error.contains("start `overdue run` first"), "{error}");

    let server = Server::start(&world, &[]).await;
    let (code, report) = server
        .post(&format!("/orders/{}/check", id.to_uppercase()), json!({}))
        .await;
    assert_eq!((code.as_u16(), &report["id"]), (200, &json!(id)), "{report}");
    assert_eq!(report["status"], "pending");
    assert!(report["detail"].as_str().unwrap().contains("close-old"), "{report}");

    run_ok(&world, &["order", "close-old", "--with-stock"]).await;
    let output = run_ok(&world, &["order", "check", &id.replace('-', "")]).await;
    assert!(
        output.contains("status    closed") && output.contains("payment   no_trade"),
        "{output}"
    );
    assert_eq!(count_rows(&world, "shop.inventory where available = 100").await, 1);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_in_a_dry_run_returns_the_real_status_and_changes_nothing() {
    let world = World::without_broker().await;
    run_ok(&world, &["watch", "start"]).await;
    let fixture = Fixture::start(&world, &[]).await;
    let unpaid = fixture.order_due_in(-1.0).await;
    let paid = fixture.order_due_in(-1.0).await;
    fixture.pay(&paid, Duration::seconds(-31));
    let before = world.table_digests().await;

    for (id, payment) in [(&unpaid, "unpaid"), (&paid, "paid")] {
        // The read makes the dry run record its decision.
        fixture.server.get(&format!("/orders/{id}")).await;
        fixture.check_until(id, &format!("200 pending {payment}")).await;
    }
    fixture.allow_query().await;
    assert_eq!(fixture.run_command(&unpaid).await.1["status"], "pending");

    assert!(!fixture.is_closed(&unpaid));
    assert_eq!(world.table_digests().await, before);
    fixture.finish().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn throttled_checks_announce_every_change_of_a_services_order_once() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    let receiver = shop.listen().await;
    let url = receiver.url_of("/shop");
    let service = [
        ("OVERDUE_SHOP_URL", url.as_str()),
        ("OVERDUE_SHOP_KEY_ID", SHOP_KEY.0),
        ("OVERDUE_SHOP_SECRET", SHOP_KEY.1),
    ];
    let fixture = Fixture::start(&world, &service).await;
    fixture.prolong_throttle().await;
    let set_deadline = |id, minutes| {
        shop.change(id, |order| {
            order.payment_deadline = OffsetDateTime::now_utc() + Duration::minutes(minutes)
        });
    };
    for (id, minutes) in [("old", -60), ("ended", -60), ("new", 30), ("due", 30), ("missed", 30)] {
        add_order_with_trade(&shop, &fixture.simulator, id);
        set_deadline(id, minutes);
    }

    // Unknown and old orders get no copy.
    shop.change("ended", |order| order.status = "cancelled".to_owned());
    for (id, expected) in [("old", "200 pending paid"), ("ended", "200 cancelled not_credited")] {
        fixture.pay(&format!("trade-{id}"), Duration::seconds(-31));
        fixture.check_until(id, expected).await;
    }
    assert_problem(
        &fixture.server.post("/orders/missing/check", json!({})).await,
        404,
        "unknown-order",
    );
    for table in ["orders", "outbox", "received_payments"] {
        assert_eq!(count_rows(&world, table).await, 0, "{table}");
    }

    let assert_announced = async |timeouts: &str| {
        fixture.check("new").await;
        assert!(count_rows(&world, timeouts).await > 0, "{timeouts}");

        world.execute("delete from outbox").await;
        assert!(fixture.check("new").await.starts_with("202"));
        assert_eq!(count_rows(&world, "outbox").await, 0);
    };
    for minutes in [30, 60, 10] {
        set_deadline("new", minutes);
        assert_announced("outbox, orders where due_at = payment_deadline").await;
    }
    shop.change("new", |order| order.status = "cancelled".to_owned());
    assert_announced("outbox where due_at <= now()").await;
    assert!(fixture.query_count("trade-new") <= 1);

    set_deadline("due", 0);
    fixture.check_until("due", "200 closed unpaid").await;
    let fallback = "outbox where order_id = 'due' and due_at > created_at + interval '30 seconds'";
    assert_eq!(count_rows(&world, fallback).await, 1);

    fixture.pay("trade-missed", Duration::seconds(-31));
    fixture.check_until("missed", "200 paid paid").await;
    assert_eq!([shop.status("due"), shop.status("missed")], ["closed", "paid"]);

    let (_, conflict) = fixture.server.post("/orders/new/cancel", json!({})).await;
    assert!(conflict["detail"].as_str().unwrap().contains("/check"), "{conflict}");

    fixture.finish().await;
    world.close().await;
}
