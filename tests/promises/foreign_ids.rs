//! Order IDs as real shops format them, in messages as common frameworks serialize them.

use std::io::Write as _;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use lapin::BasicProperties;
use order::OrderId;
use shop::NewOrder;
use sqlx::query;
use tests::World;

pub(crate) const UNUSUAL_IDS: [&str; 12] = [
    "#1001",
    "SO/2024/001",
    "订单-1",
    "SO 2024 001",
    "12345678901234567890",
    "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11",
    "9F1C2B6E-9A53-4F0E-8D57-3F0A8F6F2C11",
    "-9223372036854775808",
    "a%2Fb?c=d&e",
    "{\"id\":7}",
    "it's \\ \"so\"",
    "🛒",
];

/// `java.lang.Long` 842317 in Java's object serialization.
const JAVA_LONG: &[u8] =
    b"\xac\xed\x00\x05sr\x00\x0ejava.lang.Long;\x8b\xe4\x90\xcc\x8f#\xdf\x02\x00\x01J\x00\x05value\
    xr\x00\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\x00\x00xp\x00\x00\x00\x00\x00\x0c\xdaM";

/// The string `f-6` in Java's object serialization.
const JAVA_STRING: &[u8] = b"\xac\xed\x00\x05t\x00\x03f-6";

async fn create_overdue_order(world: &World, id: &str) {
    let new_order = NewOrder {
        id: OrderId::new(id).unwrap(),
        ..world.new_order(&[("tea", 1)], Duration::from_secs(60))
    };
    world.create_overdue(&new_order).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_closes_orders_and_fires_timers_with_unusual_ids() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    for id in UNUSUAL_IDS {
        create_overdue_order(&world, id).await;
        let arm = "select overdue_arm('receipt', $1, now())";
        query(arm).bind(id).execute(&world.pool).await.expect("a valid subject");
    }
    world.execute("delete from outbox where kind = 'timer'").await;

    let sweep = world.start(&[
        "run",
        "--only",
        "sweep",
        "--sweep-every",
        "100ms",
        "--sweep-grace",
        "0s",
        "--timer-kinds",
        "receipt",
    ]);

    for id in UNUSUAL_IDS {
        world.wait_for_status(&OrderId::new(id).unwrap(), "closed").await;
    }
    let fired = "select count(*) from timers where state = 'fired'";
    tests::eventually("all timers fire", async || {
        world.query_i64(fired).await == UNUSUAL_IDS.len() as i64
    })
    .await;

    drop(sweep);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_database_rejects_invalid_order_ids_and_timer_subjects() {
    let world = World::without_broker().await;

    for id in ["", " a", "a ", "a\nb", "\u{feff}a", "a\u{2028}b", &"9".repeat(129)] {
        let result = query("select overdue_arm('receipt', $1, now())")
            .bind(id)
            .execute(&world.pool)
            .await;
        assert!(result.unwrap_err().to_string().contains("not a subject"), "{id:?}");

        let insert = "insert into orders (id, amount_minor, currency, payment_deadline) values ($1, 1, 'CNY', now())";
        assert!(query(insert).bind(id).execute(&world.pool).await.is_err(), "{id:?}");
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_are_parsed_from_common_message_formats() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;

    let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
    gzip.write_all(b"f-5").unwrap();
    let plain = BasicProperties::default;
    // (order ID, message body, properties)
    let messages: Vec<(&str, Vec<u8>, BasicProperties)> = vec![
        ("f-1", b"\"f-1\"".to_vec(), plain()),
        ("842316", b"842316".to_vec(), plain()),
        ("f-2", b"\xef\xbb\xbff-2\r\n".to_vec(), plain()),
        ("f-3", br#"{"orderId":"f-3","total":7}"#.to_vec(), plain()),
        ("842318", br#"{"meta":{"order_no":842318}}"#.to_vec(), plain()),
        ("f-4", br#"["f-4"]"#.to_vec(), plain()),
        (
            "f-5",
            gzip.finish().unwrap(),
            plain().with_content_encoding("gzip".into()),
        ),
        ("f-6", JAVA_STRING.to_vec(), plain()),
        (
            "842317",
            JAVA_LONG.to_vec(),
            plain().with_content_type("application/x-java-serialized-object".into()),
        ),
        ("f-7", b"f-7".to_vec(), plain().with_content_encoding("UTF-8".into())),
        (
            "f-8",
            br#"{"v":1,"orders":[{"id":"f-8","due":{"$date":1795000000000}}]}"#.to_vec(),
            plain(),
        ),
    ];

    for (id, ..) in &messages {
        create_overdue_order(&world, id).await;
    }

    let worker = world.start(&["run", "--only", "worker", "--order-id-field", "orderId,/meta/order_no"]);
    let amqp = world.amqp_client().await;
    for (id, body, properties) in messages {
        amqp.publish("overdue.delay", "1s.payment", &body, properties).await;
        world.wait_for_status(&OrderId::new(id).unwrap(), "closed").await;
    }

    drop(worker);
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_needs_a_valid_trade_number_for_the_default_gateway() {
    let world = World::without_broker().await;
    let register = "insert into gateways (name, trade_nos, rule, is_default, default_since)
                    values ('wechat', '^[A-Za-z0-9_|*-]{6,32}$', 'six or more', true, now())";
    world.execute(register).await;
    let insert = "insert into orders (id, amount_minor, currency, payment_deadline)
                  values ($1, 1, 'CNY', now() + interval '1 hour')";

    let error = query(insert)
        .bind("#1001")
        .execute(&world.pool)
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("wechat"), "{error}");
    assert!(error.contains("six or more"), "{error}");

    query(insert)
        .bind("order-1001")
        .execute(&world.pool)
        .await
        .expect("the ID is a valid trade number");

    let mut transaction = world.pool.begin().await.unwrap();
    query(insert).bind("#1002").execute(&mut *transaction).await.unwrap();
    query("insert into payments (order_id, gateway, trade_no) values ('#1002', 'wechat', 'trade-1002')")
        .execute(&mut *transaction)
        .await
        .unwrap();
    transaction
        .commit()
        .await
        .expect("the order has a separate trade number");

    world.close().await;
}
