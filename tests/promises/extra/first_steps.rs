//! The example in `docs/reference/timers.md` works as printed.

use tests::manual::code_blocks;
use tests::{World, read};

#[tokio::test(flavor = "multi_thread")]
async fn the_manuals_timer_example_receives_its_event() {
    let world = World::new().await;
    let code = code_blocks(&read("docs/reference/timers.md"), "python").remove(0);
    let process = world.start(&["run"]);

    let example = world.start_command(world.other_command("python3", &["-c", &code]));
    example.wait_for_log("time is up: 842317").await;

    example.kill().await;
    process.stop().await;
    world.close().await;
}
