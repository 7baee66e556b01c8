//! Rule for late payments. The statement that records payments reads it from the database, so that all processes
//! treat a payment alike.

use std::time::Duration;

use database::Client;
use order::LatePayments;

use crate::StoreError;

/// Rule for payments that arrive after the timeout has closed their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LatePaymentRule {
    /// Treatment of orders that do not override it.
    pub treatment: LatePayments,
    /// Time after the close within which a payment can revive its order.
    pub within: Duration,
}

/// Origin of the registered rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleOrigin {
    /// The settings of a process that started while no other was running, or the default.
    Process,
    /// A command of an operator.
    Command,
}

impl Default for LatePaymentRule {
    /// Returns the defaults of the table `order_policy`.
    fn default() -> Self {
        Self {
            treatment: LatePayments::Refund,
            within: Duration::from_hours(1),
        }
    }
}

impl LatePaymentRule {
    /// Returns the rule of the deployment.
    pub async fn registered(client: &Client) -> Result<(Self, RuleOrigin), StoreError> {
        let find = "select late_payments, (extract(epoch from late_payments_within) * 1000)::bigint as within_ms,
                           is_set_by_command
                    from order_policy where is_only";
        let Some(row) = client.query(find, &[]).await?.pop() else {
            return Ok((Self::default(), RuleOrigin::Process));
        };

        // Parsing cannot fail, because a constraint of the table allows only `refund` and `accept`.
        let treatment = row.try_get::<_, &str>("late_payments")?.parse().unwrap_or_default();
        let within = Duration::from_millis(row.try_get::<_, i64>("within_ms")?.unsigned_abs());
        let origin = if row.try_get("is_set_by_command")? {
            RuleOrigin::Command
        } else {
            RuleOrigin::Process
        };

        Ok((Self { treatment, within }, origin))
    }

    /// Makes this the rule of the deployment, for all payments from now on.
    pub async fn register(self, client: &Client, origin: RuleOrigin) -> Result<(), StoreError> {
        let register = "insert into order_policy (late_payments, late_payments_within, is_set_by_command)
                        values ($1, $2 * interval '1 second', $3)
                        on conflict (is_only) do update
                        set late_payments = excluded.late_payments,
                            late_payments_within = excluded.late_payments_within,
                            is_set_by_command = excluded.is_set_by_command";
        let within_s = self.within.as_secs_f64();
        let is_command = origin == RuleOrigin::Command;

        client
            .execute(register, &[&self.treatment.as_str(), &within_s, &is_command])
            .await?;
        Ok(())
    }
}
