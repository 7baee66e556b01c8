//! Runs the checks of `overdue doctor` in order, and collects their results.

use broker::{Broker, Management, RejectedEvents, Topology};
use store::StoreError;
use store::monitoring::Processes;
use support::boxed;
use support::finding::{Code, Diagnosis, Finding};
use support::text::escape;

use crate::clock::DatabaseClock;
use crate::deployment::Deployment;
use crate::error::DoctorError;
use crate::gateway_checks::Accounts;
use crate::ownership::{OTHERS_CONSUME, Ownership, foreign_vhost_message, others_consume, ownership};
use crate::{notes, payments, postgresql, remote_shop, statements};

/// An examination of a deployment. [`Self::start`] checks everything except RabbitMQ, which some roles do not use. One
/// of the `finish_…` methods then returns the result.
pub struct Examination<'a> {
    deployment: &'a Deployment<'a>,
    report: Diagnosis,
    /// `None` if the database could not be examined.
    clock: Option<DatabaseClock>,
}

impl<'a> Examination<'a> {
    /// Examines the database, the payment gateways and the shop. An unreachable server is a finding, not an error.
    #[boxed]
    pub async fn start(deployment: &'a Deployment<'a>) -> Result<Self, DoctorError> {
        let mut report = Diagnosis::default();

        let clock = postgresql::examine(deployment, &mut report).await?;
        if report.findings.is_empty() {
            report
                .verified
                .push("PostgreSQL: schema, clock, processes and backlogs".to_owned());
        }

        let (_, evidence) = Accounts::probe(deployment.gateways).await;
        report.merge(evidence);

        let mut examination = Self {
            deployment,
            report,
            clock,
        };
        if clock.is_some() {
            examination.report.notes.extend(notes::of_deployment(deployment).await);
            examination.examine_heartbeats().await;
            examination.examine_payments().await;
            examination.examine_statements().await;
        }
        examination.examine_shop().await;

        Ok(examination)
    }

    /// Examines RabbitMQ, and returns the result of all checks.
    pub async fn finish_with_broker(
        mut self,
        broker: &Broker,
        topology: &Topology,
        management: Option<&Management>,
    ) -> Result<Diagnosis, DoctorError> {
        let mut findings = Vec::new();
        findings.extend(self.shared_vhost(broker, topology).await);

        let now = self.clock.map(DatabaseClock::now);
        let verification = broker::diagnose(topology, broker, management, now).await?;
        findings.extend(verification.findings);
        self.report.notes.extend(verification.notes);
        self.report.add_unverified(verification.unchecked);

        // An error is ignored, because `start` has already reported an unreadable database.
        let rejected = self.rejected_events().await.unwrap_or_default();
        findings.extend(broker::diagnose_events(broker, management, &rejected).await?);

        self.record(findings, "RabbitMQ: login, exchanges and queues");
        Ok(self.report)
    }

    /// Returns the result, with the error from connecting to RabbitMQ as a finding.
    pub fn finish_with_unreachable_broker(mut self, error: String) -> Diagnosis {
        let advice = "check that the broker runs, and that URL, user, password and virtual host are correct";
        self.report
            .findings
            .push(Finding::new(Code::BrokerUnreachable, "broker", error, advice));
        self.report
    }

    /// Returns the result, with RabbitMQ listed as not checked.
    pub fn finish_without_broker(mut self) -> Diagnosis {
        self.report.add_unverified([Finding::new(
            Code::CheckSkipped,
            "RabbitMQ",
            "OVERDUE_AMQP_URL is not set for this process",
            "run overdue doctor with it",
        )]);
        self.report
    }

    /// Errors are ignored, because `postgresql.rs` reports them as findings.
    async fn examine_heartbeats(&mut self) {
        if let Ok(processes) = Processes::new(self.deployment.client.clone()).all().await {
            let loops = crate::processes::unchecked_loops(&processes);
            self.report.add_unverified(loops.into_iter().map(|point| Finding {
                object: escape(&point.object),
                ..point
            }));

            let tables = self.deployment.orders.tables;
            let current = tables.map(|tables| tables.profile().file_fingerprint.as_str());
            crate::processes::compare_shop_files(&processes, current, &mut self.report);
        }
    }

    async fn examine_payments(&mut self) {
        let Deployment {
            client,
            gateways,
            orders,
            ..
        } = self.deployment;

        match payments::examine(client, gateways, orders.tables).await {
            Ok(evidence) => self.report.merge(evidence),
            Err(error) => self.record_error("paid orders", &error),
        }
    }

    async fn examine_statements(&mut self) {
        if let Err(error) = statements::examine(&self.deployment.client, &mut self.report).await {
            self.record_error("statements", &error);
        }
    }

    async fn examine_shop(&mut self) {
        let deployment = self.deployment;

        if let Some(service) = &deployment.orders.service {
            let late_payments = deployment.late_payments.treatment;
            let findings = remote_shop::examine_service(service, deployment.has_reminders, late_payments).await;
            self.record(findings, "the shop's service responds, and its clock is right");
        }

        if let Some(tables) = deployment.orders.tables {
            let mut findings = remote_shop::examine_database(tables).await;
            if findings.is_empty() && self.clock.is_some() {
                findings.extend(remote_shop::recorded_outage(&deployment.client, tables).await);
            }
            if findings.is_empty() {
                self.report.notes.extend(remote_shop::examine_search(tables).await);
            }
            self.record(findings, "the shop's database accepts the statements of the shop file");

            if self.clock.is_some() {
                match remote_shop::examine_orders(&deployment.client, tables).await {
                    Ok(findings) => self.report.findings.extend(findings),
                    Err(error) => self.record_error("statuses of new orders", &error),
                }
            }
        }
    }

    /// Returns a finding if another deployment uses the virtual host.
    async fn shared_vhost(&self, broker: &Broker, topology: &Topology) -> Option<Finding> {
        let client = &self.deployment.client;

        if let Ok(Ownership::Foreign(owner)) = ownership(client, broker).await {
            let problem = foreign_vhost_message(broker.vhost(), &owner);
            let advice = "start no process with these settings";
            return Some(Finding::new(Code::VhostForeign, "virtual host", problem, advice));
        }

        if others_consume(client, broker, topology).await {
            let advice = "if this database is not a copy, start a worker, or find out why the running workers do not \
                          reach the database";
            return Some(Finding::new(Code::VhostShared, "virtual host", OTHERS_CONSUME, advice));
        }
        None
    }

    /// Counts the events that a queue has rejected, by type.
    async fn rejected_events(&self) -> Result<RejectedEvents, DoctorError> {
        let mut connection = self.deployment.connect_sqlx().await?;
        Ok(relay::rejected_events(&mut connection).await?.by_type)
    }

    /// Lists a check that ended with an error as not verified.
    fn record_error(&mut self, check: &str, error: &StoreError) {
        let advice = "fix that, then run overdue doctor";
        self.report
            .add_unverified([Finding::new(Code::CheckFailed, check, error.to_string(), advice)]);
    }

    /// Adds the findings of a check, or lists `statement` as verified if there are none.
    fn record(&mut self, findings: Vec<Finding>, statement: &str) {
        if findings.is_empty() {
            self.report.verified.push(statement.to_owned());
        }
        self.report.findings.extend(findings);
    }
}
