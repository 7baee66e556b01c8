//! Checks if a shop's service follows the contract `orders/1`, with about thirty rules that protect orders, stock and
//! money. The checks close and pay orders, which the service creates for this purpose with the feature `probe`.

mod checks;
mod probes;
mod together;

use http::Method;
use serde_json::json;
use signed::Environment;
use signed::conformance::{Caller, Check, Defect, Verdict, every_path_check, signature_checks};

use self::probes::{Probes, accepted};
use crate::service::contract::{CONTRACT, Described, ITEMS_MAX};
use crate::service::shop_service::ShopServiceSettings;

/// Runs all checks one after the other. Those that need orders are skipped if the service does not offer the feature
/// `probe`.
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
    };
    let mut checks = Vec::new();
    let described = described(&caller).await;
    let features = described
        .as_ref()
        .map_or_else(|_| Vec::new(), |described| described.features.clone());
    // If `describe` fails, the checks of `checks::all` are skipped, because they would fail for the same reason. The
    // checks of signatures still run.
    let is_described = described.is_ok();
    let clock_ahead = described.as_ref().map_or(time::Duration::ZERO, |described| {
        described.clock - environment.clock.now()
    });
    let items_max = described
        .as_ref()
        .map_or(ITEMS_MAX, |described| described.items_max.min(ITEMS_MAX));
    checks.push(Check::of(
        "describe",
        "the service supports orders/1, and reports its maximum number of items and its time, to within 5 s",
        described.map(drop),
    ));
    checks.extend(signature_checks(&caller, &Method::POST, "/describe", b"{}", 207).await);
    let probes = Probes {
        caller,
        run: environment.nonce.next()[..12].to_owned(),
        items_max,
        clock_ahead,
    };
    let offers = |feature: &str| features.iter().any(|offered| offered == feature);
    // Each call has the feature that it needs (empty for none), its path, and a body that changes nothing. The first
    // body has an extra field so that it differs from `{"ids":[]}`, which `Defect::OtherBody` signs in its place.
    let calls = [
        ("", "/orders/load", json!({ "ids": [], "probe": true })),
        ("", "/orders/settle", json!({ "items": [] })),
        (
            "overdue",
            "/orders/overdue",
            json!({ "before": "2000-01-01T00:00:00Z", "limit": 1 }),
        ),
        ("note", "/orders/note", json!({ "items": [] })),
        ("probe", "/probe", json!({ "items": [] })),
    ];
    let offered = calls
        .into_iter()
        .filter(|(needs, ..)| needs.is_empty() || offers(needs));
    let offered: Vec<_> = offered
        .map(|(_, path, body)| (path.to_owned(), body.to_string()))
        .collect();
    checks.push(every_path_check(&probes.caller, &offered).await);
    for (name, needs, check, rule) in checks::all(&probes) {
        let also_needs_probe = matches!(needs, "overdue" | "revive");
        let verdict = if !is_described {
            Verdict::Skipped("correct `describe` first".to_owned())
        } else if also_needs_probe && offers(needs) && !offers("probe") {
            Verdict::Skipped(
                "the check needs orders of its own, but the service does not offer the feature `probe`".to_owned(),
            )
        } else if needs.is_empty() || offers(needs) {
            check.await.map_or_else(Verdict::Failed, |()| Verdict::Passed)
        } else {
            let why = format!("the service does not offer the feature `{needs}`");
            // A missing feature `probe` leaves a mandatory rule untested, so the check counts as skipped. The rules of
            // the other features do not apply to a service that does not offer them.
            if needs == "probe" {
                Verdict::Skipped(why)
            } else {
                Verdict::NotOffered(why)
            }
        };
        checks.push(Check {
            name: name.to_owned(),
            rule: rule.to_owned(),
            verdict,
        });
    }
    checks
}

/// Calls `/describe`, and checks the contract, the maximum number of items and the clock in the response.
async fn described(caller: &Caller) -> Result<Described, String> {
    let answer = caller.call(&Method::POST, "/describe", b"{}", &Defect::None).await?;
    let answer = accepted("/describe", &answer)?;
    let described: Described = serde_json::from_value(answer)
        .map_err(|error| format!("the response to /describe does not follow the contract: {error}"))?;
    if !described.contracts.iter().any(|contract| contract == CONTRACT) {
        return Err(format!("the service supports {:?}", described.contracts));
    }
    if described.items_max == 0 {
        return Err("items_max is 0".to_owned());
    }
    let skew = described.clock - caller.environment.clock.now();
    if skew.abs() > time::Duration::seconds(5) {
        return Err(format!(
            "the service's clock differs from this machine's by {} s",
            skew.whole_seconds()
        ));
    }
    Ok(described)
}
