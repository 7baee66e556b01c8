//! Two accounts at each provider, whose trade numbers collide, while Overdue is killed. At the end, each account must
//! hold exactly the money of its paid orders.

use std::time::Duration;

use gateway_sim::{Gateway, Simulator, State};
use order::OrderId;
use serde_json::Value;
use tests::{Random, World, eventually_within, fast_gateway_command, named_environment, simulator};

use crate::reconciliation::RECONCILE;

const PROVIDERS: [(&str, Gateway); 3] = [
    ("wechat", Gateway::Wechat),
    ("alipay", Gateway::Alipay),
    ("stripe", Gateway::Stripe),
];
const ROUNDS: usize = 6;
const NUMBERS_PER_ROUND: usize = 30;
const AMOUNT_MINOR: i64 = 1999;

/// Order with its trades, which have one number.
struct Sale {
    id: OrderId,
    trade_no: String,
    /// Gateways at which the customer has paid.
    paid_at: Vec<String>,
    is_cancelled: bool,
}

struct Stage {
    world: World,
    plain: Simulator,
    app: Simulator,
    random: Random,
}

/// Runs the scenario, and returns the differences.
pub(crate) async fn imbalances(seed: u64) -> Vec<String> {
    let plain = simulator().await;
    let mut stage = Stage {
        world: World::new().await,
        app: plain.add_merchant("app").unwrap(),
        plain,
        random: Random(seed),
    };
    stage.world.add_stock("tea", 10_000).await;

    let mut sales = Vec::new();
    for round in 0..ROUNDS {
        let first = round * NUMBERS_PER_ROUND;
        for number in first..first + NUMBERS_PER_ROUND {
            sales.extend(stage.sell(number).await);
        }
        stage.run_until_killed().await;
    }

    let overdue = stage.world.start_command(stage.run_command());
    let unsettled = "select (select count(*) from payments where state = 'open')
                          + (select count(*) from orders where status = 'pending')
                          + (select count(*) from refunds where state in ('requested', 'processing'))";
    eventually_within(Duration::from_mins(3), "all trades are settled", async || {
        stage.world.expire_refund_claims().await;
        stage.world.query_i64(unsettled).await == 0
    })
    .await;
    overdue.stop().await;

    let mut problems = stage.wrong_orders(&sales).await;
    problems.extend(stage.wrong_balances().await);
    problems.extend(stage.reconciliation_items().await);

    stage.world.assert_audit_clean().await;
    stage.world.close().await;
    problems.iter().map(|line| format!("accounts: {line}")).collect()
}

impl Stage {
    fn merchant(&self, gateway: &str) -> &Simulator {
        if gateway.ends_with(":app") {
            &self.app
        } else {
            &self.plain
        }
    }

    fn run_command(&self) -> tokio::process::Command {
        let mut command = fast_gateway_command(&self.world, &self.plain, "relay,worker,sweep");
        command
            .envs(self.plain.stripe_settings())
            .envs(named_environment("app", &self.app));
        command
    }

    /// Uses a number at both accounts of a provider, for one order or for two.
    async fn sell(&mut self, number: usize) -> Vec<Sale> {
        let (provider, kind) = PROVIDERS[number % PROVIDERS.len()];
        let gateways = [provider.to_owned(), format!("{provider}:app")];

        // Stripe issues the numbers, so they never collide.
        if kind == Gateway::Stripe {
            let first = self.place(&gateways[..1], kind, format!("pi_plain{number}")).await;
            return vec![first, self.place(&gateways[1..], kind, format!("pi_app{number}")).await];
        }

        let mut sales = Vec::new();
        for of_order in gateways.chunks(self.random.pick(&[1, 2])) {
            sales.push(self.place(of_order, kind, format!("trade_{number}")).await);
        }
        sales
    }

