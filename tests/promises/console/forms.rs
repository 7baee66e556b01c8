//! No form acts by accident: Enter presses no button, irreversible actions are confirmed, and a repeat acts once.

use std::time::Duration;

use console::Action;
use reqwest::{Method, RequestBuilder};
use tests::{World, eventually, repository, simulator, wechat_environment};

use super::chinese::populate;
use super::stage::{OPERATOR, TestConsole, assert_shows, between, follow, hidden_inputs, redirect_path, with_form};
use crate::helpers::{count_rows, wait_for_lock_waiters, wait_for_rows};

/// Adds a trade to `A-1`, a missed payment, and a process that reports an endpoint as down.
const MORE_ROWS: &str = r#"
    insert into payments (order_id, gateway, trade_no) values ('A-1', 'wechat', 'trade-1');

    insert into refunds (refund_no, kind, cause, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                         reason, state)
    values ('missed', 'unmatched', 'missed_by_shop', 'A-4', 'wechat', 'trade-4', 'm', 1999, 'CNY', 'x', 'needs_person');

    insert into processes (id, host, pid, version, roles, started_at, seen_at, obeys_pauses, circuits)
    values (gen_random_uuid(), 'h2', 8, '0', '{webhooks}', now(), now() + interval '1 hour', true,
            '[{"of": "endpoint", "name": "e1", "open_since": "2026-01-01T00:00:00Z"}]')"#;

/// Returns the page that offers an action or lists its problem, and whether the action must be confirmed.
fn offer(action: Action) -> (&'static str, bool) {
    match action {
        Action::OrderClose => ("orders/A-2", true),
        Action::OrderExtend | Action::OrderLook => ("orders/A-1", false),
        Action::ClosingPause | Action::ClosingResume => ("pause", true),
        Action::ParkedRequeue => ("parked/confirm?action=requeue&reason=unknown_order&until=99", true),
        Action::ParkedDrop => ("parked/confirm?action=drop&id=1", true),
        Action::ParkedRestore => ("parked/confirm?action=restore&id=1", true),
        Action::RefundResolve => ("attention?problem=overdue-3", true),
        Action::RefundRetry => ("attention?problem=overdue-4", true),
        Action::PaymentAccept => ("attention?problem=unplaced-3", true),
        Action::PaymentReturn => ("attention?problem=unplaced-4", true),
        Action::PaymentCheck => ("attention?problem=missed", false),
        Action::PaymentAssign => ("attention?number=u1", true),
        Action::PaymentDismiss => ("attention?number=u2", true),
        Action::CircuitProbe | Action::EndpointStop | Action::EndpointResume => ("gateways", false),
        Action::ProcessForget => ("processes", false),
        Action::TimerFire | Action::TimerCancel => ("timers", true),
        Action::DoctorRun => ("doctor", false),
        Action::AuditRun => ("audit", false),
    }
}

fn posted_forms(html: &str) -> impl Iterator<Item = &str> {
    let forms = html
        .split("<form")
        .skip(1)
        .filter_map(|rest| rest.split("</form>").next());
    forms.filter(|form| form.contains("method=\"post\""))
}

/// Returns true if the form has a control in which Enter would press its first button.
fn has_field(form: &str) -> bool {
    form.matches("<input").count() > form.matches("type=\"hidden\"").count() || form.contains("<select")
}

/// A filled form, ready to be sent any number of times.
struct Submission {
    path: String,
    fields: Vec<(String, String)>,
    is_confirmation: bool,
}

impl Submission {
    /// Fills in the form of an action, and passes through the confirmation page if it leads to one.
    async fn prepare(console: &TestConsole, action: Action) -> Self {
        let mut path = format!("/console/{}", offer(action).0);
        if path.contains("?number=") {
            let list = console.page(&path).await.replace("&#38;", "&");
            path = follow(&path, between(between(&list, "<tbody", "</tr>"), "href=\"", "\""));
        }

        if action == Action::PaymentCheck {
            // Only a shop with its own tables has this button, which sends the form of the decisions elsewhere.
            return Self {
                path: format!("/console/act/payment-check?once={}", uuid::Uuid::now_v7().simple()),
                ..Self::on_page(&path, &console.page(&path).await, Action::RefundResolve)
            };
        }
        console.wait_for_text(&path, action.slug()).await;

        let first = Self::on_page(&path, &console.page(&path).await, action);
        if first.path != "/console/confirm" {
            return first;
        }

        let confirmation = first.request(console).send().await.unwrap().text().await.unwrap();
        Self::on_page(&first.path, &confirmation, action)
    }

