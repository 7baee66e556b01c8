//! `payment_outcomes.sql`: the table that decides the outcome of a payment, for all combinations of its inputs.
//! `docs/design/decision-table.md` explains the inputs.

use std::collections::BTreeSet;

use sqlx::Row as _;
use sqlx::postgres::PgRow;
use store::money::OperatorReason;
use tests::{World, read};

use crate::rows::{assert_table, query_strings};

const ALL_DECISIONS: &str = "
    select history, report, state, recorded, timing, outcome, reason
    from unnest('{new, settled, resolved, released}'::text[]) history,
         unnest('{valid, joint, wrong_amount, invalid, shared, refunded, returned, outdated}'::text[]) report,
         unnest('{pending, missed, unclassified, paid, paid_late, ended, revivable, unknown}'::text[]) state,
         unnest('{none, this, other, unconfirmed, unclear}'::text[]) recorded,
         unnest('{current, older, on_hold, before_start, unclear}'::text[]) timing,
         overdue_decide_payment(history, report, state, recorded, timing)";

/// Product of the numbers of values that `ALL_DECISIONS` lists for each input.
const COMBINATIONS: usize = 4 * 8 * 8 * 5 * 5;

/// One combination of inputs, with the outcome and reason that the table returns for it.
#[derive(Debug)]
struct Decision {
    history: String,
    report: String,
    state: String,
    recorded: String,
    timing: String,
    outcome: String,
    reason: String,
}

impl Decision {
    fn from_row(row: &PgRow) -> Self {
        Self {
            history: row.get("history"),
            report: row.get("report"),
            state: row.get("state"),
            recorded: row.get("recorded"),
            timing: row.get("timing"),
            outcome: row.get("outcome"),
            reason: row.get("reason"),
        }
    }

    /// Restates the rules independently of the SQL. The first matching arm applies.
    fn expected_outcome(&self) -> &'static str {
        let inputs = [&self.history, &self.report, &self.state, &self.recorded, &self.timing];

        match inputs.map(String::as_str) {
            ["settled", ..] => "unchanged",
            [_, "returned" | "outdated", ..] => "left_to_shop",
            [_, "shared", ..] => "operator",
            ["resolved", ..] => "left_to_shop",
            ["new", "valid" | "joint", "pending", _, "on_hold"] => "operator",
            [_, "valid" | "joint", "pending", ..] => "applied",
            ["new", "valid", "revivable", "none", "current"] => "applied",
            [_, report, "paid", "this", _] if report != "wrong_amount" => "applied",
            ["released", ..] => "left_to_shop",
            [_, "valid" | "joint", "ended" | "revivable", "this", _] => "left_to_shop",
            ["new", "valid", "ended", "none", "current"] => "refunded",
            ["new", "valid", "paid", "other", "current"] => "refunded",
            _ => "operator",
        }
    }
}

async fn all_decisions(world: &World) -> Vec<Decision> {
    let rows = sqlx::query(ALL_DECISIONS).fetch_all(&world.pool).await.unwrap();
    rows.iter().map(Decision::from_row).collect()
}

#[tokio::test]
async fn every_combination_of_inputs_has_the_expected_outcome() {
    let world = World::without_broker().await;

    let decisions = all_decisions(&world).await;

    assert_eq!(decisions.len(), COMBINATIONS);

    for decision in &decisions {
        assert_eq!(decision.outcome, decision.expected_outcome(), "{decision:?}");

        let has_operator_reason = decision.reason.parse::<OperatorReason>().is_ok();
        assert_eq!(has_operator_reason, decision.outcome == "operator", "{decision:?}");
    }

    let refund_reasons = format!("select state, reason from ({ALL_DECISIONS}) d where outcome = 'refunded'");
    assert_table(
        &world,
        &refund_reasons,
        &[["ended", "late"], ["paid", "second_payment"]],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn every_rule_is_reachable() {
    let world = World::without_broker().await;

    let rules = query_strings(&world, "select distinct reason from overdue_payment_rules()").await;

    let decisions = all_decisions(&world).await;

    let reached: BTreeSet<_> = decisions.into_iter().map(|decision| decision.reason).collect();
    assert_eq!(Vec::from_iter(reached), rules);
    world.close().await;
}

#[tokio::test]
async fn manual_lists_the_same_rules() {
    let world = World::without_broker().await;

    let rules_as_markdown = r"
        select string_agg(
            format('| %s | %s | %s | %s | %s | %s | %s |',
                   history, array_to_string(reports, ', '), array_to_string(orders, ', '),
                   recorded, timing, outcome, reason),
            e'\n' order by place)
        from overdue_payment_rules()";

    let table = query_strings(&world, rules_as_markdown)
        .await
        .remove(0)
        .replace("  ", " ");

    let manual = read("docs/design/decision-table.md");
    assert!(manual.contains(&format!("--- |\n{table}\n\n")), "{table}");
    world.close().await;
}

#[test]
fn runbook_explains_every_operator_reason() {
    let runbook = read("docs/runbook.md");

    for reason in OperatorReason::ALL {
        assert!(runbook.contains(&format!("\n| {} | ", reason.code())), "{reason:?}");
    }
}
