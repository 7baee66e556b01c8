//! The page of one order: the order of its history, its payments, and money that is under way.

use std::time::Duration;

use database::Purpose;
use store::{ParkedFilter, ParkedTable};
use tests::{Proxy, World, eventually};
use time::OffsetDateTime;

use super::stage::{Stage, park};

/// Returns the titles in a section of the page.
pub(super) fn titles(page: &str, section: &str) -> Vec<String> {
    let section = page
        .split_once(&format!("<h2 id=\"{section}\">"))
        .unwrap()
        .1
        .split("</section>")
        .next()
        .unwrap();
    section
        .split("<span class=\"title\">")
        .skip(1)
        .map(|rest| text(rest.split("</span>").next().unwrap()))
        .collect()
}

/// Returns the first four cells of each payment, and the name of the time in the fifth.
fn payments(page: &str) -> Vec<String> {
    let table = page
        .split_once("<h2 id=\"payments\">")
        .unwrap()
        .1
        .split("</table>")
        .next()
        .unwrap();
    let row = |row: &str| {
        let (cells, since) = row.split_once("<time").unwrap();
        format!(
            "{} | {}",
            text(cells),
            text(since.split_once("class=\"detail\">").unwrap().1)
        )
    };
    table.split("<th scope=\"row\">").skip(1).map(row).collect()
}

/// Removes tags and surplus white space.
fn text(html: &str) -> String {
    let parts: Vec<&str> = html
        .split('<')
        .map(|part| part.split_once('>').map_or(part, |(_, text)| text))
        .collect();
    parts.join(" ").split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The relay is held after its confirm until the worker has closed the order.
#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_published_before_it_is_received() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let gate = world.block_at("delete on outbox").await;
    let patient = [("OVERDUE_STATEMENT_TIMEOUT", "2m")];
    let stage = Stage::with(&world, &["run", "--only", "relay,worker,console"], &patient).await;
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
    let history = async || titles(&stage.page(&path).await, "story");
    eventually("all steps are stored", async || {
        let history = history().await;
        expected.iter().all(|step| history.iter().any(|title| title == step))
    })
    .await;
    assert_eq!(history().await[..4], expected[..4]);
    stage.end().await;
    world.close().await;
}

