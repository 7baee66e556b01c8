//! The Helm chart, and the resources of operators.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Stdio;

use serde_json::Value;
use tests::{ISOLATION, Process, read, repository};
use tokio::io::AsyncWriteExt as _;

use crate::tools::{succeeds, tool};

/// Renders the chart and returns its objects, and what linter and schemas find wrong.
async fn rendered(values: &str, settings: &[&str]) -> (Vec<Value>, Vec<String>) {
    let chart = repository("deploy/helm/overdue");
    let mut command = tool("python3");
    command
        .arg(repository("tests/deploy/render.py"))
        .arg(&chart)
        .arg(chart.join(format!("ci/{values}-values.yaml")));
    split(&succeeds(command.args(settings)).await)
}

pub(crate) fn split(json: &str) -> (Vec<Value>, Vec<String>) {
    let mut all: Value = serde_json::from_str(json).expect("JSON");
    (
        all["objects"].as_array().cloned().expect("objects"),
        serde_json::from_value(all["wrong"].take()).expect("texts"),
    )
}

/// One set of values.
pub(crate) async fn chart(values: &'static str) -> String {
    let (objects, wrong) = rendered(values, &[]).await;
    assert_eq!(wrong, Vec::<String>::new());
    let (settings, files) = (known_settings().await, Files::new(values).await);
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
                let [variable, value] = ["name", "value"].map(|key| variable[key].as_str().expect("a text"));
                assert!(
                    settings.contains(variable),
                    "{name} sets {variable}, which the program does not know"
                );
                command.env(variable, files.here(value));
            }
            // All that it lacks are the servers.
            if arguments[0] == "run" {
                let process = Process::spawn(command, "pod");
                process.says("the process waits for a server").await;
                process.stop().await;
                continue;
            }
            let output = command.output().await.expect("the program runs");
            assert_eq!(
                output.status.code(),
                Some(3),
                "{name}: {}",
                String::from_utf8_lossy(&output.stderr)
            );
        }
    }
    for object in objects.iter().filter(|object| object["kind"] == "PrometheusRule") {
        assert!(
            read("deploy/prometheus/alerts.yml").contains(
                object["spec"]["groups"][0]["rules"][0]["alert"]
                    .as_str()
                    .expect("an alert")
            )
        );
    }
    let own = validated_by_operators(&objects).await;
    format!(
        "linted; {} objects valid for Kubernetes 1.30 and 1.37, {own} of them for an operator; {pods} pods restricted, and started as far as that goes without servers",
        objects.len()
    )
}

/// What is mounted into the pods.
struct Files(PathBuf);

impl Files {
    async fn new(values: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("overdue-mounted-{values}-{}", std::process::id()));
        std::fs::create_dir_all(&folder).expect("a folder");
        let file = |name: &str| folder.join(name);
        let keys = tests::keys().await;
        std::fs::copy(keys.merchant_key_file(), file("merchant.pem")).expect("the merchant's key");
        std::fs::copy(keys.public_key_file(gateway_sim::Signer::PublicKey), file("wechat.pem")).expect("a public key");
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

