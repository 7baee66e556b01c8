//! `overdue doctor`: reports the problems of a deployment, each with advice.

use runtime::diagnosis::{self, BrokerCheck, Scope};
use settings::failure::Failure;
use settings::installed::{self, Invocation};
use support::finding::{Diagnosis, Finding};
use support::plural::counted;
use terminal::evidence_text;
use terminal::output::{escape, print, print_json, print_to_stderr};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    scope: Scope,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

pub(crate) async fn run(args: &Args, invocation: &Invocation) -> Result<(), Failure> {
    let mut report = diagnosis::examine(&args.scope, BrokerCheck::Always).await?;
    installed::add_findings(invocation, &mut report);

    if args.json {
        print_json(&report)?;
    } else {
        print_text(&report);
    }

    match Finding::groups(&report.findings).count() {
        0 if args.json => Ok(()),
        0 => {
            print("no problems found");
            Ok(())
        }
        count => Err(Failure::negative(format!("{} found", counted(count, "problem")))),
    }
}

/// Prints the findings to standard output, and the rest to standard error.
fn print_text(report: &Diagnosis) {
    for statement in &report.verified {
        print_to_stderr(format_args!("verified: {}", escape(statement)));
    }

    for item in evidence_text::items(&Finding::summarize(&report.findings)) {
        print(item);
    }

    for note in &report.notes {
        print_to_stderr(format_args!("note: {note}"));
    }
    for unchecked in &report.unchecked {
        print_to_stderr(format_args!("not verified: {}", escape(unchecked)));
    }
}
