use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use gateway_clients::PaymentGateway;
use order::{ParkReason, Verdict};
use parking_lot::RwLock;
use shop_types::{GatewayName, configured_gateways};
use store::deployment_identity::DeploymentIdentity;
use store::money::gateways::{GatewayEntry, RegisteredGateway};
use store::monitoring::{CircuitState, StepLog};

use super::account_reader::AccountReader;
use super::gateway_client::GatewayClient;
use super::gateway_settings::GatewaySettings;
use crate::metrics::WorkerMetrics;

/// Payment gateways of this process. Clones share them.
///
/// A trade must be queried at the merchant account where it started. In the table `payments`, the present account has
/// the gateway's name, such as `wechat` or `wechat:app`, and a replaced one is named `wechat@account`. The table
/// `gateways` registers the account of each name, and may change while the process runs; see [`Gateways::assign`].
#[derive(Clone)]
pub struct Gateways {
    accounts: Arc<Vec<Account>>,
    routes: Arc<RwLock<Routes>>,
    pub(crate) settings: GatewaySettings,
    pub(crate) metrics: WorkerMetrics,
    step_log: StepLog,
}

/// Account at a gateway for which this process has settings.
struct Account {
    /// Name of the gateway, without the suffix of a replaced account.
    gateway: String,
    client: Arc<dyn PaymentGateway>,
    /// True if the account only serves trades that started there, and another one takes the new trades.
    is_previous: bool,
}

/// Clients by the names that gateways have in the table `payments`.
#[derive(Default, Clone)]
struct Routes {
    clients: BTreeMap<String, Arc<GatewayClient>>,
    /// Names of accounts that an operator has given up, because they cannot be queried. Their orders are parked.
    gone: HashSet<String>,
    /// True if the routes follow the table `gateways`.
    is_assigned: bool,
}

impl Gateways {
    /// Returns an empty set of gateways: orders are settled by their own status. Orders with a payment at a gateway
    /// stay open and are retried.
    #[must_use]
    pub fn none() -> Self {
        Self::new(HashMap::new(), GatewaySettings::default())
    }

    /// Returns clients for these gateways. Their names are those in the table `payments`.
    #[must_use]
    pub fn new(gateways: HashMap<String, Arc<dyn PaymentGateway>>, settings: GatewaySettings) -> Self {
        Self::with_previous(gateways, Vec::new(), settings)
    }

    /// As [`Gateways::new`], with further accounts at these gateways, which another account has replaced or is about to
    /// replace. These previous accounts are queried only about the trades that started there.
    #[must_use]
    pub fn with_previous(
        gateways: HashMap<String, Arc<dyn PaymentGateway>>,
        previous: Vec<(String, Arc<dyn PaymentGateway>)>,
        settings: GatewaySettings,
    ) -> Self {
        let mut accounts = Vec::new();
        for (gateway, client) in gateways {
            accounts.push(Account {
                gateway,
                client,
                is_previous: false,
            });
        }
        for (gateway, client) in previous {
            accounts.push(Account {
                gateway,
                client,
                is_previous: true,
            });
        }

        accounts.sort_by(|one, other| one.gateway.cmp(&other.gateway));

        let gateways = Self {
            accounts: Arc::new(accounts),
            routes: Arc::default(),
            settings,
            metrics: WorkerMetrics::default(),
            step_log: StepLog::default(),
        };

        for account in gateways.accounts.iter().filter(|account| !account.is_previous) {
            let client = gateways.new_client(&account.gateway, account);
            gateways.routes.write().clients.insert(account.gateway.clone(), client);
        }

        gateways
    }

    /// Assigns each account that is registered in the database to the client that has its settings. If this process
    /// lacks the settings of a registered account, it has no client for that name, and the orders there wait.
    /// `identity` keeps a copy of the database from using the accounts of the original.
    pub fn assign(&self, registered: &[RegisteredGateway], identity: &DeploymentIdentity) {
        let before = self.routes.read().clone();
        let mut routes = Routes {
            clients: before.clients.clone(),
            gone: HashSet::new(),
            is_assigned: true,
        };
        // Clients of replaced accounts (`gateway@account`) stay only if the loop finds them registered.
        routes.clients.retain(|name, _| !GatewayName(name).is_replaced());

        for gateway in registered {
            let Some(registered_account) = &gateway.account else {
                continue;
            };

            let known = before.clients.get(&gateway.name);
            routes.clients.remove(&gateway.name);
            if gateway.is_gone {
                routes.gone.insert(gateway.name.clone());
            } else if gateway.foreign_owner(identity).is_none()
                && let Some(account) = self.account(&gateway.name, registered_account)
            {
                // An existing client is reused, so that its circuit breakers and rate limit keep their state.
                let client = match known {
                    Some(client) if Arc::ptr_eq(&client.gateway, &account.client) => Arc::clone(client),
                    _ => self.new_client(&gateway.name, account),
                };
                routes.clients.insert(gateway.name.clone(), client);
            } else if known.is_some() {
                tracing::error!(
                    gateway = gateway.name,
                    registered_account,
                    "another account is registered for the gateway; \
                     its orders wait until this process is started with the settings of that account"
                );
            }
        }

        *self.routes.write() = routes;
    }

