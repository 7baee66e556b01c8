//! Checks of the Helm chart, and of the example resources for Kubernetes operators.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Stdio;

use serde_json::Value;
use tests::{ISOLATION, Process, read, repository};
use tokio::io::AsyncWriteExt as _;

use crate::tools::{overdue, run_checked, tool};

/// Exit code of a command that cannot reach a server.
const EXIT_UNREACHABLE: i32 = 3;

/// Renders the chart. Returns its objects, and the errors from the linter and the schemas.
async fn render(values: &str, settings: &[&str]) -> (Vec<Value>, Vec<String>) {
    let chart = repository("deploy/helm/overdue");
    let mut command = tool("python3");
    command
        .arg(repository("tests/deploy/render.py"))
        .arg(&chart)
        .arg(chart.join(format!("ci/{values}-values.yaml")));

    parse_rendered(&run_checked(command.args(settings)).await)
}

/// Parses the output of `render.py` into objects and errors.
pub(crate) fn parse_rendered(json: &str) -> (Vec<Value>, Vec<String>) {
    let mut output: Value = serde_json::from_str(json).expect("JSON");
    let objects = output["objects"].as_array().cloned().expect("objects");
    let errors = serde_json::from_value(output["wrong"].take()).expect("strings");

    (objects, errors)
}

/// Renders the chart with one of its `ci/` values files, and checks each pod's security context and command.
pub(crate) async fn chart(values: &'static str) -> String {
    let (objects, errors) = render(values, &[]).await;
    assert_eq!(errors, Vec::<String>::new());

    let settings = known_settings().await;
    let files = MountedFiles::new(values).await;
    let mut pods = 0;
    for object in &objects {
        let Some(pod) = object
            .pointer("/spec/template/spec")
            .filter(|pod| pod["containers"].is_array())
        else {
            continue;
        };

        pods += 1;
        let name = &object["metadata"]["name"];
        assert_eq!(pod["securityContext"]["runAsNonRoot"], true, "{name}");
        for container in pod["containers"].as_array().into_iter().flatten() {
            assert_eq!(container["securityContext"]["readOnlyRootFilesystem"], true, "{name}");
            assert_eq!(container["securityContext"]["capabilities"]["drop"][0], "ALL", "{name}");

            let arguments: Vec<&str> = container["args"]
                .as_array()
                .expect("arguments")
                .iter()
                .filter_map(Value::as_str)
                .collect();

            let mut command = overdue();
            command.args(&arguments).env_clear().envs(ISOLATION);
            for variable in container["env"].as_array().into_iter().flatten() {
                let [variable, value] = ["name", "value"].map(|key| variable[key].as_str().expect("a string"));
                assert!(
                    settings.contains(&variable.replace("ACCOUNT_APP_", "")),
                    "{name} sets {variable}, which the program does not know"
                );
                command.env(variable, files.localize(value));
            }

            assert_only_servers_are_missing(command, arguments[0], name).await;
        }
    }

    assert!(pods > 0, "the chart has no pods");

    let has_monitoring = objects.iter().any(|object| object["kind"] == "PrometheusRule");
    assert_eq!(has_monitoring, values == "production");
    for object in objects.iter().filter(|object| object["kind"] == "PrometheusRule") {
        let first_rule = &object["spec"]["groups"][0]["rules"][0];
        let alert = first_rule["alert"].as_str().expect("an alert");
        assert!(read("deploy/prometheus/alerts.yml").contains(alert));
    }

    let custom_resources = validate_custom_resources(&objects).await;
    assert!(
        custom_resources > 0 || !has_monitoring,
        "no custom resource was validated"
    );

    format!(
        "linted; {} objects valid for Kubernetes 1.30 and 1.37, {custom_resources} of them custom resources; \
             {pods} pods restricted, and started without servers",
        objects.len()
    )
}

