//! Performance goals. A goal is evaluated only if the measurements that it needs were run.

use crate::goal_table::{Figure, Goal};
use crate::one_order_per_message::Route;
use crate::ratio::Ratio;
use crate::results::Measurement;
use crate::shops::statements;
use crate::{backlog, bursts, console, dry_run, flows, gateway, idle, large_burst, reconciliation, recovery, shops};

pub(crate) fn goals(measurements: &[Measurement]) -> Vec<Goal> {
    let mut goals = Goals {
        measurements,
        evaluated: Vec::new(),
    };

    goals.check_batch_scan();
    goals.check_large_burst();
    goals.check_dry_run();
    goals.check_odd_deadlines();
    goals.check_webhooks();
    goals.check_flows();
    goals.check_outbox();
    goals.check_bursts();
    goals.check_single_orders();
    goals.check_gateway();
    goals.check_recovery();
    goals.check_idle();
    goals.check_shops();
    goals.check_statements();
    goals.check_reconciliation();
    goals.check_console();
    goals.check_backlog();

    goals.evaluated
}

struct Goals<'a> {
    measurements: &'a [Measurement],
    evaluated: Vec<Goal>,
}

impl<'a> Goals<'a> {
    fn check_batch_scan(&mut self) {
        if let Some(overdue) = self.find("alternative_overdue")
            && let Some(scan) = self.find("alternative_batch_scan")
        {
            let rate = Ratio::of(overdue.rate(), scan.rate());
            self.at_least(0.75, "burst: Overdue / batch scan", rate);

            let cpu = Ratio::of(overdue.extra(flows::CPU), scan.extra(flows::CPU));
            self.at_most(1.5, "CPU per order at 300 per second: Overdue / batch scan", cpu);
        }
    }

    fn check_large_burst(&mut self) {
        if let Some(large) = self.find(large_burst::NAME) {
            self.at_least(0.9, "large burst / burst of a tenth of its orders", large.ratio());
            self.at_most(256.0, "large burst: peak memory, MB", large.extra(bursts::MEMORY));
        }
    }

    fn check_dry_run(&mut self) {
        for name in [dry_run::OWN_TABLES, dry_run::SHOP_FILE] {
            let Some(report) = self.find(name) else { continue };

            let description = format!("{name}: rows read / with a tenth of the table");
            self.at_most(
                1.1,
                &description,
                report.ratio_of(dry_run::ROWS, dry_run::ROWS_OF_TENTH),
            );
        }
    }

    fn check_odd_deadlines(&mut self) {
        if let Some(odd) = self.find("odd") {
            self.at_most(40.0, "odd deadlines: lateness p50, ms", odd.p50_ms());
            self.at_most(80.0, "odd deadlines: lateness p99, ms", odd.p99_ms());
            self.at_most(
                1.1,
                "odd deadlines: database lookups per order",
                odd.extra(flows::LOOKUPS),
            );
        }

        if let Some(odd) = self.find("timers_odd") {
            self.at_most(40.0, "timers at arbitrary times: lateness p50, ms", odd.p50_ms());
            self.at_most(80.0, "timers at arbitrary times: lateness p99, ms", odd.p99_ms());
        }
    }

    fn check_webhooks(&mut self) {
        if let Some(webhooks) = self.find("webhooks") {
            self.at_least(1_000.0, "webhooks: deliveries per second", webhooks.rate());

            if let Some(dead) = self.find("webhooks_dead") {
                let ratio = Ratio::of(dead.rate(), webhooks.rate());
                self.at_least(0.95, "webhooks: rate with a dead endpoint / without", ratio);
            }
        }

        if let Some(steady) = self.find("webhooks_steady") {
            self.at_most(5.0, "webhooks: delivery latency p50, ms", steady.p50_ms());
        }
    }

