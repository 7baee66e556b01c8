//! The tables of macrozheng/mall in the machine's MariaDB.

use tests::repository;

use super::machine::Machine;

/// Command that changes `shop.toml` for a shop without Alipay's keys.
pub(super) const WITHOUT_GATEWAY: &str = "sed -i 's/^# unqueried_gateways/unqueried_gateways/' shop.toml";

/// Installs the shop, and stores its file as `shop.toml`, which only root can read. Orders are due after a minute.
pub(super) async fn install(machine: &Machine, shop_file: &str) {
    machine.copy(&repository("crates/simulation/mall-sim/src/tables.sql"), "tables.sql");
    machine.copy(&repository(shop_file), "shop.toml");

    let script = r#"apt install mariadb-server
        mariadb -e "create database mall; create user overdue@localhost identified by 'shop-password';
                    grant select, update, trigger on mall.* to overdue@localhost"
        mariadb mall <tables.sql
        mariadb mall -e "insert into pms_sku_stock values (201, 21, 'tea', 10, 0)"
        sed -i 's/overdue@/overdue:shop-password@/; s/^minutes = 120/minutes = 1/' shop.toml
        chmod 600 shop.toml"#;
    machine.run(script).await;
}

/// Places an order for one item, with the trade number `trade_ID`.
pub(super) async fn create_order(machine: &Machine, id: u32) {
    let sql = format!(
        "set time_zone = '+08:00'; begin;
         insert into oms_order values ({id}, 1, null, 'trade_{id}', now(), 30, 1, 0, 0, 0, null, 0, null, null);
         insert into oms_order_item values ({id}, {id}, 'trade_{id}', 21, 201, 1);
         update pms_sku_stock set lock_stock = lock_stock + 1; commit"
    );
    machine.run(&query(&sql)).await;
}

/// Waits until no order is pending, and checks that all reserved stock has returned.
pub(super) async fn wait_for_orders_to_close(machine: &Machine) {
    // Status 4 means closed in mall.
    machine
        .wait_until(&format!("{} | grep -x 4", query("select min(status) from oms_order")))
        .await;
    assert_eq!(machine.run(&query("select lock_stock from pms_sku_stock")).await, "0");
}

/// Returns the command that runs SQL in the shop's database.
pub(super) fn query(sql: &str) -> String {
    format!("mariadb --skip-column-names mall -e \"{sql}\"")
}
