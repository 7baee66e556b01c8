//! Evidence about the gateways that the deployment has registered.

use connector::Connector;
use database::Client;
use store::StoreError;
use store::mode::Mode;
use store::money::Trades;
use support::finding::{Code, Evidence, Finding};
use worker::Gateways;

use crate::gateway_checks::verify_recorded_trades;

/// Names the gateways whose credentials this command lacks, and compares recent paid orders with their payments.
pub(crate) async fn examine(
    client: &Client,
    gateways: &Gateways,
    tables: Option<&dyn Connector>,
) -> Result<Evidence, StoreError> {
    let in_use = store::money::gateways_in_use(client).await?;
    let mut evidence = Evidence::default();

    // During a dry run, its report covers the paid orders.
    if !in_use.is_empty() && Mode::of(client).await? == Mode::Closing {
        evidence = dry_run::recorded_payments(client, tables, None)
            .await?
            .evidence(&in_use, "overdue doctor");
    }

    // Only a shop file can declare wallet payments, so elsewhere a missing payment is no proof of a problem.
    if tables.is_none() {
        evidence.not_verified.append(&mut evidence.failed);
    }

    evidence.merge(verify_recorded_trades(&Trades::new(client.clone()), gateways).await?);

    let configured = gateways.names();
    for name in in_use.iter().filter(|name| !configured.contains(name)) {
        let advice = "run overdue doctor with the gateway settings of the workers";
        evidence.not_verified.push(Finding::new(
            Code::CredentialMissing,
            format!("credentials for {name}"),
            "are not set here",
            advice,
        ));
    }
    Ok(evidence)
}
