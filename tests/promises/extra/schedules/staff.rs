//! Plays the schedules with a [`ManualRefund`] step by step, and checks the outcome of their payments.

use std::collections::{BTreeMap, HashMap};

use database::Purpose;
use gateway_sim::State;
use order::OrderId;
use shop::PaymentDecision;
use store::money::Refunds;
use tests::World;

use super::actors::open_and_pay;
use super::manual_refunds::{Decision, ManualRefund, Occasion};
use super::schedule::{Attempt, Schedule};
use super::simulators::Simulators;
use crate::schedules::{PaymentRecord, load_payment_records};

/// Reason of a refund that is held because the order's own payment was refunded.
const HELD: &str = "kept_payment_changed";

/// Staff and operator of the shop, with their progress per order.
pub(super) struct Staff<'a> {
    world: &'a World,
    simulators: &'a Simulators,
    refunds: Refunds,
    cases: Vec<Case<'a>>,
}

struct Case<'a> {
    schedule: &'a Schedule,
    refund: ManualRefund,
    step: Step,
}

/// Next step of a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    /// Staff refund the first payment, once Overdue has applied it or listed it for an operator.
    Refund,
    /// The operator runs `refunds retry --all`, once the second payment is listed.
    RetryAll,
    Decide,
    Check,
}

type Payments = HashMap<String, PaymentRecord>;

impl<'a> Staff<'a> {
    pub(super) fn new(world: &'a World, simulators: &'a Simulators, schedules: &'a [Schedule]) -> Self {
        let cases = schedules.iter().filter_map(|schedule| {
            let refund = schedule.manual_refund?;
            let step = match refund.occasion {
                Occasion::BeforeSecondIsFound => Step::RetryAll,
                Occasion::BeforeSecondIsMade | Occasion::WhileWaiting => Step::Refund,
            };
            Some(Case { schedule, refund, step })
        });

        Self {
            world,
            simulators,
            refunds: Refunds::new(world.client(1, Purpose::Shop)),
            cases: cases.collect(),
        }
    }

    /// Takes the steps that are possible now, and describes each case that lacks its expected outcome.
    pub(super) async fn act(&mut self) -> Vec<String> {
        let payments = self.load_payments().await;
        let mut unfinished = Vec::new();
        let mut to_review = Vec::new();
        let mut should_retry_all = false;

        for case in &mut self.cases {
            case.assert_no_automatic_refund(self.simulators);

            let payment = payments.get(&case.current_attempt().trade_no);
            if payment.is_some_and(|payment| case.is_finished(self.simulators, payment)) {
                continue;
            }

            unfinished.push(format!("{}: {payment:?}", case.describe()));
            let Some(payment) = payment else { continue };

            match case.step {
                Step::Refund => case.refund_first(self.world, self.simulators, payment).await,
                Step::RetryAll if case.is_listed(payment) => {
                    should_retry_all = true;
                    case.step = Step::Decide;
                }
                // The test expires claims, so a second worker may record the same hold after the decision.
                Step::Decide | Step::Check if case.is_listed(payment) => {
                    case.decide(self.world, &self.refunds, payment).await
                }
                Step::RetryAll | Step::Decide => {}
                Step::Check => to_review.extend(payment.open_entry.as_deref()),
            }
        }

        review_next(self.world, &to_review).await;
        if should_retry_all {
            self.refunds.retry_all().await.unwrap();
        }
        unfinished
    }

    /// Asserts that every case was played to its end, and prints the outcomes.
    pub(super) async fn assert_finished(&self) {
        let payments = self.load_payments().await;
        let mut counts: BTreeMap<_, usize> = BTreeMap::new();

        for case in &self.cases {
            let payment = &payments[&case.current_attempt().trade_no];
            case.assert_no_automatic_refund(self.simulators);
            assert_eq!(case.step, Step::Check, "{}: {payment:?}", case.describe());
            *counts
                .entry((case.refund.occasion, &payment.outcome, &payment.reason))
                .or_default() += 1;
        }

        println!("{} manual refunds: {counts:?}", self.cases.len());
        assert!(!counts.is_empty());
    }

    async fn load_payments(&self) -> Payments {
        let ids: Vec<&str> = self.cases.iter().map(|case| case.schedule.id.as_str()).collect();
        load_payment_records(self.world, &ids).await
    }
}

