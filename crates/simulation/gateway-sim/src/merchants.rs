//! The merchants that one port serves. As at the real gateways, the credentials of a request select one.

use std::sync::Arc;

use parking_lot::RwLock;

use crate::message::SimRequest;
use crate::shared::Shared;
use crate::{alipay, wechat};

/// State of each merchant.
pub(crate) struct Merchants {
    pub(crate) first: Arc<Shared>,
    /// The others, by the name of their accounts.
    pub(crate) named: RwLock<Vec<(String, Arc<Shared>)>>,
}

impl Merchants {
    /// Returns the merchant that a request is for, and its path without `accounts/{name}` of a control route. Unknown
    /// credentials go to the first merchant, who rejects them.
    pub(crate) fn select<'a>(&self, request: &SimRequest, path: &[&'a str]) -> (Arc<Shared>, Vec<&'a str>) {
        let authorization = request.header("authorization").unwrap_or_default();

        for (name, state) in self.named.read().iter() {
            let merchant = state.merchant;
            let is_selected = match path {
                ["sim", "accounts", account, rest @ ..] if account == name => {
                    return (Arc::clone(state), [&["sim"], rest].concat());
                }
                ["alipay", ..] => alipay::application(request) == merchant.alipay_app_id,
                ["v1", ..] => authorization.strip_prefix("Bearer ") == Some(merchant.stripe_key),
                ["pay" | "secapi", ..] => wechat::v2::mchid(request).is_some_and(|mchid| mchid == merchant.mchid),
                _ => authorization.contains(&format!("mchid=\"{}\"", merchant.mchid)),
            };

            if is_selected {
                return (Arc::clone(state), path.to_vec());
            }
        }

        (Arc::clone(&self.first), path.to_vec())
    }
}
