//! The page of one order: the sequence of its history, its payments, and refunds in progress.

use std::time::Duration;

use database::Purpose;
use store::parked::{IdRange, ParkedFilter, ParkedTable};
use tests::{Proxy, World, eventually};
use time::OffsetDateTime;

use super::stage::{TestConsole, between, park_messages};

/// Returns the titles in a section of the page.
pub(super) fn titles(page: &str, section: &str) -> Vec<String> {
    between(page, &format!("<h2 id=\"{section}\">"), "</section>")
        .split("<span class=\"title\">")
        .skip(1)
        .map(|rest| strip_tags(rest.split("</span>").next().unwrap()))
        .collect()
}

/// Returns each payment as `gateway amount state trade transaction`.
fn payments(page: &str) -> Vec<String> {
    let table = between(page, "<h2 id=\"payments\">", "</table>");
    table.split("<th scope=\"row\">").skip(1).map(strip_tags).collect()
}

/// Removes tags and surplus white space.
fn strip_tags(html: &str) -> String {
    let parts: Vec<&str> = html
        .split('<')
        .map(|part| part.split_once('>').map_or(part, |(_, text)| text))
        .collect();
    parts.join(" ").split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The relay is blocked after the broker's confirm until the worker has closed the order, so it stores its step last.
#[tokio::test(flavor = "multi_thread")]
async fn history_shows_publishing_before_receiving() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let gate = world.block_at("delete on outbox").await;
    let long_timeout = [("OVERDUE_STATEMENT_TIMEOUT", "2m")];
    let console = TestConsole::start_with(&world, &["run", "--only", "relay,worker,console"], &long_timeout).await;

    let order = world.create_order("tea", Duration::from_millis(1)).await;
    world.wait_for_status(&order.id, "closed").await;
    gate.open().await;

    let path = format!("/console/orders/{}", order.id);
    let expected = [
        "order created",
        "timeout message published",
        "received by a worker",
        "closed",
        "event published",
    ];
    let history = async || titles(&console.page(&path).await, "trail");
    eventually("all steps are stored", async || {
        let history = history().await;
        expected.iter().all(|step| history.iter().any(|title| title == step))
    })
    .await;
    assert_eq!(history().await[..4], expected[..4]);

    console.stop().await;
    world.close().await;
}

