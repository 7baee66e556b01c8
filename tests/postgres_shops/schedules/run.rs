//! Plays the rounds against a running Overdue, whose console takes the operator's decisions.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use futures_util::{StreamExt as _, stream};
use tests::{Process, Random, World};

use super::group::{Group, Kept, Order};
use super::oracle::{Fault, Holdings, Round};
use super::steps;
use crate::statuses::stage::Stage;

/// Time without a change after which Overdue counts as idle. It exceeds the pauses of two loops in a row.
const IDLE_AFTER: Duration = Duration::from_secs(5);

/// Time without a change after which a difference counts as a fault.
const FAULT_AFTER: Duration = Duration::from_secs(25);

/// Findings that tell an operator that the order may have no other payment than the one to be refunded.
const WARNINGS: [&str; 3] = ["only_payment", "other_payment", "kept_payment_changed"];

/// Skips the pauses before queries, and the time that the shop's callback gets.
const HURRY: &str = "
    update received_payments set received_at = received_at - interval '11 minutes'
    where ctid in (select ctid from received_payments
                   where outcome is null and received_at between now() - interval '10 minutes' and now() - interval '2 s'
                   for update skip locked);
    update payments set ask_at = now(), early_at = now()
    where ctid in (select ctid from payments p
                   where state = 'open' and ask_at > now() and not exists (
                       select from received_payments m where m.trade_no = p.trade_no and m.outcome is not null)
                   for update skip locked)";

/// Value that changes with every step of Overdue.
const PROGRESS: &str = "
    select (select count(*) from order_log) + (select count(*) from received_payments where outcome is not null)
         + (select count(*) from received_payments where received_at < now() - interval '10 minutes')
         + (select count(*) from payments) + (select count(*) from payments where state <> 'open')
         + (select coalesce(sum(hashtext(concat(refund_no, state, obstacle, order_id))::bigint), 0)::bigint from refunds)";

const LATE_REVIEWS: &str = "group_reviews where due_at < now() - interval '4 seconds'";

/// Abilities of the shop file.
#[derive(Debug, Clone, Copy)]
pub(super) struct ShopKind {
    pub(super) names_payments: bool,
    records_payments: bool,
}

/// Open entry, as an operator sees it.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    refund_no: String,
    pub(super) order_id: i64,
    pub(super) trade_no: String,
    pub(super) reason: String,
}

pub(super) struct Run {
    stage: Stage,
    process: Process,
    kind: ShopKind,
}

impl ShopKind {
    pub(super) fn new(names_payments: bool, records_payments: bool) -> Self {
        Self {
            names_payments,
            records_payments,
        }
    }
}

