//! The clock is paused, so all times are exact.

use std::cell::Cell;
use std::collections::VecDeque;

use tokio::task::JoinHandle;

use super::*;

/// Behaviour of one round. Numbers are seconds.
enum Round {
    Returns(Next),
    Takes(u64),
    Fails,
    /// Fails after this many steps with a rest of 100 s each.
    FailsAfterSteps(u32),
    Panics,
}

/// Loop that follows a script, and then ends.
struct Script {
    schedule: Schedule,
    rounds: VecDeque<Round>,
    created_at: Instant,
    /// Second in which each round ended.
    ends: Vec<u64>,
    resets: u32,
}

thread_local! {
    static WARNINGS: Cell<u32> = const { Cell::new(0) };
}

impl Periodic for Script {
    type Error = &'static str;

    fn schedule(&self) -> Schedule {
        self.schedule
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, Self::Error> {
        let result = match self.rounds.pop_front() {
            None => Ok(Next::Done),
            Some(Round::Returns(next)) => Ok(next),
            Some(Round::Takes(time)) => {
                pass(time).await;
                Ok(Next::Scheduled)
            }
            Some(Round::Fails) => Err("down"),
            Some(Round::FailsAfterSteps(steps)) => {
                for _ in 0..steps {
                    progress.rest(seconds(100)).await;
                }
                Err("down")
            }
            Some(Round::Panics) => panic!("a bug"),
        };

        self.ends.push(self.created_at.elapsed().as_secs());
        result
    }

    fn warn(_: &Self::Error, _: Warning) {
        WARNINGS.set(WARNINGS.get() + 1);
    }

    fn reset(&mut self) {
        self.resets += 1;
    }
}

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

async fn pass(time: u64) {
    sleep(seconds(time)).await;
}

fn every(time: u64) -> Schedule {
    Schedule::new(LoopName::Tidy, seconds(time))
}

fn start(schedule: Schedule, rounds: impl IntoIterator<Item = Round>) -> (Runner, JoinHandle<Script>) {
    let runner = Runner::new(CancellationToken::new());
    let script = Script {
        schedule,
        rounds: rounds.into_iter().collect(),
        created_at: Instant::now(),
        ends: Vec::new(),
        resets: 0,
    };

    (runner.clone(), tokio::spawn(async move { runner.run(script).await }))
}

async fn ends(schedule: Schedule, rounds: impl IntoIterator<Item = Round>) -> Vec<u64> {
    start(schedule, rounds).1.await.unwrap().ends
}

fn status(runner: &Runner) -> LoopStatus {
    runner.statuses().remove(0)
}

#[tokio::test(start_paused = true)]
async fn pauses_follow_the_schedule() {
    assert_eq!(ends(every(10), [Round::Takes(1), Round::Fails]).await, [1, 11, 21]);
    assert_eq!(ends(every(10).pause_first(), []).await, [10]);
    assert_eq!(ends(every(10).retry_after(seconds(2)), [Round::Fails]).await, [0, 2]);
    assert_eq!(ends(every(10), [Round::Returns(Next::After(seconds(3)))]).await, [0, 3]);

    let resting = every(10).rest_factor(5).pause_max(seconds(30));
    for (took, pause) in [(1, 10), (4, 20), (9, 30)] {
        assert_eq!(ends(resting, [Round::Takes(took)]).await, [took, took + pause]);
    }
}

#[tokio::test(start_paused = true)]
async fn back_off_grows_until_a_success_and_repeated_errors_are_not_all_logged() {
    let rounds = (0..10).map(|_| Round::Fails).chain([Round::Takes(0), Round::Fails]);

    let ends = ends(every(100).back_off(), rounds).await;

    assert!((5..=15).contains(&(ends[10] - ends[9])), "{ends:?}");
    assert!(ends[12] - ends[11] <= 1, "{ends:?}");
    assert!((1..10).contains(&WARNINGS.get()));
}

#[tokio::test(start_paused = true)]
async fn a_notification_ends_the_pause() {
    let wake_up = Arc::new(Notify::new());
    let round = || Round::Returns(Next::ScheduledOr(Arc::clone(&wake_up)));
    let (_, task) = start(every(10), [round(), round()]);

    pass(3).await;
    wake_up.notify_one();

    assert_eq!(task.await.unwrap().ends, [0, 3, 13]);
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_only_for_a_round_that_must_finish() {
    for (schedule, stops_at) in [
        (every(60), 1),
        (every(60).pause_first(), 1),
        (every(60).on_leader(), 1),
        (every(60).finish_round(), 5),
    ] {
        let (runner, task) = start(schedule, [Round::Takes(5), Round::Panics]);

        pass(1).await;
        runner.shutdown().cancel();

        assert_eq!(task.await.unwrap().created_at.elapsed(), seconds(stops_at));
        assert_eq!(runner.statuses(), []);
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_is_reported_although_no_task_is_joined() {
    let (runner, _) = start(every(1), [Round::Panics]);

    assert_eq!(timeout(seconds(9), runner.crashed()).await, Ok(LoopName::Tidy));
}

#[tokio::test(start_paused = true)]
async fn a_loop_of_the_leader_runs_and_has_a_status_only_with_the_lead() {
    let (runner, task) = start(every(10).on_leader(), [Round::Takes(5)]);
    pass(1000).await;
    assert_eq!(runner.statuses(), []);

    let lead = runner.leadership().take();
    pass(2).await;
    assert_eq!(status(&runner).delay, seconds(2));

    drop(lead);
    assert_eq!(runner.statuses(), []);
    pass(998).await;

    let _lead = runner.leadership().take();
    let script = task.await.unwrap();
    assert_eq!((script.ends, script.resets), (vec![1005, 2000], 2));
}

#[tokio::test(start_paused = true)]
async fn a_loop_on_standby_has_no_status() {
    let (runner, _) = start(every(10), [Round::Fails, Round::Returns(Next::Standby)]);

    pass(15).await;

    assert_eq!(runner.statuses(), []);
}

#[tokio::test(start_paused = true)]
async fn a_hanging_round_is_a_delay_but_a_long_pause_is_not() {
    let (runner, _) = start(every(86_400), [Round::Takes(1000)]);

    pass(900).await;
    assert_eq!(status(&runner).delay, seconds(900));
    assert_eq!(status(&runner).last_success, None);

    pass(80_000).await;
    assert_eq!(status(&runner).delay, Duration::ZERO);
    assert!(status(&runner).last_success.is_some());
}

#[tokio::test(start_paused = true)]
async fn failures_add_to_the_delay_until_a_round_succeeds() {
    let (runner, _) = start(every(100), [Round::Fails, Round::Fails, Round::Fails, Round::Takes(0)]);

    pass(250).await;
    let failing = status(&runner);
    assert_eq!((failing.delay, failing.last_success), (seconds(200), None));
    assert_eq!(failing.error.as_deref(), Some("down"));

    pass(100).await;
    let recovered = status(&runner);
    assert_eq!((recovered.delay, recovered.error), (Duration::ZERO, None));
}

#[tokio::test(start_paused = true)]
async fn steps_end_a_delay_only_beyond_the_step_that_failed() {
    // The rounds start at 0, 300 and 600 s.
    let (runner, _) = start(every(100), [2, 2, 9].map(Round::FailsAfterSteps));

    pass(150).await;
    assert_eq!(status(&runner).delay, Duration::ZERO);

    pass(600).await;
    assert_eq!(status(&runner).delay, seconds(300));

    pass(100).await;
    assert_eq!(status(&runner).delay, Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn idle_rounds_between_failures_are_no_recovery() {
    let idle = || Round::Returns(Next::Idle);
    let (runner, _) = start(every(100), [Round::Fails, idle(), Round::Fails, idle(), idle()]);

    pass(350).await;
    assert_eq!(
        (status(&runner).delay, status(&runner).last_success),
        (seconds(200), None)
    );

    pass(100).await;
    assert_eq!((status(&runner).delay, status(&runner).error), (Duration::ZERO, None));
}
