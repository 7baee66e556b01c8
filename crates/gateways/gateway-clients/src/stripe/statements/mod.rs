//! Builds a statement from Stripe's lists of charges and refunds.

mod hints;
mod list;
mod objects;
mod sessions;
#[cfg(test)]
mod tests;

use gateway_statements::{Period, Row, RowKind, RowSender, Summary};
use support::bilingual::Bilingual;
use support::both;

use self::list::{List, Listed};
use self::objects::{Charge, ChargeState, Refund};
use self::sessions::{Session, Sessions};
use super::amount::from_stripe;
use super::client::Client;
use crate::gateway::{Pacer, StatementError};

const GATEWAY: &str = "stripe";

const SESSIONS_FORBIDDEN: Bilingual = Bilingual::new(
    "payments are not matched by their session, because the key cannot read Checkout Sessions: add that permission \
     (docs/reference/stripe.md)",
    "密钥无权读取 Checkout Sessions，因此无法按会话匹配付款：请添加该权限（docs/reference/stripe.md）",
);

/// Sends the rows of the charges and refunds that were created in the period.
pub(super) async fn read(
    client: &Client,
    period: Period,
    pacer: &dyn Pacer,
    rows: RowSender,
) -> Result<Summary, StatementError> {
    let mut statement = Statement::new(period, rows);
    let mut sessions = Sessions::new(client, pacer, period);

    let mut charges = List::new(client, pacer, &["charges"])
        .created_in(period)
        .with("expand[]", "data.payment_intent");
    while let Some(page) = charges.next_page().await? {
        for charge in page {
            statement.add_charge(charge, &mut sessions).await?;
        }
        statement.flush().await?;
    }

    let mut refunds = List::new(client, pacer, &["refunds"])
        .created_in(period)
        .with("expand[]", "data.charge");
    while let Some(page) = refunds.next_page::<Refund>().await? {
        for Listed { id, fields } in page {
            if let Some(payment_id) = fields.payment_id() {
                statement.add(&id, refund_row(&id, fields, payment_id));
            }
        }
        statement.flush().await?;
    }

    if sessions.is_forbidden {
        statement.summary.doubt = Some(SESSIONS_FORBIDDEN);
    }
    Ok(statement.summary)
}

/// Statement that is being read.
struct Statement {
    summary: Summary,
    batch: Vec<Row>,
    rows: RowSender,
}

impl Statement {
    fn new(period: Period, rows: RowSender) -> Self {
        Self {
            summary: Summary::new(GATEWAY, vec![period]),
            batch: Vec::new(),
            rows,
        }
    }

    async fn add_charge(&mut self, charge: Listed<Charge>, sessions: &mut Sessions<'_>) -> Result<(), StatementError> {
        let Listed { id, fields: charge } = charge;

        match charge.state() {
            ChargeState::Captured => {
                let session = match &charge.payment_intent {
                    Some(intent) => sessions.find(intent).await?,
                    None => None,
                };
                self.add(&id, payment_row(&id, charge, session));
            }
            ChargeState::Pending => self.summary.pending_payments += 1,
            ChargeState::Void => {}
            ChargeState::Unrecognized => self.add(&id, Err("its status is not supported".to_owned())),
        }

        Ok(())
    }

    /// Adds the row of an object, or records why it has none.
    fn add(&mut self, id: &str, row: Result<Row, String>) {
        match row {
            Ok(row) => self.batch.push(row),
            Err(problem) => {
                self.summary.doubt = Some(both!(
                    "some rows are left out, such as {id}: {problem}",
                    "部分记录未计入，例如 {id}：{problem}"
                ))
            }
        }
    }

    async fn flush(&mut self) -> Result<(), StatementError> {
        self.rows
            .send(std::mem::take(&mut self.batch))
            .await
            .map_err(|_| StatementError::Invalid("the statement was not read to its end".to_owned()))
    }
}

fn payment_row(id: &str, charge: Charge, session: Option<&Session>) -> Result<Row, String> {
    let captured = charge.amount_captured.ok_or("its captured amount is missing")?;
    let refunded = from_stripe(charge.amount_refunded.min(captured), &charge.currency)?;

    let mut payment_id = id.to_owned();
    let mut other_numbers = Vec::new();
    let mut order_hints = charge.metadata.0;
    if let Some(intent) = charge.payment_intent {
        payment_id = intent.id;
        other_numbers.push(id.to_owned());
        order_hints.extend(intent.metadata.0);
    }
    if let Some(session) = session {
        other_numbers.push(session.id.clone());
        order_hints.extend_from_slice(&session.order_hints);
    }

    order_hints.sort();
    order_hints.dedup();

    Ok(Row {
        gateway: GATEWAY.to_owned(),
        merchant: None,
        trade_no: payment_id.clone(),
        transaction_id: payment_id,
        at: charge.created,
        amount: from_stripe(captured, &charge.currency)?,
        is_from_ledger: false,
        kind: RowKind::Payment {
            other_numbers,
            order_hints,
            refunded_minor: Some(refunded.minor),
        },
    })
}

fn refund_row(id: &str, refund: Refund, payment_id: String) -> Result<Row, String> {
    let own_number = refund.metadata.and_then(|metadata| metadata.overdue_refund_no);

    Ok(Row {
        gateway: GATEWAY.to_owned(),
        merchant: None,
        trade_no: payment_id.clone(),
        transaction_id: payment_id,
        at: refund.created,
        amount: from_stripe(refund.amount, &refund.currency)?,
        is_from_ledger: false,
        kind: RowKind::Refund {
            refund_no: own_number.unwrap_or_else(|| id.to_owned()),
        },
    })
}