impl Run {
    pub(super) async fn start(kind: ShopKind, groups: &[Group]) -> Self {
        let stage = Stage::open(World::new().await).await;
        stage
            .use_joint_payments(kind.names_payments, kind.records_payments)
            .await;
        let process = stage.run().await;
        stage.wait_for_row("order_book where seen_until is not null").await;

        let count: usize = groups.iter().map(|group| group.orders.len()).sum();
        let insert = format!(r#"insert into "Order" (id, minutes) select generate_series(1, {count}), 600"#);
        stage.execute(&insert).await;
        stage.wait_for_row(&format!("orders where id = '{count}'")).await;

        Self { stage, process, kind }
    }

    pub(super) async fn play_round(&self, random: &mut Random, groups: &mut [Group]) {
        let mut groups = Vec::from_iter(groups.iter_mut().filter(|group| group.fault.is_none()));
        let shown = self.open_entries(&groups).await;
        for payment in groups.iter_mut().flat_map(|group| &mut group.payments) {
            payment.was_resolved = payment.decision == Some(Kept::Resolved);
        }

        let mut statements = String::new();
        let mut decisions = Vec::new();
        let mut changed = Vec::new();
        for (at, (group, open)) in groups.iter_mut().zip(&shown).enumerate() {
            let steps_before = group.history.len();
            statements += &steps::take(random, group, self.stage.ledger(), self.kind, open);
            if group.history.len() > steps_before {
                changed.extend(group.ids());
            }

            if !open.is_empty() && random.percent_chance(70) {
                let action = random.pick(&["payment-accept", "payment-return", "payment-return", "refund-resolve"]);
                decisions.push((at, random.pick(open), action));
            }
        }

        let before = Holdings::of(self.stage.ledger());
        self.stage.execute(&statements).await;
        self.read_orders(&mut groups).await;
        let orders_before = Vec::from_iter(groups.iter().map(|group| group.orders.clone()));

        let submitted = stream::iter(&decisions).map(|(_, entry, action)| self.decide(entry, action));
        let results: Vec<Option<i64>> = submitted.buffered(4).collect().await;
        for ((at, entry, action), decided_minor) in decisions.iter().zip(results) {
            note_decision(groups[*at], entry, action, decided_minor, &before);
        }

        self.announce(&changed).await;
        self.judge_when_idle(&mut groups, &orders_before, &before).await;
    }

    /// Submits a decision. If it has succeeded, returns the amount that its entry showed by then.
    async fn decide(&self, entry: &Entry, action: &str) -> Option<i64> {
        let Entry { refund_no, reason, .. } = entry;
        let url = format!("{}/console/act/{action}", self.process.http_base().await);
        let form = format!("refund_no={refund_no}&cause={reason}&note=agreed");

        let client = tests::http::builder().redirect(reqwest::redirect::Policy::none());
        let response = client.build().unwrap().post(url).body(form).send().await.unwrap();
        let location = response.headers()["location"].to_str().unwrap();
        let (_, id) = location.rsplit_once("done=").unwrap();

        let amount = "select amount_minor from refunds, operator_actions a
                      where refund_no = $1 and a.id = $2::bigint and a.state = 'done'";
        let amount = sqlx::query_scalar(amount).bind(refund_no).bind(id);
        amount.fetch_optional(&self.stage.world.pool).await.unwrap()
    }

    /// Makes Overdue read changed orders and review their entries, instead of waiting for its polls.
    async fn announce(&self, ids: &[i64]) {
        let statements = format!(
            "insert into outbox (order_id, due_at) select unnest(array{ids:?}::text[]), now();
             insert into group_reviews (order_id)
             select order_id from refunds where state = 'needs_person' and order_id = any(array{ids:?}::text[])"
        );
        self.stage.world.execute(&statements).await;
    }

    async fn judge_when_idle(&self, groups: &mut [&mut Group], orders_before: &[Vec<Order>], before: &Holdings) {
        let mut progress = (0, Instant::now());

        loop {
            self.stage.world.execute(HURRY).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
            let current = self.stage.world.query_i64(PROGRESS).await;
            if current != progress.0 || self.stage.count(LATE_REVIEWS).await > 0 {
                progress = (current, Instant::now());
            }
            if progress.1.elapsed() < IDLE_AFTER {
                continue;
            }

            let faults = self.find_faults(groups, orders_before, before).await;
            if faults.iter().all(Option::is_none) || progress.1.elapsed() > FAULT_AFTER {
                for (group, fault) in groups.iter_mut().zip(faults) {
                    group.fault = group.fault.or(fault);
                }
                return;
            }

            let doubtful = groups.iter().zip(&faults).filter(|(_, fault)| fault.is_some());
            let ids = Vec::from_iter(doubtful.flat_map(|(group, _)| group.ids()));
            self.announce(&ids).await;
        }
    }

    async fn find_faults(
        &self,
        groups: &mut [&mut Group],
        orders_before: &[Vec<Order>],
        before: &Holdings,
    ) -> Vec<Option<Fault>> {
        self.read_orders(groups).await;
        let open = self.open_entries(groups).await;
        let after = Holdings::of(self.stage.ledger());

        let rounds = (0..groups.len()).map(|at| Round {
            group: groups[at],
            orders_before: &orders_before[at],
            before,
            after: &after,
            open: &open[at],
            names_payments: self.kind.names_payments,
        });
        rounds.map(|round| round.fault()).collect()
    }

    async fn read_orders(&self, groups: &mut [&mut Group]) {
        let query = r#"select "orderStatus", paid_with, recorded_with from "Shop"."Order" order by id"#;
        let rows: Vec<(String, Option<String>, Option<String>)> =
            sqlx::query_as(query).fetch_all(&self.stage.world.pool).await.unwrap();

        for order in groups.iter_mut().flat_map(|group| &mut group.orders) {
            (order.status, order.paid_with, order.recorded_with) = rows[order.id as usize - 1].clone();
        }
    }

    /// Returns the open entries of each group.
    async fn open_entries(&self, groups: &[&mut Group]) -> Vec<Vec<Entry>> {
        let query = "select refund_no, order_id::bigint, trade_no,
                            overdue_entry_reason(kind, cause, obstacle) as reason
                     from refunds where state = 'needs_person' order by order_id, trade_no, refund_no";
        let rows = sqlx::query_as(query).fetch_all(&self.stage.world.pool).await.unwrap();

        let mut by_order: HashMap<i64, Vec<Entry>> = HashMap::new();
        for (refund_no, order_id, trade_no, reason) in rows {
            by_order.entry(order_id).or_default().push(Entry {
                refund_no,
                order_id,
                trade_no,
                reason,
            });
        }

        let mut of_group = |group: &Group| Vec::from_iter(group.ids().iter().filter_map(|id| by_order.remove(id)));
        groups.iter().map(|group| of_group(group).concat()).collect()
    }

    /// Describes the orders of a group, and Overdue's rows about them.
    pub(super) async fn records_of(&self, group: &Group) -> String {
        let query = "select concat_ws(' ', order_id, trade_no, kind, cause, obstacle, state, resolution) from refunds
                     where order_id::bigint = any($1)
                     union all
                     select concat_ws(' ', trade_no, outcome, reason) from received_payments
                     where order_id::bigint = any($1)";
        let rows = sqlx::query_scalar::<_, String>(query).bind(group.ids());
        format!(
            "{:?}\n    {:?}",
            group.orders,
            rows.fetch_all(&self.stage.world.pool).await.unwrap()
        )
    }

    pub(super) async fn summary(&self) -> String {
        format!(
            "{} payments, {} refunds by Overdue, {} entries, {} decisions, of which {} succeeded",
            self.stage.ledger().trades().len(),
            self.stage.ledger().refunds().len(),
            self.stage.count("refunds where kind <> 'refund'").await,
            self.stage.count("operator_actions").await,
            self.stage.count("operator_actions where state = 'done'").await
        )
    }

    /// Asserts that the operator has decided, and that the audit agrees with the oracle.
    pub(super) async fn finish(self) {
        assert!(self.stage.count("operator_actions where state = 'done'").await > 0);
        self.process.stop().await;

        let audit = self.stage.world.audit_report().await;
        let check = audit
            .checks
            .iter()
            .find(|check| check.name == "groups_balance")
            .unwrap();
        assert_eq!(check.violations, 0, "{check:?}");
        self.stage.finish().await;
    }
}

/// Records what a decision has explained.
fn note_decision(group: &mut Group, entry: &Entry, action: &str, decided_minor: Option<i64>, holdings: &Holdings) {
    let Entry { trade_no, reason, .. } = entry;
    let is_done = decided_minor.is_some();
    group.history.push(format!("{action} {trade_no} ({reason}): {is_done}"));
    let payment = group.payments.iter_mut().find(|payment| payment.trade_no == *trade_no);
    let Some(payment) = payment.filter(|_| is_done) else {
        return;
    };

    let excuses_orders = match action {
        "payment-accept" => {
            payment.decision = Some(Kept::Accepted);
            payment.is_kept_in_addition = reason == "kept_payment_changed";
            if Some(holdings.rest(trade_no)) < decided_minor {
                group.fault = Some(Fault::AcceptedAfterRefund);
            }
            false
        }
        "payment-return" => WARNINGS.contains(&reason.as_str()),
        _ => {
            payment.decision = Some(Kept::Resolved);
            reason == "paid_after_refund"
        }
    };

    for order in &mut group.orders {
        order.is_excused |= excuses_orders && payment.orders.contains(&order.id);
    }
}
