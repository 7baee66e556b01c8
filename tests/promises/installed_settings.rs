//! Commands use the settings that are installed on the machine, unless they are given others.

use std::collections::BTreeMap;
use std::process::Output;

use serde_json::Value;
use tempfile::TempDir;
use tests::{World, binary, repository};
use tokio::process::Command;

/// Temporary directory that replaces `/etc/overdue`.
struct Installation(TempDir);

impl Installation {
    fn new(settings: &str, database_url: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("credentials")).unwrap();
        std::fs::write(folder.path().join("credentials/database-url"), database_url).unwrap();
        std::fs::write(folder.path().join("overdue.env"), settings).unwrap();
        Self(folder)
    }

    /// Creates an installation whose database is unreachable.
    fn without_server(settings: &str) -> Self {
        Self::new(settings, "postgres://overdue@127.0.0.1:1/overdue")
    }

    async fn run(&self, arguments: &[&str], variables: &[(&str, &str)]) -> Output {
        Command::new(binary())
            .env_clear()
            .env("OVERDUE_SETTINGS_DIR", self.0.path())
            .envs(variables.iter().copied())
            .args(arguments)
            .current_dir(repository(""))
            .output()
            .await
            .unwrap()
    }

    /// Runs a command and returns its standard output, followed by its standard error.
    async fn output_of(&self, arguments: &[&str], variables: &[(&str, &str)]) -> String {
        let output = self.run(arguments, variables).await;
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    /// Returns `VALUE from SOURCE` per setting. The source `installed` is this directory.
    async fn settings(&self, flags: &[&str], variables: &[(&str, &str)]) -> BTreeMap<String, String> {
        let json = self
            .output_of(&[&["settings", "--json"], flags].concat(), variables)
            .await;
        let json = json.replace(self.0.path().to_str().unwrap(), "installed");
        let rows: Vec<BTreeMap<String, String>> = serde_json::from_str(&json).unwrap();

        rows.iter()
            .map(|row| (row["name"].clone(), format!("{} from {}", row["value"], row["source"])))
            .collect()
    }
}

#[tokio::test]
async fn a_command_without_settings_uses_the_installed_ones() {
    let world = World::without_broker().await;
    let installation = Installation::new("OVERDUE_KEEP_ORDERS=90days\nOVERDUE_LOG=\"''\"", &world.database_url);

    let audit = installation
        .run(&["audit", "--json"], &[("OVERDUE_DATABASE_URL", "")])
        .await;
    assert_eq!(serde_json::from_slice::<Value>(&audit.stdout).unwrap()["clean"], true);

    let pruned = installation.run(&["prune", "--dry-run"], &[]).await;
    assert!(pruned.status.success(), "{pruned:?}");
    world.close().await;
}

#[tokio::test]
async fn flags_override_variables_which_override_installed_settings() {
    let installation = Installation::without_server(
        "OVERDUE_SHARDS=2\nOVERDUE_PIPELINES=2\nOVERDUE_SWEEP_EVERY=2s\nOVERDUE_API_TOKEN_FILE=/etc/hostname",
    );
    let variables = [
        ("OVERDUE_SHARDS", "3"),
        ("OVERDUE_PIPELINES", "3"),
        ("OVERDUE_API_TOKEN", "secret"),
    ];
    let settings = installation.settings(&["--shards=4", "--all"], &variables).await;

    assert_eq!(settings["OVERDUE_SHARDS"], "4 from flag");
    assert_eq!(settings["OVERDUE_PIPELINES"], "3 from variable");
    assert_eq!(settings["OVERDUE_SWEEP_EVERY"], "2s from installed");
    assert_eq!(settings["OVERDUE_SWEEP_GRACE"], "1m from default");
    assert!(
        !settings.contains_key("OVERDUE_API_TOKEN_FILE"),
        "a secret replaces its file"
    );
}

#[tokio::test]
async fn a_command_that_names_a_server_or_a_shop_gets_no_installed_setting() {
    let installation = Installation::without_server("OVERDUE_STRIPE_KEY=sk_live_production");

    let mut results = Vec::new();
    for flag in ["--shop-file=staging.toml", "--database-url-file=staging"] {
        results.push(installation.settings(&[flag], &[]).await);
    }
    for variable in [
        ("OVERDUE_SHOP_DATABASE_URL", "mysql://127.0.0.1/staging"),
        ("OVERDUE_DATABASE_URL", "postgres://127.0.0.1/staging"),
        ("OVERDUE_AMQP_URL_FILE", "staging"),
    ] {
        results.push(installation.settings(&[], &[variable]).await);
    }

    for settings in results {
        let uses_installed = settings.values().any(|setting| setting.ends_with("from installed"));
        assert!(!uses_installed, "{settings:?}");
    }
}

