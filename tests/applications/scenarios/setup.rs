//! The setup commands: `shop init`, `shop check` and `shop compare`.

use tests::{World, shop_file_text};

use crate::application::Application;
use crate::command::run_ok;
use crate::overdue::Overdue;
use crate::shop::Shop;

pub(crate) async fn init_check_and_compare_accept_the_shop(world: &World, application: &'static Application) {
    let shop = Shop::open(world, application).await;
    let ids = shop.place_each(application.closed_kinds).await;

    let draft = run_ok(world.command(&["shop", "init", shop.database.url.as_str()])).await;
    let example = shop_file_text(application.name);
    for line in example.lines().filter(|line| !line.starts_with("url = ")) {
        assert!(draft.contains(line), "the draft lacks {line:?}:\n{draft}");
    }

    let overdue = Overdue::configure(world, &shop).await;
    overdue.check(ids.len()).await;

    // Only the comparison reads all tables.
    shop.database.grant_select_on_all_tables().await;

    let mut compare = overdue.shop_command("compare");
    compare.args(&ids);
    let mut comparison = world.start_command(compare);
    comparison.wait_for_log("waiting for").await;

    shop.cancel_each(&ids).await;
    assert!(comparison.wait_for_exit().await.success(), "the comparison has failed");

    shop.close().await;
}
