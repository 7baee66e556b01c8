//! The program `overdue-gateway-sim`, which runs the simulator.

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use overdue_gateway_sim::{Keys, Simulator};

/// Simulates payment gateways on this machine. Prints the settings with which `overdue` uses them, and serves on
/// 127.0.0.1 until it is stopped.
///
/// Customers and faults are controlled by HTTP calls under /sim: `POST /sim/trades/{no}` with
/// `{"amount_minor":1999,"currency":"CNY"}` opens a trade, `POST /sim/trades/{no}/pay` pays it, `POST
/// /sim/trades/{no}/plan` with `[[{"query":1},"pay_after"]]` plans a fault for a call, `POST /sim/outage` with
/// `{"error":[503,"SYSTEM_ERROR"]}` or `null` applies one to all calls or ends that, `POST /sim/delay` with
/// milliseconds delays all calls, `GET /sim/ledger` and `GET /sim/statistics` return the true state.
#[derive(Parser)]
#[command(name = "overdue-gateway-sim", version)]
struct Settings {
    /// Port to listen on; 0 chooses a free one
    #[arg(long, default_value_t = 0)]
    port: u16,
    /// Delay of each call
    #[arg(long, default_value = "0ms", value_parser = humantime::parse_duration, value_name = "DURATION")]
    delay: Duration,
    /// Directory of the keys; missing ones are written there
    #[arg(long, default_value = ".local/gateway-sim", value_name = "DIRECTORY")]
    keys: PathBuf,
    /// Stop when standard input is closed, together with the program that started the simulator
    #[arg(long)]
    with_parent: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let settings = Settings::parse();
    let simulator = Simulator::start(settings.port, Keys::in_directory(&settings.keys)?).await?;
    simulator.delay(settings.delay);
    let mut out = std::io::stdout();
    for (name, value) in simulator.settings() {
        writeln!(out, "export {name}='{value}'")?;
    }
    writeln!(out, "# serving")?;
    out.flush()?;
    if settings.with_parent {
        let closed = tokio::task::spawn_blocking(|| std::io::copy(&mut std::io::stdin(), &mut std::io::sink()));
        let _ = closed.await;
    } else {
        tokio::signal::ctrl_c().await?;
    }
    Ok(())
}
