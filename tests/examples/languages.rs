//! The example clients in six languages. Each passes the test vectors, publishes timeouts and receives close events.

use std::path::{Path, PathBuf};
use std::time::Duration;

use lapin::BasicProperties;
use order::OrderId;
use reqwest::Method;
use serde_json::json;
use tests::{World, eventually, management};
use tokio::process::Command;

use crate::tools::{class_path, compile_java, examples};

const ORDERS_PER_LANGUAGE: usize = 20;

/// How to run the examples of a language.
struct Language {
    name: &'static str,
    program: Vec<String>,
    /// File extension. Empty for Java, which takes a class name instead of a file.
    suffix: &'static str,
    environment: Vec<(&'static str, String)>,
}

async fn languages() -> Vec<Language> {
    let language = |name, program: &[&str], suffix| Language {
        name,
        program: program.iter().map(|word| (*word).to_owned()).collect(),
        suffix,
        environment: Vec::new(),
    };
    let classes = compile_java("java").await;

    let mut go = language("go", &["go", "run"], ".go");
    go.environment = vec![
        ("GO111MODULE", "off".to_owned()),
        ("GOPATH", "/usr/share/gocode".to_owned()),
        ("GOFLAGS", String::new()),
        ("GOCACHE", format!("{}/go", env!("CARGO_TARGET_TMPDIR"))),
    ];

    vec![
        language("python", &["python3"], ".py"),
        language("node", &["node"], ".js"),
        language("java", &["java", "-cp", &class_path(&classes)], ""),
        go,
        language("php", &["php"], ".php"),
        language("ruby", &["ruby"], ".rb"),
    ]
}

impl Language {
    fn command(&self, example: &str, world: &World) -> Command {
        let mut command = Command::new(&self.program[0]);
        command.args(&self.program[1..]);
        if self.suffix.is_empty() {
            command.arg(example[..1].to_uppercase() + &example[1..]);
        } else {
            command.arg(examples().join(self.name).join(format!("{example}{}", self.suffix)));
        }

        command.envs(self.environment.iter().map(|(name, value)| (*name, value.as_str())));
        command.env("OVERDUE_AMQP_URL", &world.amqp_url).kill_on_drop(true);
        command
    }

    /// Runs an example, asserts that it succeeds, and returns its output.
    async fn run(&self, example: &str, world: &World, arguments: &[String]) -> String {
        let output = self.command(example, world).args(arguments).output().await;
        let output =
            output.unwrap_or_else(|error| panic!("{} ({error}): scripts/examples-tools installs it", self.name));

        assert!(output.status.success(), "{} {example}: {output:?}", self.name);
        String::from_utf8(output.stdout).expect("text").trim().to_owned()
    }