    fn on_page(path: &str, page: &str, action: Action) -> Self {
        let slug = action.slug();
        let form = posted_forms(page).find(|form| form.contains(slug)).expect(page);
        if has_field(form) {
            assert!(between(form, "<button", ">").ends_with(" disabled"), "{form}");
        }

        let mut fields = hidden_inputs(form);
        for typed in [
            ("action", slug),
            ("note", "ticket 81"),
            ("minutes", "5"),
            ("order", "A-1"),
        ] {
            if form.contains(&format!("name=\"{}\"", typed.0)) && fields.iter().all(|field| field.0 != typed.0) {
                fields.push(typed);
            }
        }

        let targets = form.split("action=\"").skip(1).map(|rest| between(rest, "", "\""));
        let direct = targets.clone().find(|target| target.contains(&format!("act/{slug}")));
        Self {
            path: follow(path, direct.or(targets.clone().next()).unwrap()),
            fields: fields
                .iter()
                .map(|&(name, value)| (name.into(), value.replace("&#38;", "&")))
                .collect(),
            is_confirmation: form.contains("id=\"confirm\""),
        }
    }

    fn request(&self, console: &TestConsole) -> RequestBuilder {
        let fields: Vec<_> = self.fields.iter().map(|(name, value)| (&**name, &**value)).collect();
        with_form(console.request(Method::POST, &self.path, OPERATOR), &fields)
    }

    /// Returns the path of the page with the result.
    async fn send(&self, console: &TestConsole) -> String {
        let response = self.request(console).send().await.unwrap();
        assert_eq!(response.status(), 303, "{}: {:?}", self.path, response.text().await);
        redirect_path(&response)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_action_ignores_enter_is_confirmed_if_irreversible_and_acts_once() {
    let world = World::new().await;
    let simulator = simulator().await;
    simulator.ledger().open("trade-1", 1999, "CNY");
    simulator.ledger().open("trade-4", 1999, "CNY");
    populate(&world).await;
    world.execute(MORE_ROWS).await;
    let gateway = wechat_environment(&simulator);
    let gateway: Vec<_> = gateway.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let console = TestConsole::start_with(&world, &["run", "--only", "console"], &gateway).await;

    for &action in Action::ALL {
        let submission = Submission::prepare(&console, action).await;
        assert_eq!(submission.is_confirmation, offer(action).1, "{action:?}");

        let (first, second) = tokio::join!(submission.send(&console), submission.send(&console));
        assert_eq!([&second, &submission.send(&console).await], [&first; 2]);

        let rows = format!("operator_actions where id > 2 and action = '{}'", action.name());
        wait_for_rows(&world, &format!("{rows} and state in ('done', 'failed')"), 1).await;
        assert_eq!(count_rows(&world, &rows).await, 1, "{action:?}");

        let page = console.page(&first).await;
        assert_shows(between(&page, "role=\"status\">\n  <p>", "</div>"), &["<strong>done"]);
    }

    console.stop().await;
    world.close().await;
}

/// Covers the forms that offer an action a second time, such as "Undo".
#[test]
fn every_form_in_the_templates_has_the_same_protection() {
    let mut forms = 0;
    for file in std::fs::read_dir(repository("crates/operations/console/templates")).unwrap() {
        let template = std::fs::read_to_string(file.unwrap().path()).unwrap();
        assert!(!template.contains("/console/act/"), "use `layout.action`: {template}");

        for form in posted_forms(&template) {
            let before_buttons = between(form, "", "<button");
            assert!(
                !has_field(form) || before_buttons.contains("ignore_enter.html"),
                "{form}"
            );
            forms += 1;
        }
    }
    assert!(forms > 10, "{forms}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_double_click_extends_once_although_the_browser_drops_its_first_request() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let console = TestConsole::start_console_only(&world).await;
    let path = format!("/console/orders/{}", order.id);
    let open_form = async || Submission::on_page(&path, &console.page(&path).await, Action::OrderExtend);
    let extensions = "select round(extract(epoch from payment_deadline - created_at) / 300)::bigint - 12 from orders";

    let submission = open_form().await;
    let lock = world.lock_order(&order.id).await;
    tokio::select! {
        _ = submission.send(&console) => panic!("the order is locked"),
        () = wait_for_lock_waiters(&world, 1) => {}
    }
    let (result, _) = tokio::join!(submission.send(&console), lock.rollback());

    eventually("the result is shown", async || {
        console.page(&result).await.contains("<strong>done")
    })
    .await;
    assert_eq!(world.query_i64(extensions).await, 1);

    // A new page, and a request from a shell, each extend again.
    open_form().await.send(&console).await;
    for _ in 0..2 {
        console
            .perform("order-extend", &[("order", order.id.as_str()), ("minutes", "5")])
            .await;
    }
    assert_eq!(world.query_i64(extensions).await, 4);

    console.stop().await;
    world.close().await;
}
