//! Helpers for the shop `litemall`, which the payment tests use. Its order number is the trade number at WeChat Pay.

use gateway_sim::Simulator;
use tests::{Process, World, wechat_environment};
use tokio::process::Command;

use crate::shop::{NOW, Shop};
use crate::support::process::wait_for_search;

// Values of `litemall_order.order_status`.
pub(crate) const UNPAID: &str = "101";
pub(crate) const CANCELLED: &str = "102";
pub(crate) const CLOSED: &str = "103";
pub(crate) const PAID: &str = "201";

/// Opens the shop with gateway queries enabled and a payment timeout of three seconds.
pub(crate) async fn open(world: &World) -> Shop {
    let shop = Shop::open(world, "litemall").await;
    shop.edit_file(&[
        ("\nunqueried_gateways", "\n# unqueried_gateways"),
        ("minutes = 30", "minutes = 0.05"),
    ]);
    shop
}

/// Returns an `overdue run` command that uses the simulator as WeChat Pay.
pub(crate) fn wechat_command(shop: &Shop, world: &World, simulator: &Simulator) -> Command {
    let mut command = shop.command(world, &["run"]);
    command
        .envs(wechat_environment(simulator))
        .env("OVERDUE_SWEEP_EVERY", "1s");
    command
}

/// Starts [`wechat_command`], and waits until it searches for new orders.
pub(crate) async fn start_with_wechat(shop: &Shop, world: &World, simulator: &Simulator) -> Process {
    let process = world.start_command(wechat_command(shop, world, simulator));

    process.wait_for_log("sweeping as the leader").await;
    wait_for_search(world).await;
    process
}

/// Places an unpaid order of 19.90 CNY. The database generates the ID if it is `None`.
pub(crate) async fn place_order(shop: &Shop, id: Option<u32>, trade_no: &str) {
    let id = id.map_or("null".to_owned(), |id| id.to_string());
    let insert = format!(
        "insert into litemall_order (id, user_id, order_sn, order_status, actual_price, add_time, update_time)
         values ({id}, 1, '{trade_no}', {UNPAID}, 19.9, {NOW}, {NOW})"
    );
    shop.execute(&insert).await;
}

/// Opens a trade of 19.90 CNY at the gateway.
pub(crate) fn open_trade(simulator: &Simulator, trade_no: &str) {
    simulator.ledger().open(trade_no, 1990, "CNY");
}

pub(crate) async fn order_status(shop: &Shop, trade_no: &str) -> String {
    let query = format!("select order_status from litemall_order where order_sn = '{trade_no}'");
    shop.query_column(&query).await.remove(0)
}
