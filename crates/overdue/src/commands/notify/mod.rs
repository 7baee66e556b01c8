//! `overdue notify`: passes the problems of `attention`, `doctor` and `audit` to a command when they change.

mod earlier_state;
mod obstacles;
mod pause;
mod report;
mod state;

use std::collections::HashSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use settings::failure::Failure;
use settings::installed::Invocation;
use terminal::output::print;
use time::OffsetDateTime;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use self::report::Report;
use self::state::State;

/// Timeout of the user's command.
const SEND_TIMEOUT: Duration = Duration::from_mins(2);

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// File that stores the findings of the last message
    #[arg(long, default_value = "/var/lib/overdue/notified", value_name = "FILE")]
    state_file: PathBuf,
    /// Send a message even if nothing has changed, to test the command
    #[arg(long)]
    always: bool,
    /// Program and arguments. The program reads the message from standard input; its first line is a summary
    #[arg(required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

pub(crate) async fn run(args: &Args, invocation: &Invocation) -> Result<(), Failure> {
    let report = Report::collect(&invocation.flags).await;
    let sent = std::fs::read_to_string(&args.state_file).ok();
    let today = OffsetDateTime::now_utc().to_julian_day();
    let state = State::new(&report, sent.as_deref().unwrap_or_default(), today);

    if !args.always
        && !pause::needs_reminder(&state.text, &args.state_file)
        && let Some(sent) = sent.as_deref()
        && (!state.has_news || earlier_state::is_current(sent, &report, &invocation.flags).await)
    {
        print("the findings have not changed");
        if sent != state.text {
            store_state(&args.state_file, state.text)?;
        }
        return Ok(());
    }

    let sent_lines: HashSet<&str> = sent.as_deref().unwrap_or_default().lines().collect();
    let mut message = report.message(&state.unchecked, |row| sent_lines.contains(state::line(row).as_str()));
    if pause::has_ended(sent.as_deref().unwrap_or_default(), &state.text) {
        message += "\nThe pause of closing has ended.\n";
    }

    send(&args.command, &message).await.map_err(|error| {
        Failure::other(format!(
            "{}: {error:#}; the next run tries again",
            args.command[0].display()
        ))
    })?;
    print(format_args!("sent: {}", report.summary(&state.unchecked)));

    // The state is stored last, so that a crash repeats a message instead of losing it.
    store_state(&args.state_file, state.text)
}

fn store_state(file: &Path, state: String) -> Result<(), Failure> {
    write_with_folder(file, state)
        .map_err(|error| Failure::other(format!("{error:#}; name a writable file with --state-file")))
}

fn write_with_folder(file: &Path, state: String) -> anyhow::Result<()> {
    if let Some(folder) = file.parent() {
        std::fs::create_dir_all(folder)?;
    }
    local_servers::write_private(file, state)
}

async fn send(command: &[OsString], message: &str) -> anyhow::Result<()> {
    let mut child = Command::new(&command[0])
        .args(&command[1..])
        .stdin(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("cannot run it (a script must be executable, and begin with #!/bin/sh)")?;

    let finished = async {
        // A write error is ignored, because the program may read only the first line.
        if let Some(mut input) = child.stdin.take() {
            let _ = input.write_all(message.as_bytes()).await;
        }
        child.wait().await
    };

    let status = tokio::time::timeout(SEND_TIMEOUT, finished)
        .await
        .context("it did not finish")??;
    ensure!(status.success(), "it ended with {status}");
    Ok(())
}
