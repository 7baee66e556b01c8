//! The close protocol, checked exhaustively: every interleaving of customer, gateways, shop, notifications, deliveries,
//! the sweep and the refunder, with a bounded number of lost responses, lost messages and worker crashes.
//!
//! The model decides nothing itself: it calls the product's own pure functions, [`order::decide`] and
//! [`order::next_step`]. What surrounds them is modelled here:
//!
//! | Model | Product |
//! | --- | --- |
//! | [`Action::Take`], [`Action::Ack`] | `Session::receive`, `Session::ack` (crate `broker`) |
//! | [`Protocol::decide`] | `PlanRules::plan_order` (crate `worker`) |
//! | [`Protocol::after_close`] | `TradeRules::after_close` (crate `worker`) |
//! | [`Protocol::after_end`] | `TradeRules::after_end` (crate `worker`) |
//! | [`TradeResponse`], [`TradeQuery`] | `TradeResponse`, `TradeQuery` (crate `worker`) |
//! | [`Protocol::call`] | `run_close_protocol` (crate `worker`) |
//! | [`World::close_order`], [`World::record_payment`] | `close_orders.sql`, `record_payments.sql` (crate `store`) |
//! | [`World::note`] | `trade_notes.sql` (crate `store`) |
//! | [`World::on_order_ended`] | the trigger `overdue_order_ended` |
//! | [`Action::Begin`], [`Action::Replace`] | the triggers `overdue_payment_written`, `overdue_payment_replaced` |
//! | [`Action::Sweep`] | `Sweep` (crate `worker`), `open_payments.sql` (crate `store`) |
//! | [`Action::Notify`] | `Notifications::take` (crate `worker`) |
//! | [`Action::CheckRefund`], [`Action::Refund`] | `Refunder` (crate `worker`) |
//! | [`Gateway`] | WeChat Pay: pay and close exclude each other |
//!
//! Time is not modelled: the deadline is past, and every wait that is due has passed. The model assumes one thing about
//! delays: a prepay that was in flight at the deadline appears at its gateway before `payable_until`.
//!
//! [`groups`] is a second model, of what happens to the money afterwards.

mod authorizations;
mod groups;
mod mistake;
mod properties;
mod protocol;
mod refunder;
mod transitions;
mod worker;
mod world;

use std::path::{Path, PathBuf};

use mistake::Mistake;
use order::Prepay;
use properties::{NO_FALSE_REVIEW, NO_PAYMENT_LOST, ONLY_SURPLUS_REFUNDED, REFUND_ARRIVES};
use protocol::Protocol;
use stateright::{Checker, Expectation, HasDiscoveries, Model};
use world::{Attempt, Budget, Gateway};

/// A subset of the possible events. Checking all of them together would take too many states.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scenario {
    /// One trade, which the gateway has confirmed; everything else goes wrong.
    OneTrade,
    /// One trade, whose prepay was in flight at the deadline. It may appear late, or never.
    UnderWay,
    /// The shop starts a second attempt, alongside the first or in its place.
    TwoAttempts,
    /// The order is cancelled or paid by other means, possibly with two attempts open, and a message is lost.
    Ended,
    /// No payment is recorded: the order is paid at the default gateway, for which one worker has no settings.
    ByDefault,
    /// Two attempts may be paid, and the shop refunds either at any time. Requests and responses of refunds are lost.
    ShopRefunds,
}

const NOTHING: Budget = Budget {
    duplicates: 0,
    sweeps: 0,
    crashes: 0,
    lost_responses: 0,
    lost_messages: 0,
    appearances: 0,
    ends: 0,
    new_attempts: 0,
    shop_refunds: 0,
    refund_faults: 0,
};

impl Scenario {
    const ALL: [Self; 6] = [
        Self::OneTrade,
        Self::UnderWay,
        Self::TwoAttempts,
        Self::Ended,
        Self::ByDefault,
        Self::ShopRefunds,
    ];

    fn protocol(self, mistake: Mistake) -> Protocol {
        let confirmed = Attempt::started(Gateway::NotPaid, Prepay::Created);
        let under_way = Attempt::started(Gateway::Absent, Prepay::Attempted);
        let unknown = Attempt {
            row: None,
            ..confirmed.clone()
        };

        let (first_attempt, budget) = match self {
            Self::OneTrade => (
                confirmed,
                Budget {
                    duplicates: 1,
                    sweeps: 1,
                    crashes: 2,
                    lost_responses: 1,
                    ..NOTHING
                },
            ),
            Self::UnderWay => (
                under_way,
                Budget {
                    duplicates: 1,
                    crashes: 1,
                    lost_responses: 1,
                    appearances: 1,
                    ..NOTHING
                },
            ),
            Self::TwoAttempts => (
                confirmed,
                Budget {
                    duplicates: 1,
                    crashes: 1,
                    lost_responses: 1,
                    new_attempts: 1,
                    ..NOTHING
                },
            ),
            Self::Ended => {
                let budget = Budget {
                    sweeps: 1,
                    crashes: 1,
                    lost_messages: 1,
                    ends: 1,
                    new_attempts: 1,
                    ..NOTHING
                };
                (confirmed, budget)
            }
            Self::ByDefault => (
                unknown,
                Budget {
                    duplicates: 1,
                    crashes: 1,
                    ..NOTHING
                },
            ),
            Self::ShopRefunds => (
                confirmed,
                Budget {
                    new_attempts: 1,
                    shop_refunds: 1,
                    refund_faults: 2,
                    ..NOTHING
                },
            ),
        };

        Protocol {
            mistake,
            first_attempt,
            budget,
            second_worker_lacks_settings: self == Self::ByDefault && mistake == Mistake::None,
        }
    }

