//! The events that can happen in each state, and their effects.

use order::{OrderStatus, PaymentState, Prepay};
use stateright::{Model, Property};

use crate::mistake::Mistake;
use crate::properties;
use crate::protocol::{Protocol, Response};
use crate::worker::{Stage, Worker};
use crate::world::{Attempt, Gateway, PaidBy, Refund, Row, World};

/// An atomic event. The number is the index of the worker or payment attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Action {
    /// The customer pays, if the trade waits for it.
    CustomerPays(usize),
    /// The prepay that was in flight appears at the gateway.
    TradeAppears,
    /// No trade can appear any more.
    Expire,
    /// The payment's notification arrives. It may arrive again.
    Notify(usize),
    /// The gateway stops sending the notification.
    LoseNotification(usize),
    /// The shop cancels the order.
    Cancel,
    /// The order is paid in cash.
    PayOtherwise,
    /// The shop starts another attempt alongside the first.
    Begin,
    /// The shop starts another attempt in the row of the first.
    Replace,
    /// A worker takes a message.
    Take(usize),
    /// The sweep hands the order to a worker.
    Sweep(usize),
    /// A message is duplicated.
    Duplicate,
    /// A message is lost.
    LoseMessage,
    /// The recheck of a missing trade becomes due.
    Recheck,
    /// A worker loads the order and decides.
    Decide(usize),
    /// A worker calls a gateway.
    Call(usize),
    /// A worker calls a gateway, and the response is lost.
    CallAndLose(usize),
    /// A worker writes what it has decided.
    Write(usize),
    /// A worker acks.
    Ack(usize),
    /// A worker dies.
    Crash(usize),
    /// The shop refunds a payment at its gateway.
    ShopRefunds(usize),
    /// The refunder follows up a refund, or checks that its payment is still surplus.
    CheckRefund(usize),
    /// The refund is requested. It arrives, unless the shop has refunded that payment.
    Refund(usize),
    /// The request of a refund is lost, or the refunder dies before sending it.
    LoseRefundRequest(usize),
    /// The response to that request is lost, or the refunder dies before recording it.
    LoseRefundResponse(usize),
    /// An operator retries one held refund.
    RetryRefund(usize),
}

impl Model for Protocol {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![World {
            status: OrderStatus::Pending,
            paid_by: PaidBy::Nothing,
            released: 0,
            attempts: [self.first_attempt.clone(), Attempt::none()],
            messages: 1,
            needs_recheck: false,
            is_recheck_due: false,
            expired: false,
            refund_flagged_for_review: false,
            workers: [Worker::IDLE, Worker::IDLE],
            budget: self.budget.clone(),
        }]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        self.gateway_actions(world, actions);
        self.refund_actions(world, actions);
        self.shop_actions(world, actions);
        self.broker_actions(world, actions);
        self.worker_actions(world, actions);
    }

    fn next_state(&self, last: &World, action: Action) -> Option<World> {
        let mut world = last.clone();

        match action {
            Action::CustomerPays(attempt) => {
                world.attempts[attempt].gateway = Gateway::Paid;
                world.attempts[attempt].notification = true;
            }
            Action::TradeAppears => {
                world.budget.appearances -= 1;
                world.attempts[0].gateway = Gateway::NotPaid;
            }
            Action::Expire => world.expired = true,
            // The notification stays pending, as it may repeat. An unrecorded trade's payment needs an operator.
            Action::Notify(attempt)
                if world.attempts[attempt].row.is_none() && world.attempts.iter().any(|a| a.row.is_some()) =>
            {
                world.attempts[attempt].refund = Refund::NeedsOperator;
            }
            Action::Notify(attempt) => world.record_payment(attempt, self.mistake),
            Action::LoseNotification(attempt) => world.attempts[attempt].notification = false,
            Action::Cancel => {
                world.budget.ends -= 1;
                world.status = OrderStatus::Cancelled;
                world.released += 1;
                world.on_order_ended(self.mistake);
            }
            Action::PayOtherwise => {
                world.budget.ends -= 1;
                world.status = OrderStatus::Paid;
                world.paid_by = PaidBy::Otherwise;
                world.on_order_ended(self.mistake);
            }
            Action::Begin => {
                world.budget.new_attempts -= 1;
                world.attempts[1] = Attempt::started(Gateway::NotPaid, Prepay::Created);
                if world.status != OrderStatus::Pending {
                    // Without the fence, a closed row returns to `attempted`.
                    world.attempts[1].row = Some(Row {
                        prepay: Prepay::Attempted,
                        missed: true,
                        state: PaymentState::Closed,
                    });
                }
            }
            Action::Replace => {
                world.budget.new_attempts -= 1;
                world.attempts[1] = Attempt::started(Gateway::NotPaid, world.attempts[0].row.as_ref()?.prepay);
                // The trigger `payment_replaced` keeps the old one.
                if self.mistake == Mistake::OldTradeForgotten {
                    world.attempts[0].row = None;
                }
            }
            Action::Duplicate => {
                world.budget.duplicates -= 1;
                world.messages += 1;
            }
            Action::LoseMessage => {
                world.budget.lost_messages -= 1;
                world.messages -= 1;
            }
            Action::Recheck => {
                world.needs_recheck = false;
                world.is_recheck_due = true;
                world.messages += 1;
            }
            Action::ShopRefunds(attempt) => world.refund_by_shop(attempt),
            Action::CheckRefund(attempt) => self.check_refund(&mut world, attempt),
            Action::Refund(attempt) => world.request_refund(attempt),
            Action::LoseRefundRequest(attempt) => self.lose_refund_request(&mut world, attempt),
            Action::LoseRefundResponse(attempt) => world.lose_refund_response(attempt),
            Action::RetryRefund(attempt) => world.retry_refund(attempt),
            Action::Take(worker) => {
                world.messages -= 1;
                world.workers[worker] = Worker {
                    has_message: true,
                    stage: Stage::Load(Vec::new()),
                };
            }
            Action::Sweep(worker) => {
                world.budget.sweeps = world.budget.sweeps.saturating_sub(1);
                world.workers[worker] = Worker {
                    has_message: false,
                    stage: Stage::Load(Vec::new()),
                };
            }
            Action::Decide(worker) => {
                let Stage::Load(responses) = world.workers[worker].stage.clone() else {
                    return None;
                };
                self.decide(&mut world, worker, responses);
            }
            Action::Call(worker) => self.call(&mut world, worker, Response::Delivered),
            Action::CallAndLose(worker) => {
                world.budget.lost_responses -= 1;
                self.call(&mut world, worker, Response::Lost);
            }
            Action::Write(worker) => self.write(&mut world, worker),
            Action::Ack(worker) => {
                let Stage::Done { retry, needs_recheck } = world.workers[worker].stage else {
                    return None;
                };

                // A sweep publishes no retry, because its next round finds the order again.
                if retry && world.workers[worker].has_message {
                    world.messages += 1;
                }
                world.needs_recheck |= needs_recheck;
                world.workers[worker] = Worker::IDLE;
            }
            Action::Crash(worker) => {
                world.budget.crashes -= 1;
                if world.workers[worker].has_message {
                    world.messages += 1;
                }
                world.workers[worker] = Worker::IDLE;
            }
        }

        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut all = properties::common();
        if self.budget.shop_refunds > 0 {
            all.extend(properties::with_shop_refunds());
        }

        all
    }
}

