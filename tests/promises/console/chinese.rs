//! Chinese pages have English only in `<pre>` and `<code>`.

use std::collections::BTreeSet;
use std::sync::LazyLock;
use std::time::Duration;

use console::{Action, PAGES};
use order::{OrderId, ParkReason};
use regex::Regex;
use reqwest::{Method, RequestBuilder};
use shop::NewOrder;
use tests::{World, eventually, simulator};

use super::stage::{OPERATOR, TestConsole, User, VIEWER, redirect_path, with_form};

/// Words that Chinese texts leave untranslated, and names in the tests' data.
const NAMES: &str = "Overdue RabbitMQ PostgreSQL Webhook Stripe Java Spring English worker relay act alice bob tea";

const SAMPLE_ROWS: &str = "
    select overdue_arm('t1', 'A-' || n, now() + interval '1 hour') from generate_series(1, 3) n;

    insert into processes (id, host, pid, version, roles, started_at, seen_at)
    values ('00000000-0000-0000-0000-000000000001', 'h1', 7, '0', '{relay}', now(), now() - interval '1 minute');

    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                         reason, state, problem)
    select prefix || n, 'A-' || n, 'wechat', prefix || n, prefix || n, 1500, 'CNY', reason, 'needs_person', 'given up'
    from generate_series(3, 4) n,
         (values ('overdue-', 'the order was closed before'),
                 ('unplaced-', 'the payment cannot be assigned to an order')) kinds (prefix, reason);

    insert into unknown_payments (transaction_id, gateway, account, trade_no, day, paid_at, amount_minor, currency,
                                  is_partly_refunded, candidates)
    select 'u' || n, 'wechat', '1', 'u' || n, '2026-11-01', '2026-11-01Z', 700, 'CNY', false, '{A-1}'
    from generate_series(1, 2) n;

    insert into webhook_endpoints (name, reason, stopped_by) values ('e2', 'it is being moved', 'alice');

    -- Rows of other versions.
    insert into operator_actions (operator, role, action, subject, state, after, result)
    values ('alice', 'act', 'order.look', 'A-1', 'failed', 'an older result', null),
           ('alice', 'act', 'order.other', 'A-1', 'done', 'a newer result', '{\"code\": \"other\"}')";

/// Field that every decision about money needs.
const NOTE: (&str, &str) = ("note", "已核实");

/// Actions with forms for which they succeed once.
const FORMS: &[(Action, &[(&str, &str)])] = &[
    (Action::DoctorRun, &[]),
    (Action::AuditRun, &[]),
    (Action::OrderExtend, &[("order", "A-1"), ("minutes", "5")]),
    (Action::OrderLook, &[("order", "A-1")]),
    (Action::OrderClose, &[("order", "A-2")]),
    (Action::ParkedDrop, &[("id", "1"), ("id", "2")]),
    (Action::ParkedRestore, &[("id", "2")]),
    (Action::ParkedRequeue, &[("reason", "unknown_order"), ("until", "99")]),
    (Action::RefundResolve, &[("refund_no", "overdue-3"), NOTE]),
    (Action::RefundRetry, &[("refund_no", "overdue-4")]),
    (Action::PaymentAccept, &[("refund_no", "unplaced-3"), NOTE]),
    (Action::PaymentReturn, &[("refund_no", "unplaced-4"), NOTE]),
    (Action::PaymentCheck, &[("refund_no", "unplaced-3")]),
    (
        Action::PaymentAssign,
        &[("transaction_id", "u1"), ("trade_no", "u1"), ("order", "A-1"), NOTE],
    ),
    (
        Action::PaymentDismiss,
        &[("transaction_id", "u2"), ("trade_no", "u2"), ("count", "1"), NOTE],
    ),
    (Action::CircuitProbe, &[("kind", "endpoint"), ("name", "e1")]),
    (Action::EndpointStop, &[("name", "e1")]),
    (Action::EndpointResume, &[("name", "e1")]),
    (
        Action::ProcessForget,
        &[("process", "00000000-0000-0000-0000-000000000001")],
    ),
    (Action::TimerFire, &[("timer", "t1:A-2")]),
    (Action::TimerCancel, &[("timer", "t1:A-3")]),
    (Action::ClosingPause, &[]),
    (Action::ClosingResume, &[("deadlines", "keep")]),
];

#[tokio::test(flavor = "multi_thread")]
async fn pages_and_results_of_actions_are_chinese() {
    let world = World::new().await;
    let simulator = simulator().await;
    let environment = tests::wechat_environment(&simulator);
    let environment: Vec<_> = environment
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    let console = TestConsole::start_with(&world, &["run"], &environment).await;
    populate(&world).await;
    console.wait_for_text("/console/parked", "webhook_refused").await;

    let mut reader = Reader::new(&console);
    reader.visit_pages().await;

    assert_eq!(FORMS.len(), Action::ALL.len(), "every action has a form");
    for &(action, form) in FORMS {
        if form.contains(&NOTE) {
            reader.read_confirmation(action, form).await;
        }
        reader.submit(OPERATOR, action, form).await;

        let name = action.name();
        let done = format!("select count(*) from operator_actions where action = '{name}' and state = 'done'");
        eventually(&format!("{name} succeeds"), async || world.query_i64(&done).await == 1).await;
    }

    // Most actions fail if they are repeated, or if their form is empty.
    for &(action, form) in FORMS.iter().filter(|(_, form)| !form.is_empty()) {
        reader.submit(OPERATOR, action, form).await;
        reader.submit(OPERATOR, action, &[]).await;
    }
    reader.submit(VIEWER, Action::OrderClose, &[("order", "A-1")]).await;
    reader.read(console.get_anonymously("/console")).await;

    reader.visit_pages().await;

    // The language of a result is that of its reader, not that of the operator.
    let (newest, oldest) = ("/console/actions", "/console/actions?before=50");
    let english = console.page(newest).await + &console.page(oldest).await;
    for result in [
        "done on your decision alone",
        "this payment does not need a decision",
        "requires the role act",
        "an older result",
    ] {
        assert!(english.contains(result), "{result}: {english}");
    }
    let chinese = reader.read(console.get(newest)).await + &reader.read(console.get(oldest)).await;
    for result in ["已仅凭你的决定执行", "这笔付款目前无需处理", "a newer result"] {
        assert!(chinese.contains(result), "{result}: {chinese}");
    }
    assert!(!chinese.contains("发生错误"), "a rejection has no reason: {chinese}");
    reader.assert_no_english();

    console.stop().await;
    world.close().await;
}

