//! Verifies that a payment is still surplus. Days may pass between the decision to refund it and the request, and the
//! shop refunds payments without notifying Overdue. So the order is read again, and its kept payment is queried.

pub(super) mod funds;
pub(super) mod situation;

use store::{CurrentOrder, OperatorReason, OtherPayment, PaidWith, PaymentContext, RefundOrigin, Refunds};

use self::funds::{Funds, query_other};
use self::situation::Situation;
use crate::gateway::gateways::Gateways;

/// Result of the verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Surplus {
    /// The refund may be requested.
    Confirmed,
    /// An operator must decide, because of this problem.
    Doubtful(OperatorReason, String),
    /// The shop or a gateway has not responded, as this problem describes.
    Unverified(String),
}

/// Conclusion from the order alone.
#[derive(Debug, PartialEq, Eq)]
enum Conclusion<'a> {
    Final(Surplus),
    /// The payment is surplus if these other payments are intact.
    IfIntact(Vec<&'a OtherPayment>),
}

/// Problem of a refund with [`OperatorReason::SurplusNow`].
pub(super) const BECAME_SURPLUS: &str = "the payment was waiting for an operator, and its order does not need it now";

/// Verifies the payment of a refund. `overridden` is a hold in spite of which an operator has requested the refund.
pub(super) async fn verify(
    refunds: &Refunds,
    gateways: &Gateways,
    situation: &Situation,
    overridden: Option<OperatorReason>,
) -> Surplus {
    let surplus = match conclude(situation) {
        Conclusion::Final(surplus) => surplus,
        Conclusion::IfIntact(kept) => verify_kept(refunds, gateways, &kept).await,
    };
    with_operator(surplus, &situation.context, overridden)
}

/// Accounts for an operator's earlier involvement. An override waives its own hold and a missing response.
fn with_operator(surplus: Surplus, context: &PaymentContext, overridden: Option<OperatorReason>) -> Surplus {
    let is_automatic = matches!(context.origin, RefundOrigin::Late | RefundOrigin::SecondPayment);

    match (&surplus, overridden) {
        // The audit relies on this hold, so no operator can override it.
        _ if context.pays_stored_order => surplus,
        (Surplus::Doubtful(reason, _), Some(hold)) if *reason == hold => Surplus::Confirmed,
        // With `SurplusNow`, the operator has relied on this verification.
        (Surplus::Unverified(_), Some(hold)) if hold != OperatorReason::SurplusNow => Surplus::Confirmed,
        // Staff may have compensated the customer while the entry was open.
        (Surplus::Confirmed, None) if is_automatic && context.replaces_entry => {
            Surplus::Doubtful(OperatorReason::SurplusNow, BECAME_SURPLUS.to_owned())
        }
        _ => surplus,
    }
}

fn conclude(situation: &Situation) -> Conclusion<'_> {
    use RefundOrigin::{Late, Operator, OperatorWhileUnpaid, SecondPayment};

    let confirmed = Conclusion::Final(Surplus::Confirmed);
    let doubtful = |reason, problem: &str| Conclusion::Final(Surplus::Doubtful(reason, problem.to_owned()));
    let unreadable = |problem| Conclusion::Final(Surplus::Unverified(format!("the order cannot be loaded: {problem}")));

    let origin = situation.context.origin;
    let kept = situation.kept_payments();

    if situation.context.pays_stored_order {
        let reason = match origin {
            Late | OperatorWhileUnpaid => OperatorReason::PaidAfterClose,
            SecondPayment | Operator => OperatorReason::KeptPaymentChanged,
        };
        return doubtful(
            reason,
            "the order is paid with this payment, so a refund requires cancelling the order",
        );
    }

    for order in &situation.joint_orders {
        match order {
            CurrentOrder::Paid(_) => {
                return doubtful(OperatorReason::JointPayment, "another of its orders is paid now");
            }
            CurrentOrder::Unreadable(problem) => return unreadable(problem),
            _ => {}
        }
    }

    match (origin, &situation.order) {
        (Operator, _) | (_, CurrentOrder::Ended) => confirmed,

        // A shop's table is excluded, because an operator must restore the stock of its order in any case.
        (Late | OperatorWhileUnpaid, CurrentOrder::Paid(PaidWith::Stored)) if situation.names_other() => {
            Conclusion::IfIntact(kept)
        }
        (Late | OperatorWhileUnpaid, CurrentOrder::Paid(_)) => doubtful(
            OperatorReason::PaidAfterClose,
            "the shop has marked the order as paid since the decision to refund",
        ),

        (_, CurrentOrder::Unreadable(problem)) => unreadable(problem),
        // A payment with a refund cannot pay a reopened order.
        (OperatorWhileUnpaid, _) | (Late, CurrentOrder::Pending | CurrentOrder::Missing) => confirmed,
        (Late, CurrentOrder::Unclassified) => doubtful(
            OperatorReason::SurplusUnverified,
            "the order is now neither waiting, paid nor cancelled",
        ),

        (SecondPayment, CurrentOrder::Paid(PaidWith::Unqueried)) => confirmed,
        (SecondPayment, _) if situation.is_named => doubtful(
            OperatorReason::KeptPaymentChanged,
            "the order now names this payment as its own",
        ),
        (SecondPayment, _) if kept.is_empty() => doubtful(
            OperatorReason::KeptPaymentChanged,
            "the payment that the order keeps is not on record",
        ),
        (SecondPayment, _) => Conclusion::IfIntact(kept),
    }
}

async fn verify_kept(refunds: &Refunds, gateways: &Gateways, kept: &[&OtherPayment]) -> Surplus {
    let mut surplus = Surplus::Confirmed;

    for payment in kept {
        let name = format!(
            "the order's other payment, {} at {},",
            payment.transaction_id, payment.gateway
        );

        let problem = match query_other(refunds, gateways, payment).await {
            Funds::Intact => continue,
            Funds::Unknown(why) => {
                surplus = Surplus::Unverified(format!("{name} cannot be checked: {why}"));
                continue;
            }
            Funds::Returned if payment.has_refund => format!("{name} has a refund too"),
            Funds::Returned => format!("{name} is refunded"),
            Funds::Reduced(Some(_)) => format!("{name} is partly refunded"),
            Funds::Reduced(None) => format!("{name} is refunded in whole or in part"),
            Funds::Contested(problem) => format!("{name} is in doubt: {problem}"),
        };
        return Surplus::Doubtful(OperatorReason::KeptPaymentChanged, problem);
    }
    surplus
}

#[cfg(test)]
mod tests;