    fn check(self, mistake: Mistake, until: HasDiscoveries) -> impl Checker<Protocol> {
        // One thread, so that a counter-example is a shortest one.
        self.protocol(mistake).checker().finish_when(until).spawn_bfs().join()
    }
}

#[test]
fn the_close_protocol_holds_in_every_interleaving() {
    for scenario in Scenario::ALL {
        let checker = scenario.check(Mistake::None, HasDiscoveries::All);
        println!(
            "{scenario:?}: {} states, {} of them distinct, at most {} steps deep",
            checker.state_count(),
            checker.unique_state_count(),
            checker.max_depth()
        );

        // With one confirmed trade, the order only closes after its trade has, so no refund is ever needed.
        let never_refunds = matches!(scenario, Scenario::OneTrade | Scenario::ByDefault);
        for property in checker.model().properties() {
            match property.expectation {
                Expectation::Sometimes if never_refunds && property.name == REFUND_ARRIVES => {
                    checker.assert_no_discovery(property.name);
                }
                Expectation::Sometimes => {
                    checker.assert_any_discovery(property.name);
                }
                _ => checker.assert_no_discovery(property.name),
            }
        }

        assert!(checker.is_done(), "not every state was visited");
    }
}

/// Proves that the properties can fail.
#[test]
fn the_known_mistakes_are_found() {
    for (scenario, mistake) in [
        (Scenario::Ended, Mistake::OwnRefundClaimed),
        (Scenario::OneTrade, Mistake::LocalFirst),
        (Scenario::OneTrade, Mistake::WithoutConfirm),
        (Scenario::TwoAttempts, Mistake::OldTradeForgotten),
        (Scenario::TwoAttempts, Mistake::GatewayNotCompared),
        (Scenario::TwoAttempts, Mistake::NoFence),
        (Scenario::UnderWay, Mistake::MissedTwiceIsGone),
        (Scenario::Ended, Mistake::EndedOrdersNotQueried),
        (Scenario::ByDefault, Mistake::DefaultGatewayIgnored),
        (Scenario::ShopRefunds, Mistake::RefundNotChecked),
        (Scenario::ShopRefunds, Mistake::RefundCheckedOnce),
        (Scenario::ShopRefunds, Mistake::SentRefundHeld),
    ] {
        let broken = match mistake {
            Mistake::OwnRefundClaimed => NO_FALSE_REVIEW,
            Mistake::RefundNotChecked | Mistake::RefundCheckedOnce => ONLY_SURPLUS_REFUNDED,
            _ => NO_PAYMENT_LOST,
        };
        let checker = scenario.check(mistake, HasDiscoveries::AnyOf([broken].into()));

        let counter_example = checker.assert_any_discovery(broken);
        println!("{mistake:?}: money is lost after {:?}", counter_example.into_actions());
    }
}

/// Keeps the table at the top of this file in step with the product.
#[test]
fn product_items_named_in_the_table_exist() {
    let files = product_files();
    let sources: Vec<String> = files
        .iter()
        .filter(|path| {
            path.extension()
                .is_some_and(|extension| extension == "rs" || extension == "sql")
        })
        .map(|path| std::fs::read_to_string(path).unwrap())
        .collect();
    let exists = |name: &str| {
        files.iter().any(|path| path.ends_with(name)) || sources.iter().any(|source| defines(source, name))
    };

    let names: Vec<&str> = include_str!("main.rs")
        .lines()
        .filter_map(|line| line.strip_prefix("//! | [")?.split_once(" | "))
        .flat_map(|(_, product_column)| product_column.split('`').skip(1).step_by(2))
        .collect();
    assert!(names.len() > 12, "{names:?}");

    let crate_names = ["broker", "worker", "store"];
    for name in names.iter().filter(|name| !crate_names.contains(name)) {
        assert!(exists(name), "the table names {name}, which does not exist");
    }
    assert!(!exists("PlanRules::no_such_function"), "a missing item goes undetected");
}

fn product_files() -> Vec<PathBuf> {
    let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
    let mut directories = vec![root.join("crates"), root.join("migrations")];
    let mut files = Vec::new();

    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(directory).unwrap().map(Result::unwrap) {
            let path = entry.path();
            if path.is_dir() {
                directories.push(path);
            } else {
                files.push(path);
            }
        }
    }

    files
}

/// Returns true if the Rust or SQL source defines the last segment of `item_path`.
fn defines(source: &str, item_path: &str) -> bool {
    let name = item_path.rsplit("::").next().unwrap();

    ["fn ", "struct ", "enum ", "create function "].iter().any(|keyword| {
        source
            .match_indices(&format!("{keyword}{name}"))
            .any(|(start, definition)| {
                let rest = &source[start + definition.len()..];
                !rest.starts_with(|next: char| next.is_alphanumeric() || next == '_')
            })
    })
}
