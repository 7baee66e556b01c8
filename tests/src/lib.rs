//! The harness of the integration tests and benchmarks. Start with [`World`], which gives each test an isolated
//! database and virtual host. [`Process`] runs and kills programs, [`Proxy`] injects network faults, and
//! [`eventually`](eventually()) waits for results.
//!
//! The URLs of the servers come from the environment: use those of `make up`, or your own. Without servers, the tests
//! fail rather than skip.

mod amqp_client;
mod cluster;
mod customers;
mod database_roles;
mod databases;
mod dev_folder;
mod endpoints;
mod eventually;
mod gateway;
mod guide;
mod heavy;
pub mod http;
pub mod manual;
mod mysql_server;
mod options;
pub mod order_sources;
pub mod order_states;
mod pgbouncer;
mod pika;
mod process;
mod provision;
mod proxy;
mod random;
mod receiver;
mod remote_table;
mod repository;
mod resolver;
mod restore;
mod search;
mod servers;
mod shop_hook;
mod shop_service;
mod stock;
mod table_reads;
mod vhosts;
mod watch;
mod worker_counters;
mod world;

pub use amqp_client::{AmqpClient, QueueMessage};
pub use cluster::Cluster;
pub use customers::{Customers, Shop};
pub use database_roles::{DatabaseRoles, REVOKE_ALL_FROM_PUBLIC};
pub use dev_folder::DevFolder;
pub use endpoints::{ENDPOINT_KEY, EndpointFile, endpoint};
pub use eventually::{eventually, eventually_within, wait_for_zero};
pub use gateway::{
    alipay_environment, alipay_settings, fast_gateway_command, fast_gateway_settings, gateways, gateways_of, key_file,
    keys, named_environment, patient_gateway_settings, service_settings, simulator, stripe, v3_credentials, wechat,
    wechat_environment, wechat_settings, wechat_v2, wechat_v2_gateways,
};
pub use guide::follow_guide;
pub use heavy::heavy_load_permit;
pub use mysql_server::{MySqlKind, MySqlServer, free_port};
pub use options::{is_full_run, option, seed, selected_scenarios};
pub use pgbouncer::PgBouncer;
pub use pika::Poison;
pub use process::{ISOLATION, Process, binary, run_script};
pub use proxy::Proxy;
pub use random::Random;
pub use receiver::{Received, Receiver, Reply, read_request};
pub use remote_table::remote_table;
pub use repository::{read, repository, shop_file_text, shop_tables, split_off_payment, sql_files};
pub use resolver::use_own_resolver;
pub use restore::{restore_servers, restore_servers_on_panic};
pub use search::{found_orders, search};
pub use servers::{env, management, set_consumer_timeout, use_servers};
pub use shop_hook::{HOOK_KEY, ShopHook, is_signed_with};
pub use shop_service::{Fault, SHOP_KEY, ShopExchange, ShopOrder, ShopService};
pub use stock::Stock;
pub use table_reads::{TableReads, read_by, reads, scanned_by};
pub use watch::WatchReport;
pub use worker_counters::WorkerCounters;
pub use world::{Gate, Roles, World};
