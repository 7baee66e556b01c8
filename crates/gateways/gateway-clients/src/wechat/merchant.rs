//! The merchant account, which both API versions share.

use order::TradeState;
use url::Url;

use crate::gateway::parse::unlisted_application;

#[derive(Clone)]
pub(super) struct Merchant {
    pub(super) base_url: Url,
    pub(super) mchid: String,
    pub(super) appids: Vec<String>,
}

impl Merchant {
    pub(super) fn url(&self, path_and_query: &str) -> String {
        format!("{}{path_and_query}", self.base_url.as_str().trim_end_matches('/'))
    }

    /// Describes the problem if a trade belongs to another merchant, or was paid through an unlisted application.
    pub(super) fn discrepancy(&self, mchid: &str, appid: Option<&str>, state: &TradeState) -> Option<String> {
        if mchid != self.mchid {
            return Some(format!("the trade belongs to merchant {mchid}, not {}", self.mchid));
        }

        let appid = appid?;
        let is_listed = self.appids.iter().any(|own| own == appid);
        if !is_listed && *state == TradeState::Paid {
            return Some(unlisted_application(appid, &self.appids));
        }

        None
    }
}