/// Panics if a page of this console has English text for a Chinese reader.
pub(crate) async fn assert_pages_are_chinese(console: &TestConsole) {
    let mut reader = Reader::new(console);
    reader.visit_pages().await;
    reader.assert_no_english();
}

/// Creates the orders `A-1` to `A-4`, and a subject for every action.
pub(super) async fn populate(world: &World) {
    world.add_stock("tea", 10).await;
    for number in 1..=4 {
        let order = NewOrder {
            id: OrderId::new(&format!("A-{number}")).unwrap(),
            ..world.new_order(&[("tea", 1)], Duration::from_hours(1))
        };
        world.create(&order).await.unwrap();
    }
    world.execute(SAMPLE_ROWS).await;

    let reasons = ParkReason::ALL.map(ParkReason::code).join(",");
    let park = format!(
        "insert into parked (reason, detail, orders, routing_key, body, fingerprint, first_at, last_at)
         select reason, 'an example', '{{A-1}}', 'now.payment', 'A-1', decode(md5(reason), 'hex'), now(), now()
         from unnest('{{{reasons}}}'::text[]) reason"
    );
    world.execute(&park).await;
}

/// Client that requests Chinese pages and collects their English text.
struct Reader<'a> {
    console: &'a TestConsole,
    english: BTreeSet<String>,
}

impl<'a> Reader<'a> {
    fn new(console: &'a TestConsole) -> Self {
        Self {
            console,
            english: BTreeSet::new(),
        }
    }

    async fn visit_pages(&mut self) {
        let others = [
            "/console/orders/A-2",
            "/console/orders/A-3",
            "/console/orders/A-4",
            "/console/orders?id=A",
            "/console/orders?id=404",
            "/console/parked/1",
            "/console/parked/list?state=dropped",
            "/console/parked/confirm?action=drop&reason=not_json&until=99",
            "/console/attention?problem=unplaced-3",
            "/console/attention?number=none",
            "/console/nowhere",
        ];
        for path in PAGES.into_iter().chain(others) {
            self.read(self.console.get(path)).await;
        }
    }

    async fn read_confirmation(&mut self, action: Action, form: &[(&str, &str)]) {
        let form = [form, &[("action", action.slug())]].concat();
        let request = self.console.request(Method::POST, "/console/confirm", OPERATOR);

        let page = self.read(with_form(request, &form)).await;
        assert!(page.contains("id=\"confirm\""), "{action:?}: {page}");
    }

    async fn submit(&mut self, user: User, action: Action, form: &[(&str, &str)]) {
        let path = format!("/console/act/{}", action.slug());
        self.read(with_form(self.console.request(Method::POST, &path, user), form))
            .await;
    }

    /// Sends a request, follows its redirects, and returns the page.
    async fn read(&mut self, request: RequestBuilder) -> String {
        let send = |request: RequestBuilder| request.header("accept-language", "zh-CN").send();
        let mut response = send(request).await.unwrap();
        while response.status().is_redirection() {
            response = send(self.console.get(&redirect_path(&response))).await.unwrap();
        }

        let path = response.url().path().to_owned();
        let page = response.text().await.unwrap();
        assert!(page.contains("<html lang=\"zh-Hans\""), "{path}: {page}");

        self.english
            .extend(english_texts(&page).map(|text| format!("{path}: {text}")));
        page
    }

    fn assert_no_english(&self) {
        assert!(self.english.is_empty(), "{:#?}", self.english);
    }
}

/// Returns the texts and labels of a page that have an English word.
fn english_texts(page: &str) -> impl Iterator<Item = &str> {
    static MARKUP: LazyLock<Regex> = LazyLock::new(|| Regex::new("(?s)<pre.*?</pre>|<code.*?</code>|<[^>]*>").unwrap());
    static LABEL: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"(?:label|title|placeholder)="([^"]*)"#).unwrap());

    let labels = LABEL.captures_iter(page).map(|found| found.get(1).unwrap().as_str());
    MARKUP.split(page).chain(labels).map(str::trim).filter(|text| {
        text.split(|c: char| !c.is_ascii_alphanumeric() && !"-_./&".contains(c))
            .any(is_english)
    })
}

/// Returns true for words and codes such as `not_json`, but not for IDs, time zones or abbreviations in capitals.
fn is_english(word: &str) -> bool {
    word.contains(|c: char| c.is_ascii_lowercase())
        && !word.contains(|c: char| c.is_ascii_digit() || "-/&".contains(c))
        && !NAMES.split(' ').any(|name| name == word)
}
