//! The steps of a worker: decide, call the gateway, and write. Each mirrors a function of the crate `worker`.

use order::{
    CloseRules, Decision, GatewayAnswer, GatewayReport, OrderFacts, OrderStatus, PaymentFacts, PaymentState, Prepay,
    Step, TradeState, Verdict, decide, next_step,
};

use crate::mistake::Mistake;
use crate::worker::{Call, Stage, TradeAnswer, TradeQuery, Write};
use crate::world::{Attempt, Budget, Refund, Row, World, now};

/// The model of the close protocol, set up for one scenario.
pub(crate) struct Protocol {
    pub(crate) mistake: Mistake,
    pub(crate) first_attempt: Attempt,
    pub(crate) budget: Budget,
    pub(crate) second_worker_lacks_settings: bool,
}

/// Fate of the response to a call. The gateway executes the call in both cases.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Response {
    Delivered,
    Lost,
}

const RETRY: Stage = Stage::Done {
    retry: true,
    needs_recheck: false,
};

const DONE: Stage = Stage::Done {
    retry: false,
    needs_recheck: false,
};

impl Protocol {
    /// Loads the order and chooses the worker's next step, like `PlanRules::plan_order`.
    pub(crate) fn decide(&self, world: &mut World, worker: usize, answers: Vec<TradeAnswer>) {
        let mut facts = world.facts();
        if self.mistake == Mistake::DefaultGatewayIgnored
            && worker == 1
            && world.attempts.iter().all(|a| a.row.is_none())
        {
            facts.payments.clear();
        }

        let answers: Vec<TradeAnswer> = answers
            .into_iter()
            .filter(|answer| self.applies_to(answer, &facts))
            .collect();
        let reports: Vec<GatewayReport<'_>> = answers.iter().map(TradeAnswer::report).collect();
        let decision = decide(Some(&facts), &reports, now());

        let next = match decision {
            Decision::Ask(_) if self.mistake == Mistake::LocalFirst && facts.status == OrderStatus::Pending => {
                Stage::Write {
                    decision: Write::Close,
                    answers,
                }
            }
            // Without settings the worker cannot query the gateway, so it defers the order.
            Decision::Ask(_) if self.second_worker_lacks_settings && worker == 1 => RETRY,
            Decision::Ask(payments) => {
                let query = |facts: &PaymentFacts| TradeQuery {
                    attempt: attempt_index(facts),
                    prepay: facts.prepay,
                    facts: facts.clone(),
                    is_recheck_due: world.is_recheck_due,
                };
                let queries = payments.into_iter().map(query).collect();
                Stage::Ask {
                    answers,
                    queries,
                    call: Call::Query { after_close: false },
                }
            }
            Decision::Close(_) => Stage::Write {
                decision: Write::Close,
                answers,
            },
            Decision::Pay(payment, _) => {
                let attempt = attempt_index(payment);
                Stage::Write {
                    decision: Write::Pay(attempt),
                    answers,
                }
            }
            Decision::Retry(_) | Decision::Hold(_) => {
                answers.iter().for_each(|answer| note(world, answer));
                RETRY
            }
            Decision::Nothing(_) => self.after_end(world, &answers),
            Decision::Wait(_) | Decision::Park { .. } | Decision::Unknown => DONE,
        };

        world.workers[worker].stage = next;
    }

    /// Returns false if the payment has changed since it was queried, like `TradeAnswer::applies_to`.
    fn applies_to(&self, answer: &TradeAnswer, order: &OrderFacts) -> bool {
        if matches!(answer.verdict, Verdict::Paid(_)) {
            return true;
        }

        order.payments.iter().any(|payment| {
            let is_open = order.status == OrderStatus::Pending
                || payment.state != PaymentState::Paid
                || self.mistake == Mistake::OwnRefundClaimed;
            payment.is_of_trade(&answer.query.facts) && payment.prepay == answer.query.prepay && is_open
        })
    }

    /// Records the trades of an order that has just closed, like `TradeRules::after_close`.
    fn after_close(&self, world: &mut World, answers: &[TradeAnswer]) -> Stage {
        let mut needs_recheck = false;
        for answer in answers {
            let attempt = answer.query.attempt;
            if matches!(answer.verdict, Verdict::Absent { .. }) {
                needs_recheck = true;
                world.note(attempt, |row| row.missed = true);
            } else {
                world.note(attempt, |row| row.state = PaymentState::Closed);
            }
        }

        if needs_recheck {
            // The wait for the recheck restarts, so queries in flight do not count as that recheck.
            world.is_recheck_due = false;
            for worker in &mut world.workers {
                match &mut worker.stage {
                    Stage::Ask { queries, answers, .. } => {
                        queries.iter_mut().for_each(|query| query.is_recheck_due = false);
                        answers
                            .iter_mut()
                            .for_each(|answer| answer.query.is_recheck_due = false);
                    }
                    Stage::Load(answers) | Stage::Write { answers, .. } => {
                        answers
                            .iter_mut()
                            .for_each(|answer| answer.query.is_recheck_due = false);
                    }
                    _ => {}
                }
            }
        }

        Stage::Done {
            retry: false,
            needs_recheck,
        }
    }

