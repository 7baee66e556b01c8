//! Composes the schedules of a run: their number, their gateways, and the manual refunds among them.

use std::num::NonZeroUsize;
use tests::Random;

use super::manual_refunds;
use super::schedule::{self, Schedule};

/// Gateways at which the customers of a run pay.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum GatewayMix {
    WithoutStripe,
    MostlyStripe,
}

pub(super) fn draw_schedules(random: &mut Random, mix: GatewayMix, default_count: usize) -> Vec<Schedule> {
    let count = tests::option("OVERDUE_TEST_SCHEDULES").map_or(default_count, NonZeroUsize::get);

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
