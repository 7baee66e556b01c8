//! Client of a shop's hook, which closes or pays one order per request. Start with [`HookClient`]. It signs and
//! sends like a webhook, through the crate `webhook`. `shop-orders` decides when to call it.

mod client;
mod keys;
mod ping;
mod request;
mod response;

pub use self::client::HookClient;
pub use self::keys::HookKeys;
