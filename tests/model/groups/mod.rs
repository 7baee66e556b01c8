//! The money of a group, in every sequence up to a fixed length of payments, changes by staff in the shop, refunds in
//! the gateway's dashboard, decisions of an operator, and steps of the workers.
//!
//! The gate and the review are the product's own (`store::money::group`). The model supplies the shop, the gateway, and
//! a simplified decision table ([`records`]). The [`oracle`] judges by the ledger and the shop's rows.

mod oracle;
mod records;
mod world;

use stateright::{Checker as _, HasDiscoveries, Model, Property};

use self::world::{Action, World};

/// Payments that a customer may make: the orders of each, and its amount. An order costs 100.
type Scenario = &'static [(&'static [&'static str], i64)];

const SCENARIOS: [Scenario; 5] = [
    &[(&["1"], 100), (&["1"], 100)],
    &[(&["1"], 70), (&["1"], 100)],
    &[(&["1", "2"], 200)],
    &[(&["1", "2"], 170)],
    &[(&["1", "2"], 200), (&["1"], 100)],
];

/// Length of the longest sequence. Each further step doubles the time.
const STEPS_MAX: usize = 11;

const BALANCED: &str = "a difference is explained or listed once the workers are idle";
const ACCEPTED_AS_SHOWN: &str = "an accepted payment has the money that the operator saw";
const LAST_PAYMENT_STAYS: &str = "the last payment of a paid order is refunded only after a warning";

/// The product as it is, or without one of its checks.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Mistake {
    None,
    DecisionsUnchecked,
    /// Only automatic refunds are checked.
    ReturnsUnchecked,
    /// A review changes entries, but opens none.
    DifferencesUnlisted,
}

struct Groups {
    scenario: Scenario,
    names_payments: bool,
    mistake: Mistake,
}

impl Model for Groups {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![World::new(self.scenario)]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        world.add_actions(self.scenario, actions);
    }

    fn next_state(&self, last: &World, action: Action) -> Option<World> {
        let mut world = last.clone();
        world.take(action, self);
        (world != *last).then_some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(BALANCED, |model: &Self, world: &World| {
                let is_idle = world
                    .worker_actions()
                    .all(|action| model.next_state(world, action).is_none());
                !is_idle || oracle::is_listed_or_balanced(world)
            }),
            Property::always(ACCEPTED_AS_SHOWN, |_, world: &World| !world.has_accepted_less),
            Property::always(LAST_PAYMENT_STAYS, |_, world: &World| !world.has_refunded_last),
        ]
    }
}

fn models(mistake: Mistake) -> impl Iterator<Item = Groups> {
    SCENARIOS.into_iter().flat_map(move |scenario| {
        [false, true].map(|names_payments| Groups {
            scenario,
            names_payments,
            mistake,
        })
    })
}

#[test]
fn the_money_of_a_group_balances_after_every_sequence() {
    for model in models(Mistake::None) {
        let name = format!("{:?}, names {}", model.scenario, model.names_payments);
        let checker = model.checker().target_max_depth(STEPS_MAX + 1);
        let checker = checker.finish_when(HasDiscoveries::Any).spawn_bfs().join();
        println!("{name}: {} distinct states", checker.unique_state_count());

        if let Some((property, path)) = checker.discoveries().into_iter().next() {
            panic!(
                "{name}: {property}: {:#?}\n{:?}",
                path.last_state().clone(),
                path.into_actions()
            );
        }
    }
}

/// Proves that the properties can fail.
#[test]
fn each_missing_check_is_found() {
    for (mistake, broken) in [
        (Mistake::DecisionsUnchecked, ACCEPTED_AS_SHOWN),
        (Mistake::ReturnsUnchecked, LAST_PAYMENT_STAYS),
        (Mistake::DifferencesUnlisted, BALANCED),
    ] {
        let path = models(mistake).find_map(|model| {
            let checker = model.checker().finish_when(HasDiscoveries::AnyOf([broken].into()));
            checker.spawn_bfs().join().discovery(broken)
        });
        println!("{mistake:?}: {:?}", path.expect("a counter-example").into_actions());
    }
}
