//! Reasons why a payment needs an operator. Tests compare them with the decision table and with `docs/runbook.md`.

/// Reason why a payment or its refund needs an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::EnumString, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum OperatorReason {
    /// The transaction is on record for another trade.
    SharedTransaction,
    /// Some or all of the payment was refunded without Overdue.
    RefundedAtGateway,
    /// The report is incomplete, or names another merchant, application or gateway.
    InvalidReport,
    /// The amount or the currency is not that of its orders.
    WrongAmount,
    /// The order does not exist.
    UnknownOrder,
    /// The order is still pending at the shop.
    MissedByShop,
    /// The order meets no condition of the shop file, and the shop has not recorded the payment.
    UnclassifiedOrder,
    /// The payment is older than its order, or than the records that are kept.
    OlderThanOrder,
    /// The shop has marked the order as paid after it had ended.
    PaidAfterClose,
    /// The payment is for several orders, and does not pay all of them.
    JointPayment,
    /// The order has several payments, and the shop does not name its own.
    UnclearSurplus,
    /// The payment was made before Overdue was responsible for it.
    BeforeStart,
    /// The order has another payment, which no gateway has confirmed.
    OtherPayment,
    /// The shop has cancelled the order, perhaps after the payment.
    CancelledByShop,
    /// The order could not be read or changed in time.
    Undecided,
    /// The gateway has rejected the refund, or not accepted it for a day.
    RefundFailed,
    /// The refund has failed after it had succeeded.
    RefundReversed,
    /// The shop has marked the order as paid, although its payment is refunded.
    PaidAfterRefund,
    /// The customer authorized the payment just before its trade was closed, which cancelled the authorization.
    AuthorizationCancelled,
    /// The other payment of the order was refunded, disputed or replaced.
    KeptPaymentChanged,
    /// The order or its other payment could not be checked before the refund.
    SurplusUnverified,
    /// The payment has become surplus while it waited for an operator.
    SurplusNow,
    /// The shop had marked an ended order as paid, and has now cancelled it.
    CancelledAgain,
    /// A statement lists the payment, and its order was cancelled, unpaid or paid twice.
    FoundInStatement,
    /// An operator has assigned an unknown payment to the order.
    AssignedByOperator,
    /// A statement lists a payment for several orders that does not match them.
    JointInStatement,
    /// The order was marked as paid, but the gateway reported no payment for its trades.
    PaymentMissing,
    /// The gateway lacks a refund that is recorded as accepted.
    RefundMissing,
    /// The payment was made before Overdue took over, and its order has been overdue since then.
    OldOrder,
    /// An operator has tried to return the payment, but its order is marked as paid and has no other.
    OnlyPayment,
    /// The entry of the payment was resolved, but its order still waits.
    ResolvedButWaiting,
    /// A call of the shop's hook to close the order did not succeed, and may have made a part of its changes.
    HookCloseFailed,
    /// A call of the shop's hook to pay the order did not succeed, and may have made a part of its changes.
    HookPayFailed,
}

const LOOK_UP_BEFORE_DECIDING: &str = "\
    Look up the order in the shop, and its other payments at the gateway. If it needs this payment, accept it. If \
    the customer was compensated already, resolve the problem. Otherwise refund the payment.";

const VERIFY_SURPLUS: &str = "\
    Look up the order in the shop, and its payments at the gateway. If the order needs this payment, make sure that \
    it is marked as paid, and resolve the problem. Otherwise refund the payment.";

const RESTORE_STOCK: &str = "\
    The order's stock, coupons and points were released. Take them again and resolve the problem, or cancel the order \
    and refund the payment.";

const DO_NOT_SHIP: &str = "\
    Do not ship. Cancel the order in the shop or collect the money again, check its stock, then resolve the problem.";

const CHECK_CANCELLATION: &str = "Check that stock, coupons and points have returned once if the order is cancelled, \
    and otherwise not at all. Then resolve the problem.";

const CHECK_DELIVERY: &str = "Check that goods, points and messages have gone out once if the order is paid, and \
    otherwise not at all. Then resolve the problem.";

impl OperatorReason {
    /// All reasons.
    pub const ALL: &[Self] = <Self as strum::VariantArray>::VARIANTS;

