//! The daily reconciliation and its commands work with the restricted roles.

use database::Purpose;
use gateway_sim::{InjectedFault, Simulator, statement_day};
use reconcile::StatementDays;
use tests::{DatabaseRoles, World, eventually, simulator, wechat_environment};
use time::{Duration, OffsetDateTime};

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_catches_up_past_a_late_statement_and_reports_each_difference_once() {
    let world = World::without_broker().await;
    let roles = DatabaseRoles::create(&world).await;
    let simulator = simulator().await;
    let paid_at = OffsetDateTime::now_utc() - Duration::days(2);
    let day = statement_day(paid_at);
    plant_differences(&world, &simulator, paid_at).await;
    simulator.set_statement_fault(day - Duration::DAY, Some(InjectedFault::NotReady));

    for _ in 0..2 {
        let rewind = format!(
            "delete from statement_days;
             insert into statement_days (day, gateway, ends_at) values (date '{day}' - 2, 'wechat', now())"
        );
        world.execute(&rewind).await;

        let mut command = world.command(&["run", "--only", "sweep", "--sweep-every", "200ms", "--reconcile"]);
        command.envs(wechat_environment(&simulator));
        command.env("OVERDUE_DATABASE_URL", roles.url("worker"));
        let sweep = world.start_command(command);

        let compared = format!("select count(*) from statement_days where day = '{day}' and problem is null");
        eventually("the day is compared", async || world.query_i64(&compared).await == 1).await;
        sweep.stop().await;
    }

    for (role, arguments) in [
        ("operator", format!("dismiss {day}")),
        ("console", "assign unknown closed".to_owned()),
    ] {
        let mut command = world.command(&["payments"]);
        command.args(arguments.split(' ')).args(["--reason", "x"]);
        let output = command
            .env("OVERDUE_DATABASE_URL", roles.url(role))
            .output()
            .await
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    let list =
        "select concat_ws(' ', trade_no, kind, cause) from refunds where state = 'needs_person' order by trade_no";
    let entries: Vec<String> = sqlx::query_scalar(list).fetch_all(&world.pool).await.unwrap();
    let expected = [
        "closed disputed found_in_statement",
        "missing notice payment_missing",
        "refunded notice refund_missing",
        "together notice joint_in_statement",
        "underpaid disputed wrong_amount",
        "unknown disputed assigned_by_operator",
    ];
    assert_eq!(entries, expected);

    let audit = store::check::audit(&roles.client("operator", Purpose::Shop), std::time::Duration::ZERO)
        .await
        .unwrap();
    assert_eq!(audit.statements[0].open_differences, 6);
    assert_eq!(audit.balances[0].remainder_minor, 0);
    let retried = "select count(*) from statement_days where retry_at is not null and problem ~ 'not ready'";
    assert_eq!(world.query_i64(retried).await, 1);

    let days = StatementDays::new(roles.client("worker", Purpose::Settle));
    assert!(!days.delete_old().await.unwrap());
    world
        .execute("update unknown_payments set dismissed_at = now() - interval '91 days'")
        .await;
    assert!(days.delete_old().await.unwrap());

    roles.drop().await;
    world.close().await;
}

/// Adds ended orders of 19.99 CNY, whose trades no process follows.
async fn plant_differences(world: &World, simulator: &Simulator, at: OffsetDateTime) {
    let ledger = simulator.ledger();
    for (trade_no, minor) in [
        ("closed", 1999),
        ("underpaid", 1500),
        ("together", 3998),
        ("refunded", 1999),
        ("unknown", 5),
    ] {
        ledger.open(trade_no, minor, "CNY");
        assert!(ledger.pay(trade_no));
        ledger.set_paid_at(trade_no, Some(at));
    }
    ledger.set_paid_at("refunded", Some(at - Duration::WEEK));

    let rows = format!(
        "set local session_replication_role = replica;
         create temporary table planted on commit drop as
         select *, to_timestamp({}) as at
         from (values ('closed', 'closed'), ('underpaid', 'paid'), ('missing', 'paid'), ('together-1', 'paid'),
                      ('together-2', 'closed')) o (id, status);

         insert into orders (id, status, amount_minor, currency, created_at, payment_deadline, paid_at, closed_at)
         select id, status, 1999, 'CNY', at, at + '1 second', case status when 'paid' then at end,
                case status when 'closed' then at + '1 second' end
         from planted;
         insert into payments (order_id, gateway, trade_no, state, prepay, ask_at)
         select id, 'wechat', split_part(id, '-', 1), 'closed', 'created', at from planted;
         insert into refunds (refund_no, kind, cause, state, order_id, gateway, trade_no, transaction_id, amount_minor,
                              currency, reason, created_at, succeeded_at)
         select 'overdue-1', 'refund', 'late', 'succeeded', 'deleted', 'wechat', 'refunded', '42', 1999,
                'CNY', 'x', at, at
         from planted limit 1",
        at.unix_timestamp()
    );
    world.execute(&rows).await;
}
