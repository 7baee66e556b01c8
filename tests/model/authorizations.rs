//! Model of a trade at a gateway like Stripe: its payment may be authorized or under way, a close also cancels an
//! authorization, and a wrong key finds nothing. Two workers run `TradeReport::action`, `next_step` and `decide`. They
//! may start and crash any number of times, which also covers lost responses and repeated messages.

use std::time::Duration;

use gateway_clients::{LastRequest, Phase, PhaseAction, TradeReport};
use order::{
    CloseRules, Deadline, Decision, GatewayAnswer, GatewayReport, OrderFacts, OrderStatus, PaymentFacts, PaymentState,
    Prepay, Step, Trade, TradeState, Verdict, decide, next_step,
};
use stateright::{Checker, Model, Property};

use crate::world::{now, price};

const CLOSES_SAFELY: &str = "an order closes only if its payment is cancelled";
const KEEPS_AUTHORIZATION: &str = "an authorization is released only if its order has ended unpaid";
const REPORTS_RACE: &str = "an operator is notified if a close has cancelled an authorization";

/// A deliberate bug that the checker must find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mistake {
    MissingMeansUnpaid,
    ReleasesForPaidOrders,
    CloseLeavesNoMark,
}

/// The model, optionally with a bug.
struct Authorizations(Option<Mistake>);

/// State of the payment at the gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Intent {
    Open,
    UnderWay,
    Authorized,
    Succeeded,
    Cancelled,
    /// A close has cancelled the authorization.
    Raced,
    Released,
    Expired,
}

/// A worker's next step. `loaded` is the order's status when the worker read it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Worker {
    Idle,
    Query { loaded: OrderStatus, last: LastRequest },
    Send { loaded: OrderStatus, request: LastRequest },
    Report(Verdict),
    Write(Verdict),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct State {
    order: OrderStatus,
    row: PaymentState,
    intent: Intent,
    is_operator_notified: bool,
    workers: [Worker; 2],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Gateway(Intent),
    Shop(OrderStatus),
    Advance(usize),
    QueryWithWrongKey(usize),
    Crash(usize),
}

impl Authorizations {
    fn payment(&self, state: PaymentState) -> PaymentFacts {
        PaymentFacts {
            gateway: "stripe".to_owned(),
            trade_no: "pi_1".to_owned(),
            amount: price(),
            prepay: if self.0 == Some(Mistake::MissingMeansUnpaid) {
                Prepay::Attempted
            } else {
                Prepay::Created
            },
            created_at: now() - Duration::from_hours(2),
            not_found_at: Some(now() - Duration::from_hours(1)),
            payable_until: None,
            state,
        }
    }

    fn report(&self, intent: Intent) -> TradeReport {
        let by_close = intent == Intent::Raced && self.0 != Some(Mistake::CloseLeavesNoMark);
        let (state, phase) = match intent {
            Intent::Open => (TradeState::NotPaid, None),
            Intent::UnderWay => (TradeState::UserPaying, Some(Phase::UnderWay)),
            Intent::Authorized => (TradeState::Authorized, Some(Phase::Authorized)),
            Intent::Succeeded => (TradeState::Paid, None),
            Intent::Cancelled => (TradeState::Closed, None),
            Intent::Raced | Intent::Released | Intent::Expired => {
                (TradeState::Closed, Some(Phase::AuthorizationCancelled { by_close }))
            }
        };

        let trade = Trade {
            transaction_id: Some("pi_1".to_owned()),
            amount: Some(price()),
            ..Trade::in_state(state)
        };
        TradeReport { phase, ..trade.into() }
    }

    /// Takes one step of a worker. `report` is the response if that step is a query.
    fn advance(&self, state: &mut State, number: usize, report: &TradeReport) {
        state.workers[number] = match state.workers[number].clone() {
            Worker::Idle if state.row != PaymentState::Open => Worker::Idle,
            Worker::Idle => Worker::Query {
                loaded: state.order,
                last: LastRequest::None,
            },
            Worker::Query { loaded, last } => self.after_query(report, loaded, last),
            Worker::Send { loaded, request } => {
                let before = state.intent;
                state.intent = match (before, request) {
                    (Intent::Open, _) => Intent::Cancelled,
                    (Intent::Authorized, LastRequest::Close) => Intent::Raced,
                    (Intent::Authorized, _) => Intent::Released,
                    (unchanged, _) => unchanged,
                };

                // The response to a successful close replaces the next query.
                if request == LastRequest::Close && state.intent != before {
                    self.after_query(&self.report(state.intent), loaded, request)
                } else {
                    Worker::Query { loaded, last: request }
                }
            }
            Worker::Report(verdict) => {
                state.is_operator_notified = true;
                Worker::Write(verdict)
            }
            Worker::Write(verdict) => {
                self.write(state, &verdict);
                Worker::Idle
            }
        };
    }

