//! `overdue timer`: arms, cancels and prints timers. A timer produces an event at a chosen time.

use api::TimerView;
use clap::{ArgGroup, Subcommand};
use database::SqlxConnection;
use order::{BadDeadline, Deadline, TimerId, TimerState, check_subject, check_timer_due};
use outbox::{Timer, TimerDue, TimerFilter};
use runtime::servers;
use serde_json::value::RawValue;
use settings::failure::Failure;
use settings::{DatabaseSettings, HumanDuration, TimerKinds, duration, timer_kind};
use support::plural::counted_as;
use terminal::output::{escape, print, print_json, print_list, print_to_stderr, table};

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// Arm a timer, or change it if it is armed
    #[command(group = ArgGroup::new("due").required(true))]
    Arm {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        kinds: TimerKinds,
        #[command(flatten)]
        name: Name,
        /// Time at which the timer fires, in RFC 3339 form. A time in the past fires it immediately
        #[arg(long, value_parser = parse_due_at, value_name = "TIME", group = "due")]
        due_at: Option<Deadline>,
        /// Time from now until the timer fires; excludes --due-at
        #[arg(long, value_parser = duration, value_name = "DURATION", group = "due")]
        after: Option<HumanDuration>,
        /// Data for the event of the timer: JSON of at most 8,192 bytes
        #[arg(long, value_name = "JSON", value_parser = parse_json)]
        data: Option<Box<RawValue>>,
    },
    /// Cancel an armed timer
    Cancel {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        name: Name,
    },
    /// Print a timer
    Show {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        name: Name,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
    /// List armed timers, or all timers of a subject, in the order in which they are due
    List {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Subject of the timers, such as an order's ID; includes all states unless --state names one
        #[arg(long, value_parser = parse_subject)]
        subject: Option<String>,
        /// Kind of the timers
        #[arg(long, value_parser = timer_kind)]
        kind: Option<String>,
        /// State of the timers: armed, fired or cancelled
        #[arg(long)]
        state: Option<TimerState>,
        /// Maximum number of timers to list
        #[arg(long, default_value_t = 100, value_name = "COUNT")]
        limit: usize,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
}

/// Kind and subject, which together name a timer.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Name {
    /// Kind of the timer: 1 to 16 characters of a-z 0-9 _, beginning with a letter
    kind: String,
    /// Subject of the timer, such as an order's ID: 1 to 128 bytes of text in one line
    subject: String,
}

impl Name {
    fn id(&self) -> Result<TimerId, Failure> {
        TimerId::new(&self.kind, &self.subject).map_err(Failure::settings)
    }
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::Arm {
            database,
            kinds,
            name,
            due_at,
            after,
            data,
        } => {
            let id = name.id()?;
            kinds.check(&id)?;

            let due = match due_at {
                Some(at) => TimerDue::At(at),
                None => TimerDue::After(after.unwrap_or_default().0),
            };
            let mut connection = servers::migrated_database(&database).await?;
            outbox::arm_timer(&mut connection, &id, due, data.as_ref().map(|data| data.get())).await?;

            let timer = load_timer(&mut connection, &id).await?;
            print(format_args!(
                "timer {id} fires at {} (revision {})",
                Deadline::at(timer.due_at),
                timer.revision
            ));
        }
        Args::Cancel { database, name } => {
            let id = name.id()?;
            let mut connection = servers::migrated_database(&database).await?;

            if !outbox::cancel_timer(&mut connection, &id).await? {
                let timer = load_timer(&mut connection, &id).await?;
                let fired_at = timer
                    .fired_at
                    .map_or(String::new(), |at| format!(" at {}", Deadline::at(at)));
                return Err(Failure::negative(format!(
                    "timer {id} has already {}{fired_at}",
                    timer.state
                )));
            }
            print(format_args!("timer {id} is cancelled"));
        }
        Args::Show { database, name, json } => {
            let id = name.id()?;
            let mut connection = servers::migrated_database(&database).await?;
            let timer = load_timer(&mut connection, &id).await?;

            let view = TimerView::from(timer);
            if json {
                print_json(&view)?;
            } else {
                print_lines(&view);
            }
        }
        Args::List {
            database,
            subject,
            kind,
            state,
            limit,
            json,
        } => {
            list(&database, TimerFilter { subject, kind, state }, limit, json).await?;
        }
    }

    Ok(())
}

async fn list(database: &DatabaseSettings, mut filter: TimerFilter, limit: usize, json: bool) -> Result<(), Failure> {
    // Without a subject, only armed timers are listed by default, because many may have ended.
    let mut if_empty = "no timer matches";
    if filter.state.is_none() && filter.subject.is_none() {
        filter.state = Some(TimerState::Armed);
        if_empty = "no such timer is armed; use --state or --subject for other states";
    }

    // One extra timer is requested, to find out whether the list is complete.
    let mut connection = servers::migrated_database(database).await?;
    let found = outbox::timers(&mut connection, &filter, limit.saturating_add(1)).await?;
    let is_truncated = found.len() > limit;

    let timers: Vec<TimerView> = found.into_iter().take(limit).map(TimerView::from).collect();
    let table = table(&["kind", "subject", "state", "due", "revision"], timers.iter().map(row));
    print_list(&timers, json, if_empty, table)?;

    if is_truncated {
        print_to_stderr(format_args!(
            "more than {}; --limit prints more",
            counted_as(limit, "timer matches", "timers match")
        ));
    }
    Ok(())
}

async fn load_timer(connection: &mut SqlxConnection, id: &TimerId) -> Result<Timer, Failure> {
    outbox::timer(connection, id)
        .await?
        .ok_or_else(|| Failure::negative(format!("timer {id} does not exist")))
}

fn print_lines(timer: &TimerView) {
    print(format_args!("timer     {}:{}", timer.kind, escape(&timer.subject)));
    print(format_args!("state     {}", timer.state));
    print(format_args!("due       {}", timer.due_at));
    if let Some(fired_at) = &timer.fired_at {
        print(format_args!("fired     {fired_at}"));
    }
    print(format_args!("revision  {}", timer.revision));
    if let Some(data) = &timer.data {
        print(format_args!("data      {}", escape(data.get())));
    }
    print(format_args!("created   {}", timer.created_at));
    print(format_args!("changed   {}", timer.changed_at));
}

fn row(timer: &TimerView) -> [String; 5] {
    [
        &timer.kind,
        &timer.subject,
        &timer.state,
        &timer.due_at,
        &timer.revision.to_string(),
    ]
    .map(String::clone)
}

fn parse_subject(text: &str) -> Result<String, String> {
    check_subject(text)
        .map(|()| text.to_owned())
        .map_err(|error| error.to_string())
}

fn parse_due_at(text: &str) -> Result<Deadline, String> {
    let at: Deadline = text.parse().map_err(|error: BadDeadline| error.to_string())?;
    check_timer_due(at).map(|()| at).map_err(|error| error.to_string())
}

fn parse_json(text: &str) -> Result<Box<RawValue>, String> {
    RawValue::from_string(text.to_owned()).map_err(|error| format!("not JSON: {error}"))
}