    /// Asserts that all test vectors in the folder pass, and returns their count.
    async fn assert_passes_vectors(&self, world: &World, vectors: &Path) -> u32 {
        let run = self.run("vectors", world, &[vectors.display().to_string()]).await;
        let passed = run
            .strip_suffix(" passed, 0 failed")
            .and_then(|passed| passed.parse().ok());
        passed.unwrap_or_else(|| panic!("{}: {run}", self.name))
    }
}

/// Creates a folder with only the signature vectors, so that they can be counted separately.
fn create_signature_vectors(vectors: &Path, world: &World) -> PathBuf {
    let folder = std::env::temp_dir().join(format!("overdue-signatures-{}", world.vhost));
    std::fs::create_dir(&folder).expect("a folder");

    for name in ["lanes.json", "events.json"] {
        std::fs::write(folder.join(name), r#"{ "testGroups": [] }"#).expect("a file");
    }
    std::fs::copy(vectors.join("signatures.json"), folder.join("signatures.json")).expect("a file");
    folder
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_in_six_languages_publish_listen_and_verify_signatures() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 1_000).await;
    let overdue = world.start(&["run", "--only", "relay,worker"]);
    overdue.wait_for_log("consuming").await;

    let vectors = examples().join("../docs/vectors");
    let signatures = create_signature_vectors(&vectors, &world);
    let mut table = String::from("\nlanguage    vectors passed  signatures verified  published  closed\n");

    for language in languages().await {
        let passed = language.assert_passes_vectors(&world, &vectors).await;
        let verified = language.assert_passes_vectors(&world, &signatures).await;
        assert!(
            passed > 40 && verified > 20,
            "{}: {passed} vectors, {verified} signatures",
            language.name
        );

        assert_publishes_and_receives(&language, &world).await;
        table += &format!(
            "{:10} {passed:>15} {verified:>20} {ORDERS_PER_LANGUAGE:>10} {ORDERS_PER_LANGUAGE:>7}\n",
            language.name
        );
    }
    println!("{table}");

    std::fs::remove_dir_all(signatures).expect("the folder");
    drop(overdue);
    world.close().await;
}

/// Publishes timeouts with the language's publisher, and expects its listener to print an event for each order.
async fn assert_publishes_and_receives(language: &Language, world: &World) {
    // Order IDs may contain spaces, punctuation and non-ASCII characters.
    let ids: Vec<String> = (0..ORDERS_PER_LANGUAGE)
        .map(|number| format!("#{} 订单/{number}", language.name))
        .collect();

    let log = std::env::temp_dir().join(format!("overdue-listen-{}-{}", world.vhost, language.name));
    let file = std::fs::File::create(&log).expect("a file");
    let listener_output = || std::fs::read_to_string(&log).unwrap_or_default();
    let mut listener = language
        .command("listen", world)
        .arg(ids.len().to_string())
        .stdout(file)
        .spawn()
        .expect("the process starts");
    eventually(&format!("{} listens", language.name), async || {
        listener_output().contains("listening")
    })
    .await;

    for id in &ids {
        let new = shop::NewOrder {
            id: OrderId::new(id).unwrap(),
            ..world.new_order(&[("tea", 1)], Duration::from_secs(60))
        };
        world.create_overdue(&new).await;
    }

    let arguments: Vec<String> = std::iter::once("1s".to_owned()).chain(ids.iter().cloned()).collect();
    assert_eq!(
        language.run("publish", world, &arguments).await,
        format!("{ORDERS_PER_LANGUAGE} confirmed")
    );
    for id in &ids {
        world.wait_for_status(&OrderId::new(id).unwrap(), "closed").await;
    }

    let status = tokio::time::timeout(Duration::from_secs(60), listener.wait())
        .await
        .unwrap_or_else(|_| panic!("{} did not exit: {}", language.name, listener_output()))
        .expect("a status");
    assert!(status.success());
    for id in &ids {
        assert!(
            listener_output().contains(&format!("order.closed {id}\n")),
            "{} printed: {}",
            language.name,
            listener_output()
        );
    }

    let _ = std::fs::remove_file(&log);
}

/// A listener must not keep running silently after it loses its queue or connection.
#[tokio::test(flavor = "multi_thread")]
async fn disconnected_listener_fails_or_resumes() {
    let world = World::new().await;
    let log = std::env::temp_dir().join(format!("overdue-cut-off-{}", world.vhost));
    let listener_output = || std::fs::read_to_string(&log).unwrap_or_default();

    for language in languages().await {
        for lost_resource in ["queue", "connection"] {
            let file = std::fs::File::create(&log).expect("a file");
            let mut listener = language
                .command("listen", &world)
                .stdout(file)
                .spawn()
                .expect("the process starts");
            eventually(&format!("{} listens", language.name), async || {
                listener_output().contains("listening")
            })
            .await;

            match lost_resource {
                "queue" => {
                    let queue = format!("example.{}", language.name);
                    management(Method::DELETE, &["queues", &world.vhost, &queue], None).await;
                }
                _ => {
                    eventually("its connection is closed", async || {
                        world.close_broker_connections().await > 0
                    })
                    .await
                }
            }

            let amqp = world.amqp_client().await;
            eventually(
                &format!("{} notices that its {lost_resource} is gone", language.name),
                async || {
                    // A distinct subject, because the previous listener's unacknowledged events are redelivered.
                    let subject = format!("after the {lost_resource}");
                    let event = json!({ "id": "7", "type": "order.closed", "subject": subject }).to_string();
                    amqp.publish(
                        "overdue.events",
                        "order.closed",
                        event.as_bytes(),
                        BasicProperties::default(),
                    )
                    .await;

                    match listener.try_wait().expect("a status") {
                        Some(status) => !status.success(),
                        None => listener_output().contains(&subject),
                    }
                },
            )
            .await;
        }
    }

    let _ = std::fs::remove_file(&log);
    world.close().await;
}
