//! Judges the tests of a hook. A change counts against the hook only if no other activity in the shop can explain it.

use connector::{HookAction, HookResponse, HookTest, HookTestChanges, HookTestReport, HookTestResult};
use shop_file::{ShopFile, TableName};
use shop_types::{GatewayName, ShopStatus};
use support::finding::{Code, Finding};
use support::plural::counted;

use super::limits::limits;
use super::plan::{NAME_SHARED_STATUS, PAID_AND_CANCELLED, Plan};
use super::repetition::{Repetition, repetition};
use super::runner::{Observation, Run, has_only_status};
use crate::compare::conclusion::ignored_differences;
use crate::compare::delta::RowDelta;
use crate::compare::scope::Scope;
use crate::compare::values::Period;

const CHECK_STATUS: &str = "unless the order still awaits payment, the hook must change nothing and return 200";
const LOCK_ORDER: &str = "lock the order before reading its status, and keep the lock until the changes are committed";
const USE_EQUAL_ORDERS: &str = "repeat with two new orders that have the same customer and items";
const USE_IDLE_COPY: &str = "repeat on an otherwise unused copy, with Overdue and the shop's own timeout stopped";
const IGNORE: &str = "add \"TABLE\" or \"TABLE.COLUMN\" to `ignore` under [compare]";

/// Returns the report of the tests.
pub(super) fn conclude(file: &ShopFile, scope: &Scope, plan: &Plan, observation: &Observation<'_>) -> HookTestReport {
    let judge = Judge {
        file,
        scope,
        observation,
        period: Period {
            start: plan.start,
            end: plan.start,
        },
    };

    let mut evidence = observation.evidence.clone();
    let skipped = std::mem::take(&mut evidence.not_verified);
    let mut passed = Vec::new();
    for run in &observation.runs {
        match judge.judge(run) {
            Ok(statement) => {
                evidence.verified.push(format!("{}: {statement}", run.step.test.name()));
                passed.push(run.step.test);
            }
            Err(finding) if finding.code == Code::HookTestFailed => evidence.failed.push(finding),
            Err(finding) => evidence.not_verified.push(finding),
        }
    }

    evidence.not_verified.extend(skipped);
    evidence.not_verified.extend(plan.missing.iter().cloned());
    evidence
        .not_verified
        .extend(observation.unread.iter().map(|(name, reason)| {
            let advice = format!("make it readable, or {IGNORE}");
            Finding::new(Code::HookNotTested, format!("table {name}"), reason, advice)
        }));

    let result = if !evidence.failed.is_empty() {
        HookTestResult::Failed
    } else if evidence.not_verified.is_empty() && !observation.runs.is_empty() {
        HookTestResult::Passed
    } else {
        HookTestResult::NotVerified
    };

    evidence.not_verified.extend(plan.optional.iter().cloned());
    evidence.not_verified.extend(limits(&passed, scope));
    evidence.not_verified.extend(ignored_differences(file));
    HookTestReport {
        result,
        tests: observation.runs.iter().map(changes_of).collect(),
        evidence,
    }
}

struct Judge<'a> {
    file: &'a ShopFile,
    scope: &'a Scope,
    observation: &'a Observation<'a>,
    period: Period,
}