/// Asserts that a container's command accepts its settings and gets as far as connecting.
async fn assert_only_servers_are_missing(mut command: tokio::process::Command, subcommand: &str, name: &Value) {
    if subcommand == "run" {
        let process = Process::spawn(command, "pod");
        process.wait_for_log("the process waits for a server").await;
        process.stop().await;
    } else {
        let output = command.output().await.expect("the program runs");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(EXIT_UNREACHABLE), "{name}: {stderr}");
    }
}

/// A temporary folder with the files that a cluster would mount into the pods.
struct MountedFiles(PathBuf);

impl MountedFiles {
    async fn new(values: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("overdue-mounted-{values}-{}", std::process::id()));
        std::fs::create_dir_all(&folder).expect("a folder");
        let file = |name: &str| folder.join(name);

        let keys = tests::keys().await;
        std::fs::copy(keys.merchant_key_file(), file("merchant.pem")).expect("the merchant's key");
        std::fs::copy(keys.public_key_file(gateway_sim::Signer::PublicKey), file("wechat.pem")).expect("a public key");
        std::fs::copy(file("wechat.pem"), file("alipay.pem")).expect("a public key");

        for (name, text) in [
            (
                "database-url",
                "postgres://overdue:secret@127.0.0.1:1/overdue?sslmode=disable",
            ),
            ("amqp-url", "amqp://overdue:secret@127.0.0.1:1"),
            ("management-url", "http://overdue:secret@127.0.0.1:1"),
            ("api-token", "sixteen-bytes-or-more"),
            ("shop-secret", "thirty-two bytes, or a few more of them"),
            ("wechat-api-v3-key", "0123456789abcdef0123456789abcdef"),
            (
                "endpoints.toml",
                &tests::endpoint("shop", "https://127.0.0.1:9/hooks", ""),
            ),
            (
                "users.toml",
                "[alice]\nrole = \"look\"\npassword = \"$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$c2FsdHNhbHRzYWx0\"\n",
            ),
        ] {
            std::fs::write(file(name), text).expect("a file");
        }

        Self(folder)
    }

    /// Replaces the cluster's paths and addresses in a setting with local ones.
    fn localize(&self, value: &str) -> String {
        let folder = self.0.to_str().expect("a path");
        value
            .replace("/run/secrets/overdue", folder)
            .replace("/etc/overdue", folder)
            .replace(":8080", ":0")
            .replace("https://orders.shop.svc", "https://127.0.0.1:9")
    }
}

