//! `entries.sql` of the helpdesk: the operator whose action in the console has decided about an entry.

use tests::{World, read};

use crate::rows::{ENTRIES, arrange, assert_rows, insert_orders};

#[tokio::test]
async fn a_decision_is_attributed_only_to_the_action_that_has_made_it() {
    let world = World::without_broker().await;
    insert_orders(&world, "A", "closed", "-1 hour").await;
    arrange(&world, &format!("{ENTRIES}; update refunds set retried_at = now()")).await;

    // The statement takes the last action that fits, so each of the later ones would replace the first.
    let actions = "
        insert into operator_actions (operator, action, subject, state, at, changed_at, role)
        select operator, action, subject, result, retried_at + shift, retried_at + shift, 'act' from refunds, (values
            (1, 'deciding', 'refund.retry', 'A', 'done', interval '-1 second'),
            (2, 'earlier', 'refund.retry', 'A', 'done', '-2 minutes'),
            (3, 'later', 'refund.retry', 'A', 'done', '1 second'),
            (4, 'other-action', 'order.look', 'A', 'done', '-1 second'),
            (5, 'other-entry', 'refund.retry', 'B', 'done', '-1 second'),
            (6, 'failed', 'refund.retry', 'A', 'failed', '-1 second')
        ) cases (number, operator, action, subject, result, shift)
        order by number";
    arrange(&world, actions).await;

    let entries = read("crates/operations/helpdesk/src/order_state/facts/entries.sql").replace("$1", "'A'");
    let query = format!("select operator from ({entries}) entries");
    assert_rows(&world, &query, &["deciding"]).await;
    world.close().await;
}
