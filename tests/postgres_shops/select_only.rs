//! Files with hooks, for a user who may only read. No hook changes an order here.

use std::time::Duration;

use connector::{Agreement, CompareRequest, CompareSubject};
use shop_types::{MissedPayment, ShopStatus, Trade};
use tests::{WatchReport, World};
use tokio::net::TcpSocket;

use crate::shop::{Shop, close, id, load, problems};

const ORDERS: &str = r#"url = "postgres://localhost/shop"
[orders]
table = "Shop.Order"
id = "id"
waiting = """"orderStatus" = 'UNPAID' and "paidAt" is null"""
paid = '"paidAt" is not null'
cancelled = """"orderStatus" = 'EXPIRED' and "paidAt" is null -- comment"""
created = '"placedAt"'
minutes = 30
amount_minor = "total * 100"
currency = "CNY"
"#;

const HOOK: &str = "hook = 'https://shop.invalid/overdue'";

const KEY: (&str, &str) = (
    "OVERDUE_SHOP_HOOK_KEY",
    "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=",
);

async fn open(close: &str, payment: &str) -> (Shop, String) {
    restrict(Shop::open().await, close, payment).await
}

/// Gives the shop these sections, and a user with only the grants that the check prints, which are returned too.
async fn restrict(mut shop: Shop, close: &str, payment: &str) -> (Shop, String) {
    shop.write_file(&format!("{ORDERS}[close]\n{close}\n[payment]\n{payment}\n"));
    shop.use_new_user().await;

    let missing = problems(&shop.check().await);
    let grants: String = missing.lines().filter(|line| line.ends_with(';')).collect();
    shop.execute(&grants).await;
    (shop, grants)
}

