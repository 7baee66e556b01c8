//! Statements, types and failures of closes.

use connector::Outcome;

use crate::shop::{Shop, faults, hook, id, load};

#[tokio::test]
async fn orders_close_with_quoted_names_casts_json_operators_and_dollar_quotes() {
    let shop = Shop::open().await;
    assert_eq!(load(&*shop.connector(), "1").await.amount.minor, 1999);

    assert_eq!(
        shop.close(&["1", "2"]).await,
        [Outcome::Done(None), Outcome::Done(None)]
    );

    assert_eq!(shop.state().await, "EXPIRED EXPIRED UNPAID 98");
    assert_eq!(
        shop.texts("select note from order_log order by id").await,
        ["it's :late; 1", "it's :late; 2"]
    );
    shop.finish().await;
}

#[tokio::test]
async fn a_parameter_has_the_value_and_type_of_its_column() {
    let shop = Shop::open().await;
    shop.execute(
        r#"create table samples as select 10::numeric a, 10.50 b, 7::bigint c, -3::smallint d, 0.1::real e,
               1e300::float8 / 3 f, true g, gen_random_uuid() h, 'PAID'::"State" i, '{"k": "it''s"}'::jsonb j,
               now() k, localtimestamp l, interval '-1 day 2 hours' m, '\x00ff27'::bytea n, array['a,b', null] o,
               b'101' p, 'NaN'::numeric q, 'infinity'::date r, $$\'); drop table "Order"; -- 茶 :a$$ s"#,
    )
    .await;

    let is_equal = ('a'..='r').map(|c| format!("{c}::text = :{c}::text and pg_typeof({c}) = pg_typeof(:{c})"));
    let condition = is_equal.collect::<Vec<_>>().join(" and ");
    shop.append(&format!(
        r#"[[close.step]]
           rows = 'select id as order_id, samples.* from "Order", samples where id in (:orders)'
           must_change = ['update samples set b = :a / 4 where s = :s and {condition}']"#
    ));

    assert_eq!(faults(&shop.connector().check(&[id("1")], &[]).await.unwrap()), "");
    shop.close(&["1"]).await;
    assert_eq!(shop.texts("select b::real from samples").await, ["2.5"]);
    shop.finish().await;
}

#[tokio::test]
async fn a_uuid_can_be_the_id_and_other_texts_find_no_order() {
    let shop = Shop::open().await;
    shop.use_uuids();
    let token = shop.texts(r#"select token from "Order" where id = 2"#).await.remove(0);

    assert_eq!(faults(&shop.check().await), "");
    let (_, found) = shop.connector().load(&[id("17"), id(&token)]).await.unwrap();
    assert_eq!(found.into_keys().collect::<Vec<_>>(), [id(&token)]);

    shop.close(&[&token]).await;
    assert_eq!(shop.state().await, "UNPAID EXPIRED UNPAID 96");
    shop.finish().await;
}

#[tokio::test]
async fn an_order_that_fails_in_a_statement_trigger_or_commit_does_not_stop_the_others() {
    let broken_trigger = hook("if new.\"orderId\" = 2 then delete from missing; end if")
        + "create trigger hook after insert on order_log for each row execute function hook()";

    for obstacle in [
        r#"alter table order_log add check ("orderId" <> 2)"#,
        r#"insert into order_log ("orderId") values (2); alter table order_log add unique ("orderId") initially deferred"#,
        &broken_trigger,
    ] {
        let shop = Shop::open().await;
        shop.execute(obstacle).await;
        assert!(
            faults(&shop.check().await).contains("order 2 cannot be closed"),
            "{obstacle}"
        );

        let outcomes = shop.close(&["1", "2", "3"]).await;

        assert!(matches!(outcomes[1], Outcome::Refused(_)), "{obstacle}: {outcomes:?}");
        assert_eq!(shop.state().await, "EXPIRED UNPAID EXPIRED 98");
        shop.finish().await;
    }
}

#[tokio::test]
async fn a_deferred_trigger_sees_each_close_by_itself() {
    let shop = Shop::open().await;
    shop.execute(&hook(
        r#"insert into levels select stock from inventory where "skuId" = 1"#,
    ))
    .await;
    shop.execute(
        r#"create table levels (stock int);
           create constraint trigger hook after update on "Order" initially deferred for each row execute function hook()"#,
    )
    .await;

    shop.close(&["1", "2", "3"]).await;

    assert_eq!(
        shop.texts("select stock from levels order by 1").await,
        ["96", "98", "100"]
    );
    shop.finish().await;
}

#[tokio::test]
async fn a_change_may_start_with_a_common_table_expression() {
    let shop = Shop::open().await;
    shop.add_change(
        r#"with gone as (delete from "OrderLine" where "orderId" = :order_id returning quantity)
           update inventory set stock = stock + gone.quantity from gone where "skuId" = 2"#,
    );

    assert_eq!(faults(&shop.check().await), "");
    shop.close(&["1", "2"]).await;

    assert_eq!(
        shop.texts(r#"select stock from inventory where "skuId" = 2"#).await,
        ["104"]
    );
    shop.finish().await;
}
