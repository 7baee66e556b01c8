//! The simulated gateways of a run, and the Overdue processes that call them.

use gateway_sim::{Simulator, TradeEntry};
use tests::{Process, World, fast_gateway_command};

use super::schedule::Attempt;

/// API versions of WeChat Pay for which the merchant has credentials.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum WeChatVersions {
    V2,
    V3,
    Both,
}

/// Two simulators with separate ledgers.
pub(super) struct Simulators {
    /// Serves WeChat Pay, Alipay and Stripe.
    pub(super) wechat: Simulator,
    /// Serves the shop's own payment service.
    pub(super) http: Simulator,
    pub(super) versions: WeChatVersions,
}

impl Simulators {
    /// Returns true if only API v2 finds the trade. With both versions, that applies to every second one.
    pub(super) fn is_v2(&self, attempt: &Attempt) -> bool {
        if attempt.gateway != "wechat" {
            return false;
        }

        match self.versions {
            WeChatVersions::V2 => true,
            WeChatVersions::V3 => false,
            WeChatVersions::Both => attempt.trade_no.bytes().map(u32::from).sum::<u32>() % 2 == 0,
        }
    }

    pub(super) fn of(&self, gateway: &str) -> &Simulator {
        if gateway == "http" { &self.http } else { &self.wechat }
    }

    /// Returns the gateway's record of the attempt, or `None` if the customer has not scanned the QR code.
    pub(super) fn trade(&self, attempt: &Attempt) -> Option<TradeEntry> {
        self.of(attempt.gateway).ledger().trade(&attempt.trade_no)
    }
}

/// Starts relay, worker and sweep with short retry delays, in a separate process so that it can be killed.
pub(super) fn start_process(world: &World, simulators: &Simulators) -> Process {
    let mut command = fast_gateway_command(world, &simulators.wechat, "relay,worker,sweep");
    command.envs(simulators.wechat.stripe_settings());

    if simulators.versions != WeChatVersions::V3 {
        let v2_settings = simulators.wechat.wechat_v2_settings();
        command.envs(v2_settings.into_iter().filter(|(name, _)| !name.ends_with("APPID")));
    }
    if simulators.versions == WeChatVersions::V2 {
        for name in ["API_V3_KEY", "CERTIFICATE_FILES", "SERIAL_NO"] {
            command.env_remove(format!("OVERDUE_WECHAT_{name}"));
        }
    }

    command
        .env("OVERDUE_HTTP_GATEWAY_URL", simulators.http.service_url())
        .args(["--log", "warn"])
        // On a busy machine, more calls at once would all time out, and open the circuit again and again.
        .args(["--gateway-calls-in-flight-max", "16"])
        .args(["--gateway-attempts-max", "500"])
        .args(["--late-payments", "accept"]);

    world.start_command(command)
}