impl Judge<'_> {
    /// Returns the statement that a test has verified, or the reason why it has not.
    fn judge(&self, run: &Run<'_>) -> Result<String, Finding> {
        let step = run.step;
        require_response(run)?;
        require_status(run)?;

        if self.have_other_orders_changed(run) {
            let id = &step.order.id;
            let problem = format!("orders other than {id} were placed or changed meanwhile");
            let advice = format!("check that the hook changes only its order, and {USE_IDLE_COPY}");
            return Err(step.finding(Code::ComparisonDisturbed, problem, advice));
        }

        match step.test {
            HookTest::ConcurrentCloses => self.require_single_close(run),
            HookTest::Payment if self.file.orders.paid_with.is_some() => require_receipt(run),
            _ if step.settles() => Ok(describe_status(run)),
            _ => self.require_no_change(run),
        }
    }

    fn have_other_orders_changed(&self, run: &Run<'_>) -> bool {
        let table = self.file.orders_table().and_then(|name| self.scope.find(name));
        let Some(delta) = table.and_then(|table| run.changes.get(&table.name)) else {
            return false;
        };

        let id = &self.file.orders.id.text;
        let name = id.rsplit('.').next().unwrap_or(id).trim().trim_matches(['`', '"']);
        let mut columns = delta.definition.columns.iter();
        let Some(column) = columns.position(|column| column.name.eq_ignore_ascii_case(name)) else {
            // The ID is an expression, so only the number of rows shows other orders.
            return delta.rows.len() > 1;
        };

        let is_own =
            |row: &RowDelta| row.old_value(column).or(row.new_value(column)) == Some(run.step.order.id.as_str());
        !delta.rows.iter().all(is_own)
    }

    fn require_single_close(&self, run: &Run<'_>) -> Result<String, Finding> {
        let step = run.step;
        let id = &step.order.id;
        let not_verified = |problem: String, advice: &str| Err(step.finding(Code::HookNotTested, problem, advice));

        let is_reference = |other: &&Run<'_>| other.step.test == HookTest::Close && self.judge(other).is_ok();
        let Some(single) = self.observation.runs.iter().find(is_reference) else {
            let problem = format!("there is no verified single close to compare order {id} with");
            return not_verified(problem, USE_EQUAL_ORDERS);
        };

        let other = &single.step.order.id;
        if single.step.order.amount != step.order.amount {
            let problem = format!("orders {other} and {id} have different amounts, so their closes cannot be compared");
            return not_verified(problem, USE_EQUAL_ORDERS);
        }

        match repetition(
            &single.changes,
            &run.changes,
            &self.observation.busy_tables,
            self.period,
        ) {
            Repetition::Once => Ok(format!("order {id} was closed once, like order {other}")),
            Repetition::Twice(tables) => {
                let tables = list(&tables);
                let problem =
                    format!("order {id} was closed twice: it has the changes of order {other} twice in {tables}");
                let advice = format!("{LOCK_ORDER}; for a table that logs every call, {IGNORE}");
                Err(step.finding(Code::HookTestFailed, problem, advice))
            }
            Repetition::Incomparable(tables) => not_verified(
                format!(
                    "the closes of orders {other} and {id} cannot be matched in {}",
                    list(&tables)
                ),
                &format!("{USE_EQUAL_ORDERS}; if these had, check the hook's lock, or for a harmless change {IGNORE}"),
            ),
            Repetition::Invisible => not_verified(
                format!("the close of order {id} changes nothing that would show a second run"),
                "repeat with items whose stock is tracked, while a further order holds the same items",
            ),
        }
    }

    fn require_no_change(&self, run: &Run<'_>) -> Result<String, Finding> {
        let step = run.step;
        let id = &step.order.id;
        let Observation {
            busy_tables, unread, ..
        } = self.observation;
        let (busy, others): (Vec<_>, Vec<_>) = run.changes.keys().partition(|name| busy_tables.contains(name));

        if !others.is_empty() {
            let problem = format!("{} changed after the call for order {id}", list(&others));
            let advice = format!("{CHECK_STATUS}; for a late job raise --grace, and for a harmless change {IGNORE}");
            return Err(step.finding(Code::HookTestFailed, problem, advice));
        }
        if !busy.is_empty() {
            let problem = format!("{} changed, but also without a call for an order", list(&busy));
            let advice = format!("{USE_IDLE_COPY}, or {IGNORE}");
            return Err(step.finding(Code::ComparisonDisturbed, problem, advice));
        }

        let tables = self.scope.tables.len().saturating_sub(unread.len());
        let seconds = run.wait.as_secs_f64();
        Ok(format!(
            "the call for order {id} changed nothing in {} within {seconds:.1}s",
            counted(tables, "table")
        ))
    }
}

