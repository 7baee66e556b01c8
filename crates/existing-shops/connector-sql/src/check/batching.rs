//! Part of `overdue shop check` that reports which statements are batched, and which could not be analysed.

use connector::PlannedStatement;
use shop_file::{Operation, Plan, Reason, Settlement, Stage, Triggers};
use support::finding::Code;

use super::examination::Check;
use super::grants::Grants;
use crate::driver::SqlError;

impl Check<'_> {
    pub(super) async fn describe_batching(&mut self) -> Result<(), SqlError> {
        for change in self.file.changes().filter(|change| change.statement.action().is_none()) {
            let problem = "the statement cannot be analysed, so its changes are not shown";
            self.report.note(
                Code::StatementOpaque,
                Some(change.statement.line),
                problem,
                "it runs as written: verify its result in a copy",
            );
        }

        let Some(close) = self.file.close.statements() else {
            return Ok(());
        };
        let plan = Plan::batched(close, &self.catalog);
        self.report.plan = planned_statements(&plan, close);

        if let Some(Reason::HiddenTriggers(_)) = plan.batching_blocker() {
            self.note_hidden_triggers(close, plan.stages[0].operations()).await?;
        }

        Ok(())
    }

    async fn note_hidden_triggers(&mut self, close: &Settlement, operations: &[Operation]) -> Result<(), SqlError> {
        let mut grants = Grants::default();
        for operation in operations {
            for table in operation.statement(close).changed_tables(&self.catalog) {
                let definition = self.catalog.get(&table.name);
                if definition.is_some_and(|table| table.triggers == Triggers::Hidden) {
                    grants.add_privileges(&table.name, &["trigger"]);
                }
            }
        }

        let account = self.connection.account().await?;
        let problem = format!("the user {} cannot see triggers, so nothing is batched", account.user);
        let advice = format!(
            "this only slows closes down; this privilege shows triggers, and also allows changing them:{}",
            grants.statements(self.connection).await?
        );

        self.report.note(Code::TriggersHidden, None, problem, advice);
        Ok(())
    }
}

fn planned_statements(plan: &Plan, close: &Settlement) -> Vec<PlannedStatement> {
    let mut statements = Vec::new();

    for stage in &plan.stages {
        for operation in stage.operations() {
            let key = match *operation {
                Operation::Rows { .. } => "rows",
                Operation::Set => "set",
                Operation::Change { step, change } => close.steps[step].changes[change].key(),
                Operation::Verify => continue,
            };
            let unbatched_because = match stage {
                Stage::PerOrder { reason, .. } => Some(reason.to_string()),
                Stage::Batched(_) | Stage::Combined(..) => None,
            };

            statements.push(PlannedStatement {
                line: operation.statement(close).line,
                key,
                unbatched_because,
            });
        }
    }

    statements.sort_by_key(|statement| statement.line);
    statements
}
