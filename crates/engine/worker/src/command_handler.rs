use std::collections::HashSet;
use std::time::Duration;

use broker::{Broker, Command, CommandAction, CommandMessage, CommandQueue, OutgoingMessage, Publisher};
use order::{ParkReason, RetryReason};
use store::orders::ItemReply;
use support::boxed;
use support::plural::counted;
use support::retry::{Delays, Policy};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::resolve::shared_timers::{COMMANDS_PROBLEM, SharedTimers};
use crate::timers::TimerCommand;

/// `CommandHandler` executes the commands to arm and cancel timers that services send through RabbitMQ. A message may
/// hold several commands. It is acknowledged after each of them was committed, parked, or published again for a retry.
pub struct CommandHandler {
    broker: Broker,
    timers: SharedTimers,
    publisher: Publisher,
    retry_until: RetryUntil,
}

/// Follow-ups of commands that were not executed.
#[derive(Default)]
struct FollowUps {
    /// Commands to be parked, each with its reason.
    parked: Vec<(ParkReason, OutgoingMessage)>,
    /// Commands that go to the end of their queue, to be tried again.
    requeued: Vec<OutgoingMessage>,
    /// Time until the queue is consumed again.
    pause: Duration,
}

/// Time until the command of a locked timer is tried again.
const LOCKED_PAUSE: Duration = Duration::from_millis(500);

/// Attempts, over a quarter of an hour or more, after which the command of a timer that stays locked is parked.
const ATTEMPTS_MAX: u32 = 2_000;

impl CommandHandler {
    /// Creates a handler, which does nothing before [`CommandHandler::run`].
    #[must_use]
    pub fn new(broker: Broker, timers: SharedTimers, confirm_timeout: Duration, shutdown: CancellationToken) -> Self {
        let publisher = Publisher::new(broker.clone(), Publisher::SHARED, confirm_timeout);
        let retry_until = RetryUntil::until_shutdown(shutdown, prometheus_client::metrics::counter::Counter::default());
        Self {
            broker,
            timers,
            publisher,
            retry_until,
        }
    }

    /// Executes commands until shutdown. While the database is down they stay in the queue.
    #[boxed]
    pub async fn run(mut self) {
        let mut delays = Policy::RECONNECT.delays();
        while !self.retry_until.shutdown().is_cancelled() {
            let result = self.run_session(&mut delays).await;
            self.retry_until
                .pause_after_failure(result, &mut delays, COMMANDS_PROBLEM)
                .await;
        }

        self.publisher.close().await;
    }

    /// Opens the queue, works until the queue ends, and closes it.
    async fn run_session(&mut self, delays: &mut Delays) -> Result<(), String> {
        let ready = self
            .retry_until
            .retry_all_errors(COMMANDS_PROBLEM, || self.timers.table.ready_for_commands());
        if ready.await.is_err() {
            // The process is shutting down.
            return Ok(());
        }

        let mut queue = CommandQueue::open(&self.broker)
            .await
            .map_err(|error| error.to_string())?;

        let result = self.consume(&mut queue, delays).await;
        queue.close().await;
        result
    }

    /// Processes messages until shutdown, which returns `Ok`, or until the subscription fails.
    async fn consume(&mut self, queue: &mut CommandQueue, delays: &mut Delays) -> Result<(), String> {
        loop {
            let Some(received) = self.retry_until.shutdown().run_until_cancelled(queue.receive()).await else {
                return Ok(());
            };
            let messages = received.ok_or("the subscription has ended")?;

            let Ok(FollowUps {
                parked,
                requeued,
                pause,
            }) = self.execute(&messages).await
            else {
                return Ok(());
            };

            if let Some((reason, _)) = parked.first() {
                tracing::error!(commands = parked.len(), %reason, "commands cannot be executed; they are parked");
            }
            let follow_ups = parked.into_iter().map(|(_, message)| message).chain(requeued).collect();
            if self.publish(follow_ups).await.is_err() {
                return Ok(());
            }

            queue.ack(&messages).await.map_err(|error| error.to_string())?;
            delays.reset();

            if !pause.is_zero() && self.retry_until.sleep(pause).await.is_err() {
                return Ok(());
            }
        }
    }