    fn account(&self, name: &str, registered: &String) -> Option<&Account> {
        let is_this = |account: &&Account| {
            account.gateway == GatewayName(name).current() && account.client.accounts().contains(registered)
        };
        self.accounts.iter().find(is_this)
    }

    fn new_client(&self, name: &str, account: &Account) -> Arc<GatewayClient> {
        let gateway = Arc::clone(&account.client);
        let metrics = self.metrics.clone();
        let step_log = self.step_log.clone();
        Arc::new(GatewayClient::new(name, gateway, &self.settings, metrics, step_log))
    }

    /// Returns true if no gateway is configured in this process.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.accounts.is_empty()
    }

    /// Returns the names of the gateways, in alphabetical order.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.routes.read().clients.keys().cloned().collect()
    }

    /// Returns the bare client of each account, sorted by gateway, for checks that must bypass the circuit breakers.
    /// A previous account has the name that it gets when it is replaced.
    #[must_use]
    pub fn account_clients(&self) -> Vec<(String, Arc<dyn PaymentGateway>)> {
        self.accounts
            .iter()
            .map(|account| (account.entry().name, Arc::clone(&account.client)))
            .collect()
    }

    /// Returns read access to the accounts that [`Gateways::assign`] has admitted, sorted by name. A process without a
    /// database gets all accounts that have settings.
    #[must_use]
    pub fn readers(&self) -> Vec<AccountReader> {
        let mut routes = self.routes.read().clone();

        if !routes.is_assigned {
            for account in self.accounts.iter().filter(|account| account.is_previous) {
                let client = self.new_client(&account.entry().name, account);
                routes.clients.insert(client.name.clone(), client);
            }
        }

        routes
            .clients
            .into_values()
            .map(|client| AccountReader { client })
            .collect()
    }

    /// Returns the entries under which the gateways are registered in the database, so that every process queries the
    /// same ones.
    #[must_use]
    pub fn entries(&self) -> Vec<GatewayEntry> {
        self.accounts.iter().map(Account::entry).collect()
    }

    /// Checks that a trade at this gateway can have this number. Every number passes at an unknown gateway. The error
    /// describes valid numbers.
    pub fn check_trade_no(&self, gateway: &str, trade_no: &str) -> Result<(), String> {
        self.client(gateway)
            .map_or(Ok(()), |client| client.gateway.check_trade_no(trade_no))
    }

    /// Returns the metrics that all users of these gateways share.
    #[must_use]
    pub fn metrics(&self) -> WorkerMetrics {
        self.metrics.clone()
    }

    /// Returns the step log that all users of these gateways share.
    #[must_use]
    pub fn step_log(&self) -> StepLog {
        self.step_log.clone()
    }

    /// Returns the states of this process's circuit breakers, sorted by gateway and call.
    #[must_use]
    pub fn circuits(&self) -> Vec<CircuitState> {
        let mut circuits: Vec<CircuitState> = self
            .routes
            .read()
            .clients
            .values()
            .flat_map(|client| client.circuits())
            .collect();
        circuits.sort_by(|one, other| (&one.name, &one.call).cmp(&(&other.name, &other.call)));
        circuits
    }

    /// Lets the next call to a gateway through as a probe if its circuit breakers are open. Operators request that.
    pub fn probe_now(&self, name: &str) {
        if let Some(client) = self.client(name) {
            client.probe_now();
        }
    }

    pub(crate) fn client(&self, name: &str) -> Option<Arc<GatewayClient>> {
        self.routes.read().clients.get(name).cloned()
    }

    /// Returns the client of a gateway, or the verdict if there is none.
    pub(crate) fn client_or_verdict(&self, gateway: &str) -> Result<Arc<GatewayClient>, Verdict> {
        if self.is_gone(gateway) {
            let detail = format!("the account {gateway} cannot be queried about the payment");
            return Err(Verdict::needs_operator(ParkReason::AccountGone, detail));
        }

        self.client(gateway).ok_or_else(|| {
            let configured = configured_gateways(&self.names());
            let reason = format!("the payment gateway {gateway} is not configured in this process ({configured})");
            Verdict::Held(reason)
        })
    }

    /// Returns the clients of all accounts at a gateway, that of the present account first.
    pub(crate) fn clients_of(&self, gateway: &str) -> Vec<Arc<GatewayClient>> {
        self.clients_where(|name| GatewayName(name).current() == gateway)
    }

    /// Returns the clients of the other gateways at the same provider.
    pub(crate) fn siblings_of(&self, gateway: &str) -> Vec<Arc<GatewayClient>> {
        self.clients_where(|name| GatewayName(gateway).is_sibling(name))
    }

    fn clients_where(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<Arc<GatewayClient>> {
        self.routes
            .read()
            .clients
            .values()
            .filter(|client| is_wanted(&client.name))
            .cloned()
            .collect()
    }

    /// Returns true if an operator has given up this account, because it cannot be queried.
    pub(crate) fn is_gone(&self, name: &str) -> bool {
        self.routes.read().gone.contains(name)
    }

    /// Returns the time until the first gateway may be queried again. `None` means that one can be queried now, or that
    /// there is none.
    pub(crate) fn unavailable_for(&self) -> Option<Duration> {
        let routes = self.routes.read();
        let waits: Option<Vec<Duration>> = routes.clients.values().map(|client| client.unavailable_for()).collect();
        waits?.into_iter().min()
    }
}