    /// A value as it is on this machine.
    fn here(&self, value: &str) -> String {
        let folder = self.0.to_str().expect("a path");
        let value = value
            .replace("/run/secrets/overdue", folder)
            .replace("/etc/overdue", folder);
        value
            .replace(":8080", ":0")
            .replace("https://orders.shop.svc", "https://127.0.0.1:9")
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Values that would do nothing, or harm, are refused by their names.
pub(crate) async fn bad_values() -> String {
    let cases = [
        ("roles.wroker.replicas=2", "wroker"),
        ("roles.worker.replicas=-1", "replicas"),
        ("existingSecret=\"\"", "existingSecret"),
        ("settings.OVERDUE_AMQP_URL=\"amqp://u:p@h\"", "OVERDUE_AMQP_URL"),
        ("settings.PAYMENT_TIMEOUTS=\"30m\"", "PAYMENT_TIMEOUTS"),
        ("settings.OVERDUE_WECHAT_MCHID=1900000001", "OVERDUE_WECHAT_MCHID"),
        ("image.digest=\"latest\"", "digest"),
        ("migrate=null", "migrate"),
        ("shopFile=\"shop.toml\"", "--set-file"),
    ];
    for (setting, word) in cases {
        let (_, wrong) = rendered("small", &[setting]).await;
        assert!(wrong.iter().any(|text| text.contains(word)), "{setting}: {wrong:?}");
    }

    let (_, wrong) = rendered("elsewhere", &["shopFile=\"url = ''\""]).await;
    assert!(
        wrong.iter().any(|text| text.contains("OVERDUE_SHOP_URL")),
        "two shops: {wrong:?}"
    );

    format!("{} mistakes refused by name", cases.len() + 1)
}

/// Values that are odd, and right.
pub(crate) async fn odd_values() -> String {
    let cases = [
        ("settings=null", "files=null"),
        ("existingSecret=\"20240101\"", "files.configMap=\"1e6\""),
        ("enabled=true", "global={\"domain\":\"example.com\"}"),
    ];
    for (one, other) in cases {
        let (_, wrong) = rendered("small", &[one, other]).await;
        assert_eq!(wrong, Vec::<String>::new(), "{one}, {other}");
    }
    // Who names the clients of the API lets nobody else in: policies add up.
    let clients = "networkPolicy.clientsFrom=[{\"podSelector\":{\"matchLabels\":{\"app\":\"shop\"}}}]";
    let (objects, _) = rendered("small", &["roles.api.replicas=1", clients]).await;
    let policies = objects.iter().filter(|object| object["kind"] == "NetworkPolicy");
    let opens_api = policies.filter(|policy| {
        let among = policy
            .pointer("/spec/podSelector/matchExpressions/0/values")
            .and_then(Value::as_array);
        among.is_none_or(|roles| roles.contains(&"api".into()))
    });
    let from: Vec<&Value> = opens_api.map(|policy| &policy["spec"]["ingress"][0]["from"]).collect();
    assert_eq!(
        from,
        [&serde_json::json!([{ "podSelector": { "matchLabels": { "app": "shop" } } }])]
    );
    format!(
        "{} odd sets of values taken; the API is open to its clients alone",
        cases.len()
    )
}

/// The examples for RabbitMQ's operator and CloudNativePG.
pub(crate) async fn servers() -> String {
    let mut command = tool("python3");
    command.arg(repository("tests/deploy/render.py")).arg("manifests");
    command.args(["rabbitmq", "postgresql"].map(|name| repository(&format!("deploy/kubernetes/{name}.yaml"))));
    let (objects, wrong) = split(&succeeds(&mut command).await);
    assert_eq!(wrong, Vec::<String>::new());
    assert_eq!(
        objects.iter().map(|object| object["kind"].as_str()).collect::<Vec<_>>(),
        [Some("RabbitmqCluster"), Some("Cluster")]
    );
    // The node's configuration exists once more here, since an operator takes it as a text.
    let is_setting = |line: &&str| !line.trim().is_empty() && !line.trim().starts_with(['#', '%']);
    let inner = objects[0]["spec"]["rabbitmq"].clone();
    for (file, field) in [
        ("rabbitmq/rabbitmq.conf", "additionalConfig"),
        ("rabbitmq/advanced.config", "advancedConfig"),
    ] {
        let text = inner[field].as_str().expect("a text");
        for line in read(file).lines().filter(is_setting) {
            assert!(
                text.lines().any(|own| own.trim() == line.trim()),
                "{field} lacks `{line}` of {file}"
            );
        }
    }
    assert_eq!(validated_by_operators(&objects).await, 1, "CloudNativePG's schema");
    "CloudNativePG's by its schema; RabbitMQ's settings are those of rabbitmq/".to_owned()
}

fn overdue() -> tokio::process::Command {
    tool(tests::binary().to_str().expect("a path"))
}

/// Every variable that the program reads.
async fn known_settings() -> BTreeSet<String> {
    let help = succeeds(overdue().args(["run", "--help"]).env("COLUMNS", "1000")).await;
    let words = help.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words
        .filter(|word| word.starts_with("OVERDUE_"))
        .map(str::to_owned)
        .collect()
}

/// Resources of the Prometheus Operator and of CloudNativePG, by their own definitions. Returns how many there were.
async fn validated_by_operators(objects: &[Value]) -> usize {
    let script = "
        const of = path => import(`${process.env.NODE_PATH}/@kubernetes-models/${path}/v1/index.js`);
        const models = { ...await of('prometheus-operator/monitoring.coreos.com'), ...await of('cloudnative-pg/postgresql.cnpg.io') };
        const own = JSON.parse((await import('fs')).readFileSync(0)).filter(({ apiVersion }) => /coreos|cnpg/.test(apiVersion));
        for (const object of own) new models[object.kind](object).validate();
        console.log(own.length);";
    let mut command = tool("node");
    let mut child = command
        .args(["--input-type=module", "-e", script])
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
        .expect("it reads");
    let output = child.wait_with_output().await.expect("it ends");
    assert!(output.status.success(), "a resource is not valid: see above");
    String::from_utf8_lossy(&output.stdout)
        .trim()
        .parse()
        .expect("a number")
}
