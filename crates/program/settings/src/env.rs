//! All environment variables of the program. The doc comment of a variable is also the help text of its flag. Types and
//! defaults are declared with the flags, in the other files of this folder. A test checks that error messages and
//! documents name only these variables.

use std::any::TypeId;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;

use clap::{Arg, Command};
use support::text;

/// Environment variable that can be used instead of a flag.
#[derive(Debug, Clone, Copy)]
pub struct Variable {
    /// Name in the environment.
    pub name: &'static str,
    comment: &'static str,
}

/// Declares a constant per variable. It is a macro because only a macro can read a comment.
macro_rules! variables {
    ($($(#[doc = $line:literal])+ $name:ident,)+) => {$(
        $(#[doc = $line])+
        pub const $name: Variable = Variable { name: stringify!($name), comment: concat!($($line),+) };
    )+};
}

// Servers
variables! {
    /// URL of PostgreSQL: `postgres://user:password@host:port/database?sslmode=verify-full&sslrootcert=ca.pem`.
    OVERDUE_DATABASE_URL,
    /// File with the URL of PostgreSQL.
    OVERDUE_DATABASE_URL_FILE,
    /// Time that a statement may take, including waits for locks.
    OVERDUE_STATEMENT_TIMEOUT,
    /// URL of RabbitMQ: `amqp://user:password@host:port/vhost`, or `amqps://`; commas separate several nodes. The roles
    /// sweep and api work without it.
    OVERDUE_AMQP_URL,
    /// File with the URL of RabbitMQ.
    OVERDUE_AMQP_URL_FILE,
    /// File with CA certificates (PEM) that may sign the broker's certificate, in addition to those of the
    /// system. `--ca-file` applies to all servers, so `--help` hides this setting.
    OVERDUE_AMQP_CA_FILE,
    /// Field that contains the order ID, if your services publish custom JSON objects: a name (`orderId`) or a
    /// JSON pointer (`/data/orderId`); commas separate several.
    OVERDUE_ORDER_ID_FIELD,
    /// URL of RabbitMQ's management API (http or https), which reports bindings, policies, version, alarms and queue
    /// lengths. The user needs the tag `monitoring`.
    OVERDUE_MANAGEMENT_URL,
    /// File with the URL of RabbitMQ's management API.
    OVERDUE_MANAGEMENT_URL_FILE,
    /// File with CA certificates (PEM) that may sign the certificates of servers, in addition to those of
    /// the system: for all calls over HTTPS, and for RabbitMQ.
    OVERDUE_CA_FILE,
}

// Private servers of `dev` and `demo`
variables! {
    /// Folder with PostgreSQL's `postgres`, `initdb` and `psql`; default: search PATH and the folders of packages.
    OVERDUE_PG_BIN,
    /// Folder with `rabbitmq-server`; default: search PATH and the folders of packages.
    OVERDUE_RABBITMQ_BIN,
}

// Process
variables! {
    /// Folder with the installed settings, which commands use unless a server's URL is given.
    OVERDUE_SETTINGS_DIR,
    /// Roles to run; by default all that the settings allow. `api` and `console` need `--listen`.
    OVERDUE_ONLY,
    /// Time allowed for the roles to finish their work after SIGTERM or SIGINT.
    OVERDUE_SHUTDOWN_TIMEOUT,
    /// Only record what Overdue would do with orders, for `overdue watch`, and change none. All processes need the same
    /// value.
    OVERDUE_WATCH,
    /// Filter of the log: off, error, warn, info, debug, trace, or levels for modules such as
    /// `info,overdue_worker=debug`.
    OVERDUE_LOG,
    /// Format of the log, which is written to standard error.
    OVERDUE_LOG_FORMAT,
    /// URL of the collector that receives traces by OTLP over HTTP (JSON): `http://collector:4318/v1/traces`. Needs a
    /// build with the feature `otel`.
    OVERDUE_OTLP_ENDPOINT,
}

// Orders and timers
variables! {
    /// Payment timeouts of the shop. Each gets a lane in addition to the standard ones (1s 5s 30s 2m 10m 15m 30m 2h 12h
    /// 1d). Must be the same for `topology` and for every role. If the list starts with `few`, Overdue uses no lanes
    /// but these, for a RabbitMQ that allows few queues.
    OVERDUE_PAYMENT_TIMEOUTS,
    /// Number of queues over which each lane and each due queue is spread, so that the nodes of a cluster share the
    /// work. Must be the same for `topology` and for every role. May be increased at any time, but not decreased while
    /// messages wait.
    OVERDUE_SHARDS,
    /// Worker: number of concurrent pipelines, each with a connection to the database.
    OVERDUE_PIPELINES,
    /// Relay: `source` of events, a URI reference. Use a different one for each deployment.
    OVERDUE_EVENT_SOURCE,
    /// Sweep: time between two rounds, randomly varied by up to 50 %.
    OVERDUE_SWEEP_EVERY,
    /// Sweep: time after the deadline before the sweep closes an order whose message has not arrived.
    OVERDUE_SWEEP_GRACE,
    /// Query open trades before the deadline: `on`, `off`, or at these ages of a trade. The value is stored for all
    /// processes; it starts as `on`, or as `off` after an upgrade.
    OVERDUE_EARLY_QUERIES,
    /// Worker and sweep: times before the deadline at which an unpaid order gets the event order.expiring; default:
    /// none.
    OVERDUE_REMIND_BEFORE,
    /// `refund` a payment whose order has closed, or `accept` it if the stock is still available. All processes need
    /// the same value.
    OVERDUE_LATE_PAYMENTS,
    /// Time after the close within which a payment must be made to be accepted. All processes need the same value.
    OVERDUE_LATE_PAYMENTS_WITHIN,
    /// Time after its end at which the sweep deletes a settled order with its log, payments and refunds, such as
    /// `90days`; default: never.
    OVERDUE_KEEP_ORDERS,
    /// Sweep: time after which timers that fired or were cancelled are deleted.
    OVERDUE_KEEP_TIMERS,
    /// Kinds of timers that are allowed; default: all. Other timers are rejected, and parked if they are due. Must be
    /// the same for every process.
    OVERDUE_TIMER_KINDS,
    /// TOML file with the endpoints of webhooks (docs/reference/webhooks.md). Must be the same for every process with
    /// the role webhooks and for `topology declare`.
    OVERDUE_WEBHOOKS,
}

// HTTP and console
variables! {
    /// Address of the HTTP server. It serves /healthz, /readyz and /metrics; with the role `api` also orders and
    /// timers, with the role `console` also the web console. Default: no HTTP server.
    OVERDUE_LISTEN,
    /// Bearer token for requests under /orders and /timers, 16 bytes or more. Required if other machines can connect.
    OVERDUE_API_TOKEN,
    /// File with the bearer token.
    OVERDUE_API_TOKEN_FILE,
    /// URL of a read replica of the database, for read-only requests (GET). If an order is missing or overdue there,
    /// the primary is queried.
    OVERDUE_READ_DATABASE_URL,
    /// File with the URL of the read replica.
    OVERDUE_READ_DATABASE_URL_FILE,
    /// TOML file with the users of the console: a role and a hashed password for each. Without it, and without a
    /// trusted proxy, the console is only served if no other machine can connect.
    OVERDUE_CONSOLE_USERS_FILE,
    /// Header in which a proxy names the user that it has authenticated, and the addresses of the proxy. Users who are
    /// not in the file may only read.
    OVERDUE_CONSOLE_TRUST_HEADER,
}

// Orders in the shop
variables! {
    /// File that describes orders in the shop's own database, and how to close them (docs/reference/shop-file.md).
    OVERDUE_SHOP_FILE,
    /// URL of the service that stores all orders and implements the contract `orders/1`
    /// (docs/reference/order-service.md).
    OVERDUE_SHOP_URL,
    /// Name of the secret that the shop's service shares with Overdue.
    OVERDUE_SHOP_KEY_ID,
    /// Secret that signs requests to the shop's service and its responses, 32 bytes or more.
    OVERDUE_SHOP_SECRET,
    /// File with the secret of the shop's service.
    OVERDUE_SHOP_SECRET_FILE,
    /// Previous secret of the shop's service, which stays valid while the secret is being changed.
    OVERDUE_SHOP_OLD_SECRET,
    /// File with the previous secret of the shop's service.
    OVERDUE_SHOP_OLD_SECRET_FILE,
    /// Key that signs requests to the hook of a shop file: `whsec_…`; two, separated by a comma, during a rotation.
    OVERDUE_SHOP_HOOK_KEY,
    /// File with the key of the hook. A change needs no restart.
    OVERDUE_SHOP_HOOK_KEY_FILE,
    /// Time that a call to the shop's service or hook may take.
    OVERDUE_SHOP_CALL_TIMEOUT,
    /// Maximum number of concurrent calls to the shop's service or hook, per process.
    OVERDUE_SHOP_CALLS_IN_FLIGHT_MAX,
    /// URL of the shop's database, instead of that in its file: `mysql://user:password@host:3306/database`
    /// or `postgres://…`.
    OVERDUE_SHOP_DATABASE_URL,
    /// File with the URL of the shop's database.
    OVERDUE_SHOP_DATABASE_URL_FILE,
}

// Payment gateways
variables! {
    /// Payment gateway of orders that have no row in the table `payments`: none, wechat, alipay, http, or a named
    /// account such as wechat:app. Must be the same for all processes; may be omitted once a process has registered it.
    OVERDUE_GATEWAY,
    /// Sweep: compare each day's statements with the orders, and report differences to an operator.
    OVERDUE_RECONCILE,
    /// Maximum number of concurrent calls to one account at a gateway, per process.
    OVERDUE_GATEWAY_CALLS_IN_FLIGHT_MAX,
    /// Maximum number of calls per second to one account at a gateway, per process; 0: unlimited.
    OVERDUE_GATEWAY_CALLS_PER_SECOND_MAX,
    /// Time that a call to a gateway may take.
    OVERDUE_GATEWAY_CALL_TIMEOUT,
    /// Time after which a trade that the gateway did not find is queried once more, even if its order is closed by
    /// then.
    OVERDUE_GATEWAY_LOOK_AGAIN_AFTER,
    /// WeChat Pay: number of the merchant; enables the gateway `wechat`.
    OVERDUE_WECHAT_MCHID,
    /// WeChat Pay: IDs of the applications that the trades belong to. An official account, a mini program and an app
    /// each have their own ID.
    OVERDUE_WECHAT_APPID,
    /// WeChat Pay: APIv2 key, 32 bytes; enables API v2.
    OVERDUE_WECHAT_API_V2_KEY,
    /// WeChat Pay: file with the APIv2 key.
    OVERDUE_WECHAT_API_V2_KEY_FILE,
    /// WeChat Pay: signature of requests in API v2. Responses and notifications may have either.
    OVERDUE_WECHAT_V2_SIGN_TYPE,
    /// WeChat Pay: file with the merchant's certificate, `apiclient_cert.p12` or `apiclient_cert.pem`. API v2 needs it
    /// only for refunds.
    OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE,
    /// WeChat Pay: serial number of the merchant's certificate, for API v3 without the certificate's file.
    OVERDUE_WECHAT_SERIAL_NO,
    /// WeChat Pay: file with the merchant's private key, `apiclient_key.pem`; not needed with `apiclient_cert.p12`.
    OVERDUE_WECHAT_PRIVATE_KEY_FILE,
    /// WeChat Pay: APIv3 key, 32 bytes, which decrypts notifications and new platform certificates.
    OVERDUE_WECHAT_API_V3_KEY,
    /// WeChat Pay: file with the APIv3 key.
    OVERDUE_WECHAT_API_V3_KEY_FILE,
    /// WeChat Pay: files with platform certificates (PEM). Overdue fetches the certificates that replace them.
    OVERDUE_WECHAT_CERTIFICATE_FILES,
    /// WeChat Pay: file with WeChat Pay's public key (PEM), which replaces the platform certificates.
    OVERDUE_WECHAT_PUBLIC_KEY_FILE,
    /// WeChat Pay: ID of WeChat Pay's public key, `PUB_KEY_ID_...`.
    OVERDUE_WECHAT_PUBLIC_KEY_ID,
    /// WeChat Pay: minimum age of a trade before Overdue closes it; WeChat Pay recommends five minutes.
    OVERDUE_WECHAT_MIN_CLOSE_AGE,
    /// WeChat Pay: language of the refund reason that customers see.
    OVERDUE_WECHAT_REFUND_LANGUAGE,
    /// WeChat Pay: URL of the API.
    OVERDUE_WECHAT_BASE_URL,
    /// Alipay: ID of the application that signs requests; enables the gateway `alipay`. Add the IDs of other
    /// applications whose notifications arrive here.
    OVERDUE_ALIPAY_APP_ID,
    /// Alipay: file with the application's private key (PEM or base64).
    OVERDUE_ALIPAY_PRIVATE_KEY_FILE,
    /// Alipay: file with Alipay's public key (PEM or base64), not the application's.
    OVERDUE_ALIPAY_PUBLIC_KEY_FILE,
    /// Alipay, certificate mode: file with the application's certificate, `appCertPublicKey_....crt`.
    OVERDUE_ALIPAY_APP_CERTIFICATE_FILE,
    /// Alipay, certificate mode: file with Alipay's certificate, `alipayCertPublicKey_RSA2.crt`.
    OVERDUE_ALIPAY_CERTIFICATE_FILE,
    /// Alipay, certificate mode: file with Alipay's root certificates, `alipayRootCert.crt`.
    OVERDUE_ALIPAY_ROOT_CERTIFICATE_FILE,
    /// Alipay: URL of the gateway.
    OVERDUE_ALIPAY_BASE_URL,
    /// Stripe: ID of the account (acct_…); enables the gateway `stripe`.
    OVERDUE_STRIPE_ACCOUNT,
    /// Stripe: restricted or secret API key.
    OVERDUE_STRIPE_KEY,
    /// Stripe: file with the API key.
    OVERDUE_STRIPE_KEY_FILE,
    /// Stripe: signing secret of the webhook endpoint; only for notifications.
    OVERDUE_STRIPE_WEBHOOK_SECRET,
    /// Stripe: file with the signing secret.
    OVERDUE_STRIPE_WEBHOOK_SECRET_FILE,
    /// Stripe: maximum calls per second of this process, which share Stripe's limit with the shop; 0 is unlimited.
    OVERDUE_STRIPE_CALLS_PER_SECOND_MAX,
    /// Stripe: URL of the API.
    OVERDUE_STRIPE_BASE_URL,
    /// Payment service: URL of the service; enables the gateway `http`.
    OVERDUE_HTTP_GATEWAY_URL,
    /// Payment service: name of the secret that the service shares with Overdue.
    OVERDUE_HTTP_GATEWAY_KEY_ID,
    /// Payment service: secret that signs requests, responses and notifications, 32 bytes or more.
    OVERDUE_HTTP_GATEWAY_SECRET,
    /// Payment service: file with the secret.
    OVERDUE_HTTP_GATEWAY_SECRET_FILE,
    /// Payment service: previous secret, which stays valid while the secret is being changed.
    OVERDUE_HTTP_GATEWAY_OLD_SECRET,
    /// Payment service: file with the previous secret.
    OVERDUE_HTTP_GATEWAY_OLD_SECRET_FILE,
}

/// Prefix of the names of all variables.
pub const PREFIX: &str = "OVERDUE_";

/// Prefix that replaces [`PREFIX`] in the variables of a previous account at a payment gateway
/// (`previous_accounts.rs`).
pub const PREVIOUS_PREFIX: &str = "OVERDUE_PREVIOUS_";

/// Variables without an effect, which deployments may still set. `overdue run` warns about them.
const IGNORED: [&str; 20] = [
    "OVERDUE_DATABASE_CONNECT_TIMEOUT",
    "OVERDUE_CONFIRM_TIMEOUT",
    "OVERDUE_REPORT_EVERY",
    "OVERDUE_BATCH_ORDERS_MAX",
    "OVERDUE_PREFETCH_MESSAGES",
    "OVERDUE_CLAIM_ORDERS_MAX",
    "OVERDUE_CLAIM_LEASE",
    "OVERDUE_UNKNOWN_ATTEMPTS_MAX",
    "OVERDUE_HOLD_MAX",
    "OVERDUE_OUTBOX_POLL",
    "OVERDUE_HTTP_GATEWAY_MIN_CLOSE_AGE",
    "OVERDUE_GATEWAY_ATTEMPTS_MAX",
    "OVERDUE_GATEWAY_BACK_OFF_INITIAL",
    "OVERDUE_GATEWAY_BACK_OFF_MAX",
    "OVERDUE_GATEWAY_HOLD",
    "OVERDUE_GATEWAY_USER_PAYING_WAIT",
    "OVERDUE_GATEWAY_NOT_FOUND_GAP",
    "OVERDUE_GATEWAY_PIPELINES",
    "OVERDUE_AUDIT_GRACE",
    "OVERDUE_AMQP_CONNECT_TIMEOUT",
];

/// Returns the variables that are set but have no effect.
pub fn ignored() -> impl Iterator<Item = &'static str> {
    IGNORED
        .into_iter()
        .filter(|name| std::env::var_os(name).is_some_and(|value| !value.is_empty()))
}

/// Returns the variables of this process that are set.
pub fn current() -> BTreeMap<String, String> {
    std::env::vars_os()
        .map(|(name, value)| (name.display().to_string(), value.display().to_string()))
        .filter(|(_, value)| is_set(value))
        .collect()
}

/// Returns false for an empty value or a pair of quotes. Whitespace counts as set, so that an error names the variable.
pub fn is_set(value: &str) -> bool {
    if value.trim().is_empty() {
        !value.is_empty()
    } else {
        !text::bare(value).is_empty()
    }
}

/// Returns true for equal names, and for those of a secret and of its file.
pub fn is_same_setting(name: &str, other: &str) -> bool {
    name.trim_end_matches("_FILE") == other.trim_end_matches("_FILE")
}

/// Returns the name of an argument's variable.
pub fn name_of(argument: &Arg) -> Option<&str> {
    argument.get_env()?.to_str()
}

/// Returns the variables of a command and of all its subcommands.
pub(crate) fn names_in(command: &Command) -> BTreeSet<String> {
    let own = command.get_arguments().filter_map(name_of).map(str::to_owned);
    own.chain(command.get_subcommands().flat_map(names_in)).collect()
}

/// Returns true if an argument takes paths.
pub fn is_path(argument: &Arg) -> bool {
    argument.get_value_parser().type_id() == TypeId::of::<PathBuf>()
}

/// Returns the paths in the value of such an argument.
pub fn paths_in(argument: &Arg, value: &str) -> Vec<PathBuf> {
    value
        .split(|character| Some(character) == argument.get_value_delimiter())
        .map(|path| text::bare(path).into())
        .collect()
}

/// Extension of clap that allows `#[arg(variable = …)]`.
pub trait ArgExt {
    /// Reads the variable if the flag is missing, and takes its comment as help text.
    fn variable(self, variable: Variable) -> Self;
}

impl ArgExt for Arg {
    fn variable(self, variable: Variable) -> Self {
        self.env(variable.name)
            .help(variable.comment.trim_start().trim_end_matches('.'))
    }
}

impl fmt::Display for Variable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