    /// Publishes until all messages are confirmed. Giving up would return the received messages to their queue, and
    /// their successful commands would be executed twice.
    async fn publish(&mut self, mut messages: Vec<OutgoingMessage>) -> Result<(), Interrupted> {
        let mut delays = Policy::RECONNECT.delays();
        while let Err(error) = self.publisher.publish_remaining(&mut messages, Clone::clone).await {
            self.retry_until
                .pause(&mut delays, "commands cannot be parked or requeued", &error)
                .await?;
        }
        Ok(())
    }

    /// Executes the commands of these messages. While the database is down it waits.
    async fn execute(&self, messages: &[CommandMessage]) -> Result<FollowUps, Interrupted> {
        let mut follow_ups = FollowUps::default();
        let mut open = follow_ups.park_invalid(messages);

        let is_unexpected = |(_, command): &mut (&CommandMessage, &Command)| !self.timers.is_expected(&command.id);
        for (message, command) in open.extract_if(.., is_unexpected) {
            let detail = format!("timers of the kind {} are not expected here", command.id.kind());
            follow_ups.park(message, command, ParkReason::UnexpectedTimer, &detail);
        }

        // Each round executes the first open command of each timer, so that the commands of one timer keep their order.
        // A requeued command loses its place, because the later rounds do not wait for it.
        while !open.is_empty() {
            let mut timers = HashSet::new();
            let round: Vec<_> = open
                .extract_if(.., |(_, command)| timers.insert(command.id.clone()))
                .collect();
            let commands: Vec<TimerCommand> = round.iter().map(|(_, command)| timer_command(command)).collect();
            let trace = round.iter().find_map(|(message, _)| message.traceparent());

            let mut reply = self
                .timers
                .command(&commands, trace.as_ref(), &self.retry_until)
                .await?;
            for (message, command) in round {
                match reply.items.remove(&command.id) {
                    Some(ItemReply::Done(())) => {}
                    Some(ItemReply::Rejected(detail)) => {
                        follow_ups.park(message, command, ParkReason::RefusedByDatabase, &detail);
                    }
                    Some(ItemReply::Later(pause)) => follow_ups.requeue(message, command, pause),
                    Some(ItemReply::Locked(detail)) => follow_ups.requeue_locked(message, command, &detail),
                    _ => follow_ups.requeue(message, command, LOCKED_PAUSE),
                }
            }
        }

        Ok(follow_ups)
    }
}

impl FollowUps {
    /// Parks messages and entries that cannot be read, and returns the valid commands.
    fn park_invalid<'a>(&mut self, messages: &'a [CommandMessage]) -> Vec<(&'a CommandMessage, &'a Command)> {
        let mut valid = Vec::new();
        for message in messages {
            match &message.content {
                Ok(commands) => {
                    for (list, entry) in &message.bad_entries {
                        self.parked
                            .push((entry.error.reason(), message.parked_entry(*list, entry)));
                    }
                    valid.extend(commands.iter().map(|command| (message, command)));
                }
                Err(error) => {
                    let reason = error.reason();
                    self.parked.push((reason, message.parked(reason, &error.to_string())));
                }
            }
        }
        valid
    }

    fn park(&mut self, message: &CommandMessage, command: &Command, reason: ParkReason, detail: &str) {
        self.parked
            .push((reason, message.parked_command(command, reason, detail)));
    }

    fn requeue(&mut self, message: &CommandMessage, command: &Command, pause: Duration) {
        self.pause = self.pause.max(pause);
        self.requeued
            .push(message.requeued_command(command, &message.attempts()));
    }

    /// Requeues the command of a locked timer, and parks it after the last attempt.
    fn requeue_locked(&mut self, message: &CommandMessage, command: &Command, detail: &str) {
        self.pause = self.pause.max(LOCKED_PAUSE);
        let attempts = message.attempts().plus(OffsetDateTime::now_utc(), &RetryReason::Locked);

        if attempts.made >= ATTEMPTS_MAX {
            let detail = format!("{}; the last: {detail}", counted(attempts.made, "attempt"));
            self.park(message, command, ParkReason::StaysLocked, &detail);
        } else {
            self.requeued.push(message.requeued_command(command, &attempts));
        }
    }
}

fn timer_command(command: &Command) -> TimerCommand {
    let Command {
        id, action, version, ..
    } = command;
    let (due, data) = match action {
        CommandAction::Arm { due, data } => (Some(*due), data.clone()),
        CommandAction::Cancel => (None, None),
    };
    TimerCommand {
        id: id.clone(),
        due,
        data,
        version: *version,
    }
}