#[tokio::test]
async fn a_read_only_role_suffices_for_two_hooks() {
    let (shop, grants) = open(HOOK, &format!("{HOOK}\nonly = 'id <> 2'")).await;
    assert!(
        grants.contains("grant select on") && !grants.contains("update"),
        "{grants}"
    );
    shop.execute(&format!(
        "alter role {} set default_transaction_read_only = on",
        shop.user()
    ))
    .await;
    let connector = shop.connector();

    connector.ready().await.unwrap();
    connector_postgres::draft_file(shop.parsed_url(), None).await.unwrap();
    assert_eq!(connector.examine().await.unwrap(), []);
    assert_eq!(connector.excluded_among(&[id("1"), id("2")]).await.unwrap(), [id("2")]);

    let report = shop.check().await;
    assert_eq!(problems(&report), "");
    assert_eq!((report.hook_orders.len(), report.trials.len()), (3, 0));
    let evidence = format!("{:?}", report.evidence());
    assert_eq!(evidence.matches("shop test-hook").count(), 2, "{evidence}");
    assert!(
        !evidence.contains("shop compare") && !evidence.contains("close runs"),
        "{evidence}"
    );

    for subject in [CompareSubject::Close, CompareSubject::Payment] {
        let request = CompareRequest {
            subject,
            ids: &[],
            timeout: Duration::ZERO,
            grace: Duration::ZERO,
            on_wait: &|_, _| {},
        };
        let comparison = connector.compare(request).await.unwrap();

        assert_eq!(comparison.result, Agreement::NotVerified);
        assert!(comparison.evidence.not_verified[0].advice.contains("test-hook"));
    }

    shop.execute(r#"alter table "Order" enable row level security"#).await;
    assert!(problems(&shop.check().await).contains("bypassrls"));
    shop.execute(&format!("alter role {} bypassrls", shop.user())).await;
    assert_eq!(problems(&shop.check().await), "");

    shop.edit_file("id <> 2", "1 / (id - 1) = 0");
    assert!(problems(&shop.check().await).contains("`only` cannot be evaluated"));
    shop.finish().await;
}

#[tokio::test]
async fn only_the_section_with_sql_is_tried_and_run() {
    let payment = MissedPayment {
        id: id("2"),
        trade: Trade {
            gateway: "wechat".to_owned(),
            trade_no: "2".to_owned(),
        },
        transaction_id: "T".to_owned(),
        paid_at: None,
        amount_minor: 1999,
    };

    for (close_keys, payment_keys) in [
        (HOOK, r#"set = '"paidAt" = :paid_at'"#),
        (r#"set = "\"orderStatus\" = 'EXPIRED'""#, HOOK),
    ] {
        let (shop, _) = open(close_keys, payment_keys).await;
        let pays_by_sql = close_keys == HOOK;

        let report = shop.check().await;
        assert_eq!(problems(&report), "");
        assert!(!report.trials.is_empty());
        assert!(report.trials.iter().all(|trial| trial.is_payment == pays_by_sql));

        assert_eq!(close(&*shop.connector(), &["1"]).await.is_err(), pays_by_sql);
        assert_eq!(shop.connector().record_payment(&payment).await.is_ok(), pays_by_sql);

        shop.execute(&format!(
            "alter role {} set default_transaction_read_only = on",
            shop.user()
        ))
        .await;
        assert!(shop.connector().ready().await.is_err());
        shop.finish().await;
    }
}

#[tokio::test]
async fn a_paid_order_may_be_closed_only_if_it_has_the_cancelled_status() {
    let (shop, _) = open(HOOK, HOOK).await;
    let connector = shop.connector();

    for (status, paid_at, expected) in [
        ("EXPIRED", "null", (ShopStatus::Closed, true)),
        ("EXPIRED", "now()", (ShopStatus::Paid, true)),
        ("PAID", "now()", (ShopStatus::Paid, false)),
        ("CART", "null", (ShopStatus::Unclassified, false)),
    ] {
        shop.execute(&format!(
            r#"update "Order" set "orderStatus" = '{status}', "paidAt" = {paid_at}"#
        ))
        .await;

        let order = load(&*connector, "1").await;
        assert_eq!((order.status, order.row.may_be_closed), expected, "{status}");
    }
    shop.finish().await;
}

#[tokio::test]
async fn either_hook_makes_a_paid_order_with_the_cancelled_status_a_conflict() {
    let shop = Shop::open().await;
    let pay = r#"update "Order" set "paidAt" = now(), "orderStatus" = 'PAID';
        update "Order" set "orderStatus" = 'EXPIRED' where id = 1"#;
    shop.execute(pay).await;

    let set = r#"set = """"orderStatus" = 'EXPIRED' """"#;
    for (sections, expected) in [(HOOK, true), (&format!("{set}\n[payment]\n{HOOK}"), true), (set, false)] {
        shop.write_file(&format!("{ORDERS}[close]\n{sections}"));
        let connector = shop.connector();

        let row = load(&*connector, "1").await.row;
        assert_eq!(row.is_paid_and_cancelled, expected, "{sections}");
        assert!(!load(&*connector, "2").await.row.is_paid_and_cancelled, "{sections}");
    }
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_command_asks_for_more_than_select() {
    // The port is reserved, but rejects connections.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let hook = format!("hook = 'http://{}'", socket.local_addr().unwrap());

    let (shop, _) = restrict(Shop::empty(World::new().await).await, &hook, &hook).await;
    shop.edit_file("minutes = 30", "minutes = 0.02");
    let command = |arguments: &[&str]| {
        let mut command = shop.command(arguments);
        command.envs([KEY]);
        command
    };

    assert!(command(&["watch", "start"]).output().await.unwrap().status.success());
    let process = shop.start(vec![(KEY.0, KEY.1.to_owned())]).await;
    shop.place(1).await;
    shop.wait_for_row("watched_orders where decision = 'close'").await;
    assert_eq!(WatchReport::of(command(&["watch"])).await.0["stock"], "in_hook");

    for (arguments, expected) in [
        (&["shop", "check", shop.file_path()][..], "would be closed by the hook"),
        (&["watch"], "shop test-hook"),
        (&["doctor"], "accepts the statements of the shop file"),
        (&["audit"], "the shop stores it"),
        (&["go-live", "--force"], "is live"),
    ] {
        let output = command(arguments).output().await.unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();

        assert!(text.contains(expected), "{arguments:?}: {text}");
        for wrong in ["permission denied", "grant ", "shop compare", "no [payment]"] {
            assert!(!text.contains(wrong), "{arguments:?}: {text}");
        }
    }

    process.stop().await;
    shop.finish().await;
}
