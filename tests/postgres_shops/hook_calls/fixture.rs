//! Test fixture: a shop with both hooks, whose requests wait until the test responds.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use connector::{Hook, HookAction, HookFailure, HookResponse, Hooks, Reach};
use database::Purpose;
use order::{Money, OrderId, Receipt};
use shop_orders::{RemoteStore, ShopHooks, TableBackend};
use store::orders::remote::HookCalls;
use store::orders::{Actor, CloseRequest, ItemReply, Orders as _, Payment, PaymentOutcome};
use support::finding::Evidence;
use tests::{World, remote_table};
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::shop::id;
use crate::statuses::stage::Stage;

const URL: &str = "http://127.0.0.1:1/overdue";

pub(super) const OK: HookResponse = HookResponse::Accepted(200);

pub(super) fn server_error() -> HookResponse {
    HookResponse::Failed(HookFailure {
        cause: "HTTP 500".to_owned(),
        reach: Reach::Code,
    })
}

pub(super) fn timeout() -> HookResponse {
    HookResponse::Unknown(HookFailure {
        cause: "no response".to_owned(),
        reach: Reach::Code,
    })
}

type Request = (String, oneshot::Sender<HookResponse>);

struct RelayedHook {
    requests: mpsc::UnboundedSender<Request>,
    timeout: parking_lot::Mutex<Duration>,
    last_action: parking_lot::Mutex<Option<HookAction>>,
}

#[async_trait]
impl Hook for RelayedHook {
    fn address(&self) -> &str {
        URL
    }

    fn timeout(&self) -> Duration {
        *self.timeout.lock()
    }

    async fn call(&self, order: &OrderId, action: &HookAction, _: Duration) -> HookResponse {
        let (sender, response) = oneshot::channel();
        *self.last_action.lock() = Some(action.clone());
        self.requests
            .send((format!("{} {order}", action.name()), sender))
            .unwrap();

        let response = tokio::time::timeout(Duration::from_secs(30), response).await;
        response.expect("an unexpected call").unwrap_or_else(|_| timeout())
    }

    async fn ping(&self) -> Evidence {
        unreachable!("an order store sends no ping")
    }
}

pub(super) struct HookShop {
    stage: Stage,
    hook: Arc<RelayedHook>,
    requests: Mutex<mpsc::UnboundedReceiver<Request>>,
}

impl Deref for HookShop {
    type Target = Stage;

    fn deref(&self) -> &Stage {
        &self.stage
    }
}

impl HookShop {
    /// Opens a shop with overdue orders, numbered from 1.
    pub(super) async fn open(orders: u32) -> Self {
        Self::open_in(World::without_broker().await, orders).await
    }

    pub(super) async fn open_in(world: World, orders: u32) -> Self {
        let stage = Stage::open(world).await;
        stage.edit_file(
            "currency =",
            "backdated = true\nunqueried_gateways = ['stripe']\ncurrency =",
        );
        let text = std::fs::read_to_string(stage.file_path()).unwrap();
        let (head, _) = text.split_once("[close]").unwrap();
        stage.write_file(&format!("{head}[close]\nhook = '{URL}'\n[payment]\nhook = '{URL}'\n"));

        stage
            .execute(&format!(
                r#"alter table attempts drop constraint attempts_pkey;
                   insert into "Order" (id, "placedAt") select generate_series(1, {orders}), now() - interval '1 hour'"#
            ))
            .await;

        let (sender, requests) = mpsc::unbounded_channel();
        Self {
            stage,
            hook: Arc::new(RelayedHook {
                requests: sender,
                timeout: Duration::from_secs(40).into(),
                last_action: None.into(),
            }),
            requests: Mutex::new(requests),
        }
    }

    /// Fails if the hook got a request that the test has not taken.
    pub(super) async fn finish(self) {
        assert_eq!(self.requests.into_inner().try_recv().ok().map(|(text, _)| text), None);
        self.stage.finish().await;
    }

    /// Returns the order store of a new process.
    pub(super) fn worker(&self, calls_in_flight_max: usize) -> Worker {
        let connector = self.connector();
        let hooks = Hooks {
            close: Some(Arc::clone(&self.hook) as _),
            payment: connector
                .profile()
                .payment_hook
                .as_ref()
                .map(|_| Arc::clone(&self.hook) as _),
        };

        let client = self.world.client(3, Purpose::Shop);
        let tables =
            TableBackend::new(connector, client.clone()).with_hooks(ShopHooks::new(hooks, calls_in_flight_max));
        Worker(Arc::new(RemoteStore::new(Arc::new(tables), remote_table(client))))
    }

    pub(super) fn set_timeout(&self, timeout: Duration) {
        *self.hook.timeout.lock() = timeout;
    }

    pub(super) fn last_action(&self) -> HookAction {
        self.hook.last_action.lock().clone().unwrap()
    }

    pub(super) fn record_payments_by_sql(&self) {
        let statement = r#"set = '''"orderStatus" = 'PAID' '''"#;
        self.edit_file(
            &format!("[payment]\nhook = '{URL}'"),
            &format!("[payment]\n{statement}"),
        );
    }

