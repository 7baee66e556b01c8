//! Execution of the commands that services publish to RabbitMQ to arm and cancel timers. A timer's name consists of its
//! kind and its subject, such as `receipt:842317`.

use std::collections::HashSet;

use order::{Deadline, TimerId};
use time::OffsetDateTime;
use trace::TraceParent;

use super::{TimerReply, Timers, id, names};
use crate::{ItemReply, Reply, StoreError};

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
    /// than that of an earlier one. A timer that another transaction holds is not changed, and its reply is `Locked`.
    /// `trace` is stored with the timeouts that the commands create.
    pub async fn command(&self, commands: &[TimerCommand], trace: Option<&TraceParent>) -> TimerReply<()> {
        let (kinds, subjects) = names(commands.iter().map(|command| &command.id));
        let trace = trace.map(TraceParent::as_str);
        let mut held = HashSet::new();
        let done = self.client.transaction(async |transaction| {
            let lock = transaction.prepare_cached(include_str!("lock_timers.sql")).await?;
            let statement = transaction.prepare_cached(include_str!("command.sql")).await?;
            for row in transaction.query(&lock, &[&kinds, &subjects]).await? {
                held.extend(id(&row)?);
            }
            let free: Vec<&TimerCommand> = commands.iter().filter(|command| !held.contains(&command.id)).collect();
            let (kinds, subjects) = names(free.iter().map(|command| &command.id));
            let dues: Vec<Option<OffsetDateTime>> = free.iter().map(|it| it.due.map(Deadline::instant)).collect();
            let data: Vec<Option<&str>> = free.iter().map(|command| command.data.as_deref()).collect();
            let versions: Vec<Option<i64>> = free.iter().map(|command| command.version).collect();
            transaction
                .query(&statement, &[&kinds, &subjects, &dues, &data, &versions, &trace])
                .await
        });
        done.await?;
        let reply = |command: &TimerCommand| match held.contains(&command.id) {
            true => ItemReply::Locked("another transaction holds the timer".to_owned()),
            false => ItemReply::Done(()),
        };
        let items = commands
            .iter()
            .map(|command| (command.id.clone(), reply(command)))
            .collect();
        Ok(Reply {
            time: self.clock.latest(),
            items,
        })
    }

    /// Checks that commands can be executed. Changes nothing.
    pub async fn ready_for_commands(&self) -> Result<(), StoreError> {
        self.command(&[], None).await?;
        let right = "select has_function_privilege(to_regproc('overdue_arm'), 'execute')
                        and has_function_privilege(to_regproc('overdue_cancel'), 'execute')";
        match self.client.query_value::<bool>(right, &[]).await? {
            true => Ok(()),
            false => Err(StoreError::Misconfigured(
                "no right to execute overdue_arm and overdue_cancel".to_owned(),
            )),
        }
    }
}