    fn after_query(&self, report: &TradeReport, loaded: OrderStatus, last: LastRequest) -> Worker {
        let is_abandoned = match loaded {
            OrderStatus::Pending => false,
            OrderStatus::Paid => self.0 == Some(Mistake::ReleasesForPaidOrders),
            OrderStatus::Closed | OrderStatus::Cancelled => true,
        };
        let response = GatewayAnswer::Trade {
            trade: &report.trade,
            after_close: last != LastRequest::None,
        };
        let step = next_step(
            &self.payment(PaymentState::Open),
            &CloseRules::default(),
            &response,
            now(),
        );

        match (report.action(last, is_abandoned), step) {
            (Some(PhaseAction::Release), _) => Worker::Send {
                loaded,
                request: LastRequest::Release,
            },
            (Some(PhaseAction::ReportCancelledAuthorization), Step::Conclude(verdict)) => Worker::Report(verdict),
            (_, Step::Conclude(verdict)) => Worker::Write(verdict),
            (_, Step::Close) => Worker::Send {
                loaded,
                request: LastRequest::Close,
            },
            (_, Step::Query) => Worker::Query { loaded, last },
        }
    }

    fn write(&self, state: &mut State, verdict: &Verdict) {
        let payment = self.payment(state.row);
        let order = OrderFacts {
            status: state.order,
            deadline: Deadline::at(now()),
            payments: vec![payment.clone()],
        };

        let report = GatewayReport {
            payment: &payment,
            verdict,
        };
        match decide(Some(&order), &[report], now()) {
            Decision::Close(_) => state.order = OrderStatus::Closed,
            Decision::Pay(..) if state.order == OrderStatus::Pending => state.order = OrderStatus::Paid,
            _ => {}
        }

        match verdict {
            Verdict::Unpaid => state.row = PaymentState::Closed,
            Verdict::Paid(_) => state.row = PaymentState::Paid,
            _ => {}
        }
    }
}

impl Model for Authorizations {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            order: OrderStatus::Pending,
            row: PaymentState::Open,
            intent: Intent::Open,
            is_operator_notified: false,
            workers: [Worker::Idle, Worker::Idle],
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let changes: &[Intent] = match state.intent {
            Intent::Open => &[Intent::UnderWay, Intent::Authorized, Intent::Succeeded],
            Intent::UnderWay => &[Intent::Open, Intent::Succeeded],
            Intent::Authorized => &[Intent::Expired, Intent::Succeeded],
            _ => &[],
        };
        actions.extend(changes.iter().copied().map(Action::Gateway));

        if state.order == OrderStatus::Pending {
            actions.extend([OrderStatus::Cancelled, OrderStatus::Paid].map(Action::Shop));
        }

        for number in 0..state.workers.len() {
            actions.extend([
                Action::Advance(number),
                Action::QueryWithWrongKey(number),
                Action::Crash(number),
            ]);
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Gateway(intent) => state.intent = intent,
            Action::Shop(status) => state.order = status,
            Action::Advance(number) => self.advance(&mut state, number, &self.report(last.intent)),
            Action::QueryWithWrongKey(number) => {
                self.advance(&mut state, number, &Trade::in_state(TradeState::NotFound).into());
            }
            Action::Crash(number) => state.workers[number] = Worker::Idle,
        }

        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(CLOSES_SAFELY, |_, state: &State| {
                state.order != OrderStatus::Closed
                    || matches!(state.intent, Intent::Cancelled | Intent::Raced | Intent::Expired)
            }),
            Property::always(KEEPS_AUTHORIZATION, |_, state: &State| {
                state.intent != Intent::Released || state.order == OrderStatus::Cancelled
            }),
            Property::always(REPORTS_RACE, |_, state: &State| {
                state.intent != Intent::Raced || state.row == PaymentState::Open || state.is_operator_notified
            }),
            Property::sometimes("an authorization is released", |_, state: &State| {
                state.intent == Intent::Released
            }),
            Property::sometimes("an order closes after a race", |_, state: &State| {
                state.intent == Intent::Raced && state.order == OrderStatus::Closed
            }),
        ]
    }
}

#[test]
fn authorizations_and_payments_under_way_are_safe_in_every_interleaving() {
    let checked = Authorizations(None).checker().spawn_bfs().join();

    println!("{} distinct states", checked.unique_state_count());
    checked.assert_properties();
}

#[test]
fn each_mistake_breaks_its_property() {
    for (mistake, property) in [
        (Mistake::MissingMeansUnpaid, CLOSES_SAFELY),
        (Mistake::ReleasesForPaidOrders, KEEPS_AUTHORIZATION),
        (Mistake::CloseLeavesNoMark, REPORTS_RACE),
    ] {
        Authorizations(Some(mistake))
            .checker()
            .spawn_bfs()
            .join()
            .assert_any_discovery(property);
    }
}
