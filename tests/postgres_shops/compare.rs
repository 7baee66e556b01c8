//! `overdue shop compare`, which compares the shop file's close or payment with the shop's own, simulated by SQL.

use std::time::Duration;

use connector::{Agreement, CompareRequest, CompareSubject, Comparison};
use shop_types::{MissedPayment, Trade};
use tokio::sync::Notify;

use crate::shop::{Shop, id, trigger_function};

/// The shop's own close of order 1, with the same effect as the shop file.
const OWN_CLOSE: &str = r#"
    update "Order" set "orderStatus" = 'EXPIRED' where id = 1;
    update inventory set stock = stock + 2 where "skuId" = 1;
    insert into order_log ("orderId", note) values (1, 'it''s :late; 1');"#;

/// Compares order 1, and runs `own_close` once the comparison is waiting. Its argument is notified on each later poll.
async fn compare_with(shop: &Shop, own_close: impl AsyncFnOnce(&Notify)) -> Comparison {
    compare_subject(CompareSubject::Close, shop, own_close).await
}

async fn compare_subject(subject: CompareSubject, shop: &Shop, as_shop: impl AsyncFnOnce(&Notify)) -> Comparison {
    let connector = shop.connector();
    let polled = Notify::new();
    let ids = [id("1")];
    let on_wait = |_: &[_], _| polled.notify_one();
    let request = CompareRequest {
        subject,
        ids: &ids,
        timeout: Duration::from_mins(1),
        grace: Duration::ZERO,
        on_wait: &on_wait,
    };

    let closing = async {
        polled.notified().await;
        as_shop(&polled).await;
        // Never completes, so that `select!` returns the comparison.
        std::future::pending().await
    };
    tokio::select! {
        comparison = connector.compare(request) => comparison.unwrap(),
        never = closing => never,
    }
}

async fn compare(shop: &Shop, statements: &str) -> Comparison {
    compare_with(shop, async |_| {
        shop.execute(statements).await;
    })
    .await
}

#[tokio::test]
async fn comparison_includes_deferred_triggers_and_ignores_overdues_own_tables() {
    let shop = Shop::open().await;
    shop.execute(&trigger_function("insert into audit.trail default values"))
        .await;
    shop.execute(
        r#"create schema audit;
           create table audit.trail (id uuid primary key default gen_random_uuid(), at timestamp default now());
           create constraint trigger hook after update on "Order" initially deferred
               for each row execute function hook()"#,
    )
    .await;

    // The lock shows that the waiting comparison blocks no migration.
    let more = r#"insert into public.inventory (sku_id, available) values ('tea', 1); lock "OrderLine""#;
    let comparison = compare(&shop, &format!("{OWN_CLOSE} {more}")).await;

    assert_eq!(comparison.result, Agreement::Same, "{comparison:#?}");
    assert!(comparison.diff.both.iter().any(|row| row.table == "audit.trail"));
    let not_verified = &comparison.evidence.not_verified;
    assert!(not_verified.iter().all(|finding| finding.object != "audit.trail.id"));
    shop.finish().await;
}

