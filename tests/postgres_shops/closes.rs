//! Closing orders: PostgreSQL syntax, parameter types, and failures of single orders.

use connector::{Closed, OrderError};

use crate::shop::{Shop, id, load, problems, trigger_function};

#[tokio::test]
async fn orders_close_with_quoted_names_casts_json_operators_and_dollar_quotes() {
    let shop = Shop::open().await;
    assert_eq!(load(&*shop.connector(), "1").await.amount.minor, 1999);

    assert_eq!(
        shop.close(&["1", "2"]).await,
        [Ok(Closed { at: None }), Ok(Closed { at: None })]
    );

    assert_eq!(shop.state().await, "EXPIRED EXPIRED UNPAID, stock 98");
    assert_eq!(
        shop.query_strings("select note from order_log order by id").await,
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

    // The update matches only if each of the parameters `:a` to `:r` has the value and type of its column.
    let comparisons: Vec<_> = ('a'..='r')
        .map(|name| format!("{name}::text = :{name}::text and pg_typeof({name}) = pg_typeof(:{name})"))
        .collect();
    let condition = comparisons.join(" and ");
    shop.append_to_file(&format!(
        r#"[[close.step]]
           rows = 'select id as order_id, samples.* from "Order", samples where id in (:orders)'
           must_change = ['update samples set b = :a / 4 where s = :s and {condition}']"#
    ));

    assert_eq!(problems(&shop.connector().check(&[id("1")], &[]).await.unwrap()), "");
    shop.close(&["1"]).await;
    assert_eq!(shop.query_strings("select b::real from samples").await, ["2.5"]);
    shop.finish().await;
}

#[tokio::test]
async fn uuids_work_as_order_ids_and_other_strings_match_no_order() {
    let shop = Shop::open().await;
    shop.use_uuids();
    let token = shop
        .query_strings(r#"select token from "Order" where id = 2"#)
        .await
        .remove(0);

    assert_eq!(problems(&shop.check().await), "");
    let (_, found) = shop.connector().load(&[id("17"), id(&token)]).await.unwrap();
    assert_eq!(found.into_keys().collect::<Vec<_>>(), [id(&token)]);

    shop.close(&[&token]).await;
    assert_eq!(shop.state().await, "UNPAID EXPIRED UNPAID, stock 96");
    shop.finish().await;
}

#[tokio::test]
async fn an_order_that_fails_in_a_statement_trigger_or_commit_does_not_stop_the_others() {
    let broken_trigger = trigger_function("if new.\"orderId\" = 2 then delete from missing; end if")
        + "create trigger hook after insert on order_log for each row execute function hook()";

    for break_order_2 in [
        r#"alter table order_log add check ("orderId" <> 2)"#,
        r#"insert into order_log ("orderId") values (2);
           alter table order_log add unique ("orderId") initially deferred"#,
        &broken_trigger,
    ] {
        let shop = Shop::open().await;
        shop.execute(break_order_2).await;
        assert!(
            problems(&shop.check().await).contains("order 2 cannot be closed"),
            "{break_order_2}"
        );

        let outcomes = shop.close(&["1", "2", "3"]).await;

        assert!(
            matches!(outcomes[1], Err(OrderError::Rejected(_))),
            "{break_order_2}: {outcomes:?}"
        );
        assert_eq!(shop.state().await, "EXPIRED UNPAID EXPIRED, stock 98");
        shop.finish().await;
    }
}

#[tokio::test]
async fn deferred_trigger_runs_after_each_close_separately() {
    let shop = Shop::open().await;
    shop.execute(&trigger_function(
        r#"insert into levels select stock from inventory where "skuId" = 1"#,
    ))
    .await;
    shop.execute(
        r#"create table levels (stock int);
           create constraint trigger hook after update on "Order" initially deferred
               for each row execute function hook()"#,
    )
    .await;

    shop.close(&["1", "2", "3"]).await;

    assert_eq!(
        shop.query_strings("select stock from levels order by 1").await,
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

    assert_eq!(problems(&shop.check().await), "");
    shop.close(&["1", "2"]).await;

    assert_eq!(
        shop.query_strings(r#"select stock from inventory where "skuId" = 2"#)
            .await,
        ["104"]
    );
    shop.finish().await;
}

#[tokio::test]
async fn orders_close_behind_a_long_run_of_failing_ones() {
    let shop = Shop::open().await;
    shop.execute(
        r#"insert into "Order" (id) select generate_series(4, 80);
           alter table "Order" add check ("orderStatus" = 'UNPAID' or id > 70)"#,
    )
    .await;
    let ids: Vec<String> = (1..=80).map(|number| number.to_string()).collect();

    let results = shop.close(&ids.iter().map(String::as_str).collect::<Vec<_>>()).await;

    let closed: Vec<bool> = results.iter().map(Result::is_ok).collect();
    assert_eq!(closed, (1..=80).map(|number| number > 70).collect::<Vec<_>>());
    shop.finish().await;
}

#[tokio::test]
async fn the_timeout_of_an_idle_transaction_is_explained() {
    let shop = Shop::open().await;
    shop.execute("create function late() returns bool language plpgsql as $$ begin raise sqlstate '25P03'; end $$")
        .await;
    shop.edit_file(r#"'"placedAt"'"#, r#"'case when late() then "placedAt" end'"#);

    let result = format!("{:?}", shop.connector().load(&[id("1")]).await);

    assert!(result.contains("took too long between two statements"), "{result}");
    shop.finish().await;
}
