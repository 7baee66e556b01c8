use tests::manual::code_blocks;
use tests::{World, read};

#[tokio::test(flavor = "multi_thread")]
async fn the_ten_lines_of_the_manual_receive_the_event_of_their_timer() {
    let world = World::new().await;
    let code = code_blocks(&read("docs/timers.md"), "python").remove(0);
    let process = world.start(&["run"]);
    let shop = world.start_command(world.other_command("python3", &["-c", &code]));
    shop.wait_for_log("time is up: 842317").await;
    shop.kill().await;
    process.stop().await;
    world.close().await;
}
