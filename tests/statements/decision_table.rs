//! `payment_outcomes.sql`: the decision table for all combinations of its inputs.

use std::collections::BTreeSet;

use store::OperatorReason;
use tests::{World, read};

use crate::rows::texts;

const ALL_DECISIONS: &str = "
    select concat_ws(' ', history, report, state, recorded, timing, outcome, reason)
    from unnest('{new, settled, released}'::text[]) history,
         unnest('{valid, joint, wrong_amount, invalid, shared, refunded, returned, outdated}'::text[]) report,
         unnest('{pending, missed, paid, paid_late, ended, revivable, unknown}'::text[]) state,
         unnest('{none, this, other, unconfirmed, unclear}'::text[]) recorded,
         unnest('{current, older, before_start, unclear}'::text[]) timing,
         overdue_decide_payment(history, report, state, recorded, timing)";

#[tokio::test]
async fn every_combination_has_one_outcome_and_only_certain_ones_move_money() {
    let world = World::without_broker().await;
    let decisions = texts(&world, ALL_DECISIONS).await;
    assert_eq!(decisions.len(), 3 * 8 * 7 * 5 * 4);

    let (mut refunds, mut reasons) = (Vec::new(), BTreeSet::new());
    for decision in &decisions {
        let [history, report, order, recorded, timing, outcome, reason] = decision.split(' ').collect::<Vec<_>>()[..]
        else {
            panic!("{decision}")
        };
        reasons.insert(reason);

        let expected = match (history, report, order, recorded, timing) {
            ("settled", ..) => "unchanged",
            (_, "returned" | "outdated", ..) => "left_to_shop",
            (_, "shared", ..) => "operator",
            (_, "valid" | "joint", "pending", ..) | ("new", "valid", "revivable", "none", "current") => "applied",
            (_, _, "paid", "this", _) if report != "wrong_amount" => "applied",
            ("released", ..) | (_, "valid" | "joint", "ended" | "revivable", "this", _) => "left_to_shop",
            _ if outcome == "refunded" => {
                refunds.push(decision);
                continue;
            }
            _ => "operator",
        };
        assert_eq!(outcome, expected, "{decision}");
        assert_eq!(
            reason.parse::<OperatorReason>().is_ok(),
            outcome == "operator",
            "{decision}"
        );
    }

    assert_eq!(
        refunds,
        [
            "new valid ended none current refunded late",
            "new valid paid other current refunded second_payment"
        ]
    );
    let rules = texts(&world, "select reason from overdue_payment_rules()").await;
    assert_eq!(Vec::from_iter(reasons), rules, "every rule is reachable");
    world.close().await;
}

#[tokio::test]
async fn the_manual_has_the_same_table_and_advice() {
    let world = World::without_broker().await;
    let table = "select string_agg(format('| %s | %s | %s | %s | %s | %s | %s |', history, array_to_string(reports, ', '),
                                          array_to_string(orders, ', '), recorded, timing, outcome, reason), e'\\n' order by place)
                 from overdue_payment_rules()";
    let table = texts(&world, table).await.remove(0).replace("  ", " ");
    assert!(
        read("docs/payments.md").contains(&format!("--- |\n{table}\n\n")),
        "{table}"
    );

    let runbook = read("docs/runbook.md");
    for reason in OperatorReason::ALL {
        let row = runbook
            .lines()
            .find(|line| line.starts_with(&format!("| {} |", reason.code())));
        assert!(row.is_some_and(|row| row.contains(reason.advice())), "{reason:?}");
    }
    world.close().await;
}
