//! The steps of a worker: decide, call the gateway, and write. Each mirrors a function of the crate `worker`.

use order::{
    CloseRules, Decision, GatewayAnswer, GatewayReport, OrderFacts, OrderStatus, PaymentFacts, PaymentState, Prepay,
    Step, TradeState, Verdict, decide, next_step,
};

use crate::mistake::Mistake;
use crate::worker::{Call, Stage, TradeQuery, TradeResponse, Write};
use crate::world::{Attempt, Budget, Gateway, Refund, Row, World, now};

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
    pub(crate) fn decide(&self, world: &mut World, worker: usize, responses: Vec<TradeResponse>) {
        let mut facts = world.facts();
        if self.mistake == Mistake::DefaultGatewayIgnored
            && worker == 1
            && world.attempts.iter().all(|a| a.row.is_none())
        {
            facts.payments.clear();
        }

        let responses: Vec<TradeResponse> = responses
            .into_iter()
            .filter(|response| self.applies_to(response, &facts))
            .collect();
        let reports: Vec<GatewayReport<'_>> = responses.iter().map(TradeResponse::report).collect();
        let decision = decide(Some(&facts), &reports, now());

        let next = match decision {
            Decision::Ask(_) if self.mistake == Mistake::LocalFirst && facts.status == OrderStatus::Pending => {
                Stage::Write {
                    decision: Write::Close,
                    responses,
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
                    responses,
                    queries,
                    call: Call::Query { after_close: false },
                }
            }
            Decision::Close(_) => Stage::Write {
                decision: Write::Close,
                responses,
            },
            Decision::Pay(payment, _) => {
                let attempt = attempt_index(payment);
                Stage::Write {
                    decision: Write::Pay(attempt),
                    responses,
                }
            }
            Decision::Retry(_) | Decision::Hold(_) => {
                responses.iter().for_each(|response| note(world, response));
                RETRY
            }
            Decision::Nothing(_) => self.after_end(world, &responses),
            Decision::Wait(_) | Decision::Park { .. } | Decision::Unknown => DONE,
        };

        world.workers[worker].stage = next;
    }

    /// Returns false if the payment has changed since it was queried, like `TradeResponse::applies_to`.
    fn applies_to(&self, response: &TradeResponse, order: &OrderFacts) -> bool {
        if matches!(response.verdict, Verdict::Paid(_)) {
            return true;
        }

        order.payments.iter().any(|payment| {
            let is_open = order.status == OrderStatus::Pending
                || payment.state != PaymentState::Paid
                || self.mistake == Mistake::OwnRefundClaimed;
            payment.is_of_trade(&response.query.facts) && payment.prepay == response.query.prepay && is_open
        })
    }

    /// Records the trades of an order that has just closed, like `TradeRules::after_close`.
    fn after_close(&self, world: &mut World, responses: &[TradeResponse]) -> Stage {
        let mut needs_recheck = false;
        for response in responses {
            let attempt = response.query.attempt;
            if matches!(response.verdict, Verdict::Absent { .. }) {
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
                    Stage::Ask { queries, responses, .. } => {
                        queries.iter_mut().for_each(|query| query.is_recheck_due = false);
                        responses
                            .iter_mut()
                            .for_each(|response| response.query.is_recheck_due = false);
                    }
                    Stage::Load(responses) | Stage::Write { responses, .. } => {
                        responses
                            .iter_mut()
                            .for_each(|response| response.query.is_recheck_due = false);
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
    fn after_end(&self, world: &mut World, responses: &[TradeResponse]) -> Stage {
        let mut needs_recheck = false;
        for response in responses {
            let TradeQuery {
                attempt,
                is_recheck_due,
                ..
            } = response.query;
            let Verdict::Absent { payable_until } = response.verdict else {
                if matches!(response.verdict, Verdict::Person { .. }) {
                    // `PlanRules::plan_order` flags the payment for an operator.
                    let flagged = &world.attempts[attempt];
                    world.refund_flagged_for_review |=
                        flagged.refund != Refund::None && flagged.gateway != Gateway::RefundedByShop;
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
        let (mut responses, mut queries, call) = match world.workers[worker].stage.clone() {
            Stage::Ask {
                responses,
                queries,
                call,
            } => (responses, queries, call),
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
                let response = GatewayAnswer::Trade {
                    trade: &trade,
                    after_close,
                };
                (next_step(&query.facts, &rules, &response, now()), after_close)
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
            Step::Conclude(Verdict::Unclear("no response".to_owned()))
        } else {
            step
        };

        world.workers[worker].stage = match step {
            Step::Query => Stage::Ask {
                responses,
                queries,
                call: Call::Query { after_close },
            },
            Step::Close => Stage::Ask {
                responses,
                queries,
                call: Call::Close,
            },
            Step::Conclude(verdict) => {
                let query = queries.remove(0);
                responses.retain(|known| known.query.attempt != query.attempt);
                responses.push(TradeResponse { query, verdict });

                if queries.is_empty() {
                    Stage::Load(responses)
                } else {
                    Stage::Ask {
                        responses,
                        queries,
                        call: Call::Query { after_close: false },
                    }
                }
            }
        };
    }

    pub(crate) fn write(&self, world: &mut World, worker: usize) {
        let Stage::Write {
            decision,
            mut responses,
        } = world.workers[worker].stage.clone()
        else {
            return;
        };

        world.workers[worker].stage = match decision {
            Write::Pay(attempt) => {
                world.record_payment(attempt, self.mistake);
                // Continue with the order's other payments, if any were made.
                responses.retain(|response| response.query.attempt != attempt);
                let more = responses
                    .iter()
                    .any(|response| matches!(response.verdict, Verdict::Paid(_)));
                if more { Stage::Load(responses) } else { DONE }
            }
            Write::Close if world.close_order(&responses, self.mistake) => match self.mistake {
                Mistake::LocalFirst => Stage::CloseAfterwards,
                _ => self.after_close(world, &responses),
            },
            // The order or its payments changed concurrently, so load it again.
            Write::Close => Stage::Load(responses),
        };
    }
}

/// Gateways are named after the index of their attempt.
fn attempt_index(payment: &PaymentFacts) -> usize {
    payment.gateway.parse().expect("an index")
}

/// Records a gateway's response in the payment's row, like `TradeResponse::note`.
fn note(world: &mut World, response: &TradeResponse) {
    let attempt = response.query.attempt;
    match response.verdict {
        Verdict::NotFoundYet(_) => world.note(attempt, |row| row.missed = true),
        Verdict::Unpaid => world.note(attempt, |row| row.state = PaymentState::Closed),
        _ if response.exists() => world.note(attempt, |row| {
            *row = Row {
                prepay: Prepay::Created,
                missed: false,
                state: PaymentState::Open,
            };
        }),
        _ => {}
    }
}