    /// Records the trades of an order that had already ended, like `TradeRules::after_end`.
    fn after_end(&self, world: &mut World, answers: &[TradeAnswer]) -> Stage {
        let mut needs_recheck = false;
        for answer in answers {
            let TradeQuery {
                attempt,
                is_recheck_due,
                ..
            } = answer.query;
            let Verdict::Absent { payable_until } = answer.verdict else {
                if matches!(answer.verdict, Verdict::Person { .. }) {
                    // `PlanRules::plan_order` flags the payment for an operator.
                    world.refund_flagged_for_review |= world.attempts[attempt].refund != Refund::None;
                }
                world.note(attempt, |row| row.state = PaymentState::Closed);
                continue;
            };

            let has_expired = payable_until <= now() || self.mistake == Mistake::MissedTwiceIsGone;
            if is_recheck_due && has_expired {
                // Keep the row open if another worker has found the trade.
                world.note(attempt, |row| {
                    if row.prepay != Prepay::Created {
                        row.state = PaymentState::Closed;
                    }
                });
            } else {
                world.note(attempt, |row| row.missed = true);
                needs_recheck |= !is_recheck_due;
            }
        }

        Stage::Done {
            retry: false,
            needs_recheck,
        }
    }

    /// Makes one call to a gateway, and chooses the worker's next step from the response.
    pub(crate) fn call(&self, world: &mut World, worker: usize, response: Response) {
        let lost = response == Response::Lost;
        let (mut answers, mut queries, call) = match world.workers[worker].stage.clone() {
            Stage::Ask { answers, queries, call } => (answers, queries, call),
            Stage::CloseAfterwards => {
                world.close_at_gateway(0);
                world.workers[worker].stage = DONE;
                return;
            }
            _ => return,
        };

        let query = &mut queries[0];
        let rules = CloseRules::default();
        let (step, after_close) = match call {
            Call::Query { after_close } => {
                let trade = world.trade(query.attempt);
                if trade.state != TradeState::NotFound && !lost {
                    query.facts.prepay = Prepay::Created;
                }
                let answer = GatewayAnswer::Trade {
                    trade: &trade,
                    after_close,
                };
                (next_step(&query.facts, &rules, &answer, now()), after_close)
            }
            Call::Close => {
                let outcome = world.close_at_gateway(query.attempt);
                let step = match self.mistake {
                    Mistake::WithoutConfirm => Step::Conclude(Verdict::Unpaid),
                    _ => next_step(
                        &query.facts,
                        &rules,
                        &GatewayAnswer::Close {
                            outcome,
                            queried_at: now(),
                        },
                        now(),
                    ),
                };
                (step, true)
            }
        };

        let step = if lost {
            Step::Conclude(Verdict::Unclear("no answer".to_owned()))
        } else {
            step
        };

        world.workers[worker].stage = match step {
            Step::Query => Stage::Ask {
                answers,
                queries,
                call: Call::Query { after_close },
            },
            Step::Close => Stage::Ask {
                answers,
                queries,
                call: Call::Close,
            },
            Step::Conclude(verdict) => {
                let query = queries.remove(0);
                answers.retain(|known| known.query.attempt != query.attempt);
                answers.push(TradeAnswer { query, verdict });

                if queries.is_empty() {
                    Stage::Load(answers)
                } else {
                    Stage::Ask {
                        answers,
                        queries,
                        call: Call::Query { after_close: false },
                    }
                }
            }
        };
    }

    pub(crate) fn write(&self, world: &mut World, worker: usize) {
        let Stage::Write { decision, mut answers } = world.workers[worker].stage.clone() else {
            return;
        };

        world.workers[worker].stage = match decision {
            Write::Pay(attempt) => {
                world.record_payment(attempt, self.mistake);
                // Continue with the order's other payments, if any were made.
                answers.retain(|answer| answer.query.attempt != attempt);
                let more = answers.iter().any(|answer| matches!(answer.verdict, Verdict::Paid(_)));
                if more { Stage::Load(answers) } else { DONE }
            }
            Write::Close if world.close_order(&answers, self.mistake) => match self.mistake {
                Mistake::LocalFirst => Stage::CloseAfterwards,
                _ => self.after_close(world, &answers),
            },
            // The order or its payments changed concurrently, so load it again.
            Write::Close => Stage::Load(answers),
        };
    }
}

/// Gateways are named after the index of their attempt.
fn attempt_index(payment: &PaymentFacts) -> usize {
    payment.gateway.parse().expect("an index")
}

/// Records a gateway's response in the payment's row, like `TradeAnswer::note`.
fn note(world: &mut World, answer: &TradeAnswer) {
    let attempt = answer.query.attempt;
    match answer.verdict {
        Verdict::NotFoundYet(_) => world.note(attempt, |row| row.missed = true),
        Verdict::Unpaid => world.note(attempt, |row| row.state = PaymentState::Closed),
        _ if answer.exists() => world.note(attempt, |row| {
            *row = Row {
                prepay: Prepay::Created,
                missed: false,
                state: PaymentState::Open,
            };
        }),
        _ => {}
    }
}