#[tokio::test]
async fn an_offline_command_ignores_installed_settings_if_given_any_setting() {
    let installation = Installation::without_server("OVERDUE_PAYMENT_TIMEOUTS=47m");

    // The log level does not count as a setting.
    let topology = installation
        .output_of(&["topology", "export"], &[("OVERDUE_LOG", "warn")])
        .await;
    assert!(topology.contains("delay.47m"));

    let topology = installation.output_of(&["topology", "export", "--shards=2"], &[]).await;
    assert!(topology.contains("delay.30m.1") && !topology.contains("delay.47m"));
}

#[tokio::test]
async fn only_a_copy_of_the_installed_shop_file_gets_its_settings() {
    // Any file serves as the shop file. The installed URL is invalid, so the error shows whether it was used.
    let installation =
        Installation::without_server("OVERDUE_SHOP_FILE=Cargo.toml\nOVERDUE_SHOP_DATABASE_URL=installed://shop");
    let copy = installation.0.path().join("copy.toml");
    std::fs::copy(repository("Cargo.toml"), &copy).unwrap();

    for (file, uses_url) in [(copy.to_str().unwrap(), true), ("deny.toml", false)] {
        for arguments in [["shop", "check", file], ["doctor", "--shop-file", file]] {
            let error = installation.output_of(&arguments, &[]).await;
            assert_eq!(
                error.contains("OVERDUE_SHOP_DATABASE_URL: the URL must"),
                uses_url,
                "{arguments:?}: {error}"
            );
        }
    }
}

#[tokio::test]
async fn demo_and_dev_ignore_the_installed_deployment() {
    let installation = Installation::without_server("OVERDUE_STATEMENT_TIMEOUT=invalid");
    let data = installation.0.path().join("data");

    for arguments in [&["demo"][..], &["dev", "--data-dir", data.to_str().unwrap()]] {
        let error = installation
            .output_of(arguments, &[("OVERDUE_PG_BIN", "/nowhere")])
            .await;
        assert!(
            error.contains("/nowhere") && !error.contains("OVERDUE_STATEMENT_TIMEOUT"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn secrets_are_hidden_and_mistakes_are_reported() {
    let installation = Installation::without_server(
        "OVERDUE_AMQP_URL=amqp://user:hunter2@broker
         OVERDUE_PREVIOUS_STRIPE_KEY=hunter2
         OVERDUE_API_TOKEN_FILE=hunter2
         OVERDUE_SHOP_URL=https://user:hunter2@shop:no-port
         OVERDUE_OTLP_ENDPOINT=https://collector/?key=hunter2
         OVERDUE_STRIP_KEY=hunter2
         export OVERDUE_SHOP_SECRET=hunter2",
    );

    let output = installation.output_of(&["settings"], &[]).await;
    assert_eq!(output.matches("(hidden").count(), 5, "{output}");
    assert!(output.contains("OVERDUE_STRIP_KEY is not a setting") && output.contains("line 7"));
    assert!(!output.contains("hunter2"), "{output}");
}

#[tokio::test]
async fn a_mistyped_dry_run_prevents_the_start() {
    // The URL is invalid, so that a process ends with another error if it gets further.
    let mistyped = Installation::new("\nOVERDUE_WATCH: true", "invalid");
    let correct = Installation::new("", "invalid");
    let other_database = ("OVERDUE_DATABASE_URL", "other");
    let unit_copies = ("CREDENTIALS_DIRECTORY", mistyped.0.path().to_str().unwrap());

    for (installation, variables, error) in [
        (&mistyped, vec![], "error: line 2 of"),
        (&correct, vec![other_database, unit_copies], "error: line 2 of"),
        (
            &correct,
            vec![("OVERDUE_WACTH", "true")],
            "error: the variable OVERDUE_WACTH",
        ),
        (&correct, vec![("OVERDUE_WATCH_SERVICE_PORT", "80")], "URL is not valid"),
        (&mistyped, vec![("OVERDUE_WATCH", "true")], "URL is not valid"),
        (&mistyped, vec![other_database], "URL is not valid"),
    ] {
        let output = installation.output_of(&["run", "--only=sweep"], &variables).await;
        assert!(output.contains(error), "{variables:?}: {output}");
    }
}

#[tokio::test]
async fn doctor_reports_the_ignored_lines_of_all_files() {
    let world = World::new().await;
    let settings = format!("OVERDUE_AMQP_URL={}\noverdue_api_token=hunter2", world.amqp_url);
    let installation = Installation::new(&settings, &world.database_url);
    std::fs::write(installation.0.path().join("worker.env"), "OVERDUE_STRIP_KEY=hunter2").unwrap();

    let output = installation.output_of(&["doctor", "--json"], &[]).await;

    assert_eq!(output.matches("setting_ignored").count(), 2, "{output}");
    assert!(output.contains("worker.env") && !output.contains("hunter2"), "{output}");
    world.close().await;
}