    async fn place(&mut self, gateways: &[String], kind: Gateway, trade_no: String) -> Sale {
        let id = self.world.create_order("tea", Duration::from_hours(1)).await.id;
        let mut paid_at = Vec::new();

        for gateway in gateways {
            let mut connection = self.world.connection().await;
            shop::begin_prepay(&mut connection, &id, gateway, Some(&trade_no))
                .await
                .unwrap();

            let pays = self.random.percent_chance(60);
            let ledger = self.merchant(gateway).ledger();
            ledger.open(&trade_no, AMOUNT_MINOR, "CNY");
            ledger.set_gateway(&trade_no, kind);
            if pays && ledger.pay(&trade_no) {
                paid_at.push(gateway.clone());
            }
        }

        let is_cancelled = self.random.percent_chance(25);
        if is_cancelled {
            self.world.cancel(&id).await.unwrap();
        } else {
            self.world.set_deadline(&id, 0.0).await;
        }

        Sale {
            id,
            trade_no,
            paid_at,
            is_cancelled,
        }
    }

    /// Starts Overdue, and kills it after a random number of calls to the gateways.
    async fn run_until_killed(&mut self) {
        let further_calls = 10 + self.random.below(45);
        let calls = || self.plain.statistics().calls + self.app.statistics().calls;
        let last_call = calls() + further_calls;

        let overdue = self.world.start_command(self.run_command());
        tests::eventually("Overdue calls the gateways", async || calls() >= last_call).await;
        overdue.kill().await;
        self.world.expire_leases().await;
    }

    /// Checks that a paid order keeps exactly one of its payments, and any other order none.
    async fn wrong_orders(&self, sales: &[Sale]) -> Vec<String> {
        let mut problems = Vec::new();

        for Sale {
            id,
            trade_no,
            paid_at,
            is_cancelled,
        } in sales
        {
            let state = |gateway: &String| self.merchant(gateway).ledger().trade(trade_no).unwrap().state;
            let kept = paid_at.iter().filter(|gateway| state(gateway) == State::Paid).count();
            let expected = match (is_cancelled, paid_at.is_empty()) {
                (true, _) => ("cancelled", 0),
                (false, true) => ("closed", 0),
                (false, false) => ("paid", 1),
            };

            let status = self.world.status(id).await;
            if (status.as_str(), kept) != expected {
                problems.push(format!(
                    "order {id}, paid at {paid_at:?}, is {status} and keeps {kept} payments"
                ));
            }
        }
        problems
    }

    /// Compares the kept and the refunded money in Overdue's records with the ledger of each account.
    async fn wrong_balances(&self) -> Vec<String> {
        let mut problems = Vec::new();

        for ((provider, kind), suffix) in PROVIDERS
            .into_iter()
            .flat_map(|provider| [(provider, ""), (provider, ":app")])
        {
            let gateway = format!("{provider}{suffix}");
            let trades = self.merchant(&gateway).ledger().trades();

            for (state, rows) in [
                (State::Paid, "received_payments where outcome = 'applied'"),
                (State::Refunded, "refunds where kind = 'refund' and state = 'succeeded'"),
            ] {
                let in_state = trades
                    .values()
                    .filter(|trade| (trade.gateway, trade.state) == (kind, state));
                let at_gateway: i64 = in_state.map(|trade| trade.amount_minor).sum();
                let sum =
                    format!("select coalesce(sum(amount_minor), 0)::bigint from {rows} and gateway = '{gateway}'");
                let recorded = self.world.query_i64(&sum).await;

                println!("accounts: {gateway:10} {state:?}: {at_gateway} at the gateway, {recorded} on record");
                if recorded != at_gateway {
                    problems.push(format!(
                        "{gateway} has {at_gateway} {state:?}, but Overdue has {recorded}"
                    ));
                }
            }
        }
        problems
    }

    async fn reconciliation_items(&self) -> Vec<String> {
        let mut command = self.world.command(&RECONCILE);
        command.envs(self.plain.settings()).envs(self.plain.stripe_settings());
        let output = command
            .envs(named_environment("app", &self.app))
            .output()
            .await
            .unwrap();

        let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        assert_eq!(
            report["totals"].as_array().unwrap().len(),
            2 * PROVIDERS.len(),
            "{report}"
        );

        let items = report["items"].as_array().unwrap().iter();
        items.map(|item| format!("the reconciliation reports {item}")).collect()
    }
}