    /// Gives all orders the trade `pi_1`.
    pub(super) async fn share_trade(&self) {
        self.execute(r#"insert into attempts select id, 'pi_1' from "Order""#)
            .await;
        self.edit_file(
            "where order_id in (:orders)",
            r#"where trade_no in
            (select trade_no from "Shop".attempts where order_id in (:orders))"#,
        );
    }

    /// Waits for the next request, such as `close 1`.
    pub(super) async fn next_request(&self) -> Request {
        let mut requests = self.requests.lock().await;
        tokio::time::timeout(Duration::from_secs(60), requests.recv())
            .await
            .unwrap()
            .unwrap()
    }

    /// Waits for this request, sets these statuses, and responds.
    pub(super) async fn serve(&self, expected: &str, statuses: &[(u32, &str)], response: HookResponse) {
        let (request, responder) = self.next_request().await;
        assert_eq!(request, expected);

        for (id, status) in statuses {
            self.set_status(*id, status).await;
        }
        responder.send(response).unwrap();
    }

    /// Lets this time pass for all calls.
    pub(super) async fn age_calls(&self, age: &str) {
        let begun = format!("begun_at = begun_at - interval '{age}'");
        let held = format!("held_until = held_until - interval '{age}'");
        let retry = format!("retry_at = retry_at - interval '{age}'");
        let postponed = format!("postponed_since = postponed_since - interval '{age}'");
        self.world
            .execute(&format!(
                "update hook_calls set {begun}, {held}, {retry}, {postponed}; update shop_closes set {begun};
                 update unconfirmed_calls set report_at = report_at - interval '{age}'"
            ))
            .await;
    }

    /// Reports the doubts that are due, and returns the open entries about calls.
    pub(super) async fn entries(&self) -> Vec<String> {
        let calls = HookCalls::new(self.world.client(1, Purpose::Shop));
        calls.report_doubts(100).await.unwrap();

        let entries = "select concat_ws(' ', order_id, cause, problem) from public.refunds
                       where cause like 'hook%' and state = 'needs_person' order by 1";
        let entries = self.query_strings(entries).await.into_iter();
        entries
            .map(|entry| entry.replace(&format!("the hook at {URL} "), ""))
            .collect()
    }

    pub(super) async fn findings(&self) -> Vec<String> {
        let findings = HookCalls::new(self.world.client(1, Purpose::Shop))
            .findings()
            .await
            .unwrap();
        findings
            .into_iter()
            .map(|finding| finding.problem.replace(URL, "URL"))
            .collect()
    }
}

pub(super) struct Worker(Arc<RemoteStore>);

impl Worker {
    /// Syncs orders, and returns requests for those that can be loaded.
    pub(super) async fn sync(&self, orders: impl IntoIterator<Item = u32>) -> Vec<CloseRequest> {
        let ids: Vec<OrderId> = orders.into_iter().map(|order| id(&order.to_string())).collect();
        let mut loaded = self.0.sync(&ids, None).await.unwrap().items;

        let request = |id| match loaded.remove(&id)? {
            ItemReply::Done(order) => Some(CloseRequest {
                id,
                deadline: order.facts.deadline,
                revision: order.revision,
                payments: Vec::new(),
                recheck: None,
            }),
            _ => None,
        };
        ids.into_iter().filter_map(request).collect()
    }

    /// Starts to close orders. The result has a word per reply; only `locked` uses up an attempt.
    pub(super) fn close(&self, requests: &[CloseRequest]) -> JoinHandle<String> {
        let (store, requests) = (Arc::clone(&self.0), requests.to_vec());

        tokio::spawn(async move {
            let reply = match store.close(&requests, &Actor::on_timeout("test"), None).await {
                Ok(reply) => reply,
                Err(error) => return error.to_string(),
            };

            let word = |request: &CloseRequest| match &reply.items[&request.id] {
                ItemReply::Done(_) => "closed",
                ItemReply::Changed => "changed",
                ItemReply::Later(_) => "later",
                ItemReply::Locked(_) => "locked",
                ItemReply::Rejected(_) => "parked",
                other => panic!("{other:?}"),
            };
            requests.iter().map(word).collect::<Vec<_>>().join(" ")
        })
    }

    /// Starts to record the payment `ch_1` of the trade `pi_1` for order 1. `None` means that it is delayed.
    pub(super) fn pay(&self) -> JoinHandle<Option<PaymentOutcome>> {
        self.pay_as(false)
    }

    /// As [`Self::pay`], with or without an operator's acceptance.
    pub(super) fn pay_as(&self, is_accepted: bool) -> JoinHandle<Option<PaymentOutcome>> {
        let store = Arc::clone(&self.0);
        let payment = Payment {
            id: id("1"),
            gateway: "stripe".to_owned(),
            trade_no: "pi_1".to_owned(),
            receipt: Receipt {
                transaction_id: "ch_1".to_owned(),
                paid_at: None,
                amount: Money {
                    minor: 1999,
                    currency: "CNY".to_owned(),
                },
                combined: false,
            },
            refund_no: "refund-1".to_owned(),
            payer: None,
            is_accepted,
        };

        tokio::spawn(async move {
            store.sync(&[id("1")], None).await.unwrap();
            let reply = store.pay(&[payment], &Actor::on_timeout("test"), None).await;

            match reply.unwrap().items.remove(&id("1")) {
                Some(ItemReply::Done(outcome)) => Some(outcome),
                Some(ItemReply::Later(_)) => None,
                other => panic!("{other:?}"),
            }
        })
    }
}
