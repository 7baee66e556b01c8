//! Follows a guide of the manual as its reader would.

use regex::{Captures, Regex};

use crate::manual::{assert_documented_output, code_blocks};
use crate::{DevFolder, World, free_port, repository};

/// Port of the one server that a guide starts itself: the sample's hook, or the gateway simulator.
const PORT: &str = r"\b(8000|8099)\b";

/// Last output of a guide whose commands have all succeeded.
const END: &str = "end-of-the-guide";

/// Stops the background jobs, also after a failure, and defines the replacement of `sleep`.
const PRELUDE: &str = r#"set -e
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
wait_until() { until eval "$1" >/dev/null 2>&1; do sleep 0.2; done; }
"#;

/// Runs the `sh` blocks of a guide in one shell, and compares the output with its `text` blocks. Returns the output.
///
/// Each `sleep` at the start of a line is replaced by the next of `events`: a shell command that is repeated until it
/// succeeds. It finds the output so far in the file `output`.
///
/// # Panics
/// If a command fails, an event does not occur within minutes, or the output is not the documented one.
pub async fn follow_guide(guide: &str, events: &[&str]) -> String {
    let shop = World::without_broker().await;
    shop.execute("drop schema public cascade; create schema public").await;
    let folder = DevFolder::create();
    std::os::unix::fs::symlink(repository("examples"), folder.path().join("examples")).expect("a link");

    let port = free_port().to_string();
    let guide = Regex::new(PORT).expect("a pattern").replace_all(guide, &port);
    let commands = without_preparation(&code_blocks(&guide, "sh").concat(), &shop.database_url);
    let script = format!("{PRELUDE}{}echo {END}", waiting_for(events, &commands));
    std::fs::write(folder.path().join("guide.sh"), script).expect("the script");

    let output = folder
        .shell("timeout 6m bash guide.sh >output 2>&1 || true; cat output")
        .await;
    assert!(output.contains(END), "the guide has stopped:\n{output}");
    assert_documented_output(&guide, &output);

    shop.close().await;
    output
}

/// Replaces the commands that build, install, or use the servers of the clone.
fn without_preparation(commands: &str, shop_url: &str) -> String {
    let new_database = "$(scripts/local run-apart shop printenv OVERDUE_DATABASE_URL)";

    commands
        .replace("$(make -s program):", "")
        .replace("$(scripts/libraries python)", "")
        .replace(new_database, &format!("'{shop_url}'"))
        .replace("--log warn &", "--log warn --listen 127.0.0.1:0 &")
        .replace("; make down", "")
}

fn waiting_for(events: &[&str], commands: &str) -> String {
    let pause = Regex::new(r"(?m)^sleep \d+").expect("a pattern");
    assert_eq!(pause.find_iter(commands).count(), events.len(), "one event per pause");

    let mut events = events.iter().map(|event| event.replace('\'', r"'\''"));
    let wait = |_: &Captures| format!("wait_until '{}'", events.next().unwrap_or_default());
    pause.replace_all(commands, wait).into_owned()
}