/// The worker's confirm is delayed, so the message is in its next queue long before the worker learns that.
#[tokio::test(flavor = "multi_thread")]
async fn history_dates_forwarding_before_the_arrival_in_the_lane() {
    let mut world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_hours(24)).await;
    let amqp = world.amqp_client().await;

    // Only the worker connects through the proxy.
    let direct_url = world.amqp_url.clone();
    let proxy = Proxy::intercept(&mut world.amqp_url).await;
    let console = TestConsole::start_with(&world, &["run", "--only", "worker,console"], &[]).await;
    world.amqp_url = direct_url;
    console.process.wait_for_log("running").await;

    proxy.delay(Duration::from_millis(400));
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the message waits in a lane", async || {
        let mut waiting = 0;
        for queue in ["12h", "1d"] {
            waiting += amqp.message_count(&format!("overdue.v1.delay.{queue}")).await;
        }
        waiting == 1
    })
    .await;
    let arrived = database::read_clock(&mut *world.connection().await).await.unwrap();

    let forwarded = "select count(*) from order_trail where step = 'sent_on'";
    eventually("the step is stored", async || world.query_i64(forwarded).await == 1).await;
    assert_eq!(world.query_i64(&format!("{forwarded} and at < '{arrived}'")).await, 1);

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn history_shows_receiving_before_parking() {
    let world = World::without_topology(&[]).await;
    let console = TestConsole::start_console_only(&world).await;

    // `first_at` of a parked message has only whole seconds, so it can precede the step that received the message.
    let receive_and_park = "
    insert into order_trail (subject, step, actor, detail, at)
    values ('lost', 'came', 'worker', '', '2026-01-01 10:00:00.3Z');
    insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
    values ('unknown_order', '{lost}', 'now.payment', '', '', '2026-01-01 10:00:00Z', '2026-01-01 10:00:00.4Z')";
    world.execute(receive_and_park).await;

    assert_eq!(
        titles(&console.page("/console/orders/lost").await, "trail"),
        ["received by a worker", "message parked"]
    );

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requeue_is_dated_before_the_message_is_published() {
    let world = World::without_broker().await;
    park_messages(&world, 1, "x").await;

    let mut published_at = OffsetDateTime::UNIX_EPOCH;
    let publish = async |rows: Vec<store::parked::ParkedRow>| {
        published_at = database::read_clock(&mut *world.connection().await).await.unwrap();
        rows.iter().map(|row| row.id).collect()
    };
    let table = ParkedTable::new(world.client(1, Purpose::Shop));
    table
        .requeue(&ParkedFilter::default(), IdRange::ALL, 10, "alice", publish)
        .await
        .unwrap();

    let dated_earlier = format!("select count(*) from parked where changed_at < '{published_at}'");
    assert_eq!(world.query_i64(&dated_earlier).await, 3);

    world.close().await;
}

/// Order `twice` has three trades: an accepted payment, a second one that is being refunded, and a closed trade.
/// Order `in_shop` was paid in cash.
const PAID_ORDERS: &str = "
    begin;
    set local overdue.keeps_attempt = on;

    insert into orders (id, status, amount_minor, currency, payment_deadline, paid_at, transaction_id)
    values ('twice', 'paid', 1999, 'CNY', now(), now(), '4200'),
           ('in_shop', 'paid', 1, 'CNY', now(), now(), 'cash-1');

    insert into payments (order_id, gateway, trade_no, state, transaction_id)
    values ('twice', 'wechat', 'first', 'paid', '4200'),
           ('twice', 'alipay', 'second', 'paid', '2026'),
           ('twice', 'http', '<third>', 'closed', null);

    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
    values ('overdue-2', 'twice', 'alipay', 'second', '2026', 1999, 'CNY', 'paid twice');

    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason,
                         state, problem, succeeded_at)
    values ('unplaced-1', 'twice', 'wechat', 'first', '4200', 1999, 'CNY', 'other amount',
            'succeeded', 'accepted by hand', now());
    commit";

#[tokio::test(flavor = "multi_thread")]
async fn each_payment_has_a_row_and_a_refund_in_progress_is_a_next_step() {
    let world = World::without_topology(&[]).await;
    world.execute(PAID_ORDERS).await;
    let console = TestConsole::start_console_only(&world).await;
    let page = async || console.page("/console/orders/twice").await;

    let rows = [
        "Alipay 19.99 CNY being refunded Refund overdue-2 second 2026",
        "WeChat Pay 19.99 CNY recorded first 4200",
        "the payment service – no final result recorded &#60;third&#62; –",
    ];
    assert_eq!(payments(&page().await), rows);

    let refunding = "Payment second is being refunded (19.99 CNY):";
    let stuck = "No worker is running, so no refund proceeds.";
    assert_eq!(
        titles(&page().await, "next"),
        [stuck, &format!("{refunding} the refund is requested at Alipay.")]
    );
    assert!(
        !titles(&page().await, "trail").contains(&"refund succeeded".to_owned()),
        "an accepted payment is not shown as a refund"
    );

    world
        .execute("update refunds set state = 'processing' where refund_no = 'overdue-2'")
        .await;
    assert_eq!(
        titles(&page().await, "next")[1],
        format!("{refunding} Alipay is queried until the money has arrived.")
    );

    // The gateway's clock is behind.
    let succeed = "
        update refunds set state = 'succeeded', succeeded_at = created_at - interval '1 s', updated_at = now()
        where refund_no = 'overdue-2'";
    world.execute(succeed).await;

    let final_page = page().await;
    assert_eq!(payments(&final_page)[0], rows[0].replace("being ", ""));
    let mut story = titles(&final_page, "story");
    story.retain(|title| title.contains("efund"));
    assert_eq!(story, ["Started to refund 19.99 CNY", "Refunded 19.99 CNY at Alipay"]);
    assert!(final_page.contains("Nothing to do."), "{final_page}");

    assert!(console.page("/console/orders/in_shop").await.contains("cash-1"));

    console.stop().await;
    world.close().await;
}
