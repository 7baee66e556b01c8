//! Orders in many states, for comparing the console's page with `overdue order show` at every order location.

use serde_json::Value;
use tokio::process::Command;

use crate::process::Process;
use crate::world::World;

/// ID of an order, its status at its location, the code of its state, and a part of its headline. Order 1 is due in 20
/// minutes, and the others were due ten minutes ago. `order_states.sql` has Overdue's records.
pub const ORDERS: [(u32, &str, &str, &str); 13] = [
    (1, "pending", "payment_begun", "a payment was started"),
    (2, "pending", "overdue_parked", "an error has stopped"),
    (3, "pending", "payment_under_way", "authorized or under way"),
    (4, "pending", "recording", "the shop has not recorded it yet."),
    (5, "pending", "not_recorded", "the shop has not recorded it."),
    (6, "pending", "not_recorded", "for several orders together"),
    (7, "pending", "wrong_amount", "but 19.99 CNY was due"),
    (8, "paid", "paid", "Paid 19.99 CNY at Alipay at 2026-01-05 10:01, and"),
    (9, "closed", "refunded", "after the order had ended; it was refunded"),
    (10, "closed", "refund_failed", "has not gone through"),
    (11, "closed", "resolved", "marked the problem as resolved"),
    (12, "closed", "ended_unpaid", "reported it as unpaid"),
    (13, "closed", "ended", "no payment is known"),
];

/// Shop file for the table that [`shop_table`] creates.
pub const SHOP_FILE: &str = r#"time_zone = "+00:00"
[orders]
table = "sales"
id = "id"
waiting = "status = 'pending'"
paid = "status = 'paid'"
cancelled = "status = 'closed'"
created = "created"
minutes = 30
amount_minor = "1999"
currency = "CNY"
trades = "select id as order_id, 'alipay' as gateway, trade_no from sales where id in (:orders)"
[close]
set = "status = 'closed'"
"#;

/// Returns SQL for PostgreSQL and MySQL that creates a shop's table with the orders.
#[must_use]
pub fn shop_table(time_type: &str, utc_now: &str) -> String {
    let rows = ORDERS.map(|(id, status, ..)| {
        let age = if id == 1 { 10 } else { 40 };
        let trade = if id == 6 { 5 } else { id };
        format!("({id}, '{status}', {utc_now} - interval '{age}' minute, 'T{trade}')")
    });

    format!(
        "create table sales (id bigint primary key, status varchar(20), created {time_type}, trade_no varchar(20));
         insert into sales values {}",
        rows.join(", ")
    )
}

/// Stores the orders, or their copies, with their payments.
pub async fn insert_records(world: &World) {
    let rows = ORDERS
        .map(|(id, status, ..)| format!("('{id}', '{status}')"))
        .join(", ");
    let records = include_str!("order_states.sql");

    world
        .execute(&format!("create table wanted (id, status) as values {rows}; {records}"))
        .await;
}

/// Console and command with the same settings.
pub struct Readers<F> {
    command: F,
    console: Process,
    base: String,
    client: reqwest::Client,
}

impl<F: Fn(&[&str]) -> Command> Readers<F> {
    /// Starts the console. `command` returns `overdue` with these arguments and the settings of the order location.
    pub async fn start(world: &World, command: F) -> Self {
        let mut run = command(&["run", "--only", "console", "--listen", "127.0.0.1:0"]);
        run.env("TZ", "UTC");
        let console = world.start_command(run);

        Self {
            base: console.http_base().await,
            client: crate::http::client(),
            command,
            console,
        }
    }

    /// Checks all [`ORDERS`].
    pub async fn assert_all(&self) {
        for (id, _, code, words) in ORDERS {
            let page = self.assert_state(id, code, words).await;

            let needs_decision = matches!(code, "not_recorded" | "wrong_amount" | "refund_failed");
            assert_eq!(page.contains("name=\"refund_no\""), needs_decision, "{page}");
            assert_eq!(page.contains("parked/"), code == "overdue_parked", "{page}");
            assert_eq!(
                page.contains("one payment for the orders"),
                matches!(id, 5 | 6),
                "{page}"
            );
            assert_eq!(page.contains("Refunded"), code == "refunded", "{page}");
            assert_eq!(page.contains("sent a voucher"), code == "resolved", "{page}");
        }
    }

    /// Checks that the command reports this state, and that the page has the same headline and story. Returns the page.
    pub async fn assert_state(&self, id: u32, code: &str, words: &str) -> String {
        let mut show = (self.command)(&["order", "show", "--json", &id.to_string()]);
        let output = show.env("TZ", "UTC").output().await.unwrap();
        assert_eq!(output.status.success(), words != "does not exist", "{output:?}");

        let state = &serde_json::from_slice::<Value>(&output.stdout).unwrap()["state"];
        let summary = state["summary"].as_str().unwrap();
        assert!(state["code"] == code && summary.contains(words), "{id}: {state:#}");

        let response = self.client.get(format!("{}/console/orders/{id}", self.base)).send();
        let page = response.await.unwrap().text().await.unwrap();
        let (visible, _) = page.split_once("<details id=\"machinery\"").expect(&page);
        let headline = visible
            .split("class=\"headline\">")
            .nth(1)
            .and_then(|rest| rest.split('<').next());

        // Midnight may pass between the two, which adds a date to the times.
        let letters = |text: &str| text.replace(|c: char| !c.is_alphabetic(), "");
        assert_eq!(headline.map(letters), Some(letters(summary)), "{page}");
        assert!(headline.unwrap().contains(words), "{page}");
        assert_eq!(
            visible.matches("class=\"title\"").count(),
            state["story"].as_array().unwrap().len()
        );
        page
    }

    /// Checks page, command and lists for order 2 during a pause that began before its deadline, and afterwards.
    pub async fn assert_pause(&self, world: &World) {
        assert!(self.lists_order_2("show=overdue", " ago").await);

        world
            .execute("insert into pauses (begun_at) values (now() - interval '30 minutes')")
            .await;
        self.assert_state(2, "payment_begun", "stays pending while closing is paused")
            .await;
        assert!(self.lists_order_2("show=pending", ">paused<").await);
        assert!(!self.lists_order_2("show=overdue", "").await);

        world.execute("select overdue_resume(true)").await;
        self.assert_state(2, "payment_begun", "can be paid until").await;
        assert!(self.lists_order_2("show=pending", ">in ").await);
        assert!(!self.lists_order_2("show=overdue", "").await);
    }

    /// Returns true if a list has a row for order 2 that contains this text.
    async fn lists_order_2(&self, query: &str, text: &str) -> bool {
        let response = self.client.get(format!("{}/console/orders?{query}", self.base)).send();
        let page = response.await.unwrap().text().await.unwrap();

        page.split("<tr>")
            .any(|row| row.contains("orders/2\"") && row.contains(text))
    }

    /// Stops the console.
    pub async fn stop(self) {
        self.console.kill().await;
    }
}
