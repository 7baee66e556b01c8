//! Execution of the commands that services publish to RabbitMQ to arm and cancel timers. A timer's name consists of its
//! kind and its subject, such as `receipt:842317`.

use std::collections::{HashMap, HashSet};

use order::{Deadline, TimerId};
use store::StoreError;
use store::orders::{ItemReply, Reply};
use time::OffsetDateTime;
use trace::TraceParent;

use super::{TimerReply, Timers, kinds_and_subjects, locked_reply, timer_id};

/// Command that arms or cancels a timer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimerCommand {
    /// Name of the timer.
    pub id: TimerId,
    /// Time at which the timer fires. `None` cancels it.
    pub due: Option<Deadline>,
    /// Data for the timer's event, as JSON.
    pub data: Option<String>,
    /// Version, which the sender raises with each command. A command without a version always takes effect.
    pub version: Option<i64>,
}

impl Timers {
    /// Arms and cancels timers. `commands` has each timer once. A command has no effect if its version is not higher
    /// than that of an earlier one. A timer that another transaction has locked is not changed, and its reply is
    /// `Locked`. `trace` is stored with the timeouts that the commands create.
    pub async fn command(&self, commands: &[TimerCommand], trace: Option<&TraceParent>) -> TimerReply<()> {
        let (kinds, subjects) = kinds_and_subjects(commands.iter().map(|command| &command.id));
        let trace = trace.map(TraceParent::as_str);

        let mut locked = HashSet::new();
        let done = self.client.transaction(async |transaction| {
            let lock = transaction.prepare_cached(include_str!("lock_timers.sql")).await?;
            let statement = transaction.prepare_cached(include_str!("command.sql")).await?;

            for row in transaction.query(&lock, &[&kinds, &subjects]).await? {
                locked.extend(timer_id(&row)?);
            }

            let free: Vec<&TimerCommand> = commands
                .iter()
                .filter(|command| !locked.contains(&command.id))
                .collect();
            let (kinds, subjects) = kinds_and_subjects(free.iter().map(|command| &command.id));
            let dues: Vec<Option<OffsetDateTime>> =
                free.iter().map(|command| command.due.map(Deadline::instant)).collect();
            let data: Vec<Option<&str>> = free.iter().map(|command| command.data.as_deref()).collect();
            let versions: Vec<Option<i64>> = free.iter().map(|command| command.version).collect();

            transaction
                .query(&statement, &[&kinds, &subjects, &dues, &data, &versions, &trace])
                .await
        });
        done.await?;

        let mut items = HashMap::with_capacity(commands.len());
        for command in commands {
            let item = if locked.contains(&command.id) {
                locked_reply()
            } else {
                ItemReply::Done(())
            };
            items.insert(command.id.clone(), item);
        }

        Ok(Reply {
            time: self.clock.latest(),
            items,
        })
    }

    /// Checks that commands can be executed. Changes nothing.
    pub async fn ready_for_commands(&self) -> Result<(), StoreError> {
        self.command(&[], None).await?;

        let query = "select has_function_privilege(to_regproc('overdue_arm'), 'execute')
                        and has_function_privilege(to_regproc('overdue_cancel'), 'execute')";
        let may_execute: bool = self.client.query_value(query, &[]).await?;
        if !may_execute {
            let problem = "missing privilege to execute overdue_arm and overdue_cancel";
            return Err(StoreError::Misconfigured(problem.to_owned()));
        }

        Ok(())
    }
}
