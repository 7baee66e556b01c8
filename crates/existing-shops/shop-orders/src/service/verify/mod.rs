//! Checks if a shop's service follows the contract `orders/1`, with about thirty rules that protect orders, stock and
//! money. The checks close and pay orders, which the service creates for this purpose with the feature `probe`.

mod batch_checks;
mod checks;
mod probes;
mod response_body;

use http::Method;
use serde_json::json;
use signed_http::conformance::{Caller, Check, Defect, Verdict, every_path_check, signature_checks};
use signed_http::{Environment, ReplayGuard};
use support::boxed;

use self::checks::Entry;
use self::probes::{Probes, verified_body};
use crate::service::contract::{CONTRACT, Description, ITEMS_MAX};
use crate::service::shop_service::ShopServiceSettings;

/// Runs all checks one after the other. Those that need orders are skipped if the service does not offer the feature
/// `probe`.
#[boxed]
pub async fn verify(settings: &ShopServiceSettings, environment: &Environment) -> Vec<Check> {
    let caller = Caller {
        base_url: settings.base_url.clone(),
        key_id: settings.key_id.clone(),
        secret: settings.secret.clone(),
        headers: vec![
            ("Overdue-Contract", CONTRACT.to_owned()),
            ("Request-Timeout", format!("{}ms", settings.call_timeout.as_millis())),
        ],
        environment: environment.clone(),
        replays: ReplayGuard::default(),
    };

    let description = describe(&caller).await;
    let clock_ahead = match &description {
        Ok(description) => description.clock - environment.clock.now(),
        Err(_) => time::Duration::ZERO,
    };
    let mut checks = vec![Check::from_result(
        "describe",
        "the service supports orders/1, and reports its maximum number of items and its time, to within 5 s",
        description.clone().map(drop),
    )];

    // The signature checks run even if `describe` has failed.
    checks.extend(signature_checks(&caller, &Method::POST, "/describe", b"{}", 207).await);

    let description = description.as_ref().ok();
    let probes = Probes {
        caller,
        run: environment.nonce.next()[..12].to_owned(),
        items_max: description.map_or(ITEMS_MAX, |description| description.items_max.min(ITEMS_MAX)),
        clock_ahead,
    };
    checks.push(every_path_check(&probes.caller, &harmless_calls(description)).await);

    for entry in checks::all(&probes) {
        checks.push(Check {
            name: entry.name.to_owned(),
            rule: entry.rule.to_owned(),
            verdict: run_check(entry, description).await,
        });
    }
    checks
}

/// Returns each path that the service offers, with a body that changes nothing.
fn harmless_calls(description: Option<&Description>) -> Vec<(String, String)> {
    let mut calls = vec![
        // The extra field makes the body differ from `{"ids":[]}`, which `Defect::OtherBody` signs in its place.
        ("/orders/load", json!({ "ids": [], "probe": true })),
        ("/orders/settle", json!({ "items": [] })),
    ];

    if offers(description, "overdue") {
        calls.push((
            "/orders/overdue",
            json!({ "before": "2000-01-01T00:00:00Z", "limit": 1 }),
        ));
    }
    if offers(description, "note") {
        calls.push(("/orders/note", json!({ "items": [] })));
    }
    if offers(description, "probe") {
        calls.push(("/probe", json!({ "items": [] })));
    }

    calls
        .into_iter()
        .map(|(path, body)| (path.to_owned(), body.to_string()))
        .collect()
}

/// Runs a check if the service offers the features that it needs.
async fn run_check(entry: Entry<'_>, description: Option<&Description>) -> Verdict {
    // If `describe` has failed, the check would fail for the same reason.
    if description.is_none() {
        return Verdict::Skipped("correct `describe` first".to_owned());
    }

    if let Some(feature) = entry.feature
        && !offers(description, feature)
    {
        let reason = format!("the service does not offer the feature `{feature}`");
        // A missing feature `probe` leaves a mandatory rule untested, so the check counts as skipped. The rules of
        // the other features do not apply to a service that does not offer them.
        return if feature == "probe" {
            Verdict::Skipped(reason)
        } else {
            Verdict::NotOffered(reason)
        };
    }

    if matches!(entry.feature, Some("overdue" | "revive")) && !offers(description, "probe") {
        let reason = "the check needs test orders, but the service does not offer the feature `probe`";
        return Verdict::Skipped(reason.to_owned());
    }

    match entry.check.await {
        Ok(()) => Verdict::Passed,
        Err(reason) => Verdict::Failed(reason),
    }
}

fn offers(description: Option<&Description>, feature: &str) -> bool {
    description.is_some_and(|description| description.features.iter().any(|offered| offered == feature))
}

/// Calls `/describe`, and checks the contract, the maximum number of items and the clock in the response.
async fn describe(caller: &Caller) -> Result<Description, String> {
    let response = caller.call(&Method::POST, "/describe", b"{}", &Defect::None).await?;
    let response = verified_body("/describe", &response)?;
    let description: Description = serde_json::from_value(response)
        .map_err(|error| format!("the response to /describe does not follow the contract: {error}"))?;

    if !description.contracts.iter().any(|contract| contract == CONTRACT) {
        return Err(format!("the service supports {:?}", description.contracts));
    }
    if description.items_max == 0 {
        return Err("items_max is 0".to_owned());
    }

    let skew = description.clock - caller.environment.clock.now();
    if skew.abs() > time::Duration::seconds(5) {
        return Err(format!(
            "the service's clock differs from this machine's by {} s",
            skew.whole_seconds()
        ));
    }

    Ok(description)
}
