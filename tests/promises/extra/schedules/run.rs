//! Drives the Overdue processes of a run: publishes the timeouts, kills processes, and waits until all orders settle.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use tests::{Process, Random, World, eventually, wait_for_zero};

use super::mix::GatewayMix;
use super::schedule::Schedule;
use super::simulators::{Simulators, start_process};
use super::staff::Staff;
use super::{actors, checks};

/// Time between restarts while Stripe's last orders settle. Only the sweep retries an order after a payment in
/// progress, and a restart resets its back-off, which would take minutes.
const RESTART_EVERY: Duration = Duration::from_secs(6);

const ORDERS_PER_MESSAGE: usize = 40;
const CRASHES_MAX: u32 = 8;

/// Two Overdue processes that work on a set of schedules.
pub(super) struct Run<'a> {
    world: &'a World,
    simulators: &'a Simulators,
    schedules: &'a [Schedule],
    pub(super) staff: Staff<'a>,
    seed: u64,
    mix: GatewayMix,
    processes: Vec<Process>,
    crashes: u32,
}

impl<'a> Run<'a> {
    pub(super) fn start(
        world: &'a World,
        simulators: &'a Simulators,
        schedules: &'a [Schedule],
        seed: u64,
        mix: GatewayMix,
    ) -> Self {
        Self {
            world,
            simulators,
            schedules,
            staff: Staff::new(world, simulators, schedules),
            seed,
            mix,
            processes: vec![start_process(world, simulators), start_process(world, simulators)],
            crashes: 0,
        }
    }

    /// Publishes the timeouts in random order, and now and then replaces a process.
    pub(super) async fn publish_timeouts_and_kill_processes(&mut self, random: &mut Random) {
        let mut order_ids = Vec::new();
        for schedule in self.schedules {
            for _ in 0..schedule.deliveries {
                order_ids.push(&schedule.id);
            }
        }
        random.shuffle(&mut order_ids);

        let amqp = self.world.amqp_client().await;
        for chunk in order_ids.chunks(ORDERS_PER_MESSAGE) {
            let entries: Vec<String> = chunk.iter().map(|id| format!(r#"{{"id":"{id}"}}"#)).collect();
            let body = format!(r#"{{"v":1,"orders":[{}]}}"#, entries.join(","));
            amqp.publish_due(body.as_bytes()).await;

            if random.percent_chance(10) && self.crashes < CRASHES_MAX {
                self.staff.act().await;

                self.crashes += 1;
                let index = random.index(self.processes.len());
                let replacement = start_process(self.world, self.simulators);
                let victim = std::mem::replace(&mut self.processes[index], replacement);
                victim.kill().await;
                self.world.expire_refund_claims().await;
            }

            tokio::time::sleep(Duration::from_millis(20)).await;
        }

        println!("{} processes were killed", self.crashes);
    }

    /// Makes the operator's decisions until all late customers have paid and the books match the ledgers.
    pub(super) async fn wait_until_settled(&mut self, late_payers: &AtomicUsize) {
        let seed = self.seed;
        let count = self.schedules.len();
        let description = format!("ledgers and books agree (OVERDUE_TEST_SEED={seed} OVERDUE_TEST_SCHEDULES={count})");
        let mut restarted_at = Instant::now();

        wait_for_zero(&description, async || {
            // Each comparison reads all orders and trades.
            tokio::time::sleep(Duration::from_secs(1)).await;
            actors::decide_mismatched_payments(self.world, self.schedules).await;
            actors::pay_free_orders(self.world).await;

            let yet_to_pay = late_payers.load(Ordering::Relaxed);
            let mut mismatches = checks::find_mismatches(self.world, self.simulators, self.schedules).await;
            mismatches.extend(self.staff.act().await);
            println!("{} mismatches, such as: {:?}", mismatches.len(), mismatches.first());

            let is_nearly_done = (1..=count / 20).contains(&mismatches.len());
            if self.mix == GatewayMix::MostlyStripe && is_nearly_done && restarted_at.elapsed() > RESTART_EVERY {
                self.processes.remove(0).stop().await;
                self.world.expire_refund_claims().await;
                self.processes.push(start_process(self.world, self.simulators));
                restarted_at = Instant::now();
            }

            (mismatches.len() + yet_to_pay) as u64
        })
        .await;
    }

    /// Stops the processes as soon as no message is parked.
    pub(super) async fn stop(self) {
        // The messages of cheaper and free orders were parked, but these orders have settled since.
        let parked = "select count(*) from parked where state = 'held'";
        eventually("nothing is parked", async || self.world.query_i64(parked).await == 0).await;

        for process in self.processes {
            process.stop().await;
        }
        let amqp = self.world.amqp_client().await;
        amqp.wait_for_message_count("overdue.v1.parked", 0).await;
    }
}