    /// Returns the code that the database stores.
    #[must_use]
    pub fn code(self) -> &'static str {
        self.into()
    }

    /// Returns true if the order has not ended, and the shop has yet to record its payment.
    #[must_use]
    pub fn awaits_shop(self) -> bool {
        matches!(self, Self::MissedByShop | Self::UnclassifiedOrder)
    }

    /// Returns true if the advice is to return the payment only if its order has another, which Overdue cannot see.
    pub(crate) fn assumes_other_payment(self) -> bool {
        matches!(
            self,
            Self::OtherPayment | Self::BeforeStart | Self::FoundInStatement | Self::OlderThanOrder
        )
    }

    /// Returns what the operator should do.
    #[must_use]
    pub fn advice(self) -> &'static str {
        match self {
            Self::SharedTransaction => {
                "Find out at the gateway which order it pays, correct the other one, then resolve the problem."
            }
            Self::RefundedAtGateway => {
                "If money is left, accept it or refund it at the gateway. If none is left, cancel the order unless \
                 it has another payment, and resolve the problem."
            }
            Self::InvalidReport => {
                "Look the payment up at the gateway and check the configured accounts, then accept or refund it."
            }
            Self::WrongAmount => {
                "Do not ship yet. Accept the payment, or refund it; if the order is marked as paid, cancel it \
                 first."
            }
            Self::UnknownOrder => "If the payment belongs to another system, resolve the problem. Otherwise refund it.",
            Self::MissedByShop => {
                "Mark the order as paid in the shop, and check its payment callback. Or refund the payment, and the \
                 order closes."
            }
            Self::UnclassifiedOrder => {
                "Mark the order as paid in the shop, or add its status to `paid` in the shop file. If the order is \
                 cancelled, refund the payment."
            }
            Self::OlderThanOrder => {
                "If it belongs to an earlier order or another system, resolve the problem: a refund would go to \
                 that customer."
            }
            Self::PaidAfterClose => RESTORE_STOCK,
            Self::JointPayment => {
                "If it pays none of its orders, refund it. Otherwise refund the surplus at the gateway, and resolve \
                 the problem."
            }
            Self::UnclearSurplus => "Look up which payment the shop has recorded, and return the other one.",
            Self::BeforeStart => {
                "If the customer was compensated already, resolve the problem. Otherwise refund the payment."
            }
            Self::OtherPayment => {
                "If the order was paid in another way, refund the payment. If this is its only one, resolve the \
                 problem."
            }
            Self::CancelledByShop => {
                "Refund the payment, unless the shop has compensated it. If the order is in fact paid, fix `paid` \
                 in the shop file and resolve the problem."
            }
            Self::Undecided => {
                "Fix the error that the log or the order's parked message names, and requeue that message. The \
                 problem then ends by itself."
            }
            Self::RefundFailed => {
                "Fix the cause and retry the refund. Or refund the payment at the gateway, and resolve the problem."
            }
            Self::RefundReversed => {
                "The money came back. Unless the gateway is asking the customer for other bank details, pay in another \
                 way. Then resolve the problem."
            }
            Self::AuthorizationCancelled => {
                "Do not ship: the amount cannot be captured. Tell the customer, cancel the order if it is marked as \
                 paid, then resolve the problem."
            }
            Self::KeptPaymentChanged => {
                "If this is now the order's only payment, accept it. Refund it only if the order is cancelled or paid \
                 in another way."
            }
            Self::SurplusUnverified => VERIFY_SURPLUS,
            Self::SurplusNow => {
                "Refund the payment. If the customer was compensated already, resolve the problem instead."
            }
            Self::CancelledAgain => {
                "Check that the stock has returned only once and that the customer has the money back, then resolve \
                 the problem."
            }
            Self::FoundInStatement | Self::AssignedByOperator => LOOK_UP_BEFORE_DECIDING,
            Self::JointInStatement => {
                "Look up all its orders in the shop. Correct them or refund the surplus at the gateway, then \
                 resolve the problem."
            }
            Self::PaymentMissing => {
                "Do not ship yet. Unless the order was paid in another way, cancel it or collect the money. Then \
                 resolve the problem."
            }
            Self::RefundMissing => {
                "Look up the payment at the gateway, and refund it there unless the customer has the money back. \
                 Then resolve the problem."
            }
            Self::OldOrder => {
                "Find out whether the customer has received goods or money. If so, cancel the order and resolve the \
                 problem. Otherwise accept or refund the payment."
            }
            Self::OnlyPayment => {
                "Cancel the order, then refund the payment. Refund it without that only if the order was paid in \
                 another way."
            }
            Self::ResolvedButWaiting => {
                "Cancel the order or mark it as paid, and the problem ends. If the payment should pay it, accept that."
            }
            Self::PaidAfterRefund => DO_NOT_SHIP,
            Self::HookCloseFailed => CHECK_CANCELLATION,
            Self::HookPayFailed => CHECK_DELIVERY,
        }
    }
}