    fn check_flows(&mut self) {
        if let Some(clock_time) = self.find("clock_time")
            && let Some(burst) = self.find("clock_time_burst")
        {
            let excess_ms = clock_time.p99_ms() - burst.p99_ms();
            self.at_most(
                30.0,
                "one clock time: lateness p99 above that of a burst, ms",
                excess_ms,
            );
            self.at_most(3.0, "one clock time: hops per order", clock_time.extra(flows::HOPS));
        }

        if let Some(catch_up) = self.find("catch_up")
            && let Some(burst) = self.find("burst")
        {
            let unavoidable_s = catch_up.extra(flows::OVERDUE) / burst.rate();
            let excess_s = catch_up.extra(flows::LAST_LATE) - unavoidable_s;
            self.at_most(2.0, "relay was down: catch-up time above that of a burst, s", excess_s);
        }

        if let Some(steady) = self.find("steady") {
            self.at_most(40.0, "steady: lateness p99, ms", steady.p99_ms());
        }
    }

    fn check_outbox(&mut self) {
        if let Some(arming) = self.find("arming") {
            self.at_least(0.8, "arming: rate with a relay / without", arming.ratio());
        }

        if let Some(snapshot) = self.find("snapshot") {
            self.at_least(0.5, "relay: rate with an old transaction / without", snapshot.ratio());
        }
    }

    fn check_bursts(&mut self) {
        let Some(burst) = self.find("burst") else { return };

        self.at_least(0.9, "burst / settle limit", burst.ratio());

        let own_cpu_s = burst.median(|run| Some(run.cpu?.overdue));
        let total_cpu_s = burst.median(|run| Some(run.cpu?.total()));
        self.at_most(
            0.15,
            "burst: Overdue's CPU time / total",
            Ratio::of(own_cpu_s, total_cpu_s),
        );

        for (name, description) in [
            ("cold", "burst on a cold worker / burst"),
            ("hot", "burst with one hot SKU / burst"),
            ("partitioned", "burst with partitioned tables / burst"),
        ] {
            if let Some(variant) = self.find(name) {
                self.at_least(0.9, description, Ratio::of(variant.rate(), burst.rate()));
            }
        }

        if let Some(timers) = self.find("timers") {
            self.at_least(
                0.8,
                "burst of timers / burst of orders",
                Ratio::of(timers.rate(), burst.rate()),
            );
        }

        if let Some(one_by_one) = self.find("one_by_one") {
            self.at_least(
                20.0,
                "burst / one transaction per order",
                Ratio::of(burst.rate(), one_by_one.rate()),
            );
        }
    }

    fn check_single_orders(&mut self) {
        for route in [Route::Lane, Route::ShopExchange] {
            let Some(single) = self.find(route.name()) else {
                continue;
            };

            let description = format!("{} / bare consume", route.description());
            self.at_least(0.7, &description, single.ratio());
        }
    }

    fn check_gateway(&mut self) {
        let Some(burst) = self.find("gateway") else { return };

        self.at_least(0.9, "gateway: burst / rate limit", burst.ratio());
        self.at_most(
            100.0,
            "gateway: p99 without a payment, ms",
            burst.extra(gateway::WITHOUT_PAYMENT),
        );

        let slowdown = burst.ratio_of(gateway::AT_OTHER_GATEWAY, gateway::WITHOUT_BACKLOG);
        self.at_most(2.0, "gateway: p99 at another gateway / without the backlog", slowdown);
    }

    fn check_recovery(&mut self) {
        if let Some(lost) = self.find("recovery") {
            self.at_least(30.0, recovery::SHORTEST_S, lost.extra(recovery::SHORTEST_S));

            for (bound, figure) in [
                (90.0, recovery::P50_S),
                (240.0, recovery::P99_S),
                (6.0, recovery::ABANDONED_EXTRA_CALLS),
                (0.0, recovery::RECORDED_EXTRA_CALLS),
            ] {
                self.at_most(bound, figure, lost.extra(figure));
            }

            let ages = lost.ratio_of(recovery::AGE_WHEN_FOUND, recovery::AGE_WHEN_PAID);
            self.at_most(2.0, "slowest later payment: age when found / when paid", ages);
        }

        if let Some(off) = self.find("closes_early_off")
            && let Some(on) = self.find("closes_early_steady")
        {
            self.at_most(
                1.1,
                "lateness p50 with early queries / without",
                Ratio::of(on.p50_ms(), off.p50_ms()),
            );
            self.at_most(
                1.33,
                "lateness p99 with early queries / without",
                Ratio::of(on.p99_ms(), off.p99_ms()),
            );
        }
    }