/// The worker's confirm is delayed, so the message is in its next queue long before the worker learns that.
#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_forwarded_before_it_arrives_and_parked_after_it_was_received() {
    let mut world = World::new().await;
    world.add_stock("tea", 5).await;
    let (order, foreign) = (
        world.create_order("tea", Duration::from_hours(24)).await,
        world.amqp_client().await,
    );
    let mut url = world.amqp_url.clone();
    let proxy = Proxy::intercept(&mut url).await;
    std::mem::swap(&mut world.amqp_url, &mut url);
    let stage = Stage::with(&world, &["run", "--only", "worker,console"], &[]).await;
    world.amqp_url = url;
    stage.process.wait_for_log("running").await;
    proxy.delay(Duration::from_millis(400));
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the message waits in a lane", async || {
        let mut waiting = 0;
        for queue in ["12h", "1d"] {
            waiting += foreign.message_count(&format!("overdue.v1.delay.{queue}")).await;
        }
        waiting == 1
    })
    .await;
    let arrived = database::read_clock(&mut *world.connection().await).await.unwrap();
    let forwarded = "select count(*) from order_trail where step = 'sent_on'";
    eventually("the step is stored", async || world.query_i64(forwarded).await == 1).await;
    assert_eq!(world.query_i64(&format!("{forwarded} and at < '{arrived}'")).await, 1);

    // The timestamp of a parked message has only whole seconds.
    let parked = "insert into order_trail (subject, step, actor, detail, at) values ('lost', 'came', 'worker', '', '2026-01-01 10:00:00.3Z');
                  insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
                  values ('unknown_order', '{lost}', 'now.payment', '', '', '2026-01-01 10:00:00Z', '2026-01-01 10:00:00.4Z')";
    world.execute(parked).await;
    assert_eq!(
        titles(&stage.page("/console/orders/lost").await, "story"),
        ["received by a worker", "message parked"]
    );
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parked_message_is_requeued_before_a_worker_can_receive_it() {
    let world = World::without_broker().await;
    park(&world, 1, "x").await;
    let mut published_at = OffsetDateTime::UNIX_EPOCH;
    let publish = async |rows: Vec<store::ParkedRow>| {
        published_at = database::read_clock(&mut *world.connection().await).await.unwrap();
        rows.iter().map(|row| row.id).collect()
    };
    let table = ParkedTable::new(world.client(1, Purpose::Shop));
    table
        .requeue(&ParkedFilter::default(), (0, i64::MAX), 10, "alice", publish)
        .await
        .unwrap();
    assert_eq!(
        world
            .query_i64(&format!(
                "select count(*) from parked where changed_at < '{published_at}'"
            ))
            .await,
        3
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_payment_has_a_row_and_money_under_way_is_a_next_step() {
    let world = World::without_topology(&[]).await;
    world
        .execute(
            "begin; set local overdue.keeps_attempt = on;
             insert into orders (id, status, amount_minor, currency, payment_deadline, paid_at, transaction_id)
             values ('twice', 'paid', 1999, 'CNY', now(), now(), '4200'), ('in_shop', 'paid', 1, 'CNY', now(), now(), 'cash-1');
             insert into payments (order_id, gateway, trade_no, state, transaction_id)
             values ('twice', 'wechat', 'first', 'paid', '4200'), ('twice', 'alipay', 'second', 'paid', '2026'), ('twice', 'http', '<third>', 'closed', null);
             insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
             values ('overdue-2', 'twice', 'alipay', 'second', '2026', 1999, 'CNY', 'paid twice');
             insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, problem, succeeded_at)
             values ('unplaced-1', 'twice', 'wechat', 'first', '4200', 1999, 'CNY', 'other amount', 'succeeded', 'accepted by hand', now());
             commit",
        )
        .await;
    let stage = Stage::with(&world, &["run", "--only", "console"], &[]).await;
    let page = async || stage.page("/console/orders/twice").await;
    let rows = [
        "wechat first paid 4200 | paid",
        "alipay second being refunded 2026 | money recorded",
        "http &#60;third&#62; closed – | payment started",
    ];
    assert_eq!(payments(&page().await), rows);
    let refunding = "Payment second is being refunded (19.99 CNY):";
    let stuck = "No worker is running, so no refund proceeds.";
    assert_eq!(
        titles(&page().await, "next"),
        [stuck, &format!("{refunding} the refund is requested at alipay.")]
    );
    assert!(
        !titles(&page().await, "story").contains(&"refund succeeded".to_owned()),
        "accepted money is kept"
    );
    world
        .execute("update refunds set state = 'processing' where refund_no = 'overdue-2'")
        .await;
    assert_eq!(
        titles(&page().await, "next")[1],
        format!("{refunding} alipay is queried until the money has arrived.")
    );

    // The refund succeeds while the page is loaded. The gateway's clock is behind.
    let mut locked = world.pool.begin().await.unwrap();
    sqlx::raw_sql("lock table order_trail in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();
    let succeed = async {
        eventually("the page has read the timeline", async || {
            world.lock_waiter_count().await > 0
        })
        .await;
        let update =
            "update refunds set state = 'succeeded', succeeded_at = created_at - interval '1 s', updated_at = now()
                      where refund_no = 'overdue-2'";
        world.execute(update).await;
        locked.rollback().await.unwrap();
    };
    let (meanwhile, ()) = tokio::join!(page(), succeed);
    assert!(
        !meanwhile.contains("None: the order has ended"),
        "its history lacks the end of the refund: {meanwhile}"
    );
    let ended = page().await;
    assert_eq!(payments(&ended)[1], "alipay second refunded 2026 | refunded");
    assert_eq!(titles(&ended, "story").last().unwrap(), "refund succeeded");
    assert_eq!(titles(&ended, "next"), ["None: the order has ended."]);
    assert_eq!(
        payments(&stage.page("/console/orders/in_shop").await),
        ["– – paid cash-1 | paid"]
    );
    stage.end().await;
    world.close().await;
}
