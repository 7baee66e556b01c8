//! Duration of `overdue shop compare` in a large shop. The command predicts the changes of a close, and then waits for
//! the shop to close the order, which this benchmark does immediately.

use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use sqlx::AssertSqlSafe;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use super::bench_shop::BenchShop;
use crate::results::Run;

/// Tables that are added to mall's six, with 5,000 rows each.
const OTHER_TABLES: u32 = 94;

/// An order without a coupon or points, and the statements with which mall itself closes it.
const ORDER: &str = "199999";
const OWN_CLOSE: &str = "update oms_order set status = 4 where id = 199999;
    update pms_sku_stock s join oms_order_item i on i.product_sku_id = s.id
    set lock_stock = lock_stock - product_quantity where i.order_id = 199999";

pub(super) async fn measure(shop: &BenchShop) -> Result<Run> {
    let mut connection = shop.connect().await;
    for number in 0..OTHER_TABLES {
        let create = format!(
            "create table if not exists other_{number} (primary key (id))
             select seq as id, repeat('x', 200) as text from seq_1_to_5000"
        );
        sqlx::raw_sql(AssertSqlSafe(create)).execute(&mut connection).await?;
    }
    shop.reset_orders("utc_timestamp()").await?;

    let [(_, file), url] = shop.environment();
    let mut command = Command::new(tests::binary());
    command
        .args(["shop", "compare", &file, ORDER])
        .envs([url])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());

    let started = Instant::now();
    let mut child = command.kill_on_drop(true).spawn()?;
    let mut progress = BufReader::new(child.stderr.take().context("standard error")?).lines();
    while let Some(line) = progress.next_line().await? {
        if line.starts_with("waiting") {
            break;
        }
    }
    let prediction_s = started.elapsed().as_secs_f64();

    sqlx::raw_sql(OWN_CLOSE).execute(&mut connection).await?;
    let output = child.wait_with_output().await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));

    let extra = [
        ("prediction, s", prediction_s),
        ("whole command, s", started.elapsed().as_secs_f64()),
    ];
    Ok(Run {
        extra: extra.into(),
        ..Run::default()
    })
}
