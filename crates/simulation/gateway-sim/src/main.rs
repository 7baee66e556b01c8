//! The program `overdue-gateway-sim`, which runs the simulator.

use std::collections::HashSet;
use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use overdue_gateway_sim::{Keys, Signer, Simulator, named_account};

/// Simulates payment gateways on this machine. Prints the settings with which `overdue` uses them, and serves on
/// 127.0.0.1 until it is stopped.
///
/// The port accepts both HTTP and HTTPS. Payments and refunds are reported once to the `notify_url` with which they
/// were created, if that is an http:// URL with a loopback address.
#[derive(Parser)]
#[command(name = "overdue-gateway-sim", version, after_long_help = include_str!("control.txt"))]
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
    /// Version of WeChat Pay's API to print settings for; both are always served
    #[arg(long, value_enum, default_value_t = Wechat::V3, value_name = "VERSION")]
    wechat: Wechat,
    /// Sign WeChat Pay v3 for a merchant who has WeChat Pay's public key instead of platform certificates
    #[arg(long)]
    wechat_public_key: bool,
    /// Signing mode of the Alipay application
    #[arg(long, value_enum, default_value_t = Alipay::Keys, value_name = "MODE")]
    alipay: Alipay,
    /// Also serve a merchant with its own keys and ledger, as the accounts wechat:NAME, alipay:NAME and stripe:NAME;
    /// may be given twice
    #[arg(long, value_name = "NAME")]
    account: Vec<String>,
    /// Stop when standard input is closed, together with the program that started the simulator
    #[arg(long)]
    with_parent: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Wechat {
    V3,
    V2,
    Both,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Alipay {
    Keys,
    Certificates,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let settings = Settings::parse();
    let simulator = Simulator::start(settings.port, Keys::in_directory(&settings.keys)?).await?;

    simulator.set_delay(settings.delay);
    simulator.send_notifications();
    if settings.wechat_public_key {
        simulator.sign_with(Signer::PublicKey);
    }
    if settings.alipay == Alipay::Certificates {
        simulator.require_alipay_certificates();
    }

    let mut out = std::io::stdout();
    for (name, value) in variables(&simulator, &settings) {
        writeln!(out, "export {name}='{value}'")?;
    }

    let mut others = Vec::new();
    for account in &settings.account {
        let merchant = simulator.add_merchant(account)?;
        merchant.set_delay(settings.delay);
        merchant.send_notifications();

        for (name, value) in named_account(account, &variables(&merchant, &settings)) {
            writeln!(out, "export {name}='{value}'")?;
        }
        others.push(merchant);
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

/// Returns the environment variables for the chosen credentials, each name once.
fn variables(simulator: &Simulator, settings: &Settings) -> Vec<(&'static str, String)> {
    let v3 = simulator.wechat_v3_settings();
    let mut variables = match settings.wechat {
        Wechat::V3 => v3,
        Wechat::V2 => simulator.wechat_v2_settings(),
        // The URL of v2 takes precedence, because its refunds need TLS.
        Wechat::Both => [simulator.wechat_v2_settings(), v3].concat(),
    };
    variables.extend(match settings.alipay {
        Alipay::Certificates if simulator.merchant().has_certificates() => simulator.alipay_certificate_settings(),
        Alipay::Keys | Alipay::Certificates => simulator.alipay_key_settings(),
    });
    variables.extend(simulator.stripe_settings());
    variables.extend(simulator.service_settings());

    let mut names = HashSet::new();
    variables.retain(|(name, _)| names.insert(*name));
    variables
}
