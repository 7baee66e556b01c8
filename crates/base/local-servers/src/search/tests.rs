use std::fs;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use super::{Programs, Search};
use crate::server::Server;

/// A machine that has only the programs which a test installs. They are searched in the order of installation.
struct Machine {
    root: TempDir,
    search: Search,
}

impl Machine {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().to_owned();
        Self {
            root,
            search: Search {
                directory,
                named_postgres: None,
                named_rabbitmq: None,
                folders: Vec::new(),
            },
        }
    }

    fn install(&mut self, programs: &[&str], version: &str) -> PathBuf {
        let folder = self.root.path().join(self.search.folders.len().to_string());
        fs::create_dir(&folder).unwrap();
        fs::write(
            folder.join("script"),
            format!("#!/bin/sh\necho 'postgres (PostgreSQL) {version}'\n"),
        )
        .unwrap();

        // Another process writes the programs, because a file cannot run while a forked test has it open.
        for program in programs {
            let status = Command::new("install")
                .args(["script", program])
                .current_dir(&folder)
                .status()
                .unwrap();
            assert!(status.success());
        }

        self.search.folders.push(folder.clone());
        folder
    }

    fn install_postgres(&mut self, version: &str) -> PathBuf {
        self.install(&["postgres", "initdb", "psql"], version)
    }

    fn install_rabbitmq(&mut self) -> PathBuf {
        self.install(&["rabbitmq-server"], "")
    }

    fn error(&self) -> String {
        self.search.programs().unwrap_err().to_string()
    }
}

#[test]
fn clients_and_old_versions_are_skipped() {
    let mut machine = Machine::new();
    machine.install(&["psql"], "17.2");
    machine.install_postgres("14.9");
    let usable = Programs {
        postgres: machine.install_postgres("18beta1"),
        rabbitmq: machine.install_rabbitmq(),
    };

    assert_eq!(machine.search.programs().unwrap(), usable);
}

#[test]
fn the_wrapper_of_the_system_service_is_bypassed() {
    let mut machine = Machine::new();
    let scripts = machine.root.path().join("lib/rabbitmq/bin");
    fs::create_dir_all(&scripts).unwrap();
    fs::rename(machine.install_rabbitmq(), &scripts).unwrap();
    let wrapper = machine.install_rabbitmq();

    assert_eq!(machine.search.find(Server::RabbitMq).unwrap().unwrap(), scripts);

    machine.search.named_rabbitmq = Some(wrapper);
    assert_eq!(machine.search.find(Server::RabbitMq).unwrap().unwrap(), scripts);
}

#[test]
fn a_missing_server_is_reported_with_an_install_command() {
    let mut machine = Machine::new();
    machine.install_postgres("15.1");

    let error = machine.error();

    assert!(
        error.starts_with("RabbitMQ is not installed") && error.contains("micromamba create"),
        "{error}"
    );
}

#[test]
fn existing_data_needs_its_own_version_of_postgres() {
    let mut machine = Machine::new();
    fs::create_dir_all(machine.root.path().join("postgres/data")).unwrap();
    fs::write(machine.root.path().join("postgres/data/PG_VERSION"), "15\n").unwrap();

    machine.install_postgres("17.2");
    assert!(machine.error().contains("needs PostgreSQL 15"), "{}", machine.error());

    let matching = machine.install_postgres("15.1");
    assert_eq!(machine.search.find(Server::Postgres).unwrap(), Some(matching));
}

#[test]
fn the_programs_of_the_last_start_are_preferred() {
    let mut machine = Machine::new();
    machine.install_postgres("17.2");
    machine.install_rabbitmq();
    let last_used = Programs {
        postgres: machine.install_postgres("17.2"),
        rabbitmq: machine.install_rabbitmq(),
    };

    last_used.remember(machine.root.path()).unwrap();

    assert_eq!(machine.search.programs().unwrap(), last_used);
}

#[test]
fn a_wrongly_named_folder_is_not_replaced_by_another_installation() {
    let mut machine = Machine::new();
    let postgres = machine.install_postgres("17.2");
    let rabbitmq = machine.install_rabbitmq();

    machine.search.named_rabbitmq = Some(postgres);
    assert!(
        machine.error().starts_with("OVERDUE_RABBITMQ_BIN"),
        "{}",
        machine.error()
    );

    machine.search.named_postgres = Some(rabbitmq);
    assert!(machine.error().starts_with("OVERDUE_PG_BIN"), "{}", machine.error());
}
