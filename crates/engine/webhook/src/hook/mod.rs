//! Client of a shop's hook, which closes or pays one order per request. Start with [`HookClient`].

mod client;
mod keys;
mod ping;
mod request;
mod response;

pub use self::client::HookClient;
pub use self::keys::HookKeys;