#[tokio::test]
async fn a_missing_change_of_a_partitioned_table_gets_a_hint() {
    let shop = Shop::open().await;
    shop.execute(
        r#"create table "Points" (id int primary key, "Sum" int) partition by list (id);
           create table all_points partition of "Points" default;
           insert into "Points" values (1, 10)"#,
    )
    .await;

    let comparison = compare(&shop, &format!(r#"{OWN_CLOSE} update "Points" set "Sum" = 15"#)).await;

    assert_eq!(comparison.result, Agreement::Different);
    assert_eq!(
        comparison.diff.hints,
        [r#"update "Points" set "Sum" = "Sum" + 5 where "id" = 1"#]
    );
    shop.finish().await;
}

#[tokio::test]
async fn a_table_with_hidden_rows_is_not_verified_and_the_others_are_compared() {
    let mut shop = Shop::open().await;
    shop.use_new_user().await;
    shop.execute("create table accounts (id int); alter table accounts enable row level security")
        .await;
    shop.grant_all_tables().await;

    let comparison = compare(&shop, OWN_CLOSE).await;

    assert_eq!(comparison.result, Agreement::NotVerified, "{comparison:#?}");
    assert_eq!(comparison.diff.both.len(), 3, "{comparison:#?}");
    assert_eq!(comparison.evidence.not_verified[0].object, "table accounts");
    shop.finish().await;
}

#[tokio::test]
async fn unrelated_change_during_the_wait_is_reported_as_not_verified() {
    let shop = Shop::open().await;
    shop.execute("create table visits (id int)").await;

    let comparison = compare_with(&shop, async |polled| {
        shop.execute("insert into visits values (1)").await;
        shop.wait_for_row("pg_stat_user_tables where relname = 'visits' and n_tup_ins = 1")
            .await;

        // Gives the comparison a few polls to notice the insert before the order closes.
        for _ in 0..4 {
            polled.notified().await;
        }
        shop.execute(OWN_CLOSE).await;
    })
    .await;

    assert_eq!(comparison.result, Agreement::NotVerified, "{comparison:#?}");
    shop.finish().await;
}

/// The shop file's close writes a reference to order 2 through a trigger, and the shop's own close one to order 1. The
/// comparison must not dismiss that difference as a generated value just because the column has a default.
#[tokio::test]
async fn a_default_does_not_hide_a_wrong_reference_or_a_wrong_update() {
    let insert = "insert into notes select";
    let update = "update notes set target = ";

    for (definition, statement, column) in [
        (
            r#"uuid primary key default gen_random_uuid() references "Order" (token)"#,
            insert,
            "token",
        ),
        ("uuid default gen_random_uuid()", insert, "token"),
        (r#"bigserial references "Order""#, insert, "id"),
        ("uuid unique default gen_random_uuid()", update, "token"),
        ("bigserial, id serial primary key", update, "id"),
    ] {
        let shop = Shop::open().await;
        let refer_to = |order: u8| format!(r#"{statement} (select {column} from "Order" where id = {order})"#);
        shop.execute(&trigger_function(&refer_to(2))).await;
        shop.execute(&format!(
            r#"create table notes (target {definition});
               insert into notes select {column} from "Order" where id = 3;
               create trigger hook after update on "Order" for each row execute function hook()"#
        ))
        .await;

        // The replica role turns the trigger off.
        let own_close = format!(
            "set local session_replication_role = replica; {OWN_CLOSE} {}",
            refer_to(1)
        );
        let comparison = compare(&shop, &own_close).await;

        assert_eq!(comparison.result, Agreement::Different, "{definition}: {comparison:#?}");
        assert_eq!(comparison.diff.only_shop[0].table, "notes");
        shop.finish().await;
    }
}

#[tokio::test]
async fn a_serial_id_is_ignored_although_another_column_is_a_foreign_key() {
    let shop = Shop::open().await;
    shop.execute(r#"alter table order_log add foreign key ("orderId") references "Order""#)
        .await;

    let comparison = compare(&shop, OWN_CLOSE).await;

    assert_eq!(comparison.result, Agreement::Same, "{comparison:#?}");
    let not_verified = &comparison.evidence.not_verified;
    assert!(not_verified.iter().all(|finding| finding.object != "order_log.id"));
    shop.finish().await;
}

/// The shop's payment callback for order 1, with the same effect as the file of `open_with_payment`.
const CALLBACK: &str = r#"
    update "Order" set "orderStatus" = 'PAID', "paidAt" = now(),
        details = jsonb_build_object('id', '4200001234', 'by', 'wechat') where id = 1;
    insert into order_log ("orderId", note) values (1, extract(epoch from now())::bigint)"#;

/// Opens a shop whose file has `[payment]`, for a user without special privileges.
async fn open_with_payment() -> Shop {
    let mut shop = Shop::open().await;
    shop.use_new_user().await;
    shop.grant_all_tables().await;

    let trades = r#"select id as order_id, 'wechat' as gateway, id as trade_no from "Shop"."Order""#;
    shop.edit_file(
        "[close]",
        &format!("trades = '''{trades} where id in (:orders)'''\n[close]"),
    );
    shop.append_to_file(
        r#"[payment]
        set = '''"orderStatus" = 'PAID', "paidAt" = :paid_at,
            details = jsonb_build_object('id', :transaction_id, 'by', :gateway)'''
        [[payment.step]]
        must_change = ['''insert into "Shop".order_log ("orderId", note)
            values (:order_id, extract(epoch from cast(:paid_at as timestamptz))::bigint)''']"#,
    );
    shop
}

#[tokio::test]
async fn a_payment_is_compared_except_for_its_transaction_id() {
    for (gateway, expected) in [("wechat", Agreement::Same), ("wx", Agreement::Different)] {
        let shop = open_with_payment().await;

        let comparison = compare_subject(CompareSubject::Payment, &shop, async |_| {
            assert_eq!(shop.state().await, "UNPAID UNPAID UNPAID, stock 94");
            shop.execute(&CALLBACK.replace("wechat", gateway)).await;
        })
        .await;

        assert_eq!(comparison.result, expected, "{comparison:#?}");
        assert_eq!(
            comparison.diff.uncompared.len(),
            usize::from(expected == Agreement::Same)
        );
        shop.finish().await;
    }
}

#[tokio::test]
async fn a_payment_that_overdue_records_proves_nothing() {
    let shop = open_with_payment().await;
    let payment = MissedPayment {
        id: id("1"),
        trade: Trade {
            gateway: "wechat".into(),
            trade_no: "1".into(),
        },
        transaction_id: "4200001234".into(),
        paid_at: None,
        amount_minor: 1999,
    };

    let comparison = compare_subject(CompareSubject::Payment, &shop, async |_| {
        shop.connector().record_payment(&payment).await.unwrap();
    })
    .await;

    assert_eq!(comparison.result, Agreement::NotVerified, "{comparison:#?}");
    assert!(
        comparison.evidence.not_verified[0]
            .problem
            .contains("Overdue ran [payment]")
    );
    shop.finish().await;
}

#[tokio::test]
async fn a_payment_is_not_verified_if_a_recording_could_go_unnoticed() {
    let shop = open_with_payment().await;

    let comparison = compare_subject(CompareSubject::Payment, &shop, async |_| {
        shop.execute(
            "select pg_terminate_backend(pid) from pg_locks join pg_stat_activity using (pid)
             where locktype = 'advisory' and datname = current_database()",
        )
        .await;
        shop.execute(CALLBACK).await;
    })
    .await;

    assert_eq!(comparison.result, Agreement::NotVerified, "{comparison:#?}");
    assert!(comparison.evidence.not_verified[0].problem.contains("unnoticed"));
    shop.finish().await;
}
