//! Services in six languages: each runs the vectors, publishes the IDs of orders, and hears of their close.

use std::path::{Path, PathBuf};

use lapin::BasicProperties;
use order::OrderId;
use reqwest::Method;
use serde_json::json;
use tests::{World, eventually, management};
use tokio::process::Command;

use crate::tools::{class_path, examples, java};

/// How each file of a language is run: what comes before it, and its suffix.
struct Language {
    name: &'static str,
    program: Vec<String>,
    suffix: &'static str,
    environment: Vec<(&'static str, String)>,
}

async fn languages() -> Vec<Language> {
    let plain = |name, program: &[&str], suffix| Language {
        name,
        program: program.iter().map(|word| (*word).to_owned()).collect(),
        suffix,
        environment: Vec::new(),
    };
    let classes = java("java").await;
    let mut go = plain("go", &["go", "run"], ".go");
    go.environment = vec![
        ("GO111MODULE", "off".to_owned()),
        ("GOPATH", "/usr/share/gocode".to_owned()),
        ("GOFLAGS", String::new()),
    ];
    go.environment
        .push(("GOCACHE", format!("{}/go", env!("CARGO_TARGET_TMPDIR"))));
    vec![
        plain("python", &["python3"], ".py"),
        plain("node", &["node"], ".js"),
        plain("java", &["java", "-cp", &class_path(&classes)], ""),
        go,
        plain("php", &["php"], ".php"),
        plain("ruby", &["ruby"], ".rb"),
    ]
}

impl Language {
    fn command(&self, what: &str, world: &World) -> Command {
        let mut command = Command::new(&self.program[0]);
        command.args(&self.program[1..]);
        if self.suffix.is_empty() {
            command.arg(what[..1].to_uppercase() + &what[1..]);
        } else {
            command.arg(examples().join(self.name).join(format!("{what}{}", self.suffix)));
        }
        command.envs(self.environment.iter().map(|(name, value)| (*name, value.as_str())));
        command.env("OVERDUE_AMQP_URL", &world.amqp_url).kill_on_drop(true);
        command
    }

    /// What it prints; fails unless it ends well.
    async fn run(&self, what: &str, world: &World, arguments: &[String]) -> String {
        let output = self.command(what, world).args(arguments).output().await;
        let output =
            output.unwrap_or_else(|error| panic!("{} ({error}): scripts/examples-tools installs it", self.name));
        assert!(output.status.success(), "{} {what}: {output:?}", self.name);
        String::from_utf8(output.stdout).expect("text").trim().to_owned()
    }

