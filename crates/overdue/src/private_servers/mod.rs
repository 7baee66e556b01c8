//! PostgreSQL and RabbitMQ for `overdue dev` and `overdue demo`. A second process, the supervisor, starts them and
//! stops them when its standard input closes. That happens however this process ends, even by SIGKILL.

pub(crate) mod supervisor;

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;

use anyhow::Context as _;
use local_servers::{Programs, State};
use settings::ProgramSettings;
use settings::failure::Failure;
use terminal::output::print;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use self::supervisor::{Data, Report};

/// Servers that run for as long as this value lives.
pub(crate) struct PrivateServers {
    /// Ports and passwords.
    pub(crate) state: State,
    supervisor: Child,
    data: Data,
}

impl PrivateServers {
    /// Starts servers whose data stays in this directory.
    pub(crate) async fn persistent(directory: &Path, programs: &Programs) -> Result<Self, Failure> {
        print(format_args!(
            "Starting PostgreSQL and RabbitMQ in {}",
            directory.display()
        ));

        let data = Data {
            directory: directory.to_owned(),
            temporary: false,
        };
        Self::start(data, programs).await
    }

    /// Starts servers whose data is deleted when they stop.
    pub(crate) async fn temporary(settings: &ProgramSettings) -> Result<Self, Failure> {
        let directory = std::env::temp_dir().join(format!("overdue-servers-{}", uuid::Uuid::now_v7().simple()));
        let programs = settings.find(&directory)?;

        // Other users may traverse the directory, because root runs PostgreSQL as another user. Its files are private.
        std::fs::create_dir(&directory)
            .and_then(|()| std::fs::set_permissions(&directory, std::fs::Permissions::from_mode(0o711)))
            .map_err(|error| Failure::other(format!("cannot create {}: {error}; check TMPDIR", directory.display())))?;

        print("Starting PostgreSQL and RabbitMQ with temporary data");
        let data = Data {
            directory,
            temporary: true,
        };
        Self::start(data, &programs).await
    }

    async fn start(data: Data, programs: &Programs) -> Result<Self, Failure> {
        let mut supervisor = spawn_supervisor(&data, programs)
            .map_err(|error| Failure::other(format!("cannot start the supervisor of the servers: {error}")))?;

        if let Err(failure) = read_report(&mut supervisor).await {
            stop(supervisor, &data).await?;
            return Err(failure);
        }

        let state = data.servers()?.state()?.context("the data directory was deleted")?;
        Ok(Self {
            state,
            supervisor,
            data,
        })
    }

    /// Stops the servers, and waits until they have exited.
    pub(crate) async fn stop(self) -> Result<(), Failure> {
        stop(self.supervisor, &self.data).await
    }
}

fn spawn_supervisor(data: &Data, programs: &Programs) -> std::io::Result<Child> {
    let mut command = Command::new(std::env::current_exe()?);
    command
        .arg(supervisor::COMMAND)
        .args([&programs.postgres, &programs.rabbitmq, &data.directory]);
    if data.temporary {
        command.arg("--temporary");
    }

    // Ctrl-C must not reach the supervisor, because the roles need the servers to finish their work.
    command
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
}

/// Waits until the supervisor reports whether the servers have started.
async fn read_report(supervisor: &mut Child) -> Result<(), Failure> {
    let output = supervisor
        .stdout
        .take()
        .context("the supervisor of the servers has no output")?;
    let line = BufReader::new(output)
        .lines()
        .next_line()
        .await
        .ok()
        .flatten()
        .unwrap_or_default();

    let report: Report = serde_json::from_str(&line).context("the supervisor of the servers has exited")?;
    report.map_err(Failure::other)
}

async fn stop(mut supervisor: Child, data: &Data) -> Result<(), Failure> {
    drop(supervisor.stdin.take());

    // A supervisor that was killed or has failed may have left servers or data behind.
    let has_cleaned_up = supervisor.wait().await.is_ok_and(|status| status.success());
    if !has_cleaned_up {
        data.shut_down()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn temporary_data_is_deleted_if_the_supervisor_fails() {
        let directory = tempfile::tempdir().unwrap();
        let data = Data {
            directory: directory.path().to_owned(),
            temporary: true,
        };
        let supervisor = Command::new("false").spawn().unwrap();

        stop(supervisor, &data).await.unwrap();

        assert!(!data.directory.exists());
    }
}
