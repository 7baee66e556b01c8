use database::Client;

use crate::doctor::slow_lookup;

/// Logs missing indexes and flaws of views, which slow the roles down or stop them. A shop that brings its own
/// tables sees them on the first day this way.
pub(super) async fn warn_of_flaws(client: Client) {
    match store::slow_lookups(&client).await {
        Ok(slow) => {
            for lookup in slow {
                tracing::warn!(advice = lookup.advice, "{} {}", lookup.column, slow_lookup(&lookup));
            }
        }
        Err(error) => tracing::warn!(%error, "cannot check whether indexes are missing"),
    }
    match store::view_flaws(&client).await {
        Ok(flaws) => {
            flaws.iter().for_each(|flaw| tracing::warn!(advice = flaw.advice, "{} {}", flaw.object, flaw.problem))
        }
        Err(error) => tracing::warn!(%error, "cannot check the views"),
    }
}
