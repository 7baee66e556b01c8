//! Composes the schedules of a run: their number, their gateways, and the manual refunds among them.

use super::manual_refunds;
use super::random::Random;
use super::schedule::{self, Schedule};

/// Default number of schedules. `make test-schedules` runs 10,000.
const SCHEDULES: usize = 2_000;

/// Default number of schedules with Stripe, which take longer because payments in progress are queried rarely.
const STRIPE_SCHEDULES: usize = 600;

/// Gateways at which the customers of a run pay.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum GatewayMix {
    WithoutStripe,
    MostlyStripe,
}

pub(super) fn draw_schedules(random: &mut Random, mix: GatewayMix) -> Vec<Schedule> {
    let count = match std::env::var("OVERDUE_TEST_SCHEDULES") {
        Ok(count) => count.parse().expect("a whole number"),
        Err(_) if mix == GatewayMix::MostlyStripe => STRIPE_SCHEDULES,
        Err(_) => SCHEDULES,
    };

    let mut schedules: Vec<Schedule> = (0..count).map(|number| schedule::draw(random, number)).collect();
    if mix == GatewayMix::MostlyStripe {
        for schedule in &mut schedules {
            schedule::move_to_stripe(random, schedule);
        }
    }

    let gateways: &[&str] = match mix {
        GatewayMix::WithoutStripe => &["wechat", "http", "alipay"],
        GatewayMix::MostlyStripe => &["stripe", "stripe", "stripe", "wechat", "http", "alipay"],
    };
    manual_refunds::mix_in(random, &mut schedules, gateways);
    schedules
}
