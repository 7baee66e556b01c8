//! Finds the accounts that statement files belong to. WeChat Pay's files name their merchant. Alipay's name no
//! application, so with several accounts the user must.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::path::Path;

use gateway_clients::WeChatPay;
use shop_types::{GatewayName, Provider, configured_gateways};
use store::money::gateways::is_account_of;
use support::bilingual::Bilingual;
use support::both;

use crate::error::ReconcileError;

/// Facts from which a file's account follows.
#[derive(Debug, Clone, Default)]
pub struct FileAccounts {
    /// Gateways that have settings or are registered, each with the description of its account.
    pub known: Vec<(String, String)>,
    /// Gateways to which the user has assigned the files.
    pub given: Vec<String>,
}

/// Gateways of some rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Owner {
    /// The file or the user has named them.
    Named(Vec<String>),
    /// No other account of the provider is known. The orders may still prove that there is one.
    Assumed(String),
}

impl Owner {
    pub(super) fn gateways(&self) -> &[String] {
        match self {
            Self::Named(gateways) => gateways,
            Self::Assumed(gateway) => std::slice::from_ref(gateway),
        }
    }
}

impl FileAccounts {
    /// Returns the owner of a file's rows, or why it is unclear. `provider` is the name of the plain account.
    fn owner(&self, provider: &str, merchant: Option<u64>) -> Result<Owner, Bilingual> {
        let at_provider = |name: &&String| GatewayName(name).plain() == provider;
        let current = |name: &String| GatewayName(name).current().to_owned();
        let merchant = merchant.map(|number| WeChatPay::merchant_name(&number.to_string()));

        let given = Vec::from_iter(self.given.iter().filter(at_provider).cloned());
        let mut known = Vec::from_iter(self.known.iter().map(|(name, _)| name).filter(at_provider).map(current));
        known.sort();
        known.dedup();

        if let Some(merchant) = &merchant
            && let Some((name, _)) = self.known.iter().find(|(_, account)| is_account_of(account, merchant))
        {
            let name = current(name);
            if !given.is_empty() && !given.contains(&name) {
                return Err(both!(
                    "the statement belongs to {merchant}, which is {name}; omit --account",
                    "账单属于 {merchant}，即 {name}；请去掉 --account"
                ));
            }
            return Ok(Owner::Named(vec![name]));
        }

        let configured = configured_gateways(&known);
        match (&known[..], &merchant) {
            _ if !given.is_empty() => Ok(Owner::Named(given)),
            ([], _) => Ok(Owner::Assumed(provider.to_owned())),
            // The plain account may have had another merchant before.
            ([only], _) if merchant.is_none() || only == provider => Ok(Owner::Assumed(only.clone())),
            (_, Some(merchant)) => Err(both!(
                "the statement belongs to {merchant}, which no account has ({configured}); add its settings, or name \
                 its account with --account",
                "账单属于 {merchant}，但没有对应的账户（{configured}）；请添加其配置，或用 --account 指定账户",
            )),
            (_, None) => Err(both!(
                "the statement does not name its account ({configured}); name it with --account",
                "账单未注明所属账户（{configured}）；请用 --account 指定",
            )),
        }
    }
}

/// Owners of the rows of one file.
pub(super) struct Owners<'a> {
    path: &'a Path,
    accounts: &'a FileAccounts,
    known: HashMap<(Option<Provider>, Option<u64>), Owner>,
}

impl<'a> Owners<'a> {
    pub(super) fn new(path: &'a Path, accounts: &'a FileAccounts) -> Self {
        Self {
            path,
            accounts,
            known: HashMap::new(),
        }
    }

    pub(super) fn of(&mut self, provider: &str, merchant: Option<u64>) -> Result<&Owner, ReconcileError> {
        Ok(match self.known.entry((GatewayName(provider).provider(), merchant)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let owner = self.accounts.owner(provider, merchant);
                new.insert(owner.map_err(|problem| ReconcileError::Account {
                    path: self.path.to_owned(),
                    problem,
                })?)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: (&str, &str) = ("wechat", "merchant 11, application a");
    const APP: (&str, &str) = ("wechat:app", "merchant 1, application b");

    fn owner(known: &[(&str, &str)], given: &[&str], merchant: Option<u64>) -> Result<Owner, String> {
        let accounts = FileAccounts {
            known: Vec::from_iter(known.iter().map(|&(name, account)| (name.into(), account.into()))),
            given: Vec::from_iter(given.iter().map(|&name| name.into())),
        };
        accounts
            .owner("wechat", merchant)
            .map_err(|problem| problem.to_string())
    }

    fn named(name: &str) -> Result<Owner, String> {
        Ok(Owner::Named(vec![name.to_owned()]))
    }

    #[test]
    fn the_merchant_or_the_user_decides() {
        let replaced = ("wechat@merchant 7, application c", "merchant 7, application c");

        assert_eq!(owner(&[PLAIN, APP], &[], Some(1)), named("wechat:app"));
        assert_eq!(owner(&[PLAIN, APP], &["alipay:app"], Some(11)), named("wechat"));
        assert_eq!(owner(&[APP, replaced], &[], Some(7)), named("wechat"));
        assert_eq!(owner(&[PLAIN, APP], &["wechat:app"], None), named("wechat:app"));
        assert_eq!(owner(&[], &["wechat:web"], Some(2)), named("wechat:web"));
    }

    #[test]
    fn only_a_single_account_is_assumed() {
        assert_eq!(owner(&[], &[], Some(2)), Ok(Owner::Assumed("wechat".into())));
        assert_eq!(owner(&[PLAIN], &[], Some(2)), Ok(Owner::Assumed("wechat".into())));
        assert_eq!(owner(&[APP], &[], None), Ok(Owner::Assumed("wechat:app".into())));

        for (known, given, merchant, problem) in [
            (&[PLAIN, APP][..], &[][..], None, "configured: wechat, wechat:app"),
            (&[PLAIN, APP], &[], Some(2), "merchant 2, which no account has"),
            (&[APP], &[], Some(2), "merchant 2, which no account has"),
            (&[PLAIN, APP], &["wechat"], Some(1), "which is wechat:app"),
        ] {
            let error = owner(known, given, merchant).unwrap_err();
            assert!(error.contains(problem), "{error}");
        }
    }
}