impl Account {
    fn entry(&self) -> GatewayEntry {
        let accounts = self.client.accounts();
        let name = match accounts.first() {
            Some(account) if self.is_previous => GatewayName(&self.gateway).replaced(account),
            _ => self.gateway.clone(),
        };
        let trade_numbers = self
            .client
            .trade_numbers()
            .map(|(pattern, description)| (pattern.to_owned(), description.to_owned()));

        GatewayEntry {
            name,
            trade_numbers,
            currencies: self.client.currencies().map(str::to_owned),
            merchants: self.client.merchants(),
            accounts,
        }
    }
}

#[cfg(test)]
mod tests {
    use order::TradeState;
    use time::OffsetDateTime;

    use super::*;
    use crate::fakes::FakeGateway;

    fn registered(name: &str, account: &str) -> RegisteredGateway {
        RegisteredGateway {
            name: name.to_owned(),
            account: Some(account.to_owned()),
            is_default: false,
            registered_at: OffsetDateTime::UNIX_EPOCH,
            replaced_at: None,
            is_gone: false,
            owner: None,
        }
    }

    fn gateway(account: &str) -> Arc<dyn PaymentGateway> {
        Arc::new(FakeGateway {
            account: account.to_owned(),
            ..FakeGateway::in_state(TradeState::NotFound)
        })
    }

    fn accounts(gateways: &Gateways) -> Vec<(String, String)> {
        let named = |name: String| (name.clone(), gateways.client(&name).unwrap().gateway.account());
        let mut accounts: Vec<_> = gateways.names().into_iter().map(named).collect();
        accounts.sort();
        accounts
    }

    #[test]
    fn readers_follow_the_settings_until_accounts_are_assigned() {
        let current = HashMap::from([("wechat".to_owned(), gateway("b"))]);
        let previous = vec![("wechat".to_owned(), gateway("a"))];
        let gateways = Gateways::with_previous(current, previous, GatewaySettings::default());
        let names = || Vec::from_iter(gateways.readers().iter().map(|reader| reader.name().to_owned()));
        assert_eq!(names(), ["wechat", "wechat@a"]);

        let mut accounts = [registered("wechat", "other"), registered("wechat@a", "a")];
        gateways.assign(&accounts, &DeploymentIdentity::default());
        assert_eq!(names(), ["wechat@a"]);

        accounts[1].is_gone = true;
        gateways.assign(&accounts, &DeploymentIdentity::default());
        assert!(names().is_empty());
    }

    #[test]
    fn trades_are_routed_to_the_account_where_they_started() {
        let owned = |name: &str, account: &str| (name.to_owned(), account.to_owned());
        let settings = GatewaySettings::default();
        let old = Gateways::new(HashMap::from([("wechat".to_owned(), gateway("a"))]), settings.clone());
        old.assign(&[registered("wechat", "a")], &DeploymentIdentity::default());
        assert_eq!(accounts(&old), [owned("wechat", "a")]);

        // The process with the settings of the previous account goes on with its trades, and leaves the others alone.
        let after = [registered("wechat", "b"), registered("wechat@a", "a")];
        old.assign(&after, &DeploymentIdentity::default());
        assert_eq!(accounts(&old), [owned("wechat@a", "a")]);

        let previous = vec![("wechat".to_owned(), gateway("a"))];
        let new = Gateways::with_previous(HashMap::from([("wechat".to_owned(), gateway("b"))]), previous, settings);
        new.assign(&after, &DeploymentIdentity::default());
        assert_eq!(accounts(&new), [owned("wechat", "b"), owned("wechat@a", "a")]);

        new.assign(
            &[
                registered("wechat", "b"),
                RegisteredGateway {
                    is_gone: true,
                    ..registered("wechat@a", "a")
                },
            ],
            &DeploymentIdentity::default(),
        );
        assert_eq!(accounts(&new), vec![owned("wechat", "b")]);
        assert!(new.is_gone("wechat@a"));
    }
}
