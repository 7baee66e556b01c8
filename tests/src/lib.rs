//! What the promises stand on: a world of its own for each test (a virtual host and a database), programs to
//! run and kill in it, and a network that can be cut.
//!
//! The servers are those that `make up` starts, or your own; their URLs come from the environment. Without
//! servers the tests fail, they do not skip.

mod amqp_client;
mod cluster;
mod customers;
mod dev_folder;
mod endpoints;
mod eventually;
mod gateway;
pub mod manual;
mod mysql_server;
mod pgbouncer;
mod pika;
mod process;
mod provision;
mod proxy;
mod receiver;
mod repository;
mod resolver;
mod seed;
mod servers;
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
pub use dev_folder::DevFolder;
pub use endpoints::{ENDPOINT_KEY, EndpointFile, endpoint};
pub use eventually::{eventually, eventually_within, wait_for_zero};
pub use gateway::{
    alipay_environment, alipay_settings, fast_gateway_command, fast_gateway_settings, gateways, gateways_of, key_file,
    keys, service_settings, simulator, v3_credentials, wechat, wechat_environment, wechat_settings, wechat_v2_gateways,
};
pub use mysql_server::{MySqlKind, MySqlServer, free_port};
pub use pgbouncer::PgBouncer;
pub use pika::Poison;
pub use process::{ISOLATION, Process, binary, run_script};
pub use proxy::Proxy;
pub use receiver::{Received, Receiver, Reply};
pub use repository::{read, repository, shop_file_text, shop_tables, sql_files};
pub use resolver::use_own_resolver;
pub use seed::seed;
pub use servers::{env, management, restore_servers, restore_servers_on_panic, set_consumer_timeout, use_servers};
pub use shop_service::{Fault, SHOP_KEY, ShopOrder, ShopService};
pub use stock::Stock;
pub use table_reads::{read_by, reads, scanned_by};
pub use watch::WatchReport;
pub use worker_counters::WorkerCounters;
pub use world::{Gate, Roles, World};
