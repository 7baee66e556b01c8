//! Downloads of statements from the simulator.

use std::sync::Arc;

use gateway_sim::{Gateway, InjectedFault, Simulator, statement_day};
use gateway_statements::{Period, Row, RowKind};
use reconcile::{Account, StatementError};
use tests::{fast_gateway_settings, gateways, simulator, wechat_v2_gateways};
use time::macros::offset;
use time::{Duration, OffsetDateTime};
use worker::{GatewaySettings, Gateways};

/// A simulator, and a day whose statements are ready.
struct Fixture {
    simulator: Simulator,
    day: Period,
}

impl Fixture {
    async fn new() -> Self {
        let date = statement_day(OffsetDateTime::now_utc() - Duration::days(3));

        Self {
            simulator: simulator().await,
            day: Period::day(date, offset!(+8)),
        }
    }

    fn account(&self, name: &str, clients: fn(&Simulator, GatewaySettings) -> Gateways) -> Arc<dyn Account> {
        let settings = GatewaySettings {
            call_timeout: std::time::Duration::from_mins(1),
            ..fast_gateway_settings()
        };
        let accounts = reconcile::accounts(&clients(&self.simulator, settings));

        accounts.into_iter().find(|account| account.name() == name).unwrap()
    }

    fn pay(&self, gateway: Gateway, trade_no: &str, at: OffsetDateTime) {
        let ledger = self.simulator.ledger();
        ledger.open(trade_no, 1999, "CNY");
        ledger.set_gateway(trade_no, gateway);
        ledger.pay(trade_no);
        ledger.set_paid_at(trade_no, Some(at));
    }

    async fn rows(&self, account: &dyn Account) -> Result<Vec<Row>, StatementError> {
        let (sender, mut receiver) = tokio::sync::mpsc::channel(100);
        let summary = account.statement(self.day, sender).await?;
        assert_eq!((summary.periods, summary.doubt), (vec![self.day], None));

        Ok(std::iter::from_fn(|| receiver.try_recv().ok()).flatten().collect())
    }
}

#[tokio::test]
async fn a_statement_has_the_payments_and_refunds_of_its_day() {
    for (gateway, name, is_v2) in [
        (Gateway::Wechat, "wechat", false),
        (Gateway::Wechat, "wechat", true),
        (Gateway::Alipay, "alipay", false),
        (Gateway::Stripe, "stripe", false),
    ] {
        let fixture = Fixture::new().await;
        let Period { since, until } = fixture.day;
        let account = fixture.account(name, if is_v2 { wechat_v2_gateways } else { gateways });

        fixture.pay(gateway, "pi_before", since - Duration::SECOND);
        fixture.pay(gateway, "pi_after", until);
        assert_eq!(fixture.rows(&*account).await, Ok(vec![]), "{name}");

        fixture.pay(gateway, "pi_during", since);
        fixture.simulator.ledger().refund_part_manually("pi_before", 500);
        fixture
            .simulator
            .ledger()
            .set_refunded_at("pi_before", until - Duration::SECOND);

        let rows = fixture.rows(&*account).await.unwrap();
        let amounts = Vec::from_iter(rows.iter().map(|row| (row.trade_no.as_str(), row.amount.minor)));
        assert_eq!(amounts, [("pi_during", 1999), ("pi_before", 500)], "{name}");

        for row in rows {
            let report = account.trade(&row.trade_no).await.unwrap();
            assert_eq!(report.trade.transaction_id, Some(row.transaction_id), "{name}");
        }
    }
}

#[tokio::test]
async fn a_damaged_bill_is_invalid() {
    use InjectedFault::{Truncated, WrongHash, WrongSummary};

    let fixture = Fixture::new().await;
    fixture.pay(Gateway::Wechat, "842317", fixture.day.since);
    fixture.pay(Gateway::Alipay, "842318", fixture.day.since);

    for (account, faults) in [
        (
            fixture.account("wechat", gateways),
            vec![Truncated, WrongSummary, WrongHash],
        ),
        (
            fixture.account("wechat", wechat_v2_gateways),
            vec![Truncated, WrongSummary],
        ),
        (fixture.account("alipay", gateways), vec![Truncated, WrongSummary]),
    ] {
        for fault in faults {
            fixture.simulator.set_outage(Some(fault.clone()));

            let result = fixture.rows(&*account).await;
            assert!(
                matches!(&result, Err(StatementError::Invalid(text)) if !text.contains("spreadsheet")),
                "{} {fault:?}: {result:?}",
                account.name()
            );
        }
    }
}

#[tokio::test]
async fn stripe_payments_have_their_sessions_on_every_page() {
    let fixture = Fixture::new().await;
    for number in 0..101 {
        fixture.pay(Gateway::Stripe, &format!("cs_test_{number}"), fixture.day.since);
    }

    let rows = fixture.rows(&*fixture.account("stripe", gateways)).await.unwrap();

    assert_eq!(rows.len(), 101);
    for row in rows {
        let RowKind::Payment { other_numbers, .. } = &row.kind else {
            panic!("{row:?}")
        };
        assert_eq!(gateway_sim::stripe_intent_id(&other_numbers[1]), row.trade_no);
    }
}