impl Protocol {
    fn gateway_actions(&self, world: &World, actions: &mut Vec<Action>) {
        for (number, attempt) in world.attempts.iter().enumerate() {
            if attempt.gateway == Gateway::NotPaid {
                actions.push(Action::CustomerPays(number));
            }
            if attempt.notification {
                actions.extend([Action::Notify(number), Action::LoseNotification(number)]);
            }
        }

        if world.attempts[0].gateway == Gateway::Absent && world.budget.appearances > 0 && !world.expired {
            actions.push(Action::TradeAppears);
        }

        let has_missing_trade = world
            .attempts
            .iter()
            .any(|attempt| attempt.gateway == Gateway::Absent && attempt.row.is_some());
        if world.budget.appearances == 0 && !world.expired && has_missing_trade {
            actions.push(Action::Expire);
        }
    }

    fn shop_actions(&self, world: &World, actions: &mut Vec<Action>) {
        let pending = world.status == OrderStatus::Pending;

        if world.budget.ends > 0 && pending {
            actions.extend([Action::Cancel, Action::PayOtherwise]);
        }
        // The fence: the trigger `overdue_payment_written` rejects a new attempt for an order that has ended.
        if world.budget.new_attempts > 0 && (pending || self.mistake == Mistake::NoFence) {
            actions.push(Action::Begin);
        }
        if world.budget.new_attempts > 0 && pending && world.attempts[0].is_open() {
            actions.push(Action::Replace);
        }
    }

    fn broker_actions(&self, world: &World, actions: &mut Vec<Action>) {
        if world.budget.duplicates > 0 && world.messages > 0 {
            actions.push(Action::Duplicate);
        }
        if world.budget.lost_messages > 0 && world.messages > 0 {
            actions.push(Action::LoseMessage);
        }
        if world.needs_recheck {
            actions.push(Action::Recheck);
        }
    }

    fn worker_actions(&self, world: &World, actions: &mut Vec<Action>) {
        for (number, worker) in world.workers.iter().enumerate() {
            match &worker.stage {
                Stage::Idle => {
                    if world.messages > 0 {
                        actions.push(Action::Take(number));
                    }

                    // Only a worker with gateway settings sweeps.
                    let sweeps = world.budget.sweeps > 0 || world.is_quiet();
                    if sweeps && world.needs_sweep(self.mistake) && (number == 0 || !self.second_worker_lacks_settings)
                    {
                        actions.push(Action::Sweep(number));
                    }
                    continue;
                }
                Stage::Load(_) => actions.push(Action::Decide(number)),
                Stage::Ask { .. } | Stage::CloseAfterwards => {
                    actions.push(Action::Call(number));
                    if world.budget.lost_responses > 0 {
                        actions.push(Action::CallAndLose(number));
                    }
                }
                Stage::Write { .. } => actions.push(Action::Write(number)),
                Stage::Done { .. } => actions.push(Action::Ack(number)),
            }

            if world.budget.crashes > 0 {
                actions.push(Action::Crash(number));
            }
        }
    }
}