impl Case<'_> {
    /// Asserts that Overdue has requested no refund for the order, except at the operator's request.
    fn assert_no_automatic_refund(&self, simulators: &Simulators) {
        let is_ordered = self.step == Step::Check && matches!(self.refund.decision, Decision::Retry | Decision::Return);

        for (index, attempt) in self.schedule.attempts.iter().enumerate() {
            let Some(trade) = simulators.trade(attempt) else {
                continue;
            };
            let [_, _, refund_requests, _] = trade.calls;
            assert!(
                refund_requests == 0 || (index == 1 && is_ordered),
                "Overdue has requested a refund of {} (OVERDUE_TEST_SEED={}). {}: {trade:?}",
                attempt.trade_no,
                tests::seed(),
                self.describe()
            );
        }
    }

    /// Returns the attempt on whose payment the next step depends.
    fn current_attempt(&self) -> &Attempt {
        match self.step {
            Step::Refund => &self.schedule.attempts[0],
            _ => self.schedule.attempts.last().unwrap(),
        }
    }

    fn is_finished(&self, simulators: &Simulators, payment: &PaymentRecord) -> bool {
        if self.step != Step::Check {
            return false;
        }
        let attempt = self.current_attempt();

        if self.refund.occasion == Occasion::WhileWaiting {
            // WeChat Pay does not report how much was refunded.
            return if self.refund.is_whole && attempt.gateway != "wechat" {
                payment.outcome == "left_to_shop" && payment.reason == "returned_by_shop"
            } else {
                payment.outcome == "operator" && payment.reason == "refunded_at_gateway"
            };
        }

        match self.refund.decision {
            Decision::None => self.is_listed(payment),
            Decision::Accept | Decision::Resolve => matches!(payment.outcome.as_str(), "left_to_shop" | "applied"),
            Decision::Retry | Decision::Return => {
                payment.outcome == "refunded" && simulators.trade(attempt).unwrap().state == State::Refunded
            }
        }
    }

    fn describe(&self) -> String {
        let attempts = self.schedule.attempts.iter();
        let plans: Vec<_> = attempts.map(|attempt| (attempt.gateway, &attempt.plan)).collect();
        format!(
            "{} is at {:?} of {:?}, plans {plans:?}",
            self.schedule.id, self.step, self.refund
        )
    }

    async fn refund_first(&mut self, world: &World, simulators: &Simulators, payment: &PaymentRecord) {
        let first = &self.schedule.attempts[0];
        let ledger = simulators.of(first.gateway).ledger();

        match self.refund.occasion {
            Occasion::BeforeSecondIsMade if payment.outcome == "applied" => {
                self.refund.make(ledger, &first.trade_no);
                open_and_pay(simulators, &self.schedule.attempts[1]);
                self.step = Step::RetryAll;
            }
            Occasion::WhileWaiting if payment.reason == "wrong_amount" => {
                self.refund.make(ledger, &first.trade_no);
                let id = OrderId::new(&self.schedule.id).unwrap();
                shop::cancel(&mut *world.connection().await, &id).await.unwrap();
                self.step = Step::Check;
            }
            _ => {}
        }
    }

    /// Returns true if the second payment waits for an operator. If Overdue has never seen the first one intact, the
    /// second does not count as surplus, so there is no refund to hold.
    fn is_listed(&self, payment: &PaymentRecord) -> bool {
        let is_unconfirmed = self.refund.occasion == Occasion::BeforeSecondIsFound && payment.reason == "other_payment";
        payment.outcome == "operator" && (payment.reason == HELD || is_unconfirmed)
    }

    async fn decide(&mut self, world: &World, refunds: &Refunds, payment: &PaymentRecord) {
        let mut connection = world.connection().await;
        let id = OrderId::new(&self.schedule.id).unwrap();
        let number = payment.open_entry.as_deref().expect("an entry for the operator");
        let decision = PaymentDecision {
            payment: Some(number.to_owned()),
            reason: "agreed with the customer".to_owned(),
            operator: None,
        };

        let is_decided = match self.refund.decision {
            Decision::None => true,
            Decision::Accept => shop::accept_or_keep(&mut connection, &id, &decision, None)
                .await
                .is_ok(),
            Decision::Resolve => refunds.entries().resolve(number, &decision.reason).await.unwrap(),
            Decision::Retry if payment.has_refund => refunds.retry(number).await.unwrap().is_some(),
            Decision::Retry | Decision::Return => shop::return_payment(&mut connection, &id, &decision).await.is_ok(),
        };

        // A decision fails if its entry is replaced concurrently. The next round repeats it.
        if is_decided {
            self.step = Step::Check;
        }
    }
}

/// Ages these entries, so that workers review them at once, and before the hundreds that have not changed.
async fn review_next(world: &World, numbers: &[&str]) {
    let age = "update refunds set created_at = now() - interval '1 minute', next_attempt_at = now() - interval '1 hour'
               where refund_no in (select refund_no from refunds
                                   where refund_no = any($1) and state = 'needs_person' for update skip locked)";
    sqlx::query(age).bind(numbers).execute(&world.pool).await.unwrap();
}