    /// How many vectors of this folder it has passed; fails if it has not passed all.
    async fn passes(&self, world: &World, vectors: &Path) -> u32 {
        let run = self.run("vectors", world, &[vectors.display().to_string()]).await;
        let passed = run
            .strip_suffix(" passed, 0 failed")
            .and_then(|passed| passed.parse().ok());
        passed.unwrap_or_else(|| panic!("{}: {run}", self.name))
    }
}

/// A folder that has the vectors of signatures alone.
fn signatures_of(vectors: &Path, world: &World) -> PathBuf {
    let folder = std::env::temp_dir().join(format!("overdue-signatures-{}", world.vhost));
    std::fs::create_dir(&folder).expect("a folder");
    for name in ["lanes.json", "events.json"] {
        std::fs::write(folder.join(name), r#"{ "testGroups": [] }"#).expect("a file");
    }
    std::fs::copy(vectors.join("signatures.json"), folder.join("signatures.json")).expect("a file");
    folder
}

#[tokio::test(flavor = "multi_thread")]
async fn services_in_six_languages_publish_hear_and_verify() {
    let world = World::with_timeouts(&["2s"]).await;
    world.stock("tea", 1_000).await;
    let overdue = world.start(&["run", "--only", "relay,worker"]);
    overdue.says("consuming").await;
    let vectors = examples().join("../docs/vectors");
    let signatures = signatures_of(&vectors, &world);
    let mut table = String::from("\nlanguage    vectors passed  signatures verified  published  closed\n");
    for language in languages().await {
        let (passed, verified) = (
            language.passes(&world, &vectors).await,
            language.passes(&world, &signatures).await,
        );
        assert!(
            passed > 40 && verified > 20,
            "{}: {passed} vectors, {verified} signatures",
            language.name
        );
        // An ID has whatever a shop gives it.
        let ids: Vec<String> = (0..20)
            .map(|number| format!("#{} 订单/{number}", language.name))
            .collect();
        let log = std::env::temp_dir().join(format!("overdue-listen-{}-{}", world.vhost, language.name));
        let file = std::fs::File::create(&log).expect("a file");
        let heard = || std::fs::read_to_string(&log).unwrap_or_default();
        let mut listener = language
            .command("listen", &world)
            .arg(ids.len().to_string())
            .stdout(file)
            .spawn()
            .expect("it starts");
        eventually(&format!("{} listens", language.name), async || {
            heard().contains("listening")
        })
        .await;
        for id in &ids {
            let new = shop::NewOrder {
                id: OrderId::new(id).unwrap(),
                ..world.new_order(&[("tea", 1)], std::time::Duration::from_secs(60))
            };
            world.create_overdue(&new).await;
        }
        let arguments: Vec<String> = std::iter::once("1s".to_owned()).chain(ids.iter().cloned()).collect();
        assert_eq!(language.run("publish", &world, &arguments).await, "20 confirmed");
        for id in &ids {
            world.becomes(&OrderId::new(id).unwrap(), "closed").await;
        }
        let ended = tokio::time::timeout(std::time::Duration::from_secs(60), listener.wait()).await;
        assert!(
            ended
                .unwrap_or_else(|_| panic!("{} hears: {}", language.name, heard()))
                .expect("a status")
                .success()
        );
        for id in &ids {
            assert!(
                heard().contains(&format!("order.closed {id}\n")),
                "{} hears: {}",
                language.name,
                heard()
            );
        }
        let _ = std::fs::remove_file(&log);
        table += &format!(
            "{:10} {passed:>15} {verified:>20} {:>10} {:>7}\n",
            language.name,
            ids.len(),
            ids.len()
        );
    }
    println!("{table}");
    std::fs::remove_dir_all(signatures).expect("its own folder");
    drop(overdue);
    world.close().await;
}

/// A listener that seems well and hears nothing would be the worst.
#[tokio::test(flavor = "multi_thread")]
async fn a_listener_that_is_cut_off_ends_or_hears_again() {
    let world = World::new().await;
    let log = std::env::temp_dir().join(format!("overdue-cut-off-{}", world.vhost));
    let heard = || std::fs::read_to_string(&log).unwrap_or_default();
    for language in languages().await {
        for trouble in ["queue", "connection"] {
            let file = std::fs::File::create(&log).expect("a file");
            let mut listener = language
                .command("listen", &world)
                .stdout(file)
                .spawn()
                .expect("it starts");
            eventually(&format!("{} listens", language.name), async || {
                heard().contains("listening")
            })
            .await;
            match trouble {
                "queue" => {
                    let queue = format!("example.{}", language.name);
                    management(Method::DELETE, &["queues", &world.vhost, &queue], None).await;
                }
                _ => eventually("its connection is closed", async || world.hang_up().await > 0).await,
            }
            let foreign = world.foreign().await;
            eventually(
                &format!("{} notices that its {trouble} is gone", language.name),
                async || {
                    // What the one before has not acked comes again.
                    let subject = format!("after the {trouble}");
                    let event = json!({ "id": "7", "type": "order.closed", "subject": subject }).to_string();
                    foreign
                        .publish(
                            "overdue.events",
                            "order.closed",
                            event.as_bytes(),
                            BasicProperties::default(),
                        )
                        .await;
                    let ended = listener.try_wait().expect("a status");
                    ended.map_or_else(|| heard().contains(&subject), |status| !status.success())
                },
            )
            .await;
        }
    }
    let _ = std::fs::remove_file(&log);
    world.close().await;
}