impl Drop for MountedFiles {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Ineffective or harmful values are rejected with an error that names them.
pub(crate) async fn bad_values() -> String {
    let cases = [
        ("roles.wroker.replicas=2", "wroker"),
        ("roles.worker.replicas=-1", "replicas"),
        ("existingSecret=\"\"", "existingSecret"),
        ("settings.OVERDUE_AMQP_URL=\"amqp://u:p@h\"", "OVERDUE_AMQP_URL"),
        (
            "settings.OVERDUE_ACCOUNT_APP_STRIPE_KEY=\"sk_live\"",
            "OVERDUE_ACCOUNT_APP_STRIPE_KEY",
        ),
        ("settings.PAYMENT_TIMEOUTS=\"30m\"", "PAYMENT_TIMEOUTS"),
        ("settings.OVERDUE_WECHAT_MCHID=1900000001", "OVERDUE_WECHAT_MCHID"),
        ("image.digest=\"latest\"", "digest"),
        ("migrate=null", "migrate"),
        ("shopFile=\"shop.toml\"", "--set-file"),
    ];
    for (setting, word) in cases {
        let (_, errors) = render("small", &[setting]).await;
        assert!(errors.iter().any(|text| text.contains(word)), "{setting}: {errors:?}");
    }

    let (_, errors) = render("elsewhere", &["shopFile=\"url = ''\""]).await;
    assert!(
        errors.iter().any(|text| text.contains("OVERDUE_SHOP_URL")),
        "two shops: {errors:?}"
    );

    format!("{} mistakes rejected by name", cases.len() + 1)
}

/// Unusual but valid values are accepted.
pub(crate) async fn odd_values() -> String {
    let cases = [
        ("settings=null", "files=null"),
        ("existingSecret=\"20240101\"", "files.configMap=\"1e6\""),
        ("enabled=true", "global={\"domain\":\"example.com\"}"),
    ];
    for (one, other) in cases {
        let (_, errors) = render("small", &[one, other]).await;
        assert_eq!(errors, Vec::<String>::new(), "{one}, {other}");
    }

    // Network policies are additive, so only the one that lists the API's clients may select the API.
    let clients = "networkPolicy.clientsFrom=[{\"podSelector\":{\"matchLabels\":{\"app\":\"shop\"}}}]";
    let (objects, _) = render("small", &["roles.api.replicas=1", clients]).await;

    let policies = objects.iter().filter(|object| object["kind"] == "NetworkPolicy");
    let api_policies = policies.filter(|policy| {
        let selected_roles = policy
            .pointer("/spec/podSelector/matchExpressions/0/values")
            .and_then(Value::as_array);
        selected_roles.is_none_or(|roles| roles.contains(&"api".into()))
    });
    let from: Vec<&Value> = api_policies
        .map(|policy| &policy["spec"]["ingress"][0]["from"])
        .collect();
    assert_eq!(
        from,
        [&serde_json::json!([{ "podSelector": { "matchLabels": { "app": "shop" } } }])]
    );

    format!(
        "{} unusual sets of values accepted; the API is open only to its clients",
        cases.len()
    )
}

/// The examples for RabbitMQ's operator and CloudNativePG.
pub(crate) async fn servers() -> String {
    let mut command = tool("python3");
    command.arg(repository("tests/deploy/render.py")).arg("manifests");
    command.args(["rabbitmq", "postgresql"].map(|name| repository(&format!("deploy/kubernetes/{name}.yaml"))));

    let (objects, errors) = parse_rendered(&run_checked(&mut command).await);
    assert_eq!(errors, Vec::<String>::new());
    assert_eq!(
        objects.iter().map(|object| object["kind"].as_str()).collect::<Vec<_>>(),
        [Some("RabbitmqCluster"), Some("Cluster")]
    );

    // The operator takes RabbitMQ's configuration inline, so the manifest has a copy that must stay complete.
    let is_setting = |line: &&str| !line.trim().is_empty() && !line.trim().starts_with(['#', '%']);
    let spec = objects[0]["spec"]["rabbitmq"].clone();
    for (file, field) in [
        ("rabbitmq/rabbitmq.conf", "additionalConfig"),
        ("rabbitmq/advanced.config", "advancedConfig"),
    ] {
        let text = spec[field].as_str().expect("a string");
        for line in read(file).lines().filter(is_setting) {
            assert!(
                text.lines().any(|copy| copy.trim() == line.trim()),
                "{field} lacks `{line}` of {file}"
            );
        }
    }

    assert_eq!(validate_custom_resources(&objects).await, 1, "CloudNativePG's schema");
    "CloudNativePG's by its schema; RabbitMQ's settings are those of rabbitmq/".to_owned()
}

/// Every variable that the program reads.
async fn known_settings() -> BTreeSet<String> {
    let help = run_checked(overdue().args(["run", "--help-all"]).env("COLUMNS", "1000")).await;
    let words = help.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words
        .filter(|word| word.starts_with("OVERDUE_"))
        .map(str::to_owned)
        .collect()
}

/// Validates the resources of the Prometheus Operator and CloudNativePG against their schemas. Returns their count.
async fn validate_custom_resources(objects: &[Value]) -> usize {
    let mut child = tool("node")
        .arg(repository("tests/deploy/validate-resources.mjs"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("node");

    let json = serde_json::to_vec(objects).expect("JSON");
    child
        .stdin
        .take()
        .expect("standard input")
        .write_all(&json)
        .await
        .expect("the process reads");

    let output = child.wait_with_output().await.expect("the process ends");
    assert!(output.status.success(), "a resource is not valid: see above");

    String::from_utf8_lossy(&output.stdout)
        .trim()
        .parse()
        .expect("a number")
}