    fn check_idle(&mut self) {
        if let Some(idle) = self.find("idle") {
            self.at_most(0.5, "idle: CPU of a core, %", idle.extra(idle::CPU));
            self.at_most(40.0, "idle: memory, MB", idle.extra(idle::MEMORY));
            self.at_most(10.0, "idle: connections to the database", idle.extra(idle::CONNECTIONS));
        }
    }

    fn check_shops(&mut self) {
        if let Some(burst) = self.find("mall_unindexed_burst") {
            self.at_least(150.0, "mall without an index: burst, orders per second", burst.rate());
        }

        for (shop, server) in [("mall", "MariaDB"), ("litemall", "MariaDB"), ("shop", "PostgreSQL")] {
            if let Some(burst) = self.find(&format!("{shop}_burst")) {
                self.at_least(0.85, &format!("{shop} in {server}: burst / bare loop"), burst.ratio());
            }

            if let Some(odd) = self.find(&format!("{shop}_odd")) {
                let description = format!("{shop} in {server}: lateness p99 at 100 orders per second, ms");
                self.at_most(100.0, &description, odd.p99_ms());
            }

            if let Some(customers) = self.find(&format!("{shop}_customers")) {
                let description = format!("{shop} in {server}: customers' p99 with closes / without");
                self.at_most(
                    1.5,
                    &description,
                    customers.ratio_of(shops::DURING_CLOSES, shops::WITHOUT_CLOSES),
                );

                let description = format!("{shop} in {server}: customers' additional deadlocks during closes");
                self.at_most(0.0, &description, customers.extra(shops::DEADLOCKS));
            }
        }
    }

    fn check_statements(&mut self) {
        for (name, busy_max) in [(statements::POSTGRES, 2_400.0), (statements::MARIADB, 1_200.0)] {
            let Some(measured) = self.find(name) else { continue };

            for (bound, label) in [
                (300.0, statements::IDLE),
                (busy_max, statements::BUSY),
                (1_000.0, statements::FOUND),
            ] {
                self.at_most(bound, &format!("{name}: {label}"), measured.extra(label));
            }
        }
    }

    fn check_console(&mut self) {
        for name in [console::OWN_TABLES, console::SHOP_FILE] {
            let Some(measured) = self.find(name) else { continue };

            for label in [console::START_PAGE, console::SLOWEST_SEARCH] {
                self.at_most(300.0, &format!("{name}: {label}"), measured.extra(label));
            }
        }
    }

    fn check_reconciliation(&mut self) {
        for name in reconciliation::Shop::ALL.map(reconciliation::Shop::name) {
            let Some(measured) = self.find(name) else { continue };

            self.at_least(0.15, &format!("{name}: rate / reading once"), measured.ratio());

            let label = reconciliation::MEMORY;
            self.at_most(130.0, &format!("{name}: {label}"), measured.extra(label));
        }
    }

    fn check_backlog(&mut self) {
        let backlogs: Vec<&Measurement> = self
            .measurements
            .iter()
            .filter(|measurement| measurement.name.starts_with(backlog::NAME_PREFIX))
            .collect();

        if let [empty, .., largest] = backlogs[..] {
            self.at_least(
                0.9,
                "burst with the largest backlog / with none",
                Ratio::of(largest.rate(), empty.rate()),
            );
            self.at_most(
                100.0,
                "broker memory per pending order, one per message, bytes",
                largest.extra(backlog::MEMORY),
            );
        }

        if let Some(coalesced) = self.find("coalesced_memory") {
            self.at_most(
                5.0,
                "broker memory per pending order, 256 per message, bytes",
                coalesced.extra(backlog::MEMORY),
            );
        }
    }

    fn find(&self, name: &str) -> Option<&'a Measurement> {
        self.measurements.iter().find(|measurement| measurement.name == name)
    }

    fn at_least(&mut self, bound: f64, description: &str, value: impl Into<Figure>) {
        self.evaluated.push(Goal::at_least(bound, description, value.into()));
    }

    fn at_most(&mut self, bound: f64, description: &str, value: impl Into<Figure>) {
        self.evaluated.push(Goal::at_most(bound, description, value.into()));
    }
}