fn require_response(run: &Run<'_>) -> Result<(), Finding> {
    let step = run.step;
    let call = format!("the call of {} for order {}", step.hook.address(), step.order.id);

    match &run.response {
        HookResponse::Accepted(_) => Ok(()),
        HookResponse::Postponed(_) => Err(step.finding(
            Code::HookNotTested,
            format!("{call} was postponed"),
            "name orders for which the hook does not return `later`",
        )),
        HookResponse::Failed(cause) => {
            let advice = match step.test {
                HookTest::Close => "look for the error in the shop's log",
                HookTest::Payment => "look for the error in the shop's log; no gateway has this made-up payment",
                HookTest::ConcurrentCloses => &format!("look for the error in the shop's log; {LOCK_ORDER}"),
                _ => CHECK_STATUS,
            };
            Err(step.finding(Code::HookTestFailed, format!("{call} failed: {cause}"), advice))
        }
        HookResponse::Unknown(cause) => Err(step.finding(
            Code::HookNotTested,
            format!("{call} has an unknown result: {cause}"),
            "check the shop's log; if the hook is only slow, raise OVERDUE_SHOP_CALL_TIMEOUT",
        )),
    }
}

fn require_status(run: &Run<'_>) -> Result<(), Finding> {
    let step = run.step;
    if has_only_status(run.row.as_ref(), step.status_after()) {
        return Ok(());
    }

    // After any other test, a change of `paid` would only hide the hook's fault.
    let is_paid_and_cancelled = run.row.as_ref().is_some_and(|row| row.is_paid_and_cancelled);
    let advice = if step.test == HookTest::Payment && is_paid_and_cancelled {
        NAME_SHARED_STATUS
    } else if step.settles() {
        let class = step.status_after().class();
        &format!(
            "check the hook, `{class}`, and that shop and file use the same database; for a slow job, raise --timeout"
        )
    } else {
        CHECK_STATUS
    };

    let problem = format!(
        "{} accepted the call, and {}",
        step.hook.address(),
        describe_status(run)
    );
    Err(step.finding(Code::HookTestFailed, problem, advice))
}

/// Requires that `paid_with` names the payment, as a worker does after its call. A worker also knows the IDs that the
/// gateway reports, such as that of Stripe's charge, but the made-up payment has none.
fn require_receipt(run: &Run<'_>) -> Result<String, Finding> {
    let paid = describe_status(run);
    let HookAction::Pay(trade, receipt, _) = &run.step.action else {
        return Ok(paid);
    };

    let provider = GatewayName(&trade.gateway).provider();
    let store = "make the hook store the receipt's `transaction_id` or `trade_no` there, or correct `paid_with`";
    let (code, problem, advice) = match &run.paid_with {
        Some(number) if [&receipt.transaction_id, &trade.trade_no].contains(&number) => {
            return Ok(format!("{paid}, and `paid_with` names the payment"));
        }
        Some(number) if provider.is_none_or(|provider| provider.may_name_payment(number)) => (
            Code::HookNotTested,
            format!("{paid}, but `paid_with` is `{number}`, which only the gateway could match with the payment"),
            "pay an order at the gateway with the shop's webhook off, and check that Overdue records it without \
             listing a problem",
        ),
        Some(number) => (
            Code::HookTestFailed,
            format!("{paid}, but `paid_with` is `{number}`, so every recovered payment would need attention"),
            store,
        ),
        None => (Code::HookNotTested, format!("{paid}, but `paid_with` is empty"), store),
    };

    Err(run.step.finding(code, problem, advice))
}

fn describe_status(run: &Run<'_>) -> String {
    let id = &run.step.order.id;
    let Some(row) = &run.row else {
        return format!("order {id} is now missing or invalid, or meets `waiting` and another condition");
    };

    match row.status {
        _ if row.is_paid_and_cancelled => format!("order {id} now {PAID_AND_CANCELLED}"),
        ShopStatus::Unclassified => format!("order {id} meets no condition of the file"),
        status if status == run.step.status_before() => format!("order {id} still meets `{}`", status.class()),
        status => format!("order {id} now meets `{}`", status.class()),
    }
}

fn list(tables: &[&TableName]) -> String {
    tables.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn changes_of(run: &Run<'_>) -> HookTestChanges {
    let mut changes = Vec::new();
    for (name, delta) in &run.changes {
        let columns: Vec<_> = (0..delta.definition.columns.len()).collect();
        for row in &delta.rows {
            changes.extend(row.report(name, &delta.definition, &row.changed_among(&columns)));
        }
    }

    HookTestChanges {
        test: run.step.test,
        order: run.step.order.id.to_string(),
        changes,
    }
}
