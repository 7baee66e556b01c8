//! Settings for the calls to the hooks that a shop file names.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use connector::{Hook, Hooks, Profile};
use gateway_clients::config::check_is_path;
use hook_client::{HookClient, HookKeys};
use secrecy::SecretString;

use crate::duration::HumanDuration;
use crate::env::{self, ArgExt as _};
use crate::failure::Failure;
use crate::gateway_calls::call_timeout;
use crate::secret::value_or_file;

const KEY_ADVICE: &str = concat!(
    "Overdue and the hook need the same key. To create one, run: ",
    r#"echo "whsec_$(head -c 32 /dev/urandom | base64)""#,
);

/// Key and time limit of the calls to a shop's hooks.
#[derive(Debug, Clone, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct ShopHookSettings {
    #[command(flatten)]
    pub key: HookKeySettings,
    #[arg(long, variable = env::OVERDUE_SHOP_CALL_TIMEOUT, value_name = "DURATION")]
    #[arg(default_value = "5s", value_parser = call_timeout)]
    shop_call_timeout: HumanDuration,
}

/// Key of a shop's hooks.
#[derive(Debug, Clone, Args)]
pub struct HookKeySettings {
    #[arg(long, variable = env::OVERDUE_SHOP_HOOK_KEY, hide_env_values = true, value_name = "KEY")]
    shop_hook_key: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_SHOP_HOOK_KEY_FILE, value_name = "FILE")]
    shop_hook_key_file: Option<PathBuf>,
}

impl ShopHookSettings {
    /// Returns the clients for the hooks of a shop file. A file without hooks needs no key.
    pub fn hooks(&self, profile: &Profile) -> Result<Hooks, Failure> {
        if profile.close_hook.is_none() && profile.payment_hook.is_none() {
            return Ok(Hooks::default());
        }

        let keys = Arc::new(self.key.keys()?);
        let client = |section: &str, url: Option<&str>| -> Result<Option<Arc<dyn Hook>>, Failure> {
            let Some(url) = url else { return Ok(None) };

            match HookClient::new(url, &profile.table, Arc::clone(&keys), self.call_timeout()) {
                Ok(client) => Ok(Some(Arc::new(client))),
                Err(error) => Err(Failure::settings(format!(
                    "`hook` under `{section}` in the shop file cannot be used: {error}"
                ))),
            }
        };

        let close = client("close", profile.close_hook.as_deref())?;
        let payment = if profile.payment_hook == profile.close_hook {
            close.clone()
        } else {
            client("payment", profile.payment_hook.as_deref())?
        };
        Ok(Hooks { close, payment })
    }

    /// Returns the time limit of a call, which also applies to the shop's service.
    pub(crate) fn call_timeout(&self) -> Duration {
        self.shop_call_timeout.0
    }
}

impl HookKeySettings {
    /// Returns true if a key or its file is given.
    pub fn is_set(&self) -> bool {
        self.shop_hook_key.is_some() || self.shop_hook_key_file.is_some()
    }

    /// Returns true if no key is set, or if this process cannot read its file, as in a container without the mount.
    pub fn is_unavailable(&self) -> bool {
        let is_unreadable = |file: &PathBuf| {
            check_is_path(env::OVERDUE_SHOP_HOOK_KEY_FILE, file).is_ok() && std::fs::read(file).is_err()
        };

        self.shop_hook_key.is_none() && self.shop_hook_key_file.as_ref().is_none_or(is_unreadable)
    }

    /// Returns the unparsed keys, or `None` if neither flag nor variable sets them.
    pub fn text(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_SHOP_HOOK_KEY, env::OVERDUE_SHOP_HOOK_KEY_FILE];
        value_or_file(&self.shop_hook_key, &self.shop_hook_key_file, variables)
    }

    fn keys(&self) -> Result<HookKeys, Failure> {
        let invalid = |problem: &str| Failure::settings(problem).with_advice(KEY_ADVICE);
        let text = self.text()?.ok_or_else(|| {
            invalid("the shop file has a `hook`, which needs OVERDUE_SHOP_HOOK_KEY or OVERDUE_SHOP_HOOK_KEY_FILE")
        })?;

        let file = self.shop_hook_key_file.as_deref();
        let variable = file.map_or(env::OVERDUE_SHOP_HOOK_KEY, |_| env::OVERDUE_SHOP_HOOK_KEY_FILE);
        HookKeys::new(&text, file).map_err(|error| invalid(&format!("{variable}: {error}")))
    }
}
