//! The result of a close, and of the webhook that follows it.

use tests::World;

use crate::application::Application;
use crate::overdue::Overdue;
use crate::shop::Shop;

/// Lets the application cancel orders, undoes that, lets Overdue close them, and compares the results.
pub(crate) async fn a_close_and_its_webhook_leave_the_same_database_as_a_cancel(
    world: &World,
    application: &'static Application,
) {
    // The allocations of the orders that stay open reveal stock that is released twice.
    let shop = Shop::open(world, application).await;
    assert!(shop.pay(&shop.place("plain").await).await);
    shop.place_each(application.excluded_kinds).await;
    let ids = shop.place_each(application.closed_kinds).await;
    shop.wait_until_sold_out().await;
    let before = shop.snapshot().await;

    let cancel = async {
        shop.cancel_each(&ids).await;
        shop.wait_until_back_on_sale().await;
        shop.snapshot().await
    };
    let cancelled = shop.undo_after(cancel).await;

    // The snapshots alone would miss an excluded order that closes after the others.
    let overdue = Overdue::configure(world, &shop).await;
    overdue.check(ids.len()).await;

    let process = overdue.run().await;
    for id in &ids {
        shop.wait_until_cancelled(id).await;
    }
    shop.wait_until_back_on_sale().await;
    process.stop().await;

    before.assert_same_changes(&cancelled, &shop.snapshot().await, application.allowed_differences);

    shop.close().await;
}
